// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/job_starter.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/log.h"
#include "base/os/await.h"
#include "base/text/quantities.h"
#include "model/conditions/evidence.h"
#include "model/conditions/maintenance.h"
#include "model/events/event.h"
#include "model/lookups.h"
#include "model/placement/placement.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/disks/refill_plan.h"
#include "supervisor/fitness/table.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/orders/plan_warnings.h"
#include "supervisor/orders/settled_census.h"
#include "supervisor/orders/stray_tasks.h"
#include "supervisor/orders/whole_moves.h"
#include "supervisor/placement/capacity.h"
#include "supervisor/placement/layout_of.h"
#include "supervisor/placement/plan_notes.h"
#include "supervisor/placement/planner.h"
#include "supervisor/placement/recent_rebalances.h"
#include "supervisor/verify/verifier.h"

namespace almanac::supervisor {
namespace {

using model::JobKind;

/// Each order can take seconds, so the callers at the end of a longer queue would time out.
constexpr std::size_t kQueuedOrdersMax = 16;
/// How long a heal may take to cancel the tasks in its way. It leaves out the shards that remain.
constexpr std::chrono::seconds kTakeoverPatience{15};
constexpr std::chrono::milliseconds kTakeoverPollInterval{100};
constexpr std::size_t kDescribedNameBytesMax = 200;

/// Planning takes seconds, in which a node can be cleared to stop. A job that has started keeps a
/// node from being cleared.
Status CheckNoNewMark(const PlannedJob& planned, const model::Cluster& cluster, WallTime now) {
  for (const placement::Node& node : planned.nodes) {
    const auto involves_node = [&](const model::ShardTask& task) {
      const model::ShardView shard = model::FindShard(cluster, task.shard);
      return task.destination == node.id || (shard && shard.owners->Contains(node.id));
    };
    if (!node.conditions.Has(fitness::Condition::kMaintenance) &&
        model::IsInMaintenance(cluster, node.id, now) &&
        std::ranges::any_of(planned.tasks, involves_node)) {
      return Fail(ErrorCode::kPrecondition,
                  node.address + " has just entered maintenance; repeat the command");
    }
  }
  return {};
}

const model::ShardJob* FindRequested(const model::Cluster& cluster, const ShardOrder& order) {
  if (order.request_id.empty()) return nullptr;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->request == order.request_id) return job.get();
  }
  return nullptr;
}

std::string DescriptionOf(const ShardOrder& order) {
  std::string text = order.is_automatic ? "automatic" : "";
  const auto add = [&text](const std::string& word) { text += (text.empty() ? "" : " ") + word; };
  add(order.kind == OrderKind::kMergeStrays    ? "stray merge"
      : order.kind == OrderKind::kDeleteStrays ? "stray deletion"
                                               : std::string(model::Name(JobKindOf(order.kind))));
  if (order.kind == OrderKind::kMinimum) {
    add("for the minimum of replicas");
  } else if (order.shard) {
    add("of shard " + std::to_string(order.shard->value()));
  } else if (!order.compared.empty()) {
    add("of " + FormatCount(order.compared.size(), "shard"));
  } else if (order.nodes.size() == 1) {
    add("of node " + std::to_string(order.nodes.front().value()));
  } else if (!order.database.empty()) {
    // Omit a long name: the job would truncate the description, which must still match when the
    // request is repeated.
    const std::string name = model::EventText(order.database);
    add(name.size() <= kDescribedNameBytesMax ? "of database " + name : "of one database");
  }
  if (order.moves_max) add("(at most " + FormatCount(*order.moves_max, "move") + ")");
  return text;
}

Status CheckNoRebalance(const model::Cluster& cluster) {
  for (const auto& job : model::JobsOf(cluster).jobs) {
    if (job->kind != JobKind::kRebalance || model::HasEnded(job->state)) continue;
    const std::string id = std::to_string(job->id.value());
    return Fail(ErrorCode::kPrecondition, "rebalance job " + id + " is " +
                                              std::string(model::Name(job->state)) +
                                              "; see `jobs show " + id + "`");
  }
  return {};
}

