// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/status/screen.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <map>
#include <set>
#include <sstream>
#include <utility>
#include <vector>

#include "base/text/ages.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/jobs/job_client.h"
#include "ctl/jobs/job_text.h"
#include "ctl/output/table.h"
#include "ctl/status/disks.h"
#include "ctl/status/workload.h"

namespace almanac::ctl {
namespace {

using http::JsonNumber;
using http::JsonObjects;
using http::JsonText;
using StatusItems = std::vector<boost::json::object>;

// Without -v, these keep a cluster of any size to one screen.
constexpr std::size_t kScreenColumns = 100;
constexpr std::size_t kReasonLinesMax = 16;
constexpr std::size_t kReasonColumnsMax = 300;
constexpr std::size_t kCommandsPerReasonMax = 5;
constexpr std::size_t kEffectsMax = 4;
constexpr std::size_t kErrorsPerCauseMax = 1;
constexpr std::size_t kNodesListedWhole = 6;
constexpr std::size_t kFaultyNodesMax = 4;
constexpr std::size_t kActivitiesMax = 2;
constexpr std::size_t kNotesMax = 3;
constexpr std::size_t kCommandsPerNoteMax = 2;

constexpr std::size_t kLabelColumns = 13;

std::string WithoutFraction(const std::string& time) {
  const std::size_t dot = time.find('.');
  return dot == std::string::npos ? time : time.substr(0, dot) + "Z";
}

/// Empty for a data node that was built without a version, which announces "unknown".
std::string KnownVersion(const boost::json::object& node) {
  const std::string version = JsonText(node, "version");
  return version == "unknown" ? "" : version;
}

bool IsNodeUp(const boost::json::object& node) { return JsonText(node, "state") == "up"; }

/// "3 of 5 up, 1 down, 1 full"
std::string StatesText(const StatusItems& nodes) {
  if (nodes.empty()) return "none";
  std::map<std::string, std::size_t> counts;
  for (const boost::json::object& node : nodes) ++counts[JsonText(node, "state")];
  std::string text = std::to_string(counts["up"]) + " of " + std::to_string(nodes.size()) + " up";
  for (const auto& [state, count] : counts) {
    if (state != "up") text += ", " + std::to_string(count) + " " + state;
  }
  return text;
}

/// Empty if no node has one.
std::string VersionsText(const StatusItems& nodes) {
  const auto is_older = [](const std::string& a, const std::string& b) {
    return strverscmp(a.c_str(), b.c_str()) < 0;
  };
  std::set<std::string, decltype(is_older)> versions;
  for (const boost::json::object& node : nodes) versions.insert(KnownVersion(node));
  versions.erase("");
  if (versions.empty()) return "";
  return (versions.size() == 1 ? "; version " : "; versions ") + FormatList(versions);
}

TableRow ServerRow(const boost::json::object& server) {
  const std::string expiry = JsonText(server, "certificate_expires");
  return {JsonText(server, "http_address"), JsonText(server, "state"),
          JsonText(server, "role") + (http::JsonFlag(server, "tie-breaker") ? ", tie-breaker" : ""),
          JsonText(server, "version"),
          expiry.empty() ? "" : "certificate expires " + expiry.substr(0, expiry.find('T'))};
}

TableRow DataNodeRow(const boost::json::object& node) {
  const std::uint64_t capacity = JsonNumber(node, "capacity");
  std::string problem = JsonText(node, "problem");
  if (problem.empty() && IsNodeUp(node)) problem = JsonText(node, "unfit_for_clients");
  return {JsonText(node, "tcp_address"), JsonText(node, "state"),
          FormatCount(JsonNumber(node, "shards"), "shard"),
          FormatBytes(JsonNumber(node, "bytes")) +
              (capacity == 0 ? "" : " of " + FormatBytes(capacity)),
          problem.empty() ? KnownVersion(node) : problem};
}

/// ", 3 under-replicated", or nothing for 0.
std::string CountIfAny(const boost::json::object& object, std::string_view key,
                       std::string_view words) {
  const std::uint64_t count = JsonNumber(object, key);
  return count == 0 ? "" : ", " + std::to_string(count) + " " + std::string(words);
}

/// The shards at rest lead, because only their share should reach 100%. Without a leader's round,
/// there is no backlog.
std::string VerifiedShareText(const boost::json::object& shards,
                              const boost::json::object* backlog) {
  const std::uint64_t replicated = JsonNumber(shards, "replicated");
  if (replicated == 0) return "nothing to compare while no shard has two owners";
  if (backlog == nullptr) {
    return NumberText(shards, "verified_percent") + "%, " + NumberText(shards, "verified") +
           " of " + FormatCount(replicated, "replicated shard");
  }
  const std::uint64_t at_rest = JsonNumber(*backlog, "shards_at_rest");
  if (at_rest == 0) return "no replicated shard is at rest";
  return NumberText(*backlog, "verified_at_rest_percent") + "% of the " +
         FormatCount(at_rest, "shard") + " at rest";
}

/// Empty if every replicated shard is verified.
std::string BacklogText(const boost::json::object& backlog) {
  std::vector<std::string> parts;
  if (const std::uint64_t shards = JsonNumber(backlog, "shards"); shards > 0) {
    const std::uint64_t seconds = JsonNumber(backlog, "seconds");
    parts.push_back(std::to_string(shards) + " to compare (" +
                    FormatBytes(JsonNumber(backlog, "bytes")) +
                    (seconds == 0 ? "" : ", about " + FormatAge(seconds)) + ")");
  }
  if (const std::uint64_t busy = JsonNumber(backlog, "busy_shards"); busy > 0) {
    parts.push_back(std::to_string(busy) + " recently written");
  }
  return FormatList(parts);
}

/// The percentage includes the steps of unfinished shards, so it can be high while none is done.
std::string StatusJobText(const boost::json::object& job) {
  // `shards_done` counts every task that has ended, whatever its result.
  const std::uint64_t ended = JsonNumber(job, "shards_done");
  const std::uint64_t undone =
      JsonNumber(job, "shards-failed") + JsonNumber(job, "shards-cancelled");
  const std::string wait = KnownWaitText(job);
  return "job " + NumberText(job, "id") + " is " + (wait.empty() ? JsonText(job, "state") : wait) +
         ": " + (job.contains("percent") ? NumberText(job, "percent") + "% of its steps; " : "") +
         std::to_string(ended - std::min(ended, undone)) + " of " +
         FormatCount(JsonNumber(job, "shards_total"), "shard") + " done" +
         CountIfAny(job, "shards-failed", "failed") +
         CountIfAny(job, "shards-cancelled", "cancelled") +
         (wait.empty() ? CountIfAny(job, "shards_running", "under way") : "") + " (" +
         JsonText(job, "name") + ")";
}

std::string OpenRestoreText(const boost::json::object& restore) {
  return "restore " + NumberText(restore, "id") + " of " + JsonText(restore, "backup") +
         (http::JsonFlag(restore, "is_idle") ? " was left open: " : " is running: ") +
         FormatList(http::JsonTexts(restore, "databases"));
}

/// Takes out of `cause` the commands that remove a node which may only be restarting. Returns
/// whether there were any.
bool ErasePrematureCommands(boost::json::object* cause) {
  std::vector<std::string> commands = http::JsonTexts(*cause, "commands");
  const StatusItems dangerous = JsonObjects(*cause, "dangerous");
  boost::json::array kept;
  for (const boost::json::object& each : dangerous) {
    if (http::JsonFlag(each, "premature")) {
      std::erase(commands, JsonText(each, "command"));
    } else {
      kept.emplace_back(each);
    }
  }
  const bool has_erased = kept.size() < dangerous.size();
  (*cause)["commands"] = boost::json::array(commands.begin(), commands.end());
  (*cause)["dangerous"] = std::move(kept);
  return has_erased;
}

/// The end of the first line, as in "; server m1:8091 is in maintenance". Empty if no node is.
std::string MaintenanceText(const boost::json::object& status) {
  StatusItems notes = JsonObjects(status, "notes");
  std::erase_if(notes, [](const auto& note) { return JsonText(note, "code") != "maintenance"; });
  if (notes.empty()) return "";
  if (notes.size() > 1) return "; " + std::to_string(notes.size()) + " nodes are in maintenance";
  const std::string text = JsonText(notes.front(), "text");
  return "; " + text.substr(0, text.find(" until "));
}

class StatusScreen {
 public:
  StatusScreen(const boost::json::object& status, const ScreenOptions& options, std::ostream& out)
      : status_(status), options_(options), out_(out) {}

