// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/shard_reasons.h"

#include <algorithm>
#include <iterator>
#include <set>
#include <string>
#include <utility>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "datanode/copy_signs.h"
#include "model/conditions/disks.h"
#include "model/conditions/gaps.h"
#include "model/conditions/observations.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "server/health/drain_advice.h"
#include "server/health/losses.h"
#include "server/health/stray_reason.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/fitness/standing.h"
#include "supervisor/losses/copy_review.h"

namespace almanac::server {
namespace {

constexpr std::size_t kDownNodesNamed = 5;
constexpr std::size_t kLostShardsPerCommand = 20;
constexpr std::size_t kLeftCopiesPerCommand = 200;
constexpr std::size_t kLostDatabasesNamed = 3;
/// A DROP that a node misses deletes the other nodes' files, and leaves the metadata unchanged.
constexpr const char* kRepeatDrop = "if a DROP has failed, repeat it while all nodes run; ";

/// "; down: a:8088, b:8088", or nothing. The same with "refused" for those that cannot start.
std::string DownNodesText(const supervisor::CensusReport& report, bool are_refused) {
  std::string text;
  std::size_t count = 0;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    if (node.state != supervisor::DataNodeState::kDown || node.shard_count == 0 ||
        node.is_refused != are_refused) {
      continue;
    }
    if (++count == 1) text = are_refused ? "; running but refused: " : "; down: ";
    if (count <= kDownNodesNamed) text += (count == 1 ? "" : ", ") + node.node.tcp_address;
  }
  if (count > kDownNodesNamed) text += " and " + std::to_string(count - kDownNodesNamed) + " more";
  return text;
}

/// The newest job that works on an under-replicated shard; 0 unless each of them has a job.
model::JobId JobOfUnderReplicated(const supervisor::CensusReport& report) {
  const auto busy = model::BusyShards(model::JobsOf(*report.cluster));
  model::JobId newest;
  std::size_t count = 0;
  for (const supervisor::ShardFault& fault : report.shards->faults) {
    const auto job = busy.find(fault.shard);
    if (fault.standing.health != supervisor::ShardHealth::kUnderReplicated || job == busy.end())
      continue;
    newest = std::max(newest, job->second);
    ++count;
  }
  return count == report.shards->under_replicated ? newest : model::JobId();
}

/// "; on a new or old disk: a:8088", or nothing.
std::string OtherDisksText(const std::vector<std::string>& nodes) {
  return nodes.empty() ? "" : "; on a new or old disk: " + AbridgeList(nodes, kDownNodesNamed);
}

/// The same for every node that has a displaced copy.
std::string OtherDisksText(const model::Cluster& cluster) {
  std::vector<std::string> nodes;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    const model::NodeDisk* disk = model::DisksOf(cluster).Find(node.id);
    if (disk != nullptr && !disk->displaced.empty()) nodes.push_back(node.tcp_address);
  }
  return OtherDisksText(nodes);
}

/// The nodes that a job is refilling.
std::vector<std::string> NodesBeingRefilled(const supervisor::CensusReport& report,
                                            model::JobId job) {
  std::set<NodeId> refilled;
  model::FindJob(*report.cluster, job)
      ->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
        if (task.kind == model::TaskKind::kRefill) refilled.insert(task.destination);
        return false;
      });
  std::vector<std::string> nodes;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    if (refilled.contains(node.node.id)) nodes.push_back(node.node.tcp_address);
  }
  return nodes;
}

/// `heal` is refused if it chooses a node that has a stray copy of the shard, so the strays come
/// first. Returns whether each under-replicated shard has one; `heal` is then no step yet.
bool AdviseStraysFirst(const supervisor::CensusReport& report, HealthReason* reason) {
  std::set<ShardId> lacking;
  for (const supervisor::ShardFault& fault : report.shards->faults) {
    if (fault.standing.health == supervisor::ShardHealth::kUnderReplicated)
      lacking.insert(fault.shard);
  }
  std::set<ShardId> hindered;
  std::set<std::string> nodes;
  bool are_all_old = true;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    for (const supervisor::UnownedCopy& copy : node.unowned) {
      if (!copy.is_stray() || !lacking.contains(copy.shard)) continue;
      hindered.insert(copy.shard);
      if (nodes.insert(node.node.tcp_address).second) {
        are_all_old = are_all_old && IsOnOldDisk(report, node);
      }
    }
  }
  if (nodes.empty()) return false;
  reason->advice = std::string("first delete or merge the stray copies on ") +
                   (are_all_old ? "the old disk of " : "") + AbridgeList(nodes, kDownNodesNamed) +
                   "; then restore the replicas with heal";
  reason->commands.front() = "influxd-ctl strays";
  return hindered == lacking;
}

