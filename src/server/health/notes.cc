// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/notes.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "model/backups/restores.h"
#include "model/conditions/evidence.h"
#include "model/conditions/gaps.h"
#include "model/conditions/maintenance.h"
#include "model/jobs/barrier_database.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "model/placement/homes.h"
#include "server/health/copy_notes.h"
#include "supervisor/census/census_report.h"
#include "supervisor/placement/plan_notes.h"

namespace almanac::server {
namespace {

/// By default, a data node asks for the lease of continuous queries every second.
constexpr std::chrono::minutes kQuerierSilenceMax{2};
/// A delete that has run for this long gets a note.
constexpr std::chrono::minutes kLongDeleteAge{1};
constexpr std::size_t kNotedDeletesMax = 5;

void AddMaintenance(const ClusterFacts& facts, const std::vector<ServerStatus>& servers,
                    std::vector<HealthReason>* out) {
  const auto add = [&](const std::string& kind, const std::string& address, bool is_up,
                       std::int64_t until) {
    out->push_back({.code = "maintenance",
                    .text = kind + " " + address + " is in maintenance until " +
                            FormatGoTime(WallTime{until - until % 1'000'000'000}) +
                            (is_up ? "" : ", and is down"),
                    .advice = "end the maintenance when the work on it is done",
                    .commands = {"influxd-ctl maintenance end " + ShellWord(address)}});
  };
  const std::vector<model::Node>& meta_nodes = facts.cluster->public_state().meta_nodes->nodes;
  for (const model::MaintenanceMark& mark : model::MaintenanceOf(*facts.cluster).marks) {
    if (mark.until <= facts.now.unix_nanos) continue;
    if (const supervisor::DataNodeReport* node = facts.health.census->Find(mark.node)) {
      add("data node", node->node.tcp_address, node->state != supervisor::DataNodeState::kDown,
          mark.until);
    }
    const auto meta = std::ranges::find(meta_nodes, mark.node, &model::Node::id);
    for (const ServerStatus& server : servers) {
      if (meta == meta_nodes.end() || server.http_address != meta->http_address) continue;
      add("server", server.http_address, server.is_up, mark.until);
    }
  }
}

/// How long a possible loss of writes is noted after its job.
constexpr Duration kRestoredNoteAge = std::chrono::hours(24);

void AddRestoredShards(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  for (const auto& job : model::JobsOf(*facts.cluster).jobs) {
    if (job->disks_as_of == model::DisksAsOf(*facts.cluster) ||
        job->advanced_at < facts.now.unix_nanos - kRestoredNoteAge.count()) {
      continue;
    }
    std::vector<ShardId> shards;
    job->tasks.ForEach([&](const auto& task) {
      if (task->retired == model::RetiredCopy::kRestored) shards.push_back(task->shard);
    });
    if (shards.empty()) continue;
    const std::string id = std::to_string(job->id.value());
    out->push_back({.code = "shards-restored",
                    .text = "the owners of " + supervisor::NameShards(shards) +
                            " were emptied, and job " + id +
                            " has restored them from a former owner; only writes since that node "
                            "was disowned may be lost",
                    .advice = "if you can, repeat the writes from the time of the job",
                    .commands = {"influxd-ctl jobs show " + id}});
  }
}

/// Two servers have no majority without each other, so they tolerate no more than one does.
void AddFewServers(const std::vector<ServerStatus>& servers, std::vector<HealthReason>* out) {
  if (servers.size() > 2) return;
  out->push_back({.code = "too-few-servers",
                  .text = "the cluster has only " + FormatCount(servers.size(), "meta server") +
                          ", so one failure stops schema changes and writes to new shard groups",
                  .advice = "run three meta servers on different hosts; add each with influxd-ctl "
                            "add-meta"});
}

void AddBackupDoubts(const model::Cluster& cluster, std::vector<HealthReason>* out) {
  const std::optional<model::DoubtfulBackup>& backup = model::RestoresOf(cluster).doubtful;
  if (!backup) return;
  out->push_back(
      {.code = "backup-doubts",
       .text = "the newest backup" + (backup->selection.empty() ? "" : " of " + backup->selection) +
               ", " + backup->name + ", may lack points of " + FormatCount(backup->shards, "shard"),
       .advice = "fix the causes that its output and its manifest name, and back up again"});
}

void AddUploads(const model::Cluster& cluster, std::vector<HealthReason>* out) {
  std::set<std::string> databases;
  for (const auto& job : model::JobsOf(cluster).jobs) {
    job->ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
      if (task.step != model::TaskStep::kCopy || task.wait != model::TaskWait::kNone) return false;
      if (const auto shard = model::FindShard(cluster, task.shard)) {
        databases.insert(shard.database->name);
      }
      return false;
    });
  }
  if (databases.empty()) return;
  out->push_back({.code = "show-waits",
                  .text = "SHOW statements on " + supervisor::placement::NameDatabases(databases) +
                          " wait while a data node receives a shard",
                  .advice = "give them a time condition that leaves out the shard, such as WHERE "
                            "time > now() - 1h"});
}

void AddDelayedDeletions(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  for (const supervisor::DataNodeReport& node : facts.health.census->nodes) {
    std::size_t count = 0;
    WallTime until;
    for (const supervisor::DelayedDeletion& each : facts.delayed_deletions) {
      if (each.node != node.node.id) continue;
      ++count;
      until.unix_nanos = std::max(until.unix_nanos, each.until.unix_nanos);
    }
    if (count == 0) continue;
    out->push_back({.code = "refill-waits",
                    .text = "the refill of " + FormatCount(count, "shard") + " on data node " +
                            node.node.tcp_address + " waits until " + FormatGoTime(until) +
                            ", because deleting an outdated copy near the start of a shard group "
                            "could hide series",
                    .advice = "wait; the node's other shards are copied meanwhile"});
  }
}

std::string AdviceOnLongDelete(const supervisor::CensusReport& census) {
  std::vector<std::string> hung;
  for (const supervisor::DataNodeReport& node : census.nodes) {
    if (node.is_hung) hung.push_back(node.node.tcp_address);
  }
  if (!hung.empty()) {
    return "restart each data node that is hung (" + FormatList(hung, ", ") +
           "), with SIGKILL if necessary, and repeat the statement before you run heal";
  }
  return "wait, because a large delete is slow; if it lasts, see "
         "docs/deletes.md#a-node-hangs to find out whether it is deadlocked, "
         "and on which node";
}

/// One note for the oldest delete of each database, because the later ones wait for it.
void AddLongDeletes(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  const supervisor::CensusReport& census = *facts.health.census;
  std::map<std::string, std::pair<Duration, std::string>> oldest;
  for (const auto& [id, deletes] : facts.deletes) {
    const supervisor::DataNodeReport* node = census.Find(id);
    for (const datanode::RunningDelete& each : deletes) {
      if (node == nullptr || each.age < kLongDeleteAge) continue;
      if (oldest.size() == kNotedDeletesMax && !oldest.contains(each.database)) continue;
      auto& found = oldest[each.database];
      found = std::max(found, std::pair(each.age, node->node.tcp_address));
    }
  }
  for (const auto& [database, found] : oldest) {
    std::string text = "a DELETE or DROP that data node " + found.second +
                       " received has been running for " + FormatGoDuration(found.first);
    if (!database.empty()) {
      text += "; until it ends, the replicas of " +
              supervisor::placement::NameDatabases({database}) +
              " may differ, and are neither verified nor healed";
    }
    out->push_back(
        {.code = "delete-running", .text = std::move(text), .advice = AdviceOnLongDelete(census)});
  }
}

void AddUnsettledDeletes(const ClusterFacts& facts, std::vector<HealthReason>* out) {
  std::set<std::string> unsettled;
  std::set<std::string> running;
  for (const model::RecordedDelete& each : model::GapsOf(*facts.cluster).deletes) {
    if (each.stage == model::DeleteStage::kCut || each.stage == model::DeleteStage::kUnequal)
      unsettled.insert(each.database);
    if (each.stage == model::DeleteStage::kRunning &&
        Duration(facts.now.unix_nanos - each.at) >= kLongDeleteAge)
      running.insert(each.database);
  }
  const auto name = [](const std::set<std::string>& names) {
    return supervisor::placement::NameDatabases({names.begin(), names.end()});
  };
  if (!running.empty()) {
    out->push_back({.code = "delete-running",
                    .text = "a delete in " + name(running) + " has been running for over a minute",
                    .advice = AdviceOnLongDelete(*facts.health.census)});
  }
  if (unsettled.empty()) return;
  out->push_back({.code = "delete-unsettled",
                  .text = "the replicas of " + name(unsettled) +
                          " may differ, because a delete was interrupted or has met writes",
                  .advice = "wait; the leader makes them equal once all owners run, and no job "
                            "works on their shards"});
}

}  // namespace

std::vector<HealthReason> StatusNotes(const ClusterFacts& facts,
                                      const std::vector<ServerStatus>& servers) {
  std::vector<HealthReason> notes;
  AddMaintenance(facts, servers, &notes);
  if (facts.querier_silence >= kQuerierSilenceMax) {
    notes.push_back(
        {.code = "continuous-queries-idle",
         .text = "continuous queries exist, but no data node has asked for their lease for " +
                 std::to_string(facts.querier_silence / std::chrono::minutes(1)) + " minutes",
         .advice = "check enabled and run-interval under [continuous_queries] on the data nodes; "
                   "if they are right, restart one data node, which ends its long back-off"});
  }
  AddLongDeletes(facts, &notes);
  AddUnsettledDeletes(facts, &notes);
  AddCopyNotes(facts, &notes);
  AddDelayedDeletions(facts, &notes);
  AddUploads(*facts.cluster, &notes);
  AddBackupDoubts(*facts.cluster, &notes);
  AddRestoredShards(facts, &notes);
  AddFewServers(servers, &notes);
  return notes;
}

}  // namespace almanac::server
