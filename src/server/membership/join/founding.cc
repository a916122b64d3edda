// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// How servers with a join list found their cluster: one of them, with the word of the others that
// they help nobody else (contracts 17).
#include <algorithm>
#include <mutex>

#include "base/log.h"
#include "server/membership/claim_guard.h"
#include "server/membership/join/admission.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kPromiseTimeout{2};

}  // namespace

Status Admission::FoundWith(const std::vector<RemoteStatus>& others) {
  if (const Status founded = FoundByPromises(others); !founded) return founded;
  for (const RemoteStatus& other : others) {
    // It may have no list, and then asks nobody. Who has one asks as well: it is added once.
    if (const auto added = Join(other.http_address); !added) {
      log::Warn("Cannot add a server of the join list yet",
                {{"server", other.http_address}, {"error", added.error().message}});
    }
  }
  return {};
}

Status Admission::CheckPromise() const {
  const std::lock_guard lock(leaderless_mutex_);
  if (leaderless_.empty()) return {};
  return Fail(ErrorCode::kPrecondition,
              *leaderless_.begin() + " belongs to a cluster that has no leader");
}

// Those first that belonged to a cluster: one that was emptied since says so here, and not before
// that this node promises anything to others.
std::vector<std::string> Admission::InTurn(const std::vector<RemoteStatus>& others) const {
  std::vector<std::string> addresses;
  for (const RemoteStatus& other : others) addresses.push_back(other.http_address);
  const std::lock_guard lock(leaderless_mutex_);
  std::ranges::stable_partition(
      addresses, [this](const std::string& address) { return leaderless_.contains(address); });
  return addresses;
}

Status Admission::FoundByPromises(const std::vector<RemoteStatus>& others) {
  const std::unique_lock founding(founding_, std::try_to_lock);
  if (!founding.owns_lock()) return Fail(ErrorCode::kExists, "this node is adding another node");
  {
    const std::lock_guard lock(leaderless_mutex_);
    for (const std::string& address : leaderless_) {
      if (std::ranges::find(others, address, &RemoteStatus::http_address) != others.end()) continue;
      return Fail(
          ErrorCode::kUnavailable,
          address +
              " belongs to a cluster and does not answer; start it; if it is permanently lost, "
              "see docs/recovery.md#restore-from-a-backup");
    }
  }
  for (const RemoteStatus& other : others) {
    if (const Status fit = CheckNode(other.http_address, other); !fit) return fit;
  }
  const MemberOptions& self = member_.options();
  EnlistRequest request;
  request.members = {{RaftId(1), self.http_address, self.raft_address}};
  request.step = EnlistStep::kPromise;
  if (const Status own = member_.Enlist(request); !own) return own;
  const bool claimed = member_.ClaimLeadership();
  const ClaimGuard guard(member_, claimed);
  Status agreed =
      claimed ? Status{} : Fail(ErrorCode::kExists, "another server is about to add this server");
  for (const std::string& address : InTurn(others)) {
    if (!agreed) break;
    agreed = peers_.Enlist(address, request, clock_.Now() + kPromiseTimeout);
    const std::lock_guard lock(leaderless_mutex_);
    if (agreed) leaderless_.erase(address);
    if (agreed) continue;
    if (agreed.error().code == ErrorCode::kRejected) leaderless_.insert(address);
    agreed = Annotate(agreed.error(), address);
  }
  if (agreed) {
    const auto founded = FoundAlone();
    // Without a cluster here the promises are void; with one, the others are added to it.
    if (founded || !member_.IsUnjoined()) return {};
    agreed = std::unexpected(founded.error());
  }
  request.step = EnlistStep::kRelease;
  static_cast<void>(member_.Enlist(request));
  for (const RemoteStatus& other : others) {
    // One that misses this is released by the next attempt.
    static_cast<void>(peers_.Enlist(other.http_address, request, clock_.Now() + kPromiseTimeout));
  }
  return agreed;
}

}  // namespace almanac::server
