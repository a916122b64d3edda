// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/job_text.h"

#include <algorithm>
#include <map>
#include <sstream>
#include <utility>

#include "base/go/go_duration.h"
#include "base/text/quantities.h"
#include "ctl/jobs/job_client.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

using http::JsonNumber;
using http::JsonObjects;
using http::JsonText;

/// Longer estimates are shown as this.
constexpr std::uint64_t kSecondsLeftMax = std::uint64_t{1000} * 3600;

std::string SizeText(const boost::json::object& object, std::string_view key) {
  return FormatBytes(JsonNumber(object, key));
}

/// The lines of a table, so that other lines can go between them.
std::vector<std::string> TableLines(const std::vector<TableRow>& rows) {
  std::stringstream table;
  PrintSpaceTable(rows, table);
  std::vector<std::string> lines;
  for (std::string line; std::getline(table, line);) {
    lines.push_back(line.substr(0, line.find_last_not_of(' ') + 1));
  }
  return lines;
}

std::string RouteText(const boost::json::object& move) {
  const std::string destination = JsonText(move, "dest");
  return JsonText(move, "src") + (destination.empty() ? "" : " -> " + destination);
}

/// The positions of the entries with each reason, in the order in which the reasons first appear.
std::vector<std::vector<std::size_t>> GroupByReason(const std::vector<boost::json::object>& list) {
  std::map<std::string, std::size_t> known;
  std::vector<std::vector<std::size_t>> groups;
  for (std::size_t i = 0; i < list.size(); ++i) {
    const auto [at, is_new] = known.emplace(JsonText(list[i], "reason"), groups.size());
    if (is_new) groups.emplace_back();
    groups[at->second].push_back(i);
  }
  return groups;
}

void PrintUnlisted(std::uint64_t count, std::size_t listed, std::ostream& out) {
  if (count <= listed) return;
  out << "... and " << count - listed << " more" << (listed < kPageMax ? "; -v lists them" : "")
      << "\n";
}

void PrintMoves(const boost::json::object& plan, std::ostream& out) {
  const auto moves = JsonObjects(plan, "moves");
  std::vector<TableRow> rows;
  rows.reserve(moves.size());
  for (const boost::json::object& move : moves) {
    rows.push_back({JsonText(move, "action"), "shard " + NumberText(move, "shard"),
                    JsonText(move, "database") + "." + JsonText(move, "policy"),
                    SizeText(move, "bytes"), RouteText(move)});
  }
  const std::vector<std::string> lines = TableLines(rows);
  for (const std::vector<std::size_t>& group : GroupByReason(moves)) {
    PrintWrapped("Reason: " + JsonText(moves[group.front()], "reason"), out);
    for (const std::size_t at : group) PrintWrapped(lines[at], out, 2);
  }
  PrintUnlisted(JsonNumber(plan, "move-count"), moves.size(), out);
}

void PrintNodeUsage(const boost::json::object& plan, std::ostream& out) {
  const auto nodes = JsonObjects(plan, "nodes");
  if (nodes.empty()) return;
  const auto change = [](const std::string& before, const std::string& after) {
    return before == after ? before : before + " -> " + after;
  };
  std::vector<TableRow> rows = {{"Node", "State", "Shards", "Size", "Zone"}};
  const bool has_free =
      std::ranges::any_of(nodes, [](const auto& node) { return node.contains("bytes-free"); });
  if (has_free) rows.front().insert(rows.front().end() - 1, "Free now");
  for (const boost::json::object& node : nodes) {
    rows.push_back({JsonText(node, "tcpAddr"), JsonText(node, "state"),
                    change(NumberText(node, "shards"), NumberText(node, "shards-after")),
                    change(SizeText(node, "bytes"), SizeText(node, "bytes-after")),
                    JsonText(node, "zone")});
    if (!has_free) continue;
    rows.back().insert(rows.back().end() - 1,
                       node.contains("bytes-free") ? SizeText(node, "bytes-free") : "unknown");
  }
  out << "\n";
  for (const std::string& line : TableLines(rows)) out << line << "\n";
  out << "\n";
}

void PrintRefusals(const boost::json::object& plan, std::ostream& out) {
  const auto refusals = JsonObjects(plan, "refusals");
  for (const std::vector<std::size_t>& group : GroupByReason(refusals)) {
    std::string text = group.size() == 1 ? "Problem: shard" : "Problem: shards";
    for (const std::size_t at : group) {
      text += (at == group.front() ? " " : ", ") + NumberText(refusals[at], "shard");
    }
    PrintWrapped(text + ": " + JsonText(refusals[group.front()], "reason"), out);
  }
  PrintUnlisted(JsonNumber(plan, "refusal-count"), refusals.size(), out);
}

