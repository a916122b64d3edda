// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/jobs/recompute.h"

#include <algorithm>
#include <boost/json.hpp>
#include <functional>
#include <set>
#include <utility>
#include <vector>

#include "base/go/go_duration.h"
#include "base/os/await.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/command_line/own_flags.h"
#include "ctl/jobs/job_steps.h"
#include "ctl/output/progress_report.h"
#include "ctl/output/table.h"
#include "http/json_fields.h"
#include "model/events/event.h"

namespace almanac::ctl {

namespace {

using Gaps = std::vector<boost::json::object>;
using http::JsonText;

/// Without -wait, the command gives up after this time without progress.
constexpr std::chrono::minutes kRecomputePatience{10};
constexpr std::chrono::milliseconds kBetweenGapPolls{300};
constexpr std::size_t kShownGapsMax = 20;

bool IsPendingGap(const boost::json::object& gap) { return JsonText(gap, "state") == "pending"; }

std::uint64_t CountRuns(const Gaps& gaps) {
  std::uint64_t runs = 0;
  for (const boost::json::object& gap : gaps)
    runs += IsPendingGap(gap) ? http::JsonNumber(gap, "runs") : 0;
  return runs;
}

void PrintGaps(const Gaps& gaps, const CommandFlags& flags, std::ostream& out) {
  std::vector<TableRow> rows = {{"Database", "Query", "Start", "End", "Runs", "Note"}};
  for (const boost::json::object& gap : gaps) {
    if (rows.size() > kShownGapsMax && !flags.verbose) break;
    const bool is_left_out = JsonText(gap, "state") == "left-out";
    rows.push_back({JsonText(gap, "database"), JsonText(gap, "query"), JsonText(gap, "start"),
                    JsonText(gap, "end"), NumberText(gap, "runs"),
                    (is_left_out ? "left out: " : "") + JsonText(gap, "reason")});
  }
  PrintSpaceTable(rows, out);
  if (rows.size() <= gaps.size())
    out << "... and " << gaps.size() + 1 - rows.size() << " more; -v lists all\n";
}

void PrintFollowers(const Gaps& followers, const CommandFlags& flags, std::ostream& out) {
  std::vector<std::string> names;
  for (const boost::json::object& each : followers) {
    names.push_back(PrintableText(JsonText(each, "query") + " on " + JsonText(each, "database")));
  }
  if (names.empty()) return;
  out << "The queries that read these results are recomputed too: "
      << AbridgeList(names, flags.verbose ? names.size() : kShownGapsMax) << "\n";
}

CommandResult FailForLeftOut(const Gaps& gaps) {
  const auto count =
      static_cast<std::uint64_t>(std::ranges::count_if(gaps, std::not_fn(IsPendingGap)));
  if (count == 0) return {};
  const bool can_force =
      std::ranges::any_of(gaps, [](const auto& gap) { return http::JsonFlag(gap, "needs-force"); });
  return NewError({false,
                   "cannot recompute " + FormatCount(count, "range") + ", for the listed reasons",
                   can_force ? "if no source points or results of that time were deleted, repeat "
                               "the command with -force"
                             : ""});
}

/// Follows one order to its end.
class OrderWatch {
 public:
  OrderWatch(JobClient& client, std::uint64_t order, const boost::json::object& plan)
      : client_(client), order_(order) {
    for (const boost::json::object& event : http::JsonObjects(plan, "events"))
      earlier_.insert(http::JsonNumber(event, "id"));
    Follow(http::JsonObjects(plan, "gaps"));
  }

  CommandResult Await(const CommandFlags& flags) {
    Invocation& invocation = client_.invocation();
    const Clock& clock = invocation.environment().clock;
    const std::string how_to_stop = std::string("to stop it, repeat the command with -accept") +
                                    (flags.force ? " in place of -force" : "");
    const std::string stop = "the leader continues; " + how_to_stop;
    const InterruptNote note(invocation, stop);
    const Duration patience = flags.wait > Duration() ? flags.wait : kRecomputePatience;
    CommandResult result;
    {
      ProgressReport report(invocation, {});
      bool has_ended = false;
      for (std::uint64_t seen = ~done_; !has_ended && std::exchange(seen, done_) != done_;) {
        has_ended = PollUntil(
            clock, clock.Now() + std::min<Duration>(patience, Instant::max() - clock.Now()),
            kBetweenGapPolls, [&] {
              return !(result = Poll(report)) || std::ranges::none_of(gaps_, IsPendingGap) ||
                     is_blocked_;
            });
        if (flags.wait > Duration()) break;
      }
      if (!has_ended)
        result = NewError({false,
                           "the recomputation has not finished after " + FormatGoDuration(patience),
                           stop});
    }
    if (!gaps_.empty()) PrintGaps(gaps_, flags, invocation.out());
    if (result && is_blocked_)
      return NewError({false, "the recomputation cannot continue, for the listed reason",
                       "the leader keeps trying; " + how_to_stop});
    return result ? FailForLeftOut(gaps_) : result;
  }

