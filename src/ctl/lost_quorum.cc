// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/lost_quorum.h"

#include <string>

#include "ctl/survey.h"

namespace almanac::ctl {

CommandResult CheckIsLed(Invocation& invocation) {
  const std::string& bind = invocation.flags().bind;
  const auto state = AskState(invocation, bind);
  if (!state || !state->is_member || !state->leader.empty()) return {};
  std::string up;
  std::string down;
  for (const ShownMember& member : state->members) {
    if (!member.is_voter) continue;
    const bool is_up = invocation.Ask(ProbeQuestion(member.http_address, "/ping")).has_value();
    std::string& list = is_up ? up : down;
    list += (list.empty() ? "" : ", ") + member.http_address;
  }
  return OperationError(HasNoLeader(bind) + "; up: " + (up.empty() ? "none" : up) +
                        "; down: " + (down.empty() ? "none" : down) +
                        "; start the nodes that are down, then retry");
}

}  // namespace almanac::ctl