/// "2026-01-02T03:04Z" for a time on a whole minute.
std::string ShortTime(const boost::json::object& object, std::string_view key) {
  constexpr std::string_view kNoSeconds = ":00Z";
  const std::string time = JsonText(object, key);
  return time.ends_with(kNoSeconds) ? time.substr(0, time.size() - kNoSeconds.size()) + "Z" : time;
}

std::string DetailText(const boost::json::object& task) {
  std::string text = JsonText(task, "detail");
  const std::uint64_t missing = JsonNumber(task, "missing-values");
  const std::uint64_t differing = JsonNumber(task, "differing-values");
  const std::string action = JsonText(task, "action");
  if ((action == "compare" || action == "repair") && missing + differing > 0) {
    text += (text.empty() ? "" : "; ") + FormatCount(missing, "value") +
            (action == "repair" ? " copied, " : " missing, ") + std::to_string(differing) +
            " in conflict";
  }
  return text;
}

std::string UnderWayText(const boost::json::object& job) {
  const std::uint64_t count = JsonNumber(job, "shards-running");
  return count == 0 ? "" : ", " + std::to_string(count) + " under way";
}

std::string JobRateText(const boost::json::object& job) {
  return JsonNumber(job, "bytes-per-second") == 0 ? ""
                                                  : ", " + SizeText(job, "bytes-per-second") + "/s";
}

std::string SecondsLeftText(std::uint64_t left) {
  return FormatGoDuration(
      std::chrono::seconds(static_cast<std::int64_t>(std::min(left, kSecondsLeftMax))));
}

/// The estimate from the finished tasks includes the waits, but comes late and can overlook a large
/// shard. So the time for the transfers is shown if it is longer.
std::string TimeLeftText(const boost::json::object& job) {
  const std::uint64_t whole = JsonNumber(job, "seconds-left");
  const std::uint64_t transfers = JsonNumber(job, "transfer-seconds-left");
  std::uint64_t left = std::max(whole, transfers);
  if (left > 120) left -= left % 60;
  if (const boost::json::object* wait = http::FindJsonObject(job, "wait")) {
    const bool has_more = left > JsonNumber(*wait, "seconds-left");
    return ", " + KnownWaitText(job) +
           (has_more ? " (job: about " + SecondsLeftText(left) + ")" : "");
  }
  if (left == 0) return "";
  return ", about " + SecondsLeftText(left) + (transfers > whole ? " left for transfers" : " left");
}

std::string ShardsCell(const boost::json::object& job) {
  if (JsonNumber(job, "shards-running") == 0) {
    return NumberText(job, "shards-done") + "/" + NumberText(job, "shards");
  }
  return std::to_string(JsonNumber(job, "percent")) + "% of steps; " +
         NumberText(job, "shards-done") + "/" + NumberText(job, "shards") + UnderWayText(job);
}

/// Only finished shards count as done bytes, so a job that has none yet shows only its size.
std::string JobBytesText(const boost::json::object& job, bool has_ended) {
  if (!has_ended && JsonNumber(job, "bytes-done") == 0) return SizeText(job, "bytes") + " in all";
  return SizeText(job, "bytes-done") + " of " + SizeText(job, "bytes");
}

}  // namespace

std::string KnownWaitText(const boost::json::object& job) {
  const boost::json::object* wait = http::FindJsonObject(job, "wait");
  if (wait == nullptr) return "";
  const char* what = JsonText(*wait, "cause") == "grace" ? "move-grace" : "a safe deletion";
  return std::string("waiting for ") + what + ", " +
         SecondsLeftText(JsonNumber(*wait, "seconds-left")) + " left";
}

void PrintJobPlan(const boost::json::object& plan, std::ostream& out) {
  if (const std::uint64_t count = JsonNumber(plan, "move-count"); count > 0) {
    out << "Plan: " << FormatCount(count, "shard") << ", " << SizeText(plan, "bytes") << "\n";
    PrintMoves(plan, out);
    const std::string kind = JsonText(plan, "kind");
    if (kind != "repair" && kind != "compare") PrintNodeUsage(plan, out);
  }
  PrintRefusals(plan, out);
}

std::string ProgressText(const boost::json::object& job) {
  const bool has_ended = !JsonText(job, "finished").empty();
  std::string text =
      "Job " + NumberText(job, "id") + ": " +
      (has_ended ? "" : std::to_string(JsonNumber(job, "percent")) + "% of its steps; ") +
      NumberText(job, "shards-done") + " of " + FormatCount(JsonNumber(job, "shards"), "shard") +
      (has_ended ? "" : " done") + UnderWayText(job) + ", " + JobBytesText(job, has_ended);
  for (const char* outcome : {"failed", "cancelled"}) {
    const std::uint64_t count = JsonNumber(job, std::string("shards-") + outcome);
    if (count > 0) text += ", " + std::to_string(count) + " " + outcome;
  }
  return text + JobRateText(job) + TimeLeftText(job);
}

