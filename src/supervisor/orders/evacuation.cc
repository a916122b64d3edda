// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of remove-data that makes sure that no point leaves with the node.
#include <algorithm>
#include <memory>
#include <ranges>
#include <tuple>
#include <utility>

#include "model/conditions/evidence.h"
#include "model/conditions/gaps.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/placement.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/claims.h"
#include "supervisor/jobs/removal_window.h"
#include "supervisor/losses/copy_review.h"
#include "supervisor/orders/holdings.h"
#include "supervisor/orders/settled_census.h"
#include "supervisor/orders/shard_moves.h"

namespace almanac::supervisor {
namespace {

/// A data node lists its handoff queues without a lock, which is risky, so polls are infrequent.
constexpr std::chrono::seconds kBetweenQueueLooks{1};
/// A further job is needed only if the node received new shards during the previous one.
constexpr int kEvacuationJobsMax = 4;
/// How long a removal waits for the adoption of ownerless shards, before it picks their owners.
constexpr int kAdoptionLooksMax = 10;
constexpr std::chrono::milliseconds kBetweenAdoptionLooks{500};

bool IsKeptShard(const model::Cluster& cluster, ShardId shard) {
  const auto found = model::FindShard(cluster, shard);
  return found && IsKept(*found.database, *found.group);
}

Status CheckNoJobUses(const model::Cluster& cluster, const model::Node& node,
                      const std::vector<model::ShardTask>& tasks) {
  const auto refuse = [&](model::JobId job) {
    const std::string number = std::to_string(job.value());
    return Fail(ErrorCode::kPrecondition,
                "job " + number + " is working on shards of " + node.tcp_address +
                    "; wait for it, or run influxd-ctl jobs cancel " + number);
  };
  for (const auto& job : model::JobsOf(cluster).jobs) {
    bool uses_node = false;
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      uses_node = task.source == node.id || task.destination == node.id;
      return uses_node;
    });
    if (uses_node) return refuse(job->id);
  }
  const auto busy = model::BusyShards(model::JobsOf(cluster));
  for (const model::ShardTask& task : tasks) {
    if (const auto job = busy.find(task.shard); job != busy.end()) return refuse(job->second);
  }
  return {};
}

/// A copy that the node has stopped listing may have failed to open, and may hold points that the
/// other owners lack.
Status CheckListsItsPoints(const CensusReport& report, const model::Node& node,
                           const Holdings& holdings) {
  const DataNodeReport* seen = report.Find(node.id);
  if (seen == nullptr || !seen->listing) return {};
  std::vector<ShardId> unlisted = holdings.unknown;
  std::erase_if(unlisted, [&](ShardId id) {
    return !HasGoneUnlisted(StateOfCopy(report, *report.cluster, id, node.id));
  });
  if (unlisted.empty()) return {};
  return Fail(ErrorCode::kPrecondition,
              node.tcp_address + " owns but does not list " + NameShards(unlisted) +
                  ", which had points; if its log shows that a copy failed to open, restart it; if "
                  "its copies are gone, use -force");
}

/// The shards whose copies on the node are in a recorded conflict. A merge adds only missing
/// values, so the node's side of each conflict would be lost.
std::vector<ShardId> ConflictingCopies(const CensusReport& report, NodeId node) {
  const fitness::Judge judge(report);
  std::vector<ShardId> shards;
  ForEachKeptShard(*report.cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    if (!shard.owners.Contains(node)) return;
    const fitness::JudgedShard judged = judge.OfShardToDrop(shard);
    const fitness::JudgedCopy* copy = judged.Find(node);
    if (copy != nullptr && copy->conditions.Has(fitness::Condition::kConflicting)) {
      shards.push_back(shard.id);
    }
  });
  std::ranges::sort(shards);
  return shards;
}

