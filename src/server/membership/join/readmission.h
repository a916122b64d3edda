// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Performs the steps of readmission_plan.h on the leader.
//
// Layer: server/membership.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "server/membership/join/readmission_plan.h"
#include "server/membership/member.h"
#include "server/membership/membership_actions.h"
#include "server/membership/peer/peer_api.h"
#include "store/store.h"

namespace almanac::server {

/// Borrowed for the life of the Readmission.
struct ReadmissionEnvironment {
  MembershipActions& actions;
  store::Store& store;
  Member& member;
  PeerApi& peers;
  WorkerPool& pool;
  const Clock& clock;
};

/// Thread-safe. One worker at a time performs steps until each re-admission has to wait.
class Readmission {
 public:
  explicit Readmission(const ReadmissionEnvironment& environment) : env_(environment) {}

  /// The server at `peer`'s Raft address proved the secret and reported no membership. Never
  /// blocks.
  void OnUnjoinedPeer(RaftId peer);
  /// Starts the worker if there is work. Never blocks.
  void Tick();
  /// Re-admits the server at `place`, and blocks until it votes. After an error, a re-admission
  /// that has begun continues by itself.
  [[nodiscard]] Status Request(const AdvertisedNode& place);
  /// Fails all present and future requests.
  void Stop();

 private:
  struct Waiter {
    AdvertisedNode place;
    std::optional<Result<ReadmissionAction>> outcome;  ///< Guarded by mutex_.
  };
  using Waiters = std::vector<std::shared_ptr<Waiter>>;

  [[nodiscard]] std::vector<AdvertisedNode> DuePlaces(const Waiters& waiters);
  /// The voters that this leader cannot reach at their Raft address.
  [[nodiscard]] std::vector<MemberAddress> AbsentVoters() const;
  void TickRecall();
  /// Tells an empty server at one of their HTTP addresses that this cluster expects a member there.
  void Recall(const std::vector<MemberAddress>& absent);
  /// Why the re-admission at `place` waits, with the servers that it waits for.
  [[nodiscard]] std::string ExplainWait(const AdvertisedNode& place, ReadmissionAction wait) const;
  [[nodiscard]] bool HasProvedSecret(RaftId peer);
  void Run(const std::vector<AdvertisedNode>& places, const Waiters& waiters);
  /// Performs effects until the plan yields another action, and returns that action.
  [[nodiscard]] Result<ReadmissionAction> Advance(const AdvertisedNode& place, bool is_requested);
  [[nodiscard]] AddressProbeResult Probe(const AdvertisedNode& place, bool is_requested);
  [[nodiscard]] Status Perform(const ReadmissionStep& step, const AdvertisedNode& place);
  [[nodiscard]] Status EnlistSuccessor(const AdvertisedNode& place);
  [[nodiscard]] Status Tell(const AdvertisedNode& place, EnlistStep step, RaftId id);
  void Report(const AdvertisedNode& place, const Result<ReadmissionAction>& outcome);

  const ReadmissionEnvironment env_;
  /// The last logged problem by HTTP address. Used by the worker only.
  std::map<std::string, std::string> problems_;

  std::mutex mutex_;  ///< Leaf: guards what follows.
  Condition has_outcome_;
  std::map<RaftId, Instant> proved_at_;
  Waiters waiters_;
  Errand worker_;
  Errand recall_;
  bool is_stopped_ = false;
};

}  // namespace almanac::server