/// Whether `job` completed an order with the same scope, without reaching the limit on moves.
bool HasFulfilled(const model::ShardJob& job, const ShardOrder& order, std::size_t moves_max) {
  return job.state == model::JobState::kDone && job.progress().cancelled == 0 &&
         job.tasks.size() < moves_max && job.description == DescriptionOf(order);
}

placement::Plan PlanRebalanceOrder(const ShardOrder& order, const model::Cluster& cluster,
                                   WallTime now, placement::Layout* layout) {
  const auto recent = placement::RecentRebalances(cluster, now);
  placement::PinPlacedReplicas(recent, layout);
  placement::RebalanceOptions options;
  if (order.moves_max) options.moves_max = *order.moves_max;
  options.is_repeat = std::ranges::any_of(recent, [&](const model::ShardJob* job) {
    return HasFulfilled(*job, order, std::min(options.moves_max, model::kTasksPerJobMax));
  });
  return placement::PlanRebalance(*layout, options);
}

Result<placement::Plan> PlanOrder(const ShardOrder& order, const model::Cluster& cluster,
                                  WallTime now, placement::Layout* layout) {
  std::vector<placement::NodeIndex> nodes;
  for (const NodeId id : order.nodes) {
    nodes.push_back(placement::IndexOf(*layout, id));
    if (nodes.back() == placement::kNoNode) {
      return Fail(ErrorCode::kPrecondition,
                  "data node " + std::to_string(id.value()) + " has left the cluster");
    }
    if (order.kind == OrderKind::kHeal && layout->nodes[nodes.back()].is_up()) {
      return Fail(ErrorCode::kPrecondition,
                  layout->nodes[nodes.back()].address + " is up; to move its shards, run `drain`");
    }
  }
  if (order.kind == OrderKind::kRebalance) return PlanRebalanceOrder(order, cluster, now, layout);
  if (order.kind == OrderKind::kMinimum) return placement::PlanMinimum(*layout);
  if (order.kind == OrderKind::kHeal) {
    return nodes.empty() ? placement::PlanHeal(*layout) : placement::PlanHeal(*layout, nodes);
  }
  if (order.kind == OrderKind::kDrain) {
    layout->nodes[nodes.at(0)].conditions.Set(fitness::Condition::kDraining);
    return placement::PlanDrain(*layout, nodes.at(0));
  }
  if (order.kind == OrderKind::kMove) {
    return placement::PlanMove(*layout, order.shard.value_or(ShardId()), nodes.at(0), nodes.at(1));
  }
  if (order.shard && layout->shards.empty()) {
    return Fail(ErrorCode::kPrecondition,
                "shard " + std::to_string(order.shard->value()) + " has expired or was deleted");
  }
  // An order that lists shards compares only replicas, so it omits those with one owner.
  for (placement::Shard& shard : layout->shards) shard.is_excluded = !order.compared.empty();
  placement::Plan plan = order.kind == OrderKind::kCompare ? placement::PlanComparison(*layout)
                                                           : placement::PlanRepair(*layout);
  const auto is_left_out = [&order](const auto& item) {
    return !order.compared.empty() && !order.compared.contains(item.shard);
  };
  std::erase_if(plan.moves, is_left_out);
  std::erase_if(plan.refusals, is_left_out);
  return plan;
}

/// A drain cannot move a shard that another job has yet to give to the node.
void RefuseArrivingShards(const model::Cluster& cluster, NodeId node, placement::Plan* plan) {
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (!model::AddsOwner(task.kind) || task.destination != node) return false;
      const model::ShardView shard = model::FindShard(cluster, task.shard);
      if (shard && !shard.owners->Contains(node)) {
        plan->refusals.push_back({task.shard, "job " + std::to_string(job->id.value()) +
                                                  " is copying it to this node; repeat the drain "
                                                  "when that job has ended"});
      }
      return false;
    });
  }
}

