// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The one history of a simulated group, as a replica outside of it applies it: what every real
// replica, and everything that a client is told, is held against.
//
// Layer: tests/sim.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "base/digest.h"
#include "consensus/state_machine.h"
#include "model/cluster.h"
#include "model/entry_context.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

/// Every entry is applied here once, the first time that any member does, and:
///  - all members apply the same bytes at the same index, and come to the same digest there, by
///    their logs and by snapshots;
///  - what was acknowledged is there, with its effect, once;
///  - what was said not to have happened has not, and never does;
///  - a command with an id takes effect once;
///  - a client is shown states that the history has, none of them older than what it has seen, and
///    after a consistent read none older than what was acknowledged before;
///  - a fencing token has one owner, and a lease one holder at a time;
///  - no member is given an id that another one had before.
/// A recovery begins another age: what was acknowledged before may be lost, but no number that was
/// given out comes again.
///
/// Thread-compatible.
class History {
 public:
  explicit History(SimWorld& world) : world_(world) {}

  // From members, in the order of what they do. `member`: for messages.
  void OnCommitted(std::string_view member, const model::GroupId& group,
                   std::span<const consensus::CommittedEntry> batch);
  void OnState(std::string_view member, const model::GroupId& group, LogIndex index,
               const std::shared_ptr<const model::Cluster>& cluster);

  /// Next a server comes with another group, which goes on from what it had: `held` at least.
  void ExpectRecovery(MetaIndex held) { recovers_from_ = held; }
  /// How often that has happened. Who asked for something in another age can't judge the answer.
  [[nodiscard]] std::uint64_t age() const { return age_; }

  // From clients. A key names one command: see KeyOf().
  /// It was answered: done, and seen in a version with this index.
  void OnAcknowledged(const std::string& key, MetaIndex seen);
  /// It was answered: certainly not carried out.
  void OnDenied(const std::string& key);
  /// The state machine refused it, and said why.
  void OnRejected(const std::string& key, std::string_view why);
  /// A version that a client is shown.
  void OnShown(std::string_view client, const model::Cluster& cluster);
  /// To remember when a consistent read begins.
  [[nodiscard]] MetaIndex acknowledged_max() const { return acknowledged_max_; }
  void OnConsistentRead(std::string_view client, MetaIndex acknowledged_before, MetaIndex read);
  /// `owner` was told that it has the lease, and may believe so until `until`.
  void OnLeaseGranted(const std::string& name, NodeId owner, std::uint64_t token, Instant until);

  /// The newest state of the newest group.
  [[nodiscard]] std::shared_ptr<const model::Cluster> newest() const { return state_; }
  /// Nothing is half done: no removal is under way, and the metadata list who the members are.
  [[nodiscard]] bool IsSettled() const;
  [[nodiscard]] LogIndex last_index() const { return last_index_; }

  /// The name of a command of the workload: what it is, and what makes it the only one of its kind.
  /// Empty for others.
  [[nodiscard]] static std::string KeyOf(std::string_view command);

 private:
  struct Effect {
    std::uint64_t times = 0;
    MetaIndex index;
  };
  struct Holder {
    NodeId owner;
    std::uint64_t token = 0;
    Instant until;
  };

  /// A group begins; `state` is its first snapshot.
  void Begin(const model::GroupId& group, LogIndex index,
             std::shared_ptr<const model::Cluster> state);
  void BeginAnotherAge(const model::GroupId& group, LogIndex index,
                       const std::shared_ptr<const model::Cluster>& state);
  void Apply(const consensus::CommittedEntry& entry);
  void NoteEffect(std::string_view command, const std::optional<model::CommandId>& id,
                  MetaIndex before, bool is_ok);
  void NoteLeases();
  void NoteMembers(const model::Cluster& before);

  SimWorld& world_;
  std::optional<model::GroupId> group_;
  std::shared_ptr<const model::Cluster> state_;
  LogIndex last_index_;
  std::optional<MetaIndex> recovers_from_;
  std::uint64_t age_ = 0;
  std::map<LogIndex, Digest> entries_;
  std::map<LogIndex, Digest> states_;  ///< After each index.
  std::map<MetaIndex, Digest> shown_;  ///< What clients may see at each Index.
  std::map<std::string, Effect> effects_;
  std::set<std::string> denied_;
  std::map<std::pair<model::ClientId, std::uint64_t>, MetaIndex> executed_;
  std::map<std::string, MetaIndex, std::less<>> last_shown_;
  std::map<std::string, Holder> holders_;
  std::set<RaftId> former_members_;
  std::map<std::uint64_t, Instant> granted_at_;  ///< By token: when it was first applied anywhere.
  MetaIndex acknowledged_max_;
};

}  // namespace almanac::testing::sim
