// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/lost_quorum.h"

#include <string>

#include "ctl/survey.h"

namespace almanac::ctl {

CommandResult CheckIsLed(Invocation& invocation) {
  const auto state = AskState(invocation, kCluster);
  const std::string& bind = invocation.flags().bind;
  if (!state || !state->is_member || !state->leader.empty()) return {};
  std::string up;
  std::string down;
  int surplus = 0;  // Voters that are up, minus those that are down.
  for (const ShownMember& member : state->members) {
    if (!member.is_voter) continue;
    const bool is_up = invocation.Ask(ProbeQuestion(member.http_address, "/ping")).has_value();
    surplus += is_up ? 1 : -1;
    std::string& list = is_up ? up : down;
    list += (list.empty() ? "" : ", ") + member.http_address;
  }
  if (surplus > 0) {
    return OperationError(
        "the cluster of " + bind + " has no leader: an election is in progress; up: " + up +
        (down.empty() ? "" : "; down: " + down) +
        "; retry in a few seconds; if it does not end, run: " + invocation.Run(bind, "health"));
  }
  return OperationError(
      HasNoLeader(bind) + "; up: " + (up.empty() ? "none" : up) +
      "; down: " + (down.empty() ? "none" : down) +
      "; start the nodes that are down, then retry; only if a majority is lost permanently, use "
      "`influxd-meta recover` (docs/recovery.md#recover-from-a-lost-quorum)");
}

}  // namespace almanac::ctl
