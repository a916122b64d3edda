// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/shard_moves.h"

#include <string_view>

#include "datanode/fixed_texts.h"
#include "model/conditions/evidence.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/jobs/removal_window.h"
#include "supervisor/jobs/steps/next_action.h"
#include "supervisor/orders/holdings.h"
#include "supervisor/orders/settled_census.h"
#include "supervisor/placement/layout_of.h"
#include "supervisor/placement/planner.h"

namespace almanac::supervisor {
namespace {

std::string ShardName(ShardId shard) { return "shard " + std::to_string(shard.value()); }

constexpr std::string_view kUnlistedCopy =
    "the node does not list it, so it was never written or failed to open";

std::unexpected<Error> NotCopied(const copies::Pair& pair, const std::string& why) {
  return Fail(ErrorCode::kRejected,
              "cannot copy " + ShardName(pair.shard.id) + " from " + pair.source + ": " + why);
}

Result<model::Node> NodeAt(const model::Cluster& cluster, const std::string& address) {
  const model::Node* node = model::FindDataNode(cluster, address);
  if (node != nullptr) return *node;
  return Fail(ErrorCode::kNotFound, "unable to find node for \"" + address + "\"");
}

/// The shard, unless it is gone or a job is working on it.
Result<model::ShardView> FindIdleShard(const model::Cluster& cluster, ShardId shard) {
  const auto found = model::FindShard(cluster, shard);
  if (!found) {
    return Fail(ErrorCode::kNotFound, "shard not found for id: " + std::to_string(shard.value()));
  }
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  const auto job = busy.find(shard);
  if (job == busy.end()) return found;
  const std::string number = std::to_string(job->second.value());
  return Fail(ErrorCode::kPrecondition, "job " + number + " is working on " + ShardName(shard) +
                                            "; wait for it, or run influxd-ctl jobs cancel " +
                                            number);
}

/// Assumes that the node has a copy: one that it does not list may only have failed to open.
Holdings SurveyOneCopy(const CensusReport& report, const model::Node& node, ShardId shard) {
  const HeldShards listed = {{shard, {}}};
  return SurveyHoldings(fitness::Judge(report), node, &listed, shard);
}

/// Errors of this server are passed on; the others are what the command would report.
Result<Preview> PreviewOf(const Error& error, Preview preview) {
  if (error.code == ErrorCode::kNotLeader || error.code == ErrorCode::kClosed) {
    return std::unexpected(error);
  }
  preview.refusal = error.message;
  return preview;
}

}  // namespace

struct ShardMoves::CopyPlan {
  copies::Pair pair;
  NodeId source;
  NodeId destination;
  bool is_destination_owner = false;
  std::optional<datanode::HeldShard> original;
  std::optional<datanode::HeldShard> existing;  ///< On the destination.
  bool is_job = false;
};

Result<datanode::HeldShards> ShardMoves::ListNow(const std::string& address) {
  return env_.nodes.List(address, datanode::kNow, env_.stop).transform([](const auto& seen) {
    return *seen.value;
  });
}

Result<ShardMoves::CopyPlan> ShardMoves::PlanCopy(const std::string& from, const std::string& to,
                                                  ShardId shard) {
  const auto view = env_.store.view();
  const auto source = NodeAt(*view->cluster, from);
  if (!source) return std::unexpected(source.error());
  const auto destination = NodeAt(*view->cluster, to);
  if (!destination) return std::unexpected(destination.error());
  const auto found = FindIdleShard(*view->cluster, shard);
  if (!found) return std::unexpected(found.error());
  if (!found->owners->Contains(source->id)) {
    return Fail(ErrorCode::kPrecondition, from + " does not own " + ShardName(shard));
  }
  CopyPlan plan;
  plan.pair = {IdentityOf(shard, *found), from, to};
  plan.source = source->id;
  plan.destination = destination->id;
  plan.is_destination_owner = found->owners->Contains(destination->id);
  for (const auto& [address, held] : {std::pair(to, &plan.existing), {from, &plan.original}}) {
    const auto listed = ListNow(address);
    if (!listed) return std::unexpected(listed.error());
    if (listed->contains(shard)) *held = listed->at(shard);
  }
  // Without a copy on the source, the destination can still become an owner with its own points.
  if (!plan.original && (!plan.existing || plan.existing->size_bytes == 0)) {
    return NotCopied(plan.pair, std::string(kUnlistedCopy) +
                                    "; copy it from another owner, or reassign it with move-shard");
  }
  if (!plan.is_destination_owner) {
    const auto report =
        TakeSettledCensus(env_.census, env_.store, env_.clock, fitness::kDiskContentsUnknown);
    if (!report) return std::unexpected(report.error());
    // The rules of a move: the reference's way to move a shard begins with this copy.
    placement::Layout layout =
        placement::LayoutOf(*view->cluster, **report, env_.clock.WallNow(),
                            {.only_shard = shard, .capacity_percent = env_.capacity_percent});
    // Without files to copy, the destination only becomes the owner of those that it has.
    for (placement::Node& node : layout.nodes) {
      if (!plan.original) node.conditions.Set(fitness::Condition::kDetached, false);
    }
    const placement::Plan checked =
        placement::PlanMove(layout, shard, placement::IndexOf(layout, plan.source),
                            placement::IndexOf(layout, plan.destination));
    // The copy itself fails if the destination has been removed since, and says so.
    const bool is_member = (*report)->Find(plan.destination) != nullptr;
    if (is_member && !layout.shards.empty() && !checked.refusals.empty()) {
      return Fail(ErrorCode::kPrecondition,
                  "cannot copy " + ShardName(shard) + ": " + checked.refusals.front().reason);
    }
    const auto reachable =
        CheckReachability(env_.connection_probe, *view->cluster, **report,
                          {{shard, model::TaskKind::kAdd, plan.source, plan.destination}},
                          /*restore_replicas=*/false);
    if (!reachable) return Annotate(reachable.error(), "cannot copy " + ShardName(shard));
  }
  plan.is_job = plan.original && found->is_live;
  return plan;
}

Result<Completion> ShardMoves::Copy(const std::string& from, const std::string& to, ShardId shard,
                                    const model::Origin& origin) {
  // The request may have waited for a worker for hours.
  if (Status leads = store::AwaitBarrier(env_.store, env_.clock); !leads) {
    return std::unexpected(leads.error());
  }
  const auto plan = PlanCopy(from, to, shard);
  if (!plan) return std::unexpected(plan.error());
  if (!plan->is_job) return CopyWithoutJob(*plan, origin);
  // PlanCopy() has just refreshed it for a new owner.
  const auto report = plan->is_destination_owner ? env_.census.Refresh() : env_.census.report();
  if (!report) return std::unexpected(report.error());
  model::ShardTask task{.shard = shard, .kind = model::TaskKind::kRepair};
  task.bytes = plan->original.value_or(datanode::HeldShard{}).size_bytes;
  if (!plan->is_destination_owner) {
    task.kind = model::TaskKind::kAdd;
    task.source = plan->source;
    task.destination = plan->destination;
  }
  model::StartJob start{.kind = model::JobKind::kCopy,
                        .description = "copy " + ShardName(shard) + " from " + from + " to " + to,
                        .tasks = {task},
                        .disks_as_of = model::DisksAsOf(*(*report)->cluster)};
  start.absent = fitness::Judge(**report).AbsentNodes();
  std::erase_if(start.absent,
                [&](NodeId id) { return id == plan->source || id == plan->destination; });
  const auto job = RunJob(std::move(start), origin);
  if (!job) return std::unexpected(job.error());
  const model::ShardTask& done = *job->tasks.at(0);
  if (done.result == model::TaskResult::kShardGone) {
    return Fail(ErrorCode::kRejected, ShardName(shard) + " expired or was dropped during the copy");
  }
  return Completion{done.detail};
}

copies::MergeReport ShardMoves::Merge(const copies::Pair& pair, copies::Mode mode) {
  copies::Progress progress;
  return env_.copies.Merge(pair, {.mode = mode}, progress, env_.stop);
}

Status ShardMoves::UploadWithoutJob(const CopyPlan& plan) {
  const copies::Pair& pair = plan.pair;
  copies::Progress progress;
  const copies::UploadReport upload =
      env_.copies.Upload(pair,
                         {.upcoming = UpcomingShards(*env_.store.view()->cluster, plan.destination,
                                                     env_.clock.WallNow())},
                         progress, env_.stop);
  // An upload drops the tombstones of a delete that overlaps it.
  if (upload.outcome == copies::Outcome::kDone &&
      Merge({pair.shard, pair.destination, pair.source}, copies::Mode::kCompare).IsSettled()) {
    return {};
  }
  // Another request may have made the destination an owner meanwhile.
  if (Status leads = store::AwaitBarrier(env_.store, env_.clock); !leads) return leads;
  const auto view = env_.store.view();
  const auto shard = model::FindShard(*view->cluster, pair.shard.id);
  if (!shard || !shard.owners->Contains(plan.destination)) {
    Status removed = env_.copies.Remove(pair.destination, pair.shard.id, env_.stop);
    if (!removed) return removed;
  }
  if (upload.outcome == copies::Outcome::kDone || upload.outcome == copies::Outcome::kTombstones) {
    return {};
  }
  return Fail(ErrorCode::kRejected, upload.reason);
}

// For what a job cannot copy: a source that does not list the shard, and a deleted group.
// It overwrites and deletes no point, so it needs no barrier.
Result<Completion> ShardMoves::CopyWithoutJob(const CopyPlan& plan, const model::Origin& origin) {
  const copies::Pair& pair = plan.pair;
  const ShardId shard = pair.shard.id;
  if (plan.original && !plan.is_destination_owner && plan.existing) {
    const auto surplus = Merge({pair.shard, pair.destination, pair.source}, copies::Mode::kCompare);
    if (surplus.outcome != copies::Outcome::kDone) return NotCopied(pair, surplus.reason);
    if (surplus.missing > 0) {
      return NotCopied(pair, pair.destination + " has a stray copy with values that the source " +
                                 "lacks; discard it with remove-shard -force");
    }
  } else if (plan.original && !plan.is_destination_owner) {
    if (const Status sent = UploadWithoutJob(plan); !sent)
      return NotCopied(pair, sent.error().message);
  }
  if (plan.original) {
    const copies::MergeReport merged = Merge(pair, copies::Mode::kAddMissing);
    if (merged.outcome != copies::Outcome::kDone) return NotCopied(pair, merged.reason);
  }
  if (Status leads = store::AwaitBarrier(env_.store, env_.clock); !leads) {
    return std::unexpected(leads.error());
  }
  const auto destination = NodeAt(*env_.store.view()->cluster, pair.destination);
  if (!destination || destination->id != plan.destination) {
    return NotCopied(pair, pair.destination + " was removed from the cluster meanwhile");
  }
  const auto owned = store::ExecuteAndWait(env_.store, env_.clock,
                                           model::CopyShardOwner{shard, plan.destination}, origin);
  if (!owned) return std::unexpected(owned.error());
  if (!plan.original)
    return Completion{"nothing was merged from " + pair.source + ": " + std::string(kUnlistedCopy)};
  (void)Pause(env_.grace);
  const copies::MergeReport caught_up = Merge(pair, copies::Mode::kAddMissing);
  if (caught_up.outcome == copies::Outcome::kDone) return Completion{};
  return Fail(ErrorCode::kRejected, pair.destination + " owns " + ShardName(shard) +
                                        " now, but may lack its newest points: " +
                                        caught_up.reason + "; repeat copy-shard");
}

Status ShardMoves::CheckCanRetire(const CensusReport& report) const {
  const std::vector<NodeId> absent = fitness::Judge(report).AbsentNodes();
  if (absent.empty()) return {};
  return Fail(ErrorCode::kPrecondition,
              "data node " + report.Find(absent.front())->node.tcp_address +
                  " is down and may hold queued writes; start it, or if it is lost, run heal and "
                  "remove-data for it first");
}

Result<std::optional<model::ShardTask>> ShardMoves::PlanRemoval(const model::Node& node,
                                                                ShardId shard, Force force) {
  const auto view = env_.store.view();
  const auto before = FindIdleShard(*view->cluster, shard);
  if (!before) return std::unexpected(before.error());
  if (force == Force::kYes || !IsKept(*before->database, *before->group)) {
    // A hung node would accept the deletion, and then not respond to it.
    const auto last = env_.census.report();
    if (const DataNodeReport* seen = last->Find(node.id); seen != nullptr && seen->is_hung) {
      return Fail(ErrorCode::kPrecondition, WhyUnfit({fitness::Condition::kHung},
                                                     fitness::Purpose::kSource, node.tcp_address));
    }
    return std::optional<model::ShardTask>();
  }
  const auto report = TakeSettledCensus(env_.census, env_.store, env_.clock, kAwaitedByRemoval);
  if (!report) return std::unexpected(report.error());
  const auto listed = ListNow(node.tcp_address);
  if (!listed) return std::unexpected(listed.error());
  const auto found = FindIdleShard(*(*report)->cluster, shard);
  if (!found) return std::unexpected(found.error());
  const bool is_owner = found->owners->Contains(node.id);
  if (!is_owner && !listed->contains(shard)) {
    return Fail(ErrorCode::kRejected, std::string(datanode::kShardNotFoundText));
  }
  const std::string refusal = SurveyOneCopy(**report, node, shard).refusal;
  if (!refusal.empty()) return Fail(ErrorCode::kPrecondition, refusal);
  if (const Status can = CheckCanRetire(**report); !can) return std::unexpected(can.error());
  model::ShardTask task = RemovalTask(node, shard, is_owner, *listed);
  task.reason = kRemovalRequested;
  return std::optional(std::move(task));
}

Result<Completion> ShardMoves::Remove(const std::string& from, ShardId shard, Force force,
                                      const model::Origin& origin) {
  if (Status leads = store::AwaitBarrier(env_.store, env_.clock); !leads) {
    return std::unexpected(leads.error());
  }
  const auto node = NodeAt(*env_.store.view()->cluster, from);
  if (!node) return std::unexpected(node.error());
  const auto planned = PlanRemoval(*node, shard, force);
  if (!planned) return std::unexpected(planned.error());
  const std::optional<model::ShardTask>& task = *planned;
  if (!task) return DeleteCopy(*node, shard, origin).transform([] { return Completion{}; });
  const auto job = RunJob({.kind = model::JobKind::kRemove,
                           .description = "remove " + ShardName(shard) + " from " + from,
                           .tasks = {*task},
                           .disks_as_of = model::DisksAsOf(*env_.census.report()->cluster)},
                          origin);
  if (!job) return std::unexpected(job.error());
  const model::ShardTask& done = *job->tasks.at(0);
  const std::string disowned = from + " no longer owns " + ShardName(shard);
  if (done.result == model::TaskResult::kFilesKept) {
    return Fail(ErrorCode::kRejected, disowned + ", but keeps its files: " + done.detail +
                                          "; repeat remove-shard, if necessary with -force");
  }
  if (done.result != model::TaskResult::kUnknownCopy) return Completion{};
  return Completion{disowned +
                    "; it did not list the shard, so any files of it were left in place"};
}

// The files go first, so that repeating an interrupted removal finishes it.
Status ShardMoves::DeleteCopy(const model::Node& node, ShardId shard, const model::Origin& origin) {
  const Status removed = env_.rpc.RemoveShard(node.tcp_address, shard);
  const auto view = env_.store.view();
  const auto found = model::FindShard(*view->cluster, shard);
  if (!found || !found.owners->Contains(node.id)) return removed;
  if (!removed && removed.error().message != datanode::kShardNotFoundText) return removed;
  const auto disowned = store::ExecuteAndWait(env_.store, env_.clock,
                                              model::RemoveShardOwner{shard, node.id}, origin);
  return disowned ? Status{} : Status(std::unexpected(disowned.error()));
}

std::string ShardMoves::WarnOfStrays(NodeId node, const std::string& address) {
  ShardListing listing;
  listing.cluster = env_.store.view()->cluster;
  const auto listed = ListNow(address);
  if (!listed) return "";
  for (const auto& [shard, held] : *listed)
    listing.copies.push_back({shard, held.size_bytes, false, {}});
  const std::vector<UnownedCopy> unowned =
      FindUnownedCopies(*env_.store.view()->cluster, node, listing);
  const std::string strays = DescribeStrays(address, unowned);
  if (strays.empty()) return "";
  const std::string repeats = WarnOfRepeatingIds(*listing.cluster, unowned);
  return strays + "; " + (repeats.empty() ? AdviseOnStrays(address, unowned) : repeats);
}

Result<Preview> ShardMoves::PreviewCopy(const std::string& from, const std::string& to,
                                        ShardId shard) {
  const auto plan = PlanCopy(from, to, shard);
  if (!plan) return PreviewOf(plan.error(), {});
  Preview preview;
  preview.merged = plan->original && (plan->is_destination_owner || plan->existing) ? 1 : 0;
  return preview;
}

Result<Preview> ShardMoves::PreviewRemove(const std::string& from, ShardId shard, Force force) {
  const auto report = env_.census.Refresh();
  if (!report) return std::unexpected(report.error());
  const auto node = NodeAt(*(*report)->cluster, from);
  if (!node) return PreviewOf(node.error(), {});
  Preview preview;
  const auto found = model::FindShard(*(*report)->cluster, shard);
  if (found && IsKept(*found.database, *found.group) && found.owners->Contains(node->id)) {
    preview.last_copies = SurveyOneCopy(**report, *node, shard).last_copies;
    const fitness::JudgedShard judged =
        fitness::Judge(**report).OfShardToDrop({shard, found.owners->list(), {}});
    const fitness::JudgedCopy* copy = judged.Find(node->id);
    if (copy != nullptr && copy->conditions.Has(fitness::Condition::kConflicting)) {
      preview.conflicting = 1;
    }
  }
  const auto task = PlanRemoval(*node, shard, force);
  if (!task) return PreviewOf(task.error(), std::move(preview));
  preview.merged = task->has_value() ? 1 : 0;
  return preview;
}

}  // namespace almanac::supervisor