  void Print() {
    const StatusItems servers = JsonObjects(status_, "servers");
    const StatusItems nodes = JsonObjects(status_, "data_nodes");
    const StatusItems causes = JsonObjects(status_, "causes");
    if (causes.empty()) {
      out_ << VerdictLine(JsonText(status_, "verdict"), "servers: " + StatesText(servers) +
                                                            "; data nodes: " + StatesText(nodes) +
                                                            MaintenanceText(status_))
           << "\n";
    }
    PrintCauses(causes);
    out_ << "\n";
    const auto leader = std::ranges::find_if(
        servers, [](const auto& server) { return JsonText(server, "role") == "leader"; });
    PrintGroup(
        "Servers", servers, ServerRow,
        leader == servers.end() ? "; no leader" : "; leader " + JsonText(*leader, "http_address"));
    std::uint64_t bytes = 0;
    for (const boost::json::object& node : nodes) bytes += JsonNumber(node, "bytes");
    PrintGroup("Data nodes", nodes, DataNodeRow, nodes.empty() ? "" : "; " + FormatBytes(bytes));
    PrintGateways(nodes);
    if (const std::string disks = FullestDiskText(status_); !disks.empty()) Line("Disks", disks);
    PrintWorkload();
    if (const boost::json::object* shards = http::FindJsonObject(status_, "shards"))
      PrintShardCounts(*shards);
    if (const boost::json::object* survives = http::FindJsonObject(status_, "survives")) {
      const std::string of_nodes =
          FormatCount(JsonNumber(*survives, "data_nodes"), "more data node");
      Line("Survives", "the failure of " +
                           FormatCount(JsonNumber(*survives, "servers"), "more server") +
                           (nodes.empty() ? "" : " and " + of_nodes));
    }
    PrintActivities("Jobs", JsonObjects(status_, "jobs"), StatusJobText);
    const boost::json::object* backup = http::FindJsonObject(status_, "last_backup");
    Line("Last backup", backup == nullptr
                            ? "none recorded"
                            : FormatAge(JsonNumber(*backup, "age_seconds")) + " ago, at " +
                                  WithoutFraction(JsonText(*backup, "finished_at")));
    PrintActivities("Restores", JsonObjects(status_, "open_restores"), OpenRestoreText);
    PrintNotes(JsonObjects(status_, "notes"));
  }