Status CheckNoConflict(const CensusReport& report, const model::Node& node) {
  const std::vector<ShardId> shards = ConflictingCopies(report, node.id);
  if (shards.empty()) return {};
  return Fail(ErrorCode::kPrecondition,
              "the removal could lose values of " + NameShards(shards) + ": " +
                  WhyUnfit({fitness::Condition::kConflicting}, fitness::Purpose::kHeir,
                           node.tcp_address, shards.front()) +
                  (shards.size() > 1 ? ", and the same for each other shard" : ""));
}

/// The removal of a running node merges all its points into the other owners, and so needs no fill.
Status CheckLastMinute(const model::Cluster& cluster, const model::Node& node) {
  const auto is_offered = [&](const model::CopyGap& gap) {
    return gap.has_source_stopped() && gap.source == node.id;
  };
  if (std::ranges::none_of(model::GapsOf(cluster).copies, is_offered)) return {};
  return Fail(ErrorCode::kPrecondition,
              node.tcp_address +
                  " may be the only node with the last points before its previous crash; start it "
                  "and the other owners, or use -force to give those points up");
}

/// Appends to `error` the shards that the failed evacuation has already disowned.
Error WithDisownedShards(Error error, const model::Cluster& cluster,
                         const std::vector<model::ShardTask>& tasks) {
  std::vector<ShardId> disowned;
  for (const model::ShardTask& task : tasks) {
    const auto shard = model::FindShard(cluster, task.shard);
    if (task.kind == model::TaskKind::kDrop && shard && !shard.owners->Contains(task.source)) {
      disowned.push_back(task.shard);
    }
  }
  if (disowned.empty()) return error;
  std::ranges::sort(disowned);
  error.message += "; it has already given up " + NameShards(disowned) +
                   "; if it stays, run influxd-ctl heal to restore the replicas";
  return error;
}

}  // namespace

struct ShardMoves::NodeSurvey {
  std::shared_ptr<const CensusReport> report;
  std::optional<Error> unreachable;
  Holdings holdings;
  std::string keeps_files_because;
};

Result<ShardMoves::NodeSurvey> ShardMoves::Survey(const model::Node& node) {
  auto report = TakeSettledCensus(env_.census, env_.store, env_.clock, kAwaitedByRemoval);
  if (!report) return std::unexpected(report.error());
  const auto listed = ListNow(node.tcp_address);
  const DataNodeReport* seen = (*report)->Find(node.id);
  if (seen == nullptr) return Fail(ErrorCode::kNotFound, "node not found: " + node.tcp_address);
  if (!listed && seen->state != DataNodeState::kDown) return std::unexpected(listed.error());
  NodeSurvey survey;
  survey.report = std::move(*report);
  if (!listed) survey.unreachable = listed.error();
  survey.holdings =
      SurveyHoldings(fitness::Judge(*survey.report), node, listed ? &*listed : nullptr);
  return survey;
}

Result<std::string> ShardMoves::CheckHandoff(const model::Node& node,
                                             const std::vector<model::Node>& asked) {
  const auto view = env_.store.view();
  std::string why_unknown;
  for (const model::Node& sender : asked) {
    const datanode::NodeAddresses addresses{sender.tcp_address, sender.http_address};
    const auto read = env_.nodes.Read(addresses, datanode::kNow, env_.stop);
    if (!read) return std::unexpected(read.error());
    const datanode::HandoffQueues& found = read->value->handoff;
    if (found.state != datanode::HandoffQueues::State::kListed) {
      why_unknown = "the hinted handoff queues of " + sender.tcp_address + " are unknown (" +
                    found.reason + ")";
    }
    for (const auto& [target, shard] : std::views::keys(found.queues)) {
      const model::Node* receiver = model::FindDataNode(view->cluster->public_state(), target);
      if (receiver == nullptr || (sender.id != node.id && target != node.id) ||
          !IsKeptShard(*view->cluster, shard)) {
        continue;
      }
      return Fail(ErrorCode::kPrecondition,
                  sender.tcp_address + " has a hinted handoff queue for shard " +
                      std::to_string(shard.value()) + " on " + receiver->tcp_address);
    }
  }
  return why_unknown;
}

