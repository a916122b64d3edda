// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/reachability.h"

#include <algorithm>
#include <optional>
#include <string_view>

#include "http/url.h"

namespace almanac::server {
namespace {

constexpr std::string_view kSetHostname =
    "; set hostname in its configuration to a name or address that the other nodes can reach, "
    "restart it, and try again";

bool IsLoopback(const SocketAddress& address) {
  const std::string text = address.ToString();
  return text.starts_with("127.") || text.starts_with("[::1]") || text.starts_with("[::ffff:127.");
}

/// Any address, which is where a server listens, and nothing that can be dialled.
bool IsPlaceholder(const SocketAddress& address) {
  const std::string text = address.ToString();
  return text.starts_with("0.0.0.0:") || text.starts_with("[::]:");
}

enum class Reach { kLoopback, kNetwork };

Result<Reach> FindReach(const std::string& address, const ResolveHost& resolve) {
  const auto parsed = http::ParseHostPort(address);
  if (!parsed) return Fail(ErrorCode::kPrecondition, "is not a valid host:port");
  const auto found = resolve(*parsed);
  if (!found || found->empty()) {
    return Fail(ErrorCode::kPrecondition,
                "does not resolve here" + (found ? "" : " (" + found.error().message + ")"));
  }
  if (std::ranges::any_of(*found, IsPlaceholder))
    return Fail(ErrorCode::kPrecondition, "is a placeholder that other nodes cannot connect to");
  return std::ranges::all_of(*found, IsLoopback) ? Reach::kLoopback : Reach::kNetwork;
}

std::string HostOf(const std::string& address) { return address.substr(0, address.rfind(':')); }

bool IsNameOfMachine(const std::string& host) {
  const bool is_numeric = host.starts_with('[') || ParseNumeric({host, 1});
  return !is_numeric && host.find("localhost") == std::string::npos;
}

/// A machine's own name tells nothing on the machine itself: Debian's installer maps it to
/// 127.0.1.1 there, and the other nodes find the real address.
Result<Reach> FindOwnReach(const std::string& address, const ResolveHost& resolve) {
  const auto reach = FindReach(address, resolve);
  return reach && IsNameOfMachine(HostOf(address)) ? Reach::kNetwork : reach;
}

}  // namespace

Status CheckReachable(const AdvertisedNode& self, const AdvertisedNode& other,
                      const ResolveHost& resolve) {
  // What is wrong with the own addresses does not keep a group of this node alone from working.
  const auto own = FindOwnReach(self.raft, resolve);
  for (const std::string& address : {other.http, other.raft}) {
    const auto reach = FindReach(address, resolve);
    if (!reach) {
      return Fail(ErrorCode::kPrecondition, "the node advertises " + address + ", which " +
                                                reach.error().message + std::string(kSetHostname));
    }
    if (!own) {
      return Fail(ErrorCode::kPrecondition, "this node, " + self.http + ", advertises " +
                                                self.raft + ", which " + own.error().message +
                                                std::string(kSetHostname));
    }
    if (*reach == *own || HostOf(address) == HostOf(self.raft)) continue;
    const bool is_other = *reach == Reach::kLoopback;
    return Fail(
        ErrorCode::kPrecondition,
        (is_other ? "the node advertises " + address : "this node advertises " + self.raft) +
            ", which is a loopback address that " + (is_other ? self.raft : address) +
            " cannot reach" + std::string(kSetHostname));
  }
  return {};
}

Status CheckAnswers(const std::string& raft_address, const ResolveHost& resolve,
                    const ProbeHost& probe) {
  Status last = Fail(ErrorCode::kPrecondition, "it is not a valid host:port");
  if (const auto parsed = http::ParseHostPort(raft_address); parsed) {
    const auto found = resolve(*parsed);
    if (!found) last = std::unexpected(found.error());
    // Not all of what a name may resolve to: the caller has little time.
    const std::size_t tried = found ? std::min<std::size_t>(found->size(), 2) : 0;
    for (std::size_t i = 0; i < tried; ++i) {
      last = probe((*found)[i]);
      if (last) return {};
    }
  }
  return Fail(ErrorCode::kPrecondition, "no answer from " + raft_address + " (" +
                                            last.error().message + ")" + std::string(kSetHostname));
}

}  // namespace almanac::server