model::TaskKind TaskKindOf(placement::Action action) {
  switch (action) {
    case placement::Action::kReplace:
    case placement::Action::kCopy:
      return model::TaskKind::kAdd;
    case placement::Action::kRepair:
      return model::TaskKind::kRepair;
    case placement::Action::kDrop:
      return model::TaskKind::kDrop;
    case placement::Action::kMove:
      break;
  }
  return model::TaskKind::kMove;
}

model::ShardTask TaskOf(const placement::Move& move, const std::vector<placement::Node>& nodes,
                        OrderKind kind) {
  const auto id = [&nodes](placement::NodeIndex at) {
    return at == placement::kNoNode ? NodeId() : nodes[at].id;
  };
  const bool compares = kind == OrderKind::kCompare;
  return {
      .shard = move.shard,
      .kind = compares ? model::TaskKind::kCompare : TaskKindOf(move.action),
      .source = id(move.source),
      .destination = id(move.destination),
      .replaced = id(move.replaced),
      .bytes = move.action == placement::Action::kDrop && move.is_source_unlisted ? 0 : move.bytes,
      .reason = compares ? "compares its replicas" : move.reason};
}

model::SetHomes HomesOf(const PlannedJob& planned,
                        const std::vector<placement::Database>& databases) {
  model::SetHomes command;
  command.databases.reserve(planned.plan.homes.size());
  for (const placement::NewHomes& each : planned.plan.homes) {
    std::vector<NodeId> homes;
    homes.reserve(each.homes.size());
    for (const placement::NodeIndex home : each.homes) homes.push_back(planned.nodes[home].id);
    command.databases.push_back(
        {.database = databases[each.database].name, .homes = std::move(homes)});
  }
  return command;
}

/// A job that replaces lost replicas must not wait for any node that is down.
std::vector<NodeId> AbsentNodes(const ShardOrder& order,
                                const std::vector<placement::Node>& nodes) {
  std::vector<NodeId> down;
  for (const placement::Node& node : nodes) {
    if (!node.is_up()) down.push_back(node.id);
  }
  const bool drains_down_node =
      order.kind == OrderKind::kDrain && std::ranges::contains(down, order.nodes.at(0));
  if (order.kind != OrderKind::kHeal && !drains_down_node) down.clear();
  return down;
}

/// The cancellations for all unfinished tasks on the shards of `planned`. They are in reverse
/// order, so that cancelling one task does not let a later one on its shard begin.
std::vector<model::CancelTask> TasksInTheWay(const PlannedJob& planned) {
  std::set<ShardId> shards;
  for (const model::ShardTask& task : planned.tasks) shards.insert(task.shard);
  std::vector<model::CancelTask> cancels;
  for (const auto& job : model::JobsOf(*planned.cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t position, const model::ShardTask& task) {
      if (task.kind != model::TaskKind::kCompare && shards.contains(task.shard)) {
        cancels.push_back({job->id, position});
      }
      return false;
    });
  }
  std::ranges::reverse(cancels);
  return cancels;
}

bool HasTaskEnded(const model::Cluster& cluster, const model::CancelTask& cancel) {
  const model::ShardJob* job = model::FindJob(cluster, cancel.job);
  return job == nullptr || job->tasks.at(cancel.task)->step == model::TaskStep::kFinished;
}

void WarnOfNodes(const CensusReport& census, PlannedJob* planned) {
  for (const DataNodeReport& node : census.nodes) {
    if (node.is_refused) {
      planned->plan.warnings.push_back(
          node.node.tcp_address +
          " runs, but its cluster token is refused; its copies are not "
          "lost, so correct the token first");
    }
    const auto label = node.labels.find(std::string(placement::kCapacityLabel));
    if (label == node.labels.end() || placement::ParseCapacity(label->second)) continue;
    planned->plan.warnings.push_back(
        placement::CapacityWarning(node.node.tcp_address, label->second));
  }
}