 private:
  [[nodiscard]] std::size_t Limit(std::size_t size, std::size_t limit) const {
    return options_.lists_all ? size : std::min(size, limit);
  }

  [[nodiscard]] std::string Fit(std::string_view text, std::size_t columns) const {
    return options_.lists_all ? PrintableText(text) : CutToColumns(text, columns);
  }

  /// On a terminal, a long line continues at the column `hang`, so it is cut later.
  void PrintLine(std::string_view text, std::size_t hang) {
    PrintFitted(Fit(text, std::max(kScreenColumns, TerminalWidth(out_) * 7 / 4)), out_, hang);
  }

  void Line(std::string label, const std::string& text) {
    label.resize(kLabelColumns, ' ');
    PrintLine(label + text, kLabelColumns);
  }

  /// The worst cause is the first line, so that a monitor's notification names it.
  [[nodiscard]] std::string CauseText(const StatusItems& causes, std::size_t at) const {
    boost::json::object cause = causes[at];
    const bool hides_removal = !options_.lists_all && ErasePrematureCommands(&cause);
    const auto text_of = [this](const boost::json::object& reason) {
      return Fit(JsonText(reason, "text"), kReasonColumnsMax) + " [" + JsonText(reason, "code") +
             "]";
    };
    std::ostringstream block;
    SetTerminalWidth(block, TerminalWidth(out_));
    if (at == 0) {
      const std::string others =
          causes.size() == 1 ? "" : " (and " + FormatCount(causes.size() - 1, "more problem") + ")";
      PrintFitted(VerdictLine(JsonText(status_, "verdict"),
                              text_of(cause) + others + MaintenanceText(status_)),
                  block);
    } else {
      PrintWrapped(JsonText(cause, "verdict") + ": " + text_of(cause), block);
    }
    PrintWrapped(Fit(JsonText(cause, "impact"), kReasonColumnsMax), block, 2);
    const StatusItems effects = JsonObjects(cause, "effects");
    const std::size_t shown = Limit(effects.size(), kEffectsMax);
    for (std::size_t i = 0; i < shown; ++i) PrintWrapped("- " + text_of(effects[i]), block, 2);
    if (shown < effects.size()) block << "  " << MoreText(effects.size() - shown) << "\n";
    // A last resort never appears without all the steps that can avoid it.
    const bool has_last_resort = !JsonObjects(cause, "dangerous").empty();
    const std::string advice = AdviceOf(cause);
    PrintWrapped(has_last_resort ? PrintableText(advice) : Fit(advice, kReasonColumnsMax), block,
                 2);
    PrintCommands(cause, options_.adapt_command,
                  Limit(std::numeric_limits<std::size_t>::max(), kCommandsPerReasonMax), block);
    if (hides_removal) block << "  -v shows how to remove a node that is lost permanently\n";
    const std::vector<std::string> errors = http::JsonTexts(cause, "errors");
    for (std::size_t i = 0; i < Limit(errors.size(), kErrorsPerCauseMax); ++i) {
      PrintWrapped("last error of " + Fit(errors[i], kReasonColumnsMax), block, 2);
    }
    return block.str();
  }