/// No job reads or repairs a copy that has opened without its files, so a restart comes first.
/// Returns whether that is all that the shards with this health need.
bool AdviseRestarts(const supervisor::CensusReport& report, supervisor::ShardHealth health,
                    HealthReason* reason) {
  if (!report.cluster) return false;
  std::set<std::string> nodes;
  bool is_enough = true;
  for (const supervisor::ShardFault& fault : report.shards->faults) {
    if (fault.standing.health != health) continue;
    std::size_t expected = fault.standing.replicas.size();
    for (const NodeId node : fault.standing.missing) {
      const model::CopyState state =
          supervisor::StateOfCopy(report, *report.cluster, fault.shard, node);
      if (FindDoubt(state, model::DoubtCause::kUnloaded) == nullptr) continue;
      nodes.insert(report.Find(node)->node.tcp_address);
      ++expected;
    }
    is_enough = is_enough && expected >= fault.standing.wanted;
  }
  if (nodes.empty()) return false;
  reason->advice =
      "restart " + AbridgeList(std::vector(nodes.begin(), nodes.end()), kDownNodesNamed) +
      " once more, which loads any files that exist; a DELETE or DROP may have removed them" +
      (is_enough ? "" : "; for the other shards: " + reason->advice);
  return is_enough;
}

/// For under-replicated shards with an owner that is down. The last command of `reason` is a heal.
void AdviseOnDownOwners(const supervisor::CensusReport& report, HealthReason* reason) {
  if (!LacksNodesForHeal(report)) return NameDrainsBeforeHeal(report, reason);
  reason->advice = std::string("start the data nodes that are down; if they are lost, ") +
                   kAddNodeFirst + "restore the replicas";
  reason->commands.pop_back();
}

/// For under-replicated shards whose owners all run.
void AdviseOnMissingReplicas(const supervisor::CensusReport& report, HealthReason* reason) {
  const auto lacks_copy = [](const supervisor::ShardFault& fault) {
    return !fault.standing.missing.empty();
  };
  if (const model::JobId job = JobOfUnderReplicated(report); job != model::JobId()) {
    reason->text += OtherDisksText(NodesBeingRefilled(report, job));
    reason->advice = "wait for job " + std::to_string(job.value());
    reason->commands.back() = "influxd-ctl jobs show " + std::to_string(job.value());
  } else if (!report.shards->displaced.empty()) {
    std::vector<std::string> nodes;
    nodes.reserve(report.shards->displaced.size());
    for (const auto& [id, count] : report.shards->displaced) {
      nodes.push_back(report.Find(id)->node.tcp_address);
    }
    reason->text += OtherDisksText(nodes);
    reason->advice = std::string(kRepairFirst) +
                     "refill those nodes from the other owners; an old disk is never merged";
  } else {
    const bool awaits_strays = AdviseStraysFirst(report, reason);
    if (std::ranges::any_of(report.shards->faults, lacks_copy)) {
      reason->advice = std::string(kRepeatDrop) + kRepairFirst + "otherwise " + reason->advice;
    }
    if (AdviseRestarts(report, supervisor::ShardHealth::kUnderReplicated, reason) ||
        awaits_strays) {
      reason->commands.pop_back();
    } else {
      NameDrainsBeforeHeal(report, reason);
    }
  }
}