void WarnOfTakeover(const std::vector<model::CancelTask>& cancels, PlannedJob* planned) {
  std::map<model::JobId, std::uint64_t> counts;
  for (const model::CancelTask& cancel : cancels) ++counts[cancel.job];
  for (const auto& [job, count] : counts) {
    planned->plan.warnings.push_back(
        "the heal cancels " + FormatCount(count, "task") + " of job " +
        std::to_string(job.value()) +
        ", which waits for a node that is down; repeat that job's command later");
  }
}

}  // namespace

JobKind JobKindOf(OrderKind kind) {
  switch (kind) {
    case OrderKind::kMove:
      return JobKind::kMove;
    case OrderKind::kRebalance:
      return JobKind::kRebalance;
    case OrderKind::kDrain:
      return JobKind::kDrain;
    case OrderKind::kHeal:
      return JobKind::kHeal;
    case OrderKind::kRepair:
    case OrderKind::kMergeStrays:
      return JobKind::kRepair;
    case OrderKind::kCompare:
      return JobKind::kCompare;
    case OrderKind::kMinimum:
      return JobKind::kCopy;
    case OrderKind::kDeleteStrays:
      break;
  }
  return JobKind::kRemove;
}

JobStarter::JobStarter(const JobStarterEnvironment& environment)
    : env_(environment), pool_("plan", 1, kQueuedOrdersMax) {}

void JobStarter::Submit(ShardOrder order, std::function<void(Result<PlannedJob>)> done) {
  if (pool_.Submit([this, order = std::move(order), done] { done(Run(order)); })) return;
  done(Fail(ErrorCode::kExhausted, "too many plans are queued; retry later"));
}

Result<PlannedJob> JobStarter::Run(const ShardOrder& order) {
  Status ready = store::AwaitBarrier(env_.store, env_.clock);
  if (!ready) return std::unexpected(ready.error());
  const auto cluster = env_.store.view()->cluster;
  const model::ShardJob* earlier = FindRequested(*cluster, order);
  if (earlier != nullptr && earlier->description != DescriptionOf(order)) {
    return Fail(ErrorCode::kPrecondition, "the request id was already used for job " +
                                              std::to_string(earlier->id.value()) + " (" +
                                              earlier->description + ")");
  }
  if (earlier == nullptr && order.kind == OrderKind::kRebalance) ready = CheckNoRebalance(*cluster);
  if (!ready) return std::unexpected(ready.error());
  const bool begins_drain = earlier == nullptr && order.kind == OrderKind::kDrain &&
                            !model::PlacementOf(*cluster).MarksOf(order.nodes.at(0)).is_draining;
  auto planned = begins_drain ? BeginDrain(order)
                 : earlier == nullptr && order.kind == OrderKind::kHeal
                     ? MakeHealPlan(order)
                     : MakePlan(order, earlier, /*ignores_stalled_jobs=*/false);
  if (planned && planned->leaves_node_in_use) return planned;
  if (planned && !planned->job) {
    const bool restores =
        order.kind == OrderKind::kHeal || !AbsentNodes(order, planned->nodes).empty();
    const auto warnings = CheckReachability(env_.connection_probe, *env_.store.view()->cluster,
                                            *env_.census.report(), planned->tasks, restores);
    if (!warnings) return std::unexpected(warnings.error());
    planned->plan.warnings.insert(planned->plan.warnings.end(), warnings->begin(), warnings->end());
  }
  if (planned && !planned->homes.databases.empty() && !order.is_dry_run) {
    // These databases have no DatabaseMove, so new shard groups go to their new homes at once.
    const auto set = store::ExecuteAndWait(env_.store, env_.clock, planned->homes, order.origin);
    if (!set) return std::unexpected(set.error());
  }
  if (planned && planned->tasks.empty() && order.kind == OrderKind::kDrain) {
    // A repeated drain that finds nothing new to move returns the node's running drain job.
    for (const auto& job : model::JobsOf(*cluster).jobs) {
      if (!IsActiveDrainOf(*job, order.nodes.at(0))) continue;
      return MakePlan(order, job.get(), /*ignores_stalled_jobs=*/false);
    }
  }
  const bool is_general = order.kind == OrderKind::kHeal || order.kind == OrderKind::kRebalance;
  if (planned && planned->tasks.empty() && is_general && order.nodes.empty()) {
    // So does an order whose work the leader has begun by itself.
    const auto seen = planned->cluster;
    if (const model::ShardJob* job = FindMinimumJob(*seen)) {
      planned = MakePlan(order, job, /*ignores_stalled_jobs=*/false);
      if (planned && order.kind == OrderKind::kRebalance) {
        planned->plan.warnings.emplace_back(
            "that job only adds replicas; repeat the command after it");
      }
    }
  }
  if (!planned || planned->job || planned->tasks.empty() || order.is_dry_run) return planned;
  if (const Status started = Start(order, &*planned); !started) {
    return std::unexpected(started.error());
  }
  return planned;
}