Status ShardMoves::CheckEvacuation(const model::Node& node, Duration patience, NodeSurvey* survey) {
  const CensusReport& report = *survey->report;
  const Holdings& holdings = survey->holdings;
  if (!holdings.refusal.empty()) return Fail(ErrorCode::kPrecondition, holdings.refusal);
  const auto restores =
      fitness::RestoresLoadingNode(*report.cluster, node.id, report.taken_at_wall);
  if (!restores.empty()) {
    return Fail(ErrorCode::kPrecondition, "restore " + std::to_string(restores.front()) +
                                              " depends on " + node.tcp_address +
                                              "; wait until it has ended");
  }
  if (Status idle = CheckNoJobUses(*report.cluster, node, holdings.tasks); !idle) return idle;
  // A node that does not respond keeps its files, so the checks that guard deletion do not apply.
  if (survey->unreachable) return CheckLastMinute(*report.cluster, node);
  if (Status listed = CheckListsItsPoints(report, node, holdings); !listed) return listed;
  if (Status equal = CheckNoConflict(report, node); !equal) return equal;
  if (!holdings.tasks.empty()) {
    if (Status can = CheckCanRetire(report); !can) return can;
  }
  const std::vector<NodeId> absent = fitness::Judge(report).AbsentNodes();
  std::vector<model::Node> asked;
  for (const DataNodeReport& each : report.nodes) {
    const bool responds =
        !std::ranges::binary_search(absent, each.node.id) || each.node.id == node.id;
    if (responds && report.shards->total > 0) asked.push_back(each.node);
  }
  const Deadline deadline = env_.clock.Now() + patience;
  auto handoff = CheckHandoff(node, asked);
  while (!handoff && env_.clock.Now() < deadline && Pause(kBetweenQueueLooks)) {
    handoff = CheckHandoff(node, asked);
  }
  if (!handoff) {
    return Fail(ErrorCode::kPrecondition,
                handoff.error().message +
                    ", which the removal would discard; repeat remove-data when it is delivered "
                    "(an empty queue disappears within a minute)");
  }
  survey->keeps_files_because = *handoff;
  if (model::PlacementOf(*report.cluster).MarksOf(node.id).has_unknown_copies) {
    survey->keeps_files_because = "it once owned shards that it did not list";
  }
  if (!holdings.unknown.empty()) {
    survey->keeps_files_because =
        "its copy of " + NameShards(holdings.unknown) +
        " cannot be checked (never written, failed to open, or not in the metadata)";
  }
  if (!holdings.strays.empty()) {
    survey->keeps_files_because = "its stray copy of " + NameShards(holdings.strays) +
                                  " was not merged (add the node again for influxd-ctl strays)";
  }
  return {};
}

// DeleteDataNode ends a group with no owner left. One new owner saves it, and gets all its shards.
Status ShardMoves::KeepGroupsAlive(const model::Node& node, const NodeSurvey& survey,
                                   const model::Origin& origin) {
  const fitness::Judge judge(*survey.report);
  const auto rank = [&](const DataNodeReport& each) {
    const fitness::Conditions conditions = judge.OfNode(each.node.id);
    return std::tuple(each.node.id == node.id, conditions.Has(fitness::Condition::kDown),
                      !IsFit(conditions, fitness::Purpose::kDestination), each.shard_count);
  };
  const auto heir = std::ranges::min_element(survey.report->nodes, {}, rank);
  if (heir == survey.report->nodes.end() || heir->node.id == node.id) return {};
  for (const ShardId shard : survey.holdings.in_ending_groups) {
    const auto owned = store::ExecuteAndWait(env_.store, env_.clock,
                                             model::CopyShardOwner{shard, heir->node.id}, origin);
    if (!owned) return std::unexpected(owned.error());
  }
  return {};
}

