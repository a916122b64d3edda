// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/placement/layout_of.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "model/placement/placement.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/placement/capacity.h"

namespace almanac::supervisor::placement {
namespace {

class LayoutBuilder {
 public:
  LayoutBuilder(const model::Cluster& cluster, const CensusReport& census, WallTime now,
                const LayoutScope& scope)
      : cluster_(cluster),
        judge_(fitness::Evidence{census, cluster, now}),
        now_(now),
        scope_(scope),
        busy_(model::BusyShards(model::JobsOf(cluster))) {
    const model::Placement& marks = model::PlacementOf(cluster);
    for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
      if (!positions_.emplace(node.id, layout_.nodes.size()).second) continue;
      const DataNodeReport* report = census.Find(node.id);
      reports_.push_back(report);
      layout_.nodes.push_back(
          {node.id, node.tcp_address, std::string(marks.ZoneOf(node.id)), judge_.OfNode(node.id)});
      Node& added = layout_.nodes.back();
      added.capacity = CapacityOf(cluster, node.id);
      added.disk = ShardDiskOf(census, node.id);
      added.listed_bytes = report == nullptr ? 0 : report->bytes();
    }
    layout_.capacity_percent = scope.capacity_percent;
    for (const auto& job : model::JobsOf(cluster).jobs) {
      std::vector<NodeIndex> awaited;
      for (NodeIndex at = 0; at < layout_.nodes.size(); ++at) {
        const Node& node = layout_.nodes[at];
        if (!node.is_up() && !std::ranges::contains(job->absent, node.id)) awaited.push_back(at);
      }
      job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
        AddPending(task);
        if (job->id != scope.ignored_job) AddArriving(task);
        AddStall(cluster, task, awaited);
        return false;
      });
    }
  }

  /// A plan for one shard has its destination already, and needs no homes.
  void BeginDatabase(const model::PlacementRules& rules, const model::Database& database) {
    database_ = kSpreadDatabase;
    if (scope_.only_shard || !rules.IsTogether(database.name)) return;
    database_ = layout_.databases.size();
    Database& added = layout_.databases.emplace_back(Database{database.name});
    added.is_excluded = !scope_.database.empty() && database.name != scope_.database;
    if (const model::DatabaseHomes* stored = rules.Find(database.name)) {
      added.is_chosen = stored->is_chosen;
      for (const NodeId home : stored->homes) {
        const auto at = positions_.find(home);
        if (at != positions_.end()) added.homes.push_back(at->second);
      }
    }
    // A policy without shards gets its homes with its first group.
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      const std::size_t replicas = model::ReplicasOf(cluster_, database, policy);
      if (policy.shard_groups.summary().live_count == 0 && replicas > added.homes.size()) return;
      added.factors.insert(std::max<std::size_t>(replicas, 1));
    });
  }

  void AddGroup(const model::Database& database, const model::RetentionPolicy& policy,
                const model::ShardGroup& group) {
    if (!group.is_live()) return;
    const std::size_t replicas = std::max(model::ReplicasOf(cluster_, database, policy), 1U);
    const std::size_t minimum =
        model::RulesOf(cluster_).ReplicasOf(database.name, 1, layout_.nodes.size());
    for (const model::Shard& shard : group.shards) {
      if (scope_.only_shard.value_or(shard.id) != shard.id) continue;
      Shard planned{shard.id, replicas, ReplicasOf(shard)};
      planned.minimum = minimum;
      planned.raised_by = replicas - std::max(policy.replica_n, 1U);
      planned.is_over = group.effective_end() <= now_.unix_nanos;
      planned.is_expendable = database.name == kMonitorDatabaseName;
      planned.is_excluded = !scope_.database.empty() && database.name != scope_.database;
      planned.policy = policy_;
      planned.database = database_;
      const auto busy = busy_.find(shard.id);
      if (busy != busy_.end() && busy->second != scope_.ignored_job) {
        SetJob(busy->second, &planned);
      }
      layout_.shards.push_back(std::move(planned));
    }
  }

  void EndPolicy() {
    if (!layout_.shards.empty() && layout_.shards.back().policy == policy_) ++policy_;
  }

  [[nodiscard]] Layout Finish() && { return std::move(layout_); }

 private:
  /// Counts the changes of owners that the task has yet to make.
  void AddPending(const model::ShardTask& task) {
    const auto add = [&](NodeId node, std::int64_t sign) {
      const auto at = positions_.find(node);
      if (at == positions_.end()) return;
      layout_.nodes[at->second].pending_bytes += sign * static_cast<std::int64_t>(task.bytes);
    };
    if (task.step < model::TaskStep::kAdmit) add(task.destination, 1);
    const bool leaves = task.kind == model::TaskKind::kMove || task.kind == model::TaskKind::kDrop;
    if (leaves && task.step < model::TaskStep::kRetire) add(task.source, -1);
  }

  void AddArriving(const model::ShardTask& task) {
    const auto at = positions_.find(task.destination);
    if (at == positions_.end() || task.step >= model::TaskStep::kAdmit) return;
    if (task.wait != model::TaskWait::kNone) return;  // The node already lists a waiting copy.
    layout_.nodes[at->second].arriving_bytes += task.bytes;
  }

  /// Records whether the task waits for one of the down nodes in `awaited`. It needs its shard's
  /// owners and its destination; a task that deletes a copy needs every node's handoff queues.
  void AddStall(const model::Cluster& cluster, const model::ShardTask& task,
                const std::vector<NodeIndex>& awaited) {
    if (awaited.empty() || task.kind == model::TaskKind::kCompare) return;
    const model::ShardView shard = model::FindShard(cluster, task.shard);
    const bool deletes = task.kind != model::TaskKind::kRepair &&
                         task.kind != model::TaskKind::kRefill &&
                         task.kind != model::TaskKind::kAdd;
    for (const NodeIndex at : awaited) {
      const NodeId node = layout_.nodes[at].id;
      if (deletes || node == task.destination || (shard && shard.owners->Contains(node))) {
        stalled_.emplace(task.shard, at);
      }
    }
    const bool has_joined =
        task.step == model::TaskStep::kAdmit || task.step == model::TaskStep::kCatchUp;
    const auto destination = positions_.find(task.destination);
    if (has_joined && destination != positions_.end() &&
        layout_.nodes[destination->second].is_up()) {
      joined_.insert(task.shard);
    }
  }

  void SetJob(model::JobId job, Shard* shard) const {
    if (const auto stalled = stalled_.find(shard->id); stalled != stalled_.end()) {
      if (scope_.ignores_stalled_jobs && !joined_.contains(shard->id)) return;
      shard->job_waits_for = stalled->second;
    }
    shard->job = job.value();
  }

  [[nodiscard]] std::vector<Replica> ReplicasOf(const model::Shard& shard) const {
    const fitness::JudgedShard judged = judge_.OfShardToDrop(shard);
    std::vector<Replica> replicas;
    for (const model::ShardOwner& owner : shard.owners) {
      const auto at = positions_.find(owner.node_id);
      if (at == positions_.end() || std::ranges::contains(replicas, at->second, &Replica::node)) {
        continue;
      }
      replicas.push_back({at->second, BytesOn(reports_[at->second], shard.id)});
      replicas.back().is_hot = IsHotOn(reports_[at->second], shard.id);
      if (const fitness::JudgedCopy* copy = judged.Find(owner.node_id)) {
        replicas.back().conditions = copy->conditions;
      }
    }
    return replicas;
  }

  /// Only a current listing shows that a node lacks a shard; without one, the size is 0.
  [[nodiscard]] static std::optional<std::uint64_t> BytesOn(const DataNodeReport* node,
                                                            ShardId shard) {
    if (node == nullptr || node->listing == nullptr) return 0;
    const ListedCopy* copy = node->listing->Find(shard);
    if (copy != nullptr && !copy->has_error) return copy->bytes;
    if (copy == nullptr && node->state != DataNodeState::kUp) return 0;
    return std::nullopt;
  }

  [[nodiscard]] static bool IsHotOn(const DataNodeReport* node, ShardId shard) {
    const ListedCopy* copy =
        node == nullptr || node->listing == nullptr ? nullptr : node->listing->Find(shard);
    return copy != nullptr && copy->is_hot;
  }

  const model::Cluster& cluster_;
  const fitness::Judge judge_;
  const WallTime now_;
  const LayoutScope scope_;
  const std::map<ShardId, model::JobId> busy_;
  std::map<ShardId, NodeIndex> stalled_;  ///< The node that the shard's job waits for.
  std::set<ShardId> joined_;  ///< An unfinished task has made a running node their owner.
  std::map<NodeId, NodeIndex> positions_;
  std::vector<const DataNodeReport*> reports_;  ///< By NodeIndex; null for a node just added.
  std::size_t policy_ = 0;                      ///< The number of the policy that is being added.
  DatabaseIndex database_ = kSpreadDatabase;
  Layout layout_;
};

}  // namespace

Layout LayoutOf(const model::Cluster& cluster, const CensusReport& census, WallTime now,
                const LayoutScope& scope) {
  LayoutBuilder builder(cluster, census, now, scope);
  cluster.public_state().databases.ForEach([&](const model::Database& database) {
    builder.BeginDatabase(model::RulesOf(cluster), database);
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        builder.AddGroup(database, policy, *group);
      });
      builder.EndPolicy();
    });
  });
  return std::move(builder).Finish();
}

NodeIndex IndexOf(const Layout& layout, NodeId node) {
  const auto found = std::ranges::find(layout.nodes, node, &Node::id);
  return found == layout.nodes.end() ? kNoNode
                                     : static_cast<NodeIndex>(found - layout.nodes.begin());
}

}  // namespace almanac::supervisor::placement