/// Whether each incomplete copy has a fill that has not ended.
bool IsEachIncompleteCopyBeingFilled(const supervisor::CensusReport& report) {
  if (!report.cluster || !WhyDeletesAreUnseen(*report.cluster).empty()) return false;
  std::set<std::pair<ShardId, NodeId>> filled;
  for (const model::CopyGap& gap : model::GapsOf(*report.cluster).copies) {
    if (gap.stage != model::CopyGapStage::kFilled) filled.emplace(gap.shard, gap.target);
  }
  return !filled.empty() &&
         std::ranges::all_of(report.shards->faults, [&](const supervisor::ShardFault& fault) {
           return std::ranges::all_of(fault.standing.incomplete, [&](NodeId node) {
             return filled.contains({fault.shard, node});
           });
         });
}

/// Null unless nodes that count as down may be running.
const char* FirstStepForRunningNodes(const supervisor::CensusReport& report) {
  if (!DownNodesText(report, true).empty())
    return "correct the cluster token of the nodes that are refused";
  return std::ranges::any_of(report.nodes, &supervisor::DataNodeReport::is_unresolved)
             ? "repair DNS first"
             : nullptr;
}

/// Whether an owner is down, and it is too early to give up its points.
bool MayOwnerReturn(const supervisor::CensusReport& report) {
  if (!report.cluster) return false;
  const supervisor::fitness::Judge judge(report);
  return std::ranges::any_of(report.nodes, [&](const supervisor::DataNodeReport& node) {
    return node.state == supervisor::DataNodeState::kDown && node.shard_count > 0 &&
           !IsFit(judge.OfNode(node.node.id), supervisor::fitness::Purpose::kGiveUp);
  });
}

std::string AdviceOnUnavailableShards(const supervisor::CensusReport& report) {
  constexpr const char* kStart =
      "start the owners, or check their logs for shards that failed to open";
  if (report.shards->unavailable > 0 && MayOwnerReturn(report)) return kStart;
  // The leader cannot mark a full disk, so it does not know yet whether any file is lost.
  std::vector<std::string> unknown;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    if (report.cluster && node.is_listed() &&
        supervisor::HasUnrecordedDisk(*report.cluster, node)) {
      unknown.push_back(node.node.tcp_address);
    }
  }
  if (!unknown.empty()) {
    return kRepairFirst +
           ("check the disk and the log of " + AbridgeList(unknown, kDownNodesNamed));
  }
  return std::string(kRepairFirst) + kStart +
         "; if the files are lost, restore the points from a backup, or accept the loss with "
         "give-up-shards or remove-shard -force";
}

/// The commands that merge the copies which jobs have left of the `lost` shards. Those copies are
/// no strays, so the commands must name their shards. A merge deletes the copy, so it is safe only
/// once the owners run on the volumes that they will keep.
std::vector<DangerousCommand> MergesOfLeftCopies(const supervisor::CensusReport& report,
                                                 const std::vector<ShardId>& lost) {
  const std::vector<std::string> advised = supervisor::RescueCommands(report);
  std::vector<DangerousCommand> merges;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    std::string command = "influxd-ctl strays merge " + ShellWord(node.node.tcp_address);
    std::size_t count = 0;
    for (const supervisor::UnownedCopy& copy : node.unowned) {
      if (!copy.is_stray() && copy.can_be_merged() &&
          std::ranges::binary_search(lost, copy.shard) && ++count <= kLeftCopiesPerCommand) {
        command += " " + std::to_string(copy.shard.value());
      }
    }
    if (count == 0 || node.state == supervisor::DataNodeState::kDown ||
        std::ranges::contains(advised, command)) {
      continue;
    }
    merges.push_back(
        {std::move(command),
         "moves the points that a job has left on " + node.node.tcp_address +
             " to the owners; run it only when they have the volumes that they will keep"});
  }
  return merges;
}

/// An only copy that a delete has emptied before a restart has the same counters as one that a
/// write has created again. Only the operator knows which it is.
std::string AdviceOnDeletes(const model::Cluster& cluster, const std::vector<ShardId>& lost) {
  const bool may_be_delete = std::ranges::any_of(lost, [&](ShardId id) {
    const model::ShardNote* note = model::ObservationsOf(cluster).notes.Find(id);
    return note != nullptr && note->modified_at != 0 &&
           note->new_bytes > datanode::kBytesWithoutAPointMax &&
           model::FindShard(cluster, id).owners->size() == 1;
  });
  if (!may_be_delete) return "";
  return "if a DELETE or DROP MEASUREMENT removed all points of a shard just before its node "
         "stopped, that shard has lost nothing: restore nothing, and run give-up-shards for it; ";
}