Result<Evacuation> ShardMoves::Evacuate(const model::Node& node, const model::Origin& origin) {
  Evacuation out;
  std::string kept_by_job;
  int looks = 0;
  for (int jobs = 0; jobs <= kEvacuationJobsMax;) {
    auto survey = Survey(node);
    if (!survey) return std::unexpected(survey.error());
    // A former leader must not refuse or proceed by stale metadata.
    if (Status leads = store::AwaitBarrier(env_.store, env_.clock); !leads) {
      return std::unexpected(leads.error());
    }
    if (!survey->report->shards->ownerless_files.empty() && looks++ < kAdoptionLooksMax &&
        Pause(kBetweenAdoptionLooks)) {
      continue;
    }
    std::vector<model::ShardTask>& tasks = survey->holdings.tasks;
    std::erase_if(tasks, [&](const auto& task) { return out.left_in_place.contains(task.shard); });
    if (Status may = CheckEvacuation(node, env_.handoff_patience, &*survey); !may) {
      return std::unexpected(may.error());
    }
    if (tasks.empty()) {
      if (Status kept = KeepGroupsAlive(node, *survey, origin); !kept) {
        return std::unexpected(kept.error());
      }
      out.left_in_place.insert(survey->holdings.strays.begin(), survey->holdings.strays.end());
      out.unreachable = survey->unreachable;
      out.keeps_files_because = kept_by_job.empty() ? survey->keeps_files_because : kept_by_job;
      out.newest_shard = survey->report->cluster->public_state().max_shard_id;
      out.expects_first_writes = !survey->holdings.unknown.empty();
      return out;
    }
    if (tasks.size() <= model::kTasksPerJobMax) ++jobs;
    tasks.resize(std::min(tasks.size(), model::kTasksPerJobMax));
    auto job = RunJob({.kind = model::JobKind::kRemove,
                       .description = "remove data node " + node.tcp_address,
                       .tasks = tasks,
                       .disks_as_of = model::DisksAsOf(*survey->report->cluster)},
                      origin);
    // The last task can still commit its success just after the cancellation.
    if (job && job->state == model::JobState::kCancelled) {
      job = Fail(ErrorCode::kRejected, "job " + std::to_string(job->id.value()) + " was cancelled");
    }
    if (!job) {
      return Annotate(WithDisownedShards(job.error(), *env_.store.view()->cluster, tasks),
                      node.tcp_address + " was not removed");
    }
    job->tasks.ForEach([&](const model::Ref<model::ShardTask>& task) {
      if (task->result != model::TaskResult::kFilesKept) return;
      out.left_in_place.insert(task->shard);
      kept_by_job = task->detail.empty() ? "a copy could not be deleted safely" : task->detail;
    });
  }
  return Fail(ErrorCode::kRejected, node.tcp_address +
                                        " was not removed: it keeps receiving new shards; run "
                                        "influxd-ctl drain " +
                                        node.tcp_address + " first");
}

// Makes other nodes' unowned copies the replicas of shards that are losing their last owner.
Result<Completion> ShardMoves::AdoptSpareCopies(const model::Node& node,
                                                const model::Origin& origin) {
  // Skip the census, which takes seconds if a node hangs, unless such a copy can exist.
  const auto view = env_.store.view();
  const auto last = env_.census.report();
  const auto is_clean = [](const DataNodeReport& each) { return each.unowned.empty(); };
  if (model::JobsOf(*view->cluster).jobs.empty() && std::ranges::all_of(last->nodes, is_clean)) {
    return Completion{};
  }
  const auto report = env_.census.Refresh();
  if (!report) return std::unexpected(report.error());
  std::vector<ShardId> adopted;
  for (const auto& [shard, holder] : FindSpareCopies(**report, node)) {
    // A copy that no job recorded may be another cluster's shard with the same id, so check it.
    const model::Cluster& cluster = *(*report)->cluster;
    const std::string& address = (*report)->Find(holder)->node.tcp_address;
    if (model::CopyRecordsOf(cluster).Find(shard, holder) == nullptr &&
        Merge({IdentityOf(shard, model::FindShard(cluster, shard)), address, address},
              copies::Mode::kCompare)
                .outcome == copies::Outcome::kRefused) {
      continue;
    }
    const auto owned =
        store::ExecuteAndWait(env_.store, env_.clock, model::CopyShardOwner{shard, holder}, origin);
    if (!owned) return std::unexpected(owned.error());
    adopted.push_back(shard);
  }
  if (adopted.empty()) return Completion{};
  return Completion{NameShards(adopted) + " had no other owner; a copy that was left on another " +
                    "node is used instead, and may lack points"};
}

