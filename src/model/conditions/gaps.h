// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The record of the gaps that failures have left, and of the times that limit their repair.
//
//   copy gap     Points that one owner may have, and another one may lack. A *fill* copies them.
//   last minute  A copy gap without a doubt: a node has stopped outside maintenance, and may have
//                acknowledged points without sending them on, or without storing them itself.
//   result gap   A range in which a continuous query's results may be missing or wrong.
//
// Neither repair may undo a DELETE, so the record also has the deletes (delete_commands.h). The
// rules of the repairs are in supervisor/gaps.
//
// Layer: model. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/digest.h"
#include "model/conditions/delete_commands.h"
#include "model/conditions/gap_commands.h"

namespace almanac::model {

class Cluster;
struct PrivateState;

/// Beyond this number of databases, the oldest deletions count for every database.
inline constexpr std::size_t kDeletionsMax = 10'000;

[[nodiscard]] inline auto KeyOf(const Deletion& it) { return std::string_view(it.database); }
[[nodiscard]] inline auto KeyOf(const NodeTimes& it) { return it.node; }
[[nodiscard]] inline auto KeyOf(const CopyGap& it) {
  return std::tuple(it.shard, it.source, it.target, it.until, it.has_target_stopped);
}
[[nodiscard]] inline auto KeyOf(const KnownQuery& it) {
  return std::pair<std::string_view, std::string_view>(it.database, it.name);
}
[[nodiscard]] inline auto KeyOf(const ResultGap& it) { return it.id; }

/// The first five lists are sorted by KeyOf().
struct Gaps {
  std::vector<Deletion> deletions{};
  std::vector<NodeTimes> nodes{};
  std::vector<CopyGap> copies{};
  std::vector<KnownQuery> queries{};
  std::vector<ResultGap> results{};
  std::uint64_t last_id = 0;
  std::vector<RecordedDelete> deletes{};  ///< These two are in the order of their statements.
  std::vector<PendingDrop> drops{};
  std::vector<NotedPort> ports{};  ///< By node. A new member has no entry yet.

  /// The time of the entry for exactly that name, or 0.
  [[nodiscard]] std::int64_t DeletedAt(std::string_view database) const;
  /// No unrecorded DELETE or DROP has touched the database since this time. Without a record, it is
  /// the latest possible time.
  [[nodiscard]] std::int64_t UndeletedSince(std::string_view database) const;
  /// Whether the shard was created after that time.
  [[nodiscard]] bool HasOnlyRecordedDeletes(std::string_view database, ShardId shard) const;
  /// The statement that is in kRunning and covers the shard, or null.
  [[nodiscard]] const RecordedDelete* FindRunning(ShardId shard) const;
  /// A statement in the database that is in kRunning or kCut, or null.
  [[nodiscard]] const RecordedDelete* FindUnfinished(std::string_view database) const;
  /// Without times if none are recorded.
  [[nodiscard]] NodeTimes TimesOf(NodeId node) const;
  /// These two return null if the record has none.
  [[nodiscard]] const CopyGap* Find(const CopyGap& like) const;
  [[nodiscard]] const KnownQuery* Find(const KnownQuery& like) const;
  /// The copies to which a fill has values to write.
  [[nodiscard]] std::set<std::pair<ShardId, NodeId>> Filling() const;
};

[[nodiscard]] Digest StateDigest(const Gaps& gaps);

/// The reference lives as long as the argument.
[[nodiscard]] const Gaps& GapsOf(const PrivateState& state);
[[nodiscard]] const Gaps& GapsOf(const Cluster& cluster);

/// Whether the gateways give deletes to their nodes instead of the leader.
[[nodiscard]] bool PassesDeletes(const Cluster& cluster);
/// Why a delete could run now without a record; empty if none can.
[[nodiscard]] std::string WhyDeletesAreUnseen(const Cluster& cluster);
/// A job that has begun its task on one of the sorted shards, with that shard; otherwise zeroes.
[[nodiscard]] std::pair<std::uint64_t, ShardId> FindJobAtWork(const PrivateState& state,
                                                              const std::vector<ShardId>& shards);
/// For metadata that is restored or recovered. The next note of a port then counts as an unrecorded
/// delete in every database.
void ForgetNotedPorts(PrivateState& state);

}  // namespace almanac::model
