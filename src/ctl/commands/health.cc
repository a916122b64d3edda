// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl health: how the server of -bind is, and what to do about it. Not in the original.
#include <ostream>
#include <string>

#include "ctl/commands.h"
#include "ctl/json_answers.h"
#include "ctl/output/table.h"

namespace almanac::ctl {
namespace {

void Print(const ShownHealth& health, Invocation& invocation) {
  std::ostream& out = invocation.out();
  out << health.verdict << ": " << (health.is_ready ? "ready" : "not ready") << "\n";
  for (const ShownReason& reason : health.reasons) {
    out << "  " << reason.verdict << " " << reason.code << ": " << PrintableText(reason.text)
        << "\n";
    if (!reason.advice.empty()) out << "    " << PrintableText(reason.advice) << "\n";
    for (const std::string& command : reason.commands) {
      out << "      " << PrintableText(invocation.Connected(command)) << "\n";
    }
  }
}

}  // namespace

CommandResult ShowHealth(Invocation& invocation, const CommandFlags& /*flags*/,
                         const Arguments& arguments) {
  if (!arguments.empty()) return NewError(ExtraArguments(arguments).value());
  Question question;
  question.address = invocation.flags().bind;
  question.path = "/health";
  question.or_expected = 503;  // The verdict is an answer, whatever it is.
  const auto body = invocation.Ask(question);
  if (!body) return NewError(Failed(invocation, body.error()).value());
  const auto health = ParseHealth(*body);
  if (!health) {
    return NewError(OperationError(question.address + ": " + health.error().message).value());
  }
  invocation.SetAnswer(*body);
  Print(*health, invocation);
  if (health->is_ready) return {};
  if (health->reasons.empty()) {
    return NewError(
        {false, invocation.flags().bind + " is not ready",
         "authenticate to see the reason: " + invocation.RunHereAs(kByClusterToken, "health")});
  }
  return NewError(OperationError(invocation.flags().bind + " is not ready").value());
}

}  // namespace almanac::ctl
