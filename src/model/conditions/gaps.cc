// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/conditions/gaps.h"

#include <algorithm>
#include <limits>

#include "model/cluster.h"

namespace almanac::model {

namespace {

template <typename Item, typename Key>
const Item* FindInGaps(const std::vector<Item>& items, const Key& key) {
  const auto found =
      std::ranges::lower_bound(items, key, {}, [](const Item& item) { return KeyOf(item); });
  return found != items.end() && KeyOf(*found) == key ? &*found : nullptr;
}

template <typename... Numbers>
void AddNumbers(DigestBuilder& builder, Numbers... numbers) {
  (builder.Add(static_cast<std::uint64_t>(numbers)), ...);
}

}  // namespace

std::int64_t Gaps::DeletedAt(std::string_view database) const {
  const Deletion* found = FindInGaps(deletions, database);
  return found == nullptr ? 0 : found->time;
}

std::int64_t Gaps::UndeletedSince(std::string_view database) const {
  const std::int64_t anywhere = DeletedAt("");
  return anywhere == 0 ? std::numeric_limits<std::int64_t>::max()
                       : std::max(anywhere, DeletedAt(database));
}

NodeTimes Gaps::TimesOf(NodeId node) const {
  const NodeTimes* found = FindInGaps(nodes, node);
  return found == nullptr ? NodeTimes{node} : *found;
}

const CopyGap* Gaps::Find(const CopyGap& like) const { return FindInGaps(copies, KeyOf(like)); }

const KnownQuery* Gaps::Find(const KnownQuery& like) const {
  return FindInGaps(queries, KeyOf(like));
}

std::set<std::pair<ShardId, NodeId>> Gaps::Filling() const {
  std::set<std::pair<ShardId, NodeId>> filling;
  for (const CopyGap& gap : copies) {
    if (gap.stage == CopyGapStage::kWriting) filling.emplace(gap.shard, gap.target);
  }
  return filling;
}

Digest StateDigest(const Gaps& gaps) {
  DigestBuilder out;
  AddNumbers(out, gaps.last_id, gaps.deletions.size(), gaps.nodes.size(), gaps.copies.size(),
             gaps.queries.size());
  for (const Deletion& it : gaps.deletions) AddNumbers(out.Add(it.database), it.time);
  for (const NodeTimes& it : gaps.nodes) {
    AddNumbers(out, it.node.value(), it.gateway, it.watched_since, it.silent_since, it.started,
               it.alive_at, it.failed_runs, it.left_at, it.returned_at, it.owed_since,
               it.settled_at, it.stopped_at, it.present_since, it.separations.size());
    for (const Separation& each : it.separations) AddNumbers(out, each.other.value(), each.time);
  }
  for (const CopyGap& it : gaps.copies) {
    AddNumbers(out, it.shard.value(), it.source.value(), it.target.value(), it.until, it.since,
               it.doubt.value(), it.stage, it.present_since, it.has_target_stopped);
  }
  for (const KnownQuery& it : gaps.queries) {
    AddNumbers(out.Add(it.database).Add(it.name), it.text, it.since);
  }
  for (const ResultGap& it : gaps.results) {
    AddNumbers(out.Add(it.database).Add(it.query).Add(it.why), it.id, it.from, it.until, it.stage,
               it.opened_at, it.next, it.order, it.is_forced, it.needs_force);
  }
  return out.Finish();
}

const Gaps& GapsOf(const PrivateState& state) {
  static const Gaps none;
  return state.gaps ? *state.gaps : none;
}

const Gaps& GapsOf(const Cluster& cluster) { return GapsOf(cluster.private_state()); }

}  // namespace almanac::model