/// Replaces the advice on unavailable shards, the last of `reasons`, if other nodes have copies.
void AdviseRescues(const supervisor::CensusReport& report, bool are_nodes_down,
                   std::vector<HealthReason>* reasons) {
  const std::vector<std::string> rescues = supervisor::RescueCommands(report);
  if (rescues.empty()) return;
  HealthReason& unavailable = reasons->back();
  std::ranges::copy(rescues, std::back_inserter(unavailable.commands));
  unavailable.advice =
      "nodes that are no owners have copies; unless the leader adopts them, merge them, which "
      "also brings back points that were deleted on the owners only" +
      std::string(are_nodes_down ? "; start the owners that are down" : "");
}

}  // namespace

std::vector<HealthReason> ShardReasons(const supervisor::CensusReport& report) {
  const supervisor::ShardTally& tally = *report.shards;
  std::vector<HealthReason> reasons;
  const auto add = [&](std::size_t count, const char* code, const std::string& what,
                       const std::string& advice, const char* command = nullptr) {
    if (count == 0) return;
    reasons.push_back({Verdict::kDegraded,
                       code,
                       std::to_string(count) + " of " + std::to_string(tally.total) + " shards " +
                           (count == 1 ? "has " : "have ") + what,
                       advice,
                       {"influxd-ctl show-shards -m"}});
    if (command != nullptr) reasons.back().commands.emplace_back(command);
  };
  const std::string down = DownNodesText(report, false) + DownNodesText(report, true);
  const char* first_step = FirstStepForRunningNodes(report);
  add(tally.unavailable, "shards-unavailable",
      "no readable replica" + down + (report.cluster ? OtherDisksText(*report.cluster) : ""),
      first_step != nullptr ? first_step : AdviceOnUnavailableShards(report));
  if (tally.unavailable > 0)
    AdviseRestarts(report, supervisor::ShardHealth::kUnavailable, &reasons.back());
  AdviseRescues(report, !down.empty(), &reasons);
  add(tally.ownerless, "shards-ownerless", "no owner",
      "start the data node that holds the files, and the leader makes it the owner; if no node "
      "has them, restore the points from a backup");
  for (HealthReason& reason : reasons) reason.hides_points = true;
  const bool is_explained = tally.under_replicated == tally.explained;
  add(is_explained ? 0 : tally.under_replicated, "shards-under-replicated",
      "fewer replicas than the replication factor" + down,
      first_step != nullptr ? first_step
      : down.empty() ? "restore the replicas"
                     : "start the data nodes that are down; if they are lost, restore the replicas",
      first_step == nullptr ? "influxd-ctl heal" : nullptr);
  if (first_step == nullptr && !is_explained && tally.under_replicated > 0) {
    (down.empty() ? AdviseOnMissingReplicas : AdviseOnDownOwners)(report, &reasons.back());
  }
  add(tally.incomplete, "replicas-incomplete", "a replica that lacks points, so queries miss them",
      "if a DELETE or DROP has failed, repeat it while all nodes run, because a merge brings back "
      "the points that one replica has missed deleting; otherwise merge the replicas",
      "influxd-ctl heal");
  if (tally.incomplete > 0 && IsEachIncompleteCopyBeingFilled(report)) {
    reasons.back().advice = "wait, because the leader fills those replicas by itself";
    reasons.back().commands.back() = "influxd-ctl jobs";
  }
  add(tally.unindexed, "index-incomplete",
      "a replica whose index lacks series, so queries miss them",
      "repair the index; that changes no value", "influxd-ctl heal");
  add(tally.conflicting, "replicas-conflict", "replicas with different values for the same point",
      "write those points again, and then run entropy repair for each shard, which ends this "
      "report if no conflict is left; or remove the wrong replica with remove-shard, and then run "
      "heal");
  add(tally.incomparable, "replicas-incomparable", "replicas that cannot be compared",
      "remove the cause that the list of shards names");
  const auto has_problem = [](const supervisor::ShardFault& fault) {
    return !fault.standing.problem.empty();
  };
  if (const auto first = std::ranges::find_if(tally.faults, has_problem);
      first != tally.faults.end()) {
    reasons.back().advice +=
        "; for shard " + std::to_string(first->shard.value()) + ": " + first->standing.problem;
  }
  for (const supervisor::DataNodeReport& node : report.nodes) {
    std::string strays = supervisor::DescribeStrays(node.node.tcp_address, node.unowned);
    if (strays.empty()) continue;
    reasons.push_back(StraysReason(report, node, std::move(strays)));
  }
  return reasons;
}