Result<std::string> ShardMoves::CheckDeparted(const model::Node& node,
                                              const Evacuation& evacuation) {
  if (evacuation.unreachable) return std::unexpected(*evacuation.unreachable);
  const auto view = env_.store.view();
  const model::Cluster& cluster = *view->cluster;
  if (evacuation.expects_first_writes ||
      cluster.public_state().max_shard_id != evacuation.newest_shard) {
    (void)Pause(env_.grace);
  }
  const auto listed = ListNow(node.tcp_address);
  if (!listed) return std::unexpected(listed.error());
  std::vector<ShardId> written;
  for (const auto& [shard, held] : *listed) {
    const auto found = model::FindShard(cluster, shard);
    if (!found || found.database->name == kMonitorDatabaseName) continue;
    // A new shard matters even in a deleted group, because the removal may have ended that group.
    const bool matters = shard > evacuation.newest_shard || IsKeptShard(cluster, shard);
    if (matters && !evacuation.left_in_place.contains(shard)) written.push_back(shard);
  }
  if (!written.empty()) {
    return Fail(ErrorCode::kRejected,
                node.tcp_address +
                    " is no longer in the metadata and keeps its data: it received " +
                    "points of " + NameShards(written) +
                    " during the removal, which may exist only on its disk; add it again, "
                    "run influxd-ctl strays merge " +
                    node.tcp_address + ", and repeat remove-data");
  }
  if (!evacuation.keeps_files_because.empty() || evacuation.newest_shard == ShardId()) {
    return evacuation.keeps_files_because;
  }
  // Clients may still write through the removed node, and fill its handoff queues.
  const auto handoff = CheckHandoff(node, {node});
  return handoff ? *handoff : handoff.error().message;
}

Result<Preview> ShardMoves::PreviewEvacuation(const std::string& address, Force force) {
  Preview preview;
  const auto view = env_.store.view();
  const model::Node* node = model::FindDataNode(*view->cluster, address);
  if (node == nullptr) {
    preview.refusal = "node not found: " + address;
    return preview;
  }
  auto survey = Survey(*node);
  if (!survey) {
    if (survey.error().code == ErrorCode::kClosed) return std::unexpected(survey.error());
    preview.refusal = "cannot examine " + address + ": " + survey.error().message;
    return preview;
  }
  preview.owned = survey->holdings.owned;
  preview.last_copies = survey->holdings.last_copies;
  preview.doubtful = survey->holdings.doubtful.size();
  preview.conflicting = ConflictingCopies(*survey->report, node->id).size();
  if (!survey->unreachable) {
    const auto why_unknown = CheckHandoff(*node, {*node});
    // Without -force, the removal waits for the queues, or refuses.
    preview.has_delivered = why_unknown ? why_unknown->empty() : force == Force::kNo;
  }
  preview.has_delivered = preview.has_delivered || survey->report->shards->total == 0;
  if (force == Force::kYes) return preview;
  const Status may = CheckEvacuation(*node, Duration::zero(), &*survey);
  if (!may && may.error().code == ErrorCode::kNotLeader) return std::unexpected(may.error());
  if (!may) preview.refusal = may.error().message;
  preview.merged = survey->holdings.tasks.size();
  preview.keeps_files_because =
      survey->unreachable ? "it does not respond, so the command exits with 1 after the removal"
                          : survey->keeps_files_because;
  return preview;
}

}  // namespace almanac::supervisor
