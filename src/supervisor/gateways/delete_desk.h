// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Where the leader's deletes meet its comparisons and repairs.
//
// Layer: supervisor/gateways. No I/O.
//
// A comparison or a repair *claims* its shard or its databases. A delete takes its database's
// *turn*, which stops the claims that it touches, and refuses new ones.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::supervisor {

/// Each term of leadership has its own. Thread-safe.
class DeleteDesk : public std::enable_shared_from_this<DeleteDesk> {
 public:
  struct Work {
    std::set<std::string> databases{};
    ShardId shard{};  ///< 0 for all shards of the databases.
    /// A fill that deletes have stopped twice in a row makes the next ones wait instead.
    bool is_fill = false;
    std::stop_source stop{};
  };
  /// A claim or a turn ends with its last copy.
  using Claim = std::shared_ptr<Work>;
  using Turn = std::shared_ptr<void>;

  /// Null while a delete has the turn.
  [[nodiscard]] Claim TryClaim(Work work);
  /// Null while another delete has it. `shards` are sorted.
  [[nodiscard]] Turn TryTurn(const std::string& database, std::vector<ShardId> shards);
  /// Whether work that the present turn has stopped is still going on.
  [[nodiscard]] bool IsClaimed(const std::string& database) const;
  /// One of the sorted shards whose fill no delete may stop, or 0.
  [[nodiscard]] ShardId FindProtectedFill(const std::vector<ShardId>& shards) const;

  /// Each delete aborts the compactions of its shards, so a long series of them must pause.
  [[nodiscard]] bool NeedsPause(const std::string& database, Instant now) const;
  void NoteEnd(const std::string& database, Instant now);

  /// The deletes that the leader has not ordered, as in model::Deletion, until they are committed.
  using Unordered = std::map<std::string, std::int64_t>;
  void NoteUnordered(const std::string& database, WallTime now);
  [[nodiscard]] Unordered unordered() const;
  void NoteRecorded(const Unordered& committed);

 private:
  struct Series {
    Instant began;
    Instant ended;
  };

  [[nodiscard]] bool HasTurnOver(const Work& work, const std::string& database) const;

  mutable std::mutex mutex_;
  std::list<Work> claims_;
  std::map<std::string, std::vector<ShardId>> turns_;
  std::map<ShardId, int> stopped_fills_;
  std::map<std::string, Series> series_;
  Unordered unordered_;
};

}  // namespace almanac::supervisor