std::vector<HealthReason> LostShardReasons(const model::Cluster& cluster,
                                           const supervisor::CensusReport& report) {
  const std::vector<ShardId> lost = supervisor::LostShards(cluster);
  if (lost.empty()) return {};
  std::string command = "influxd-ctl give-up-shards";
  if (lost.size() > kLostShardsPerCommand) {
    command += " -all";
  } else {
    for (const ShardId shard : lost) command += " " + std::to_string(shard.value());
  }
  std::set<std::string> databases;
  for (const ShardId shard : lost)
    databases.insert(model::FindShard(cluster, shard).database->name);
  const std::string disks = OtherDisksText(cluster);
  // The leader does not notice files that are copied onto another disk.
  const std::string way_back =
      disks.empty() ? std::string(kRepeatDrop) +
                          "finish a DROP SHARD with remove-shard -force for each owner; "
                          "check the owners' disks and logs; stop a node to put its files back "
                          "in both its dir and its wal-dir, with their modification times; "
                    : "check the owners' disks and logs; stop a node to mount its earlier volume "
                      "in place of the present one; ";
  HealthReason reason{Verdict::kDegraded, "shards-lost",
                      "the files of " + supervisor::NameShards(lost) + " (" +
                          NameList("database", databases, kLostDatabasesNamed) +
                          ") are gone from every owner, or fail to open" + disks,
                      AdviceOnDeletes(cluster, lost) + kRepairFirst + way_back +
                          "that hides any points written since the loss, so back them up first, "
                          "into a new directory, and merge that backup afterwards; "
                          "otherwise merge the points from another node's copy, or with restore "
                          "-merge from a backup that is older than the loss; if a query shows that "
                          "no point is missing, but this report stays, end it with give-up-shards"};
  reason.hides_points = true;
  reason.dangerous = MergesOfLeftCopies(report, lost);
  reason.dangerous.push_back({std::move(command), "gives up the points that " +
                                                      FormatCount(lost.size(), "shard") +
                                                      " held before the loss; no file is deleted"});
  return {std::move(reason)};
}

std::size_t CountHealthyButLost(const supervisor::CensusReport& report) {
  const supervisor::fitness::Judge judge(report);
  return static_cast<std::size_t>(
      std::ranges::count_if(supervisor::LostShards(*report.cluster), [&](ShardId id) {
        const model::ShardView shard = model::FindShard(*report.cluster, id);
        return supervisor::IsKept(*shard.database, *shard.group) &&
               Classify(judge, {id, shard.owners->list(), {}},
                        model::ReplicasOf(judge.cluster(), *shard.database, *shard.policy))
                       .health == supervisor::ShardHealth::kHealthy;
      }));
}

HealthReason IdleRestoreReason(const IdleRestore& restore) {
  const std::string id = std::to_string(restore.id);
  std::string text = "restore " + id + " of " + restore.backup + " was left open";
  if (!restore.databases.empty()) text += "; it reserves database " + restore.databases.front();
  if (restore.databases.size() > 1) {
    text += " and " + std::to_string(restore.databases.size() - 1) + " more";
  }
  return {Verdict::kDegraded,
          "restore-open",
          text,
          "repeat the restore command, or abandon the restore",
          {"influxd-ctl restore -abort " + id}};
}

}  // namespace almanac::server