Result<PlannedJob> JobStarter::MakeHealPlan(const ShardOrder& order) {
  auto planned = MakePlan(order, nullptr, /*ignores_stalled_jobs=*/true);
  if (!planned) return planned;
  std::vector<model::CancelTask> cancels = TasksInTheWay(*planned);
  if (!cancels.empty() && !order.is_dry_run) {
    const Deadline deadline = env_.clock.Now() + kTakeoverPatience;
    std::size_t sent = 0;
    for (; sent < cancels.size() && env_.clock.Now() < deadline; ++sent) {
      const auto done = store::ExecuteAndWait(env_.store, env_.clock, cancels[sent], order.origin);
      // Rejected: the task has ended meanwhile.
      if (!done && done.error().code != ErrorCode::kRejected) return std::unexpected(done.error());
    }
    cancels.resize(sent);
    log::Warn("Cancelled shard tasks that wait for a down node, to heal their shards",
              {{"tasks", std::uint64_t{sent}}});
    env_.driver.Tick();
    static_cast<void>(PollUntil(env_.clock, deadline, kTakeoverPollInterval, [&] {
      if (!store::AwaitBarrier(env_.store, env_.clock)) return true;
      const auto cluster = env_.store.view()->cluster;
      return std::ranges::all_of(
          cancels, [&](const auto& cancel) { return HasTaskEnded(*cluster, cancel); });
    }));
    planned = MakePlan(order, nullptr, /*ignores_stalled_jobs=*/false);
  }
  if (planned) WarnOfTakeover(cancels, &*planned);
  return planned;
}

Result<PlannedJob> JobStarter::MakePlan(const ShardOrder& order, const model::ShardJob* earlier,
                                        bool ignores_stalled_jobs) {
  const auto census =
      TakeSettledCensus(env_.census, env_.store, env_.clock, fitness::kDiskContentsUnknown);
  if (!census) return std::unexpected(census.error());
  auto cluster = env_.store.view()->cluster;
  const WallTime now = env_.clock.WallNow();
  placement::Layout layout =
      placement::LayoutOf(*cluster, **census, now,
                          {order.shard, earlier == nullptr ? model::JobId() : earlier->id,
                           ignores_stalled_jobs, env_.capacity_percent, order.database});
  layout.is_urgent = order.kind == OrderKind::kHeal || order.kind == OrderKind::kRepair;
  if (order.kind == OrderKind::kHeal && order.nodes.empty() && earlier == nullptr)
    env_.verifier.MarkFlaws(*cluster, **census, &layout);
  return PlanJob(order, std::move(cluster), **census, now, std::move(layout), earlier);
}

