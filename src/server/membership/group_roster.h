// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What this node knows of its group: who leads, who votes, and where everybody listens.
//
// Layer: server/membership.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "server/membership/peer/peer_api.h"
#include "store/store.h"

namespace almanac::server {

/// Where a member listens, by the records; an empty one where there is none.
[[nodiscard]] MemberAddress AddressOf(const model::Cluster& cluster, RaftId id);
/// Registered after all that has come here, if at all. Such a member may lead, and its record come
/// by the log that it sends only to who can answer it.
[[nodiscard]] bool IsYetUnknown(const model::Cluster& cluster, RaftId id);

/// Thread-safe; never blocks. Sees to it that consensus knows where its peers listen: as the
/// records have it, or as a member said since.
class GroupRoster final : public store::StoreObserver {
 public:
  /// `store` outlives it.
  explicit GroupRoster(store::Store& store);

  /// A replica is about to start, which will be told of these peers.
  void Begin(std::map<RaftId, std::string> peers);
  /// The replica is there: what its snapshot says of the peers is newer than what it was told.
  void Started() { Publish(); }
  /// It ended: nobody leads, nobody votes.
  void End();
  /// Until something has come from the group: whom the enlistment named.
  void SetEnlistedBy(std::vector<MemberAddress> members);
  /// Where a member listens now, from itself or from the leader, before the record of it has come
  /// here: this node reaches it there until the record moves, or comes. Members that were moved
  /// together find each other again by this, and one that was away finds those who joined
  /// meanwhile.
  void HearAddress(const MemberAddress& member);

  [[nodiscard]] consensus::Leadership leadership() const;
  [[nodiscard]] consensus::Configuration configuration() const;
  /// From the records; empty if there is no leader, or it has no record here yet.
  [[nodiscard]] MemberAddress Leader() const;
  /// False as well where a leader is known by its id alone: it joined while this node was away. One
  /// that has no records yet gets them by the connection of whoever enlisted it.
  [[nodiscard]] bool CanAnswerLeader() const;
  /// Addresses of the voters, by raft id; empty while no leader is known.
  [[nodiscard]] std::vector<MemberAddress> Voters() const;
  /// Their HTTP addresses, "h1:8091,h2:8091", as every answer lists them; empty where Voters() is.
  /// Never null; made anew only when the group has changed.
  [[nodiscard]] std::shared_ptr<const std::string> VoterList() const;
  /// Everybody on record here; before anything has come from the group: whom the enlistment named.
  [[nodiscard]] std::vector<MemberAddress> KnownMembers() const;
  /// It was in the group, and is out. False where only the log can tell.
  [[nodiscard]] bool WasRemoved(RaftId peer) const;

  // store::StoreObserver, on the raft loop.
  void OnView(const std::shared_ptr<const store::View>& view) override;
  void OnLeadership(const consensus::Leadership& leadership) override;
  void OnConfiguration(const consensus::Configuration& configuration) override;

 private:
  /// What a peer said of itself, beside the recorded address that it replaces.
  struct HeardAddress {
    std::string recorded;
    std::string raft;
  };
  /// What VoterList() made last, and of what.
  struct ListedVoters {
    std::vector<RaftId> voters;
    model::Ref<model::MemberList> members;
    std::shared_ptr<const std::string> text;
  };

  void Publish();

  store::Store& store_;

  /// Held while consensus is told, so that the newest addresses are told last. Before mutex_.
  std::mutex publishing_;
  std::map<RaftId, std::string> told_;    ///< What consensus was told last. Guarded by publishing_.
  std::map<RaftId, HeardAddress> heard_;  ///< Guarded by publishing_.
  /// The records that told_ and heard_ come from: the same ones need no second look. Guarded by
  /// publishing_.
  model::Ref<model::MemberList> told_of_;

  mutable std::mutex mutex_;  ///< Leaf: guards what follows; nothing is called under it.
  consensus::Leadership leadership_;
  consensus::Configuration configuration_;
  std::vector<MemberAddress> enlisted_by_;
  mutable ListedVoters listed_voters_;
};

}  // namespace almanac::server