  void PrintCauses(const StatusItems& causes) {
    std::size_t lines = 0;
    for (std::size_t at = 0; at < causes.size(); ++at) {
      const std::string block = CauseText(causes, at);
      lines += static_cast<std::size_t>(std::ranges::count(block, '\n'));
      if (at == 0 || options_.lists_all || lines <= kReasonLinesMax) {
        out_ << block;
        continue;
      }
      std::vector<std::string> codes;
      codes.reserve(causes.size() - at);
      for (; at < causes.size(); ++at) codes.push_back(JsonText(causes[at], "code"));
      PrintLine(MoreText(codes.size()) + ": " + FormatList(codes), 2);
    }
  }

  void PrintRows(const std::vector<TableRow>& rows, std::size_t omitted) {
    std::stringstream table;
    PrintSpaceTable(rows, table);
    for (std::string line; std::getline(table, line);) {
      PrintLine("  " + line.substr(0, line.find_last_not_of(' ') + 1), 4);
    }
    if (omitted > 0) out_ << "  " << MoreText(omitted) << "\n";
  }

  void PrintWorkload() {
    WorkloadTable table = WorkloadOf(status_);
    if (const std::size_t count = table.rows.size(); count > 0) {
      Line("Workload", table.total);
      const std::size_t shown = count <= kNodesListedWhole ? count : Limit(count, kFaultyNodesMax);
      table.rows.resize(shown);
      if (const std::size_t width = TerminalWidth(out_); width > 0 && width < kScreenColumns) {
        std::ranges::replace(table.headings, std::string("failed writes/s"),
                             std::string("failed/s"));
      }
      table.rows.insert(table.rows.begin(), table.headings);
      PrintRows(table.rows, count - shown);
    }
    const std::vector<std::string> unchecked = http::JsonTexts(status_, "unchecked");
    if (unchecked.empty()) return;
    Line("Not checked", FormatList(unchecked) + "; see [shards] node-statistics");
  }

  /// Lists every node of a small cluster. Of a large one it lists those that are not up.
  void PrintGroup(std::string label, StatusItems nodes,
                  TableRow (*row_of)(const boost::json::object&), const std::string& detail) {
    const bool is_whole = options_.lists_all || nodes.size() <= kNodesListedWhole;
    Line(std::move(label), StatesText(nodes) + detail + (is_whole ? "" : VersionsText(nodes)));
    if (!is_whole) {
      std::erase_if(nodes, IsNodeUp);
      std::ranges::stable_partition(nodes, [](const boost::json::object& node) {
        const std::string state = JsonText(node, "state");
        return state != "busy" && state != "draining";
      });
    }
    const std::size_t shown = is_whole ? nodes.size() : Limit(nodes.size(), kFaultyNodesMax);
    std::vector<TableRow> rows;
    rows.reserve(shown);
    for (std::size_t i = 0; i < shown; ++i) rows.push_back(row_of(nodes[i]));
    PrintRows(rows, nodes.size() - shown);
  }