Result<PlannedJob> PlanJob(const ShardOrder& order, std::shared_ptr<const model::Cluster> cluster,
                           const CensusReport& census, WallTime now, placement::Layout layout,
                           const model::ShardJob* earlier) {
  auto plan = order.is_for_strays() ? placement::Plan() : PlanOrder(order, *cluster, now, &layout);
  if (!plan) return std::unexpected(plan.error());
  if (order.kind == OrderKind::kMove) RefuseMoveOfLostShard(*cluster, census, &*plan);
  if (order.kind == OrderKind::kDrain) RefuseArrivingShards(*cluster, order.nodes.at(0), &*plan);
  PlannedJob planned{std::move(cluster), std::move(layout.nodes), std::move(*plan)};
  const std::vector<placement::Move> moves = std::exchange(planned.plan.moves, {});
  if (earlier != nullptr) {
    // The new plan only supplies the refusals, which the job does not record.
    if (order.shard) planned.plan.refusals.clear();
    earlier->tasks.ForEach([&](const auto& task) { planned.tasks.push_back(*task); });
    if (planned.tasks.size() == model::kTasksPerJobMax) {
      planned.omitted = moves.size() - std::min(moves.size(), earlier->progress().unfinished);
    }
    planned.job = earlier->id;
    planned.was_started_earlier = true;
    return planned;
  }
  if (order.is_for_strays())
    return PlanStrays(order, census, &planned).transform([&] { return planned; });
  WarnOfNodes(census, &planned);
  const std::size_t count = std::min(moves.size(), model::kTasksPerJobMax);
  planned.omitted = moves.size() - count;
  for (std::size_t i = 0; i < count; ++i) {
    planned.tasks.push_back(TaskOf(moves[i], planned.nodes, order.kind));
  }
  if (order.kind == OrderKind::kCompare) return planned;
  if (order.kind == OrderKind::kHeal && order.nodes.empty()) {
    AddRefills(*planned.cluster, census, now, &planned.tasks);
  }
  planned.homes = HomesOf(planned, layout.databases);
  if (order.kind != OrderKind::kMove) {
    const bool restores =
        order.kind == OrderKind::kHeal || !AbsentNodes(order, planned.nodes).empty();
    planned.moves = GroupIntoMoves(*planned.cluster, now, restores, &planned.tasks, &planned.homes);
  }
  planned.notes = placement::QueryImpactNotes(*planned.cluster, planned.tasks);
  std::ranges::move(planned.plan.notes, std::back_inserter(planned.notes));
  WarnOfReplicaMerges(layout.shards, &planned);
  WarnOfLosses(census, &planned);
  WarnOfNodesInMaintenance(&planned);
  return planned;
}

model::Command StartCommandOf(const ShardOrder& order, const PlannedJob& planned) {
  const model::StartJob start{.kind = JobKindOf(order.kind),
                              .description = DescriptionOf(order),
                              .tasks = planned.tasks,
                              .absent = AbsentNodes(order, planned.nodes),
                              .request = order.request_id,
                              .moves = planned.moves,
                              .disks_as_of = model::DisksAsOf(*planned.cluster)};
  const bool refills =
      std::ranges::contains(start.tasks, model::TaskKind::kRefill, &model::ShardTask::kind);
  return refills ? model::Command(model::SettleCopies{start}) : model::Command(start);
}

Status JobStarter::Start(const ShardOrder& order, PlannedJob* planned) {
  if (Status same = CheckNoNewMark(*planned, *env_.store.view()->cluster, env_.clock.WallNow());
      !same) {
    return same;
  }
  const auto started =
      store::ExecuteAndWait(env_.store, env_.clock, StartCommandOf(order, *planned), order.origin);
  if (!started) return std::unexpected(started.error());
  planned->job = model::JobId(started->outcome.value);
  env_.driver.Tick();
  return {};
}

}  // namespace almanac::supervisor
