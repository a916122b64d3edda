// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The meta servers that a client knows, and which of them led last.
//
// Layer: client.
#pragma once

#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "client/cache/snapshot_cell.h"
#include "model/cluster.h"

namespace almanac::client {

/// Appends those of `more` that aren't there yet.
void AddNew(std::vector<std::string>& list, const std::vector<std::string>& more);

/// Members first, as the servers name them, or else those saved by an earlier run; then those that
/// we were told of. So an empty list of members strands nobody.
///
/// Whoever may order commands can write any address into the metadata's list of meta nodes, so that
/// list counts only where the servers are of another make and name no members: credentials go to
/// everybody who is listed here. Thread-safe.
class ServerList {
 public:
  /// `cell` outlives the list.
  ServerList(const SnapshotCell& cell, std::vector<std::string> told)
      : cell_(cell), told_(std::move(told)) {}

  /// host:port each, without repetition.
  [[nodiscard]] std::vector<std::string> All() const;
  /// The HTTP addresses of the members of the group that the current version is of; empty until a
  /// server of it has named them. Without those whom the metadata no longer list, if others are
  /// left.
  [[nodiscard]] std::vector<std::string> Members() const;
  /// False: there is no version yet, or it is of servers of another make.
  [[nodiscard]] bool KnowsGroup() const;
  [[nodiscard]] bool IsOurGroup(const model::GroupId& group) const;
  /// It is, or ours isn't known yet.
  [[nodiscard]] bool MayBeOurGroup(const model::GroupId& group) const {
    return !KnowsGroup() || IsOurGroup(group);
  }
  /// The group that the current version is of; zero where KnowsGroup() is false.
  [[nodiscard]] model::GroupId OurGroup() const;
  /// Whether an Index this high, in another group, can only come from a recovery of ours.
  [[nodiscard]] bool IsRecovered(MetaIndex index) const;
  [[nodiscard]] bool IsMember(std::string_view address) const;
  /// A listed server of `group` named its members: "host:port,host:port". Only well-formed
  /// addresses are taken, and not too many; an empty list changes nothing.
  void LearnMembers(const model::GroupId& group, std::string_view list);
  /// Whether credentials may be sent there.
  [[nodiscard]] bool Knows(std::string_view address) const;

  void SetTold(std::vector<std::string> told);
  void SetSaved(std::vector<std::string> saved);

  /// Empty: nobody is known to lead. A hint.
  [[nodiscard]] std::string leader() const;
  void SetLeader(std::string address);
  /// It doesn't lead, or doesn't answer.
  void ForgetLeader(std::string_view address);

 private:
  struct Named {
    model::GroupId group{};
    std::vector<std::string> addresses;
  };

  [[nodiscard]] std::vector<std::string> NamedLocked(const model::GroupId& group) const;

  const SnapshotCell& cell_;
  mutable std::mutex mutex_;
  std::vector<std::string> told_;  ///< Guarded by mutex_, as all below.
  std::vector<std::string> saved_;
  Named named_;  ///< By servers of our group.
  Named
      named_elsewhere_;  ///< By the last server of another: ours, as soon as its version is taken.
  std::string leader_;
};

}  // namespace almanac::client
