// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One server's store, on a modelled log: the cluster decides who leads, and what is committed.
//
// Layer: testing/sim.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "store/store.h"

namespace almanac::testing::sim {

class ModelledReplica final : public consensus::Consensus {
 public:
  using Order = std::function<void(std::string, consensus::ProposeDone)>;

  /// `order` gets the proposals that this replica receives while it leads.
  ModelledReplica(RaftId self, const Clock& clock, Random& random, Order order)
      : self_(self), order_(std::move(order)), store_({}, clock, random) {}

  [[nodiscard]] store::Store& store() { return store_; }

  /// Loads a snapshot, and attaches the store.
  void Start(const std::shared_ptr<const model::Cluster>& cluster, LogIndex index, Term term) {
    std::string bytes;
    const Status captured = store_.Capture(cluster)->WriteTo([&](std::string_view chunk) {
      bytes += chunk;
      return Status();
    });
    std::string_view rest = bytes;
    const auto source = [&]() -> Result<std::string_view> { return std::exchange(rest, {}); };
    CHECK(captured && store_.RestoreSnapshot(index, term, source));
    store_.Attach(std::shared_ptr<Consensus>(std::shared_ptr<void>(), this));
  }

  /// A `leader` of 0 means that the replica knows none.
  void Follow(RaftId leader, Term term) {
    const bool leads = leader == self_;
    leadership_ = {leads ? consensus::Role::kLeader : consensus::Role::kFollower, term, leader,
                   leads};
    store_.OnLeadership(leadership_);
  }

  void Propose(std::string payload, consensus::ProposeDone done) override {
    if (!leadership_.is_serving) return done(NotLeader());
    order_(std::move(payload), std::move(done));
  }
  void ReadBarrier(consensus::StatusDone done) override {
    done(leadership_.is_serving ? Status() : NotLeader());
  }
  [[nodiscard]] consensus::Leadership leadership() const override { return leadership_; }
  [[nodiscard]] consensus::MemberStatus status() const override {
    consensus::MemberStatus status;
    status.self = self_;
    status.leadership = leadership_;
    status.configuration.voters = {RaftId(1), RaftId(2), RaftId(3)};
    return status;
  }

  void AddLearner(RaftId /*id*/, consensus::StatusDone done) override { done(NotModelled()); }
  void Promote(RaftId /*id*/, consensus::StatusDone done) override { done(NotModelled()); }
  void RemoveMember(RaftId /*id*/, consensus::StatusDone done) override { done(NotModelled()); }
  void TransferLeadership(RaftId /*target*/, consensus::StatusDone done) override {
    done(NotModelled());
  }
  void SetPeerAddresses(std::map<RaftId, std::string> /*addresses*/) override {}

 private:
  static std::unexpected<Error> NotLeader() {
    return Fail(ErrorCode::kNotLeader, "this server does not lead");
  }
  static std::unexpected<Error> NotModelled() {
    return Fail(ErrorCode::kRejected, "only the scenario changes the group");
  }

  const RaftId self_;
  const Order order_;
  consensus::Leadership leadership_;
  store::Store store_;
};

}  // namespace almanac::testing::sim