 private:
  void Follow(Gaps gaps) {
    const std::uint64_t before = CountRuns(std::exchange(gaps_, std::move(gaps)));
    done_ += before - std::min(before, CountRuns(gaps_));
    for (const boost::json::object& gap : gaps_) {
      const std::string database = model::EventText(JsonText(gap, "database"));
      queries_.emplace(database, model::EventText(JsonText(gap, "query")));
      queries_.emplace(database, database);
      queries_.emplace(database, "");
    }
  }

  CommandResult Poll(ProgressReport& report) {
    const JsonReply reply = client_.Get("/recompute");
    if (!reply) return std::unexpected(reply.error());
    Gaps own = http::JsonObjects(*reply, "gaps");
    std::erase_if(own, [&](const auto& gap) { return http::JsonNumber(gap, "order") != order_; });
    Follow(std::move(own));
    for (const boost::json::object& event : http::JsonObjects(*reply, "events")) {
      const bool is_listed =
          JsonText(event, "action") == "continuous-query.left-out" && !gaps_.empty();
      if (!earlier_.insert(http::JsonNumber(event, "id")).second || is_listed ||
          !queries_.contains({JsonText(event, "database"), JsonText(event, "object")})) {
        continue;
      }
      return NewError(
          {false,
           "the event " + JsonText(event, "action") + " may have ended a part of the recomputation",
           "see `influxd-ctl events`, and repeat the command"});
    }
    is_blocked_ = std::ranges::any_of(
        gaps_, [](const auto& gap) { return JsonText(gap, "state") == "blocked"; });
    const std::uint64_t left = CountRuns(gaps_);
    report.Show(
        {.percent = PercentOf(done_, done_ + left),
         .text = "Recomputing: " + FormatCount(left, "run") + " left",
         .activity = gaps_.empty() ? "" : PrintableText(JsonText(gaps_.front(), "reason"))});
    return {};
  }

  JobClient& client_;
  const std::uint64_t order_;
  std::set<std::uint64_t> earlier_;                        ///< The events that it has seen.
  std::set<std::pair<std::string, std::string>> queries_;  ///< As events name them.
  Gaps gaps_;
  std::uint64_t done_ = 0;
  bool is_blocked_ = false;
};

}  // namespace

CommandResult RunRecompute(JobClient& client, const CommandFlags& flags, const Arguments& words) {
  const auto& own = OwnFlags<RecomputeFlags>(flags);
  if (!words.empty())
    return JobUsageError("unexpected argument " + words.front() + "; select with -db and -query");
  if (own.start.empty() && !own.end.empty()) return JobUsageError("-end needs -start");
  if (own.accept && flags.force) return JobUsageError("give only one of -accept and -force");
  Invocation& invocation = client.invocation();
  // It makes a repeated request harmless, and fits a JSON number in any language.
  const auto order =
      static_cast<std::uint64_t>(invocation.environment().clock.WallNow().unix_nanos / 1000);
  FormFields form{{"order", std::to_string(order)}};
  for (const auto& [name, value] : {std::pair("db", flags.database), std::pair("query", own.query),
                                    std::pair("start", own.start), std::pair("end", own.end)}) {
    if (!value.empty()) form.emplace_back(name, value);
  }
  for (const auto& [name, is_set] :
       {std::pair("force", flags.force), std::pair("accept", own.accept),
        std::pair("dry-run", flags.dry_run)}) {
    if (is_set) form.emplace_back(name, "true");
  }
  const JsonReply plan = client.Post("/recompute", std::move(form));
  if (!plan) return std::unexpected(plan.error());
  Gaps gaps = http::JsonObjects(*plan, "gaps");
  const Gaps followers = own.accept ? Gaps() : http::JsonObjects(*plan, "followers");
  const auto set_answer = [&] {
    invocation.SetAnswer(boost::json::serialize(
        boost::json::object{{"gaps", boost::json::value_from(gaps)},
                            {"followers", boost::json::value_from(followers)}}));
  };
  set_answer();
  if (gaps.empty()) {
    invocation.out()
        << (own.start.empty() || own.accept
                ? "Nothing to do: no matching gap is recorded\n"
                : "Nothing to do: the range has no finished interval with source points\n");
    return {};
  }
  PrintGaps(gaps, flags, invocation.out());
  PrintFollowers(followers, flags, invocation.out());
  if (flags.dry_run || own.accept) {
    invocation.out() << (flags.dry_run ? "Dry run: nothing was changed"
                                       : "Accepted " + FormatCount(gaps.size(), "gap"))
                     << "\n";
    return own.accept ? CommandResult() : FailForLeftOut(gaps);
  }
  if (const auto count = static_cast<std::uint64_t>(std::ranges::count_if(gaps, IsPendingGap));
      count > 0) {
    if (CommandResult done = OrderWatch(client, order, *plan).Await(flags); !done) return done;
    invocation.out() << "Recomputed " << FormatCount(count, "range") << "\n";
  }
  CommandResult result = FailForLeftOut(gaps);
  for (boost::json::object& gap : gaps) {
    if (IsPendingGap(gap)) gap["state"] = "recomputed";
  }
  set_answer();
  return result;
}

}  // namespace almanac::ctl