Progress ProgressOfJob(const boost::json::object& job) {
  const std::uint64_t percent = JsonNumber(job, "percent");
  const std::uint64_t failed = JsonNumber(job, "shards-failed");
  const std::string rate = JobRateText(job);
  // A narrow terminal cuts the end of the brief text, so the time comes before the rate.
  std::string brief = std::to_string(percent) + "% of steps; " + NumberText(job, "shards-done") +
                      " of " + NumberText(job, "shards") + " done" +
                      (failed == 0 ? "" : ", " + std::to_string(failed) + " failed") +
                      TimeLeftText(job);
  if (KnownWaitText(job).empty()) brief += rate.empty() ? UnderWayText(job) : rate;
  return {percent, ProgressText(job), std::move(brief), JsonText(job, "waiting")};
}

std::string ComparisonText(const boost::json::object& job) {
  std::uint64_t compared = JsonNumber(job, "shards-done");
  std::uint64_t different = 0;
  for (const boost::json::object& task : JsonObjects(job, "tasks")) {
    const std::string result = JsonText(task, "result");
    if (result == "differs") ++different;
    if (result == "unknown-copy" && compared > 0) --compared;
  }
  const std::string text = "Compared " + FormatCount(compared, "shard");
  if (compared == 0) return text;
  if (different == 0) return text + ": no differences";
  return text + ": " + std::to_string(different) + (different == 1 ? " differs" : " differ");
}

void PrintJobTable(const std::vector<boost::json::object>& jobs, std::ostream& out) {
  std::vector<TableRow> rows = {{"ID", "Job", "State", "Shards", "Size", "Started"}};
  for (const boost::json::object& job : jobs) {
    const std::string description = JsonText(job, "description");
    const bool is_short = !description.empty() && description.size() <= 30;
    rows.push_back({NumberText(job, "id"), is_short ? description : JsonText(job, "kind"),
                    JsonText(job, "state"), ShardsCell(job), SizeText(job, "bytes"),
                    JsonText(job, "created")});
  }
  PrintSpaceTable(rows, out);
  for (const boost::json::object& job : jobs) {
    const std::string wait = KnownWaitText(job);
    if (!wait.empty()) PrintWrapped("Job " + NumberText(job, "id") + " is " + wait, out);
  }
}

void PrintTasks(const std::vector<boost::json::object>& tasks, std::ostream& out) {
  if (tasks.empty()) return;
  std::vector<TableRow> rows = {{"Shard", "Action", "Status", "Size", "Nodes"}};
  for (const boost::json::object& task : tasks) {
    const bool is_finished = JsonText(task, "step") == "finished";
    rows.push_back({NumberText(task, "shard"), JsonText(task, "action"),
                    JsonText(task, is_finished ? "result" : "step"), SizeText(task, "bytes"),
                    RouteText(task)});
  }
  const std::vector<std::string> lines = TableLines(rows);
  out << lines.front() << "\n";
  for (std::size_t i = 0; i < tasks.size(); ++i) {
    PrintWrapped(lines[i + 1], out);
    PrintWrapped(DetailText(tasks[i]), out, 2);
  }
}

void PrintEntropy(std::vector<boost::json::object> tasks, std::ostream& out) {
  const std::size_t unlisted = std::erase_if(tasks, [](const boost::json::object& task) {
    return JsonText(task, "result") == "unknown-copy";
  });
  std::vector<TableRow> rows = {
      {"ID", "Database", "Retention Policy", "Start", "End", "Expires", "Status"}};
  for (const boost::json::object& task : tasks) {
    rows.push_back({NumberText(task, "shard"), JsonText(task, "database"), JsonText(task, "policy"),
                    ShortTime(task, "start"), ShortTime(task, "end"), ShortTime(task, "expires"),
                    JsonText(task, "result") == "differs" ? "diff" : "unknown"});
  }
  out << "Entropy\n==========\n";
  PrintSpaceTable(rows, out);
  if (!tasks.empty()) out << "\n";
  for (const boost::json::object& task : tasks) {
    PrintWrapped("Shard " + NumberText(task, "shard") + ": " + DetailText(task), out);
  }
  if (unlisted == 0) return;
  PrintWrapped(FormatCount(unlisted, "shard") +
                   " listed by no owner: never written, or failed to open; -o json names them",
               out);
}

void PrintCopies(const std::vector<boost::json::object>& copies, std::ostream& out) {
  std::vector<TableRow> rows = {
      {"Source", "Dest", "Database", "Policy", "ShardID", "TotalSize", "CurrentSize", "StartedAt"}};
  for (const boost::json::object& copy : copies) {
    rows.push_back({JsonText(copy, "source"), JsonText(copy, "dest"), JsonText(copy, "database"),
                    JsonText(copy, "policy"), NumberText(copy, "shard"),
                    NumberText(copy, "total-size"), NumberText(copy, "current-size"),
                    JsonText(copy, "started-at")});
  }
  PrintSpaceTable(rows, out);
}

}  // namespace almanac::ctl