  void PrintGateways(const StatusItems& nodes) {
    std::vector<std::string> bare;
    for (const boost::json::object& node : nodes) {
      if (!http::JsonFlag(node, "gateway")) bare.push_back(JsonText(node, "tcp_address"));
    }
    if (bare.size() == nodes.size()) return;
    Line("Gateways",
         "on all data nodes" +
             (bare.empty() ? ""
                           : " except " + AbridgeList(bare, Limit(bare.size(), kFaultyNodesMax))));
  }

  void PrintShardCounts(const boost::json::object& shards) {
    const std::uint64_t healthy = JsonNumber(shards, "healthy");
    const std::uint64_t lost = std::min(healthy, JsonNumber(shards, "healthy-but-lost"));
    Line("Shards", std::to_string(healthy - lost) + " of " + NumberText(shards, "total") +
                       " healthy" + CountIfAny(shards, "healthy-but-lost", "lost") +
                       CountIfAny(shards, "under_replicated", "under-replicated") +
                       CountIfAny(shards, "unavailable", "unavailable") +
                       CountIfAny(shards, "ownerless", "ownerless"));
    const boost::json::object* backlog = http::FindJsonObject(status_, "verification_backlog");
    Line("Verified",
         VerifiedShareText(shards, backlog) + CountIfAny(shards, "incomplete", "incomplete") +
             CountIfAny(shards, "conflicting", "in conflict") +
             (JsonText(status_, "verification") == "off" ? "; verification is off" : ""));
    if (backlog == nullptr) return;
    if (const std::string text = BacklogText(*backlog); !text.empty()) Line("", text);
  }

  /// Notes come last, because they change no verdict. Without -v, commands replace the advice.
  void PrintNotes(const StatusItems& notes) {
    if (!notes.empty()) out_ << "\n";
    const std::size_t shown = Limit(notes.size(), kNotesMax);
    for (std::size_t i = 0; i < shown; ++i) {
      const boost::json::object& note = notes[i];
      PrintWrapped("Note: " + Fit(JsonText(note, "text"), kReasonColumnsMax) + " [" +
                       JsonText(note, "code") + "]",
                   out_);
      if (options_.lists_all || http::JsonTexts(note, "commands").empty()) {
        PrintWrapped(Fit(AdviceOf(note), kReasonColumnsMax), out_, 2);
      }
      PrintCommands(note, options_.adapt_command,
                    Limit(std::numeric_limits<std::size_t>::max(), kCommandsPerNoteMax), out_);
    }
    if (shown < notes.size()) out_ << MoreText(notes.size() - shown) << "\n";
  }

  void PrintActivities(const std::string& label, const StatusItems& items,
                       std::string (*text_of)(const boost::json::object&)) {
    const std::size_t shown = Limit(items.size(), kActivitiesMax);
    for (std::size_t i = 0; i < shown; ++i) Line(i == 0 ? label : "", text_of(items[i]));
    if (shown < items.size()) Line("", MoreText(items.size() - shown));
  }

  const boost::json::object& status_;
  const ScreenOptions& options_;
  std::ostream& out_;
};

}  // namespace

std::string VerdictLine(std::string_view verdict, std::string_view text) {
  std::string line;
  for (const char letter : PrintableText(verdict)) {
    line += letter >= 'a' && letter <= 'z' ? static_cast<char>(letter - 'a' + 'A') : letter;
  }
  line += ": ";
  for (const char byte : PrintableText(text)) {
    line += byte == '|' ? std::string("\\u007c") : std::string(1, byte);
  }
  return line;
}

void PrintStatusScreen(const boost::json::object& status, const ScreenOptions& options,
                       std::ostream& out) {
  StatusScreen(status, options, out).Print();
}

}  // namespace almanac::ctl
