// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one run of the tool has learned about its cluster's servers.
//
// Layer: ctl.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/clock.h"
#include "http/message.h"

namespace almanac::ctl {

struct ClusterRoute {
  std::vector<std::string> listed;   ///< The servers of -bind.
  std::vector<std::string> members;  ///< As the cluster's servers name them.
  /// Every request names it, so that no other cluster serves one. Empty until a server has sent it;
  /// the reference and a server in no cluster send none.
  std::string group;
  std::map<std::string, Instant> passed_over;  ///< When each server last timed out.
  bool uses_relay = false;                     ///< The leader was unreachable from here.
  /// The last wait for a leader failed, so the command's further requests do not wait again.
  bool has_waited_in_vain = false;
  /// A server of -bind that belongs to another cluster, which has no leader; may be empty.
  std::string leaderless_stranger;
  Instant sent_at;  ///< When the last attempt began.

  /// Takes the group and its members from a response, unless that is another cluster's.
  void Learn(const http::Headers& headers);
};

/// The group id of the server that sent a response; may be empty.
[[nodiscard]] std::string GroupIn(const http::Headers& headers);
/// The voters that it names. It names them only to an admitted caller, and while it has a leader.
[[nodiscard]] std::vector<std::string> VotersIn(const http::Headers& headers);
/// Whether a member responded to an admitted caller from a state that no leader vouches for.
[[nodiscard]] bool IsLeaderless(const http::Headers& headers);

}  // namespace almanac::ctl
