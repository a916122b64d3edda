// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shard groups, their shards and owners, and the sequence that a retention policy keeps them in.
//
// Layer: model. Plain values and their summaries.
#pragma once

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <vector>

#include "base/digest.h"
#include "base/strong_id.h"
#include "model/containers/persistent_sequence.h"
#include "model/containers/ref.h"
#include "model/containers/sequence_digest.h"
#include "model/shard_owners.h"
#include "model/unknown_fields.h"

namespace almanac::model {

/// Nanoseconds since the Unix epoch, by somebody's wall clock or a point's timestamp.
using UnixNanos = std::int64_t;
inline constexpr UnixNanos kMinTime = std::numeric_limits<UnixNanos>::min();
inline constexpr UnixNanos kMaxTime = std::numeric_limits<UnixNanos>::max();

struct Shard {
  ShardId id;
  ShardOwners owners;
  UnknownFields unknown_fields;
  friend bool operator==(const Shard&, const Shard&) = default;
};

struct ShardGroup {
  ShardGroupId id;
  UnixNanos start_time = 0;
  UnixNanos end_time = 0;
  std::optional<UnixNanos> deleted_at;
  std::optional<UnixNanos> truncated_at;
  std::vector<Shard> shards;
  UnknownFields unknown_fields;

  [[nodiscard]] bool is_live() const { return !deleted_at; }
  /// Where the group really ends: the truncation if there was one.
  [[nodiscard]] UnixNanos effective_end() const { return truncated_at.value_or(end_time); }
  /// Whether a point at `time` belongs here.
  [[nodiscard]] bool Covers(UnixNanos time) const {
    return is_live() && start_time <= time && time < end_time &&
           (!truncated_at || time < *truncated_at);
  }
  friend bool operator==(const ShardGroup&, const ShardGroup&) = default;
};

[[nodiscard]] Digest StateDigest(const ShardGroup& group);

/// The order of a policy's groups; re-established whenever a group is created, and only then.
struct ShardGroupKey {
  UnixNanos effective_end = 0;
  UnixNanos start_time = 0;
  ShardGroupId id;
  friend auto operator<=>(const ShardGroupKey&, const ShardGroupKey&) = default;
};
[[nodiscard]] inline ShardGroupKey KeyOf(const ShardGroup& group) {
  return {group.effective_end(), group.start_time, group.id};
}

/// What a subtree of groups has in it, exactly; every look-up and every bulk change goes by it.
struct ShardGroupSummary {
  template <typename N>
  struct Range {
    N min = std::numeric_limits<N>::max();
    N max = std::numeric_limits<N>::min();
    void Cover(N value) { Cover(Range{value, value}); }
    void Cover(const Range& other) {
      min = other.min < min ? other.min : min;
      max = other.max > max ? other.max : max;
    }
    [[nodiscard]] bool Contains(N value) const { return min <= value && value <= max; }
  };

  SequenceDigest digest;
  std::size_t live_count = 0;
  bool is_sorted = true;  ///< By ShardGroupKey.
  ShardGroupKey first;
  ShardGroupKey last;
  Range<std::uint64_t> ids;
  Range<UnixNanos> starts;
  Range<UnixNanos> live_starts;
  Range<UnixNanos> live_ends;              ///< Effective.
  UnixNanos live_end_time_max = kMinTime;  ///< Of the ends before truncation.
  UnixNanos covered_end_max = kMinTime;    ///< Of the ends that Covers() goes by.
  UnixNanos deleted_at_min = kMaxTime;     ///< kMaxTime if none is deleted.
};

/// Times as keys of a search, in the same order.
[[nodiscard]] inline std::uint64_t SearchKeyOf(UnixNanos time) {
  return static_cast<std::uint64_t>(time) - static_cast<std::uint64_t>(kMinTime);
}

struct ShardGroupTraits {
  using Summary = ShardGroupSummary;
  /// The times between which live groups cover anything: of one group, exactly what it covers.
  static KeyRange KeyRangeOf(const Summary& summary) {
    if (summary.covered_end_max == kMinTime) return {};
    return {SearchKeyOf(summary.live_starts.min), SearchKeyOf(summary.covered_end_max - 1)};
  }
  using Target = ShardGroup;
  static const ShardGroup* TargetOf(const Ref<ShardGroup>& group) { return group.get(); }
  static Summary Of(const Ref<ShardGroup>& group);
  static void Extend(Summary& run, const Summary& next);
};

inline ShardGroupSummary ShardGroupTraits::Of(const Ref<ShardGroup>& ref) {
  const ShardGroup& group = *ref;
  Summary summary;
  summary.digest = SequenceDigest(ref.digest());
  summary.first = summary.last = KeyOf(group);
  summary.ids.Cover(group.id.value());
  summary.starts.Cover(group.start_time);
  if (group.is_live()) {
    summary.live_count = 1;
    summary.live_starts.Cover(group.start_time);
    summary.live_ends.Cover(group.effective_end());
    summary.live_end_time_max = group.end_time;
    summary.covered_end_max = std::min(group.end_time, group.effective_end());
  } else {
    summary.deleted_at_min = *group.deleted_at;
  }
  return summary;
}

inline void ShardGroupTraits::Extend(Summary& run, const Summary& next) {
  run.digest += next.digest;
  run.live_count += next.live_count;
  run.is_sorted = run.is_sorted && next.is_sorted && run.last <= next.first;
  run.last = next.last;
  run.ids.Cover(next.ids);
  run.starts.Cover(next.starts);
  run.live_starts.Cover(next.live_starts);
  run.live_ends.Cover(next.live_ends);
  run.live_end_time_max = std::max(run.live_end_time_max, next.live_end_time_max);
  run.covered_end_max = std::max(run.covered_end_max, next.covered_end_max);
  run.deleted_at_min = std::min(run.deleted_at_min, next.deleted_at_min);
}

/// In stored order.
using ShardGroups = PersistentSequence<Ref<ShardGroup>, ShardGroupTraits>;
SEQUENCE_CODE(extern, Ref<ShardGroup>, ShardGroupTraits);

/// In the order given, which need not be sorted.
[[nodiscard]] ShardGroups MakeShardGroups(std::vector<ShardGroup> groups);

}  // namespace almanac::model
