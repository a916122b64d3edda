// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether the members of a group can reach each other at the addresses that they advertise.
//
// Layer: server/membership.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/os/socket.h"

namespace almanac::server {

/// The system's look-up of names; blocks.
using ResolveHost = std::function<Result<std::vector<SocketAddress>>(const HostPort&)>;

/// Whether somebody listens at an address; blocks, for a second or so.
using ProbeHost = std::function<Status(const SocketAddress&)>;

/// A node by what it says of itself.
struct AdvertisedNode {
  std::string http;
  std::string raft;
  friend bool operator==(const AdvertisedNode&, const AdvertisedNode&) = default;
};

/// kPrecondition, with what to do, where `other` advertises something that `self` and the rest of
/// its group can't use: no host, a placeholder, a name that doesn't resolve here; or where one of
/// the two is on loopback and the other is not. A group that is on loopback as a whole is fine, and
/// so is a name of `self` that is on loopback here only.
[[nodiscard]] Status CheckReachable(const AdvertisedNode& self, const AdvertisedNode& other,
                                    const ResolveHost& resolve);

/// kPrecondition, with what to do, where nobody answers from here at `raft_address`.
[[nodiscard]] Status CheckAnswers(const std::string& raft_address, const ResolveHost& resolve,
                                  const ProbeHost& probe);

}  // namespace almanac::server
