// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/conditions/gaps.h"

#include <algorithm>
#include <limits>
#include <memory>

#include "model/cluster.h"
#include "model/jobs/shard_jobs.h"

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

template <typename Id>
void AddIds(DigestBuilder& builder, const std::vector<Id>& ids) {
  AddNumbers(builder, ids.size());
  for (const Id id : ids) AddNumbers(builder, id.value());
}

/// It adds nothing for the record of a level below kDeletes.
void AddDeletes(DigestBuilder& out, const Gaps& gaps) {
  for (const Deletion& it : gaps.deletions) {
    if (it.last_shard != ShardId()) AddNumbers(out.Add(it.database), it.last_shard.value());
  }
  for (const RecordedDelete& it : gaps.deletes) {
    AddNumbers(out.Add("delete").Add(it.database), it.id, it.first, it.last, it.stage, it.at,
               it.last_shard.value(), it.measurements.size());
    for (const std::string& name : it.measurements) out.Add(name);
    AddIds(out, it.shards);
  }
  for (const PendingDrop& it : gaps.drops) {
    AddNumbers(out.Add("drop").Add(it.database), it.id, it.holds_name, it.is_running);
    AddIds(out, it.shards);
    AddIds(out, it.nodes);
  }
  for (const NotedPort& it : gaps.ports)
    AddNumbers(out.Add("port"), it.node.value(), it.is_guarded);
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

bool Gaps::HasOnlyRecordedDeletes(std::string_view database, ShardId shard) const {
  const Deletion* anywhere = FindInGaps(deletions, std::string_view());
  const Deletion* here = FindInGaps(deletions, database);
  return anywhere != nullptr && shard > anywhere->last_shard &&
         (here == nullptr || shard > here->last_shard);
}

const RecordedDelete* Gaps::FindRunning(ShardId shard) const {
  const auto found = std::ranges::find_if(deletes, [shard](const RecordedDelete& each) {
    return each.stage == DeleteStage::kRunning && std::ranges::binary_search(each.shards, shard);
  });
  return found == deletes.end() ? nullptr : &*found;
}

const RecordedDelete* Gaps::FindUnfinished(std::string_view database) const {
  const auto found = std::ranges::find_if(deletes, [database](const RecordedDelete& each) {
    return each.stage <= DeleteStage::kCut && each.database == database;
  });
  return found == deletes.end() ? nullptr : &*found;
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
  AddDeletes(out, gaps);
  return out.Finish();
}

const Gaps& GapsOf(const PrivateState& state) {
  static const Gaps none;
  return state.gaps ? *state.gaps : none;
}

const Gaps& GapsOf(const Cluster& cluster) { return GapsOf(cluster.private_state()); }

bool PassesDeletes(const Cluster& cluster) {
  return cluster.feature_level() < FeatureLevel::kDeletes ||
         !std::ranges::all_of(GapsOf(cluster).ports, &NotedPort::is_guarded);
}

std::string WhyDeletesAreUnseen(const Cluster& cluster) {
  if (cluster.feature_level() < FeatureLevel::kDeletes)
    return "the leader sees no DELETE until all meta servers are upgraded";
  for (const Node& node : cluster.public_state().data_nodes->nodes) {
    if (!std::ranges::contains(GapsOf(cluster).ports, NotedPort{node.id, true})) {
      return "the leader sees no DELETE, because no gateway is known to guard the client port of " +
             node.tcp_address;
    }
  }
  return "";
}

std::pair<std::uint64_t, ShardId> FindJobAtWork(const PrivateState& state,
                                                const std::vector<ShardId>& shards) {
  std::pair<std::uint64_t, ShardId> found;
  for (const Ref<ShardJob>& job : JobsOf(state).jobs) {
    job->ForEachUnfinished([&](std::size_t, const ShardTask& task) {
      if (task.step != TaskStep::kQueued && std::ranges::binary_search(shards, task.shard))
        found = {job->id.value(), task.shard};
      return found.first != 0;
    });
  }
  return found;
}

void ForgetNotedPorts(PrivateState& state) {
  if (GapsOf(state).ports.empty()) return;
  const auto gaps = std::make_shared<Gaps>(*state.gaps);
  gaps->ports.clear();
  state.gaps = gaps;
}

}  // namespace almanac::model
