// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/status/command.h"

#include <algorithm>
#include <array>
#include <ostream>
#include <utility>

#include <boost/json.hpp>

#include "ctl/connection/server_choice.h"
#include "ctl/output/table.h"
#include "ctl/status/screen.h"
#include "ctl/survey.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

/// In the order of their exit statuses.
constexpr std::array<std::string_view, 3> kClusterVerdicts = {"ok", "warning", "critical"};
constexpr int kExitUnknown = 3;

/// For one server and the leader behind it, which may wait 10 seconds for frozen data nodes.
constexpr std::chrono::seconds kStatusPatience{20};
/// For the followers of a failed leader to elect another, or to find that they cannot.
constexpr std::chrono::seconds kStatusRetrySpan{15};
constexpr std::size_t kStatusBytesMax = 16 * limits::kMiB;

struct ClusterVerdict {
  boost::json::object body;
  int exit_status = 0;
};

std::expected<ClusterVerdict, CommandError> AskVerdict(Invocation& invocation) {
  Question question{"GET", kCluster, "/cluster-status", {}, 200, kStatusPatience};
  question.waits_for_start = false;
  question.max_response_bytes = kStatusBytesMax;
  question.outage_patience = kStatusRetrySpan;
  question.accepts_leaderless = true;
  question.tries_every_server = true;
  const Answer answer = invocation.Ask(question);
  if (!answer) return NewError(Failed(invocation, answer.error()).error());
  boost::json::object body = http::ParseJsonObject(*answer);
  const auto* const verdict = std::ranges::find(kClusterVerdicts, http::JsonText(body, "verdict"));
  if (verdict != kClusterVerdicts.end() && http::FindJsonArray(body, "reasons") != nullptr) {
    return ClusterVerdict{std::move(body), static_cast<int>(verdict - kClusterVerdicts.begin())};
  }
  const Refusal odd{200, "the response is not a cluster's status" + QuotedStart(*answer),
                    invocation.flags().bind};
  return NewError(Failed(invocation, odd).error());
}

CommandResult ShowStatus(Invocation& invocation, const CommandFlags& flags,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  if (auto chosen = ChooseServer(invocation); !chosen) return chosen;
  const auto verdict = AskVerdict(invocation);
  if (!verdict) return std::unexpected(verdict.error());
  if (http::JsonObjects(verdict->body, "data_nodes").empty()) {
    if (auto meant = RefuseEmptyCluster(invocation); !meant) return meant;
  }
  invocation.SetAnswer(boost::json::serialize(verdict->body));
  PrintStatusScreen(
      verdict->body,
      {flags.verbose, [&](const std::string& line) { return invocation.Connected(line); }},
      invocation.out());
  if (verdict->exit_status == 0) return {};
  CommandError reported;
  reported.exit_status = verdict->exit_status;
  return std::unexpected(std::move(reported));
}

}  // namespace

Command StatusCommand() {
  return {.name = kStatusName,
          .summary = "show the cluster's verdict; exit 0 ok, 1 warning, 2 critical, 3 unknown",
          .flags = {{"v", "", "list every problem, node and job, not only a screenful",
                     &CommandFlags::verbose}},
          .run = ShowStatus,
          .asks = Asks::kEveryMetaNode,
          .prints = Prints::kVerdict,
          .is_ours = true};
}

int ReportNoVerdict(const Environment& environment, Output output, const std::string& cause,
                    const std::string& next) {
  std::string report;
  if (output == Output::kJson) {
    JsonObject reason;
    reason.Text("verdict", "unknown").Text("code", "no-verdict").Text("text", cause);
    reason.Text("do", next).Texts("commands", {});
    report = JsonObject()
                 .Text("verdict", "unknown")
                 .Put("reasons", boost::json::array(1, reason.json()))
                 .ToString();
  } else {
    report = VerdictLine("unknown", cause) + (next.empty() ? "" : "\n" + PrintableText(next));
  }
  if (!(environment.out << report << "\n" << std::flush)) environment.err << report << "\n";
  return kExitUnknown;
}

int FinishStatus(const Invocation& invocation, const CommandResult& result) {
  if (result) return 0;
  const CommandError& error = result.error();
  if (error.exit_status != 0) return error.exit_status;
  if (invocation.output() == Output::kJson) {
    static_cast<void>(PrintError(invocation, kStatusName, error));
  }
  return ReportNoVerdict(invocation.environment(), invocation.output(), error.message, error.next);
}

}  // namespace almanac::ctl
