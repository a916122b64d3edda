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
// Neither repair may undo a DELETE, so the record also has the time of each database's last one.
// Apply() only stores it; the rules are in supervisor/gaps.
//
// Layer: model. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "base/digest.h"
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

/// Each list is sorted by KeyOf().
struct Gaps {
  std::vector<Deletion> deletions{};
  std::vector<NodeTimes> nodes{};
  std::vector<CopyGap> copies{};
  std::vector<KnownQuery> queries{};
  std::vector<ResultGap> results{};
  std::uint64_t last_id = 0;

  /// The time of the entry for exactly that name, or 0.
  [[nodiscard]] std::int64_t DeletedAt(std::string_view database) const;
  /// No DELETE or DROP has touched the database since this time. Without a record, it is the
  /// latest possible time.
  [[nodiscard]] std::int64_t UndeletedSince(std::string_view database) const;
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

}  // namespace almanac::model
