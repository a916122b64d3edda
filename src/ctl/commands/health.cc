// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl health: how the server of -bind is, and what to do about it. Not in the original.
#include <algorithm>
#include <limits>
#include <ostream>
#include <string>
#include <string_view>

#include "ctl/commands/definitions.h"
#include "ctl/json_answers.h"
#include "ctl/output/table.h"
#include "ctl/status/advice.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

void Print(const ShownHealth& health, const std::vector<boost::json::object>& reasons,
           Invocation& invocation) {
  std::ostream& out = invocation.out();
  out << PrintableText(health.verdict) << ": " << (health.is_ready ? "ready" : "not ready") << "\n";
  for (const boost::json::object& reason : reasons) {
    out << "  "
        << PrintableText(http::JsonText(reason, "verdict") + " " + http::JsonText(reason, "code") +
                         ": " + http::JsonText(reason, "text"))
        << "\n";
    const std::string advice = AdviceOf(reason);
    if (!advice.empty()) out << "    " << PrintableText(advice) << "\n";
    PrintCommands(
        reason, [&](const std::string& line) { return invocation.Connected(line); },
        std::numeric_limits<std::size_t>::max(), out);
  }
}

/// The headers can already name a leader: a server without one checks its peers before it responds,
/// and a server is not ready until the new leader's first entry has committed.
bool HealthShowsElection(std::string_view body) {
  const auto ends_with_election = [](const boost::json::object& reason) {
    const std::string code = http::JsonText(reason, "code");
    return code == "no-leader" || code == "leader-starting" || code == "leader-unnamed" ||
           code == "catching-up";
  };
  return std::ranges::any_of(http::JsonObjects(http::ParseJsonObject(body), "reasons"),
                             ends_with_election);
}

CommandResult ShowHealth(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).error());
  Question question;
  // A single address asks how that server is now, also during an election.
  question.address = invocation.route().listed.size() > 1 ? kCluster : invocation.flags().bind;
  question.path = "/health";
  question.or_expected = 503;  // The verdict is an answer, whatever it is.
  question.shows_election = HealthShowsElection;
  const auto body = invocation.Ask(question);
  if (!body) return NewError(Failed(invocation, body.error()).error());
  const auto health = ParseHealth(*body);
  if (!health) {
    return NewError(
        OperationError(invocation.flags().bind + ": " + health.error().message).error());
  }
  invocation.SetAnswer(*body);
  const std::vector<boost::json::object> reasons =
      http::JsonObjects(http::ParseJsonObject(*body), "reasons");
  Print(*health, reasons, invocation);
  if (health->is_ready) return {};
  if (reasons.empty()) {
    return NewError(
        {false, invocation.flags().bind + " is not ready",
         "authenticate to see the reason: " + invocation.RunHereAs(kByClusterToken, "health")});
  }
  return NewError(OperationError(invocation.flags().bind + " is not ready").error());
}

}  // namespace

Command HealthCommand() {
  return {.name = "health",
          .summary = "show a meta node's health and advice; exit 0 if it is ready",
          .run = ShowHealth,
          .is_ours = true};
}

}  // namespace almanac::ctl
