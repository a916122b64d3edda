// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the servers behind the entries of `[meta] join`. One name may stand for many of them, as a
// Kubernetes headless Service does.
//
// Layer: server/membership.
#pragma once

#include <string>
#include <vector>

#include "base/clock.h"
#include "server/membership/join/reachability.h"
#include "server/membership/peer/peer_api.h"

namespace almanac::server {

/// One server behind an entry.
struct ListedServer {
  std::string address;  ///< Where to send it requests.
  Result<RemoteStatus> status;
};

/// Asks every address of `entry` for its status. A server appears once, however many addresses it
/// has, since each gives one promise to a founder. Blocks.
[[nodiscard]] std::vector<ListedServer> SurveyJoinEntry(const std::string& entry,
                                                        const ResolveHost& resolve, PeerApi& peers,
                                                        const Clock& clock);

/// Whether a server that gave no status is known not to run: its host refuses the connection, or
/// the resolver says that its name does not exist. A timeout, a missing route, an unreachable
/// resolver or a failed TLS handshake may hide a cluster. Blocks.
[[nodiscard]] bool IsAbsent(const ListedServer& server, const ResolveHost& resolve);

}  // namespace almanac::server
