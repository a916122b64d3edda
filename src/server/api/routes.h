// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The routes, declared once for the table in api.cc.
//
// Layer: server/api. Each is called on the HTTP loop of its connection and must not block.
#pragma once

#include <functional>
#include <string_view>

#include "server/api/call.h"
#include "supervisor/orders/shard_moves.h"

namespace almanac::server {
struct TruncationPlan;
}  // namespace almanac::server

namespace almanac::server::routes {

/// What a caller should know although all went well.
inline constexpr std::string_view kWarningHeader = "Almanac-Warning";

// routes_read.cc
void Ping(const CallPtr& call);
void Peers(const CallPtr& call);
void GetStatus(const CallPtr& call);
void ShowCluster(const CallPtr& call);
void DebugState(const CallPtr& call);

// routes_meta_nodes.cc
void ListMetaNodes(const CallPtr& call);

// routes_browse.cc
void ListDatabases(const CallPtr& call);
void ShardMap(const CallPtr& call);
void ShardMapCellShards(const CallPtr& call);

// routes_announce.cc
void Announce(const CallPtr& call);
/// Records that a node's announcement or poll failed authentication. Does not answer the call.
void NoteRefusedNode(const CallPtr& call, const Error& refusal);

// routes_backup.cc
void GetBackupExtras(const CallPtr& call);
void RestoreBackup(const CallPtr& call);

// routes_events.cc
void GetEvents(const CallPtr& call);

// routes_fit_shards.cc
void ShowFitShards(const CallPtr& call);

// routes_readiness.cc
void DataReady(const CallPtr& call);

// routes_gateways.cc
void AwaitReadVerdict(const CallPtr& call);
void RunDelete(const CallPtr& call);

// routes_census.cc
void ShowDataNodes(const CallPtr& call);
void ShowShardHealth(const CallPtr& call);
void ShowWorkload(const CallPtr& call);
void ShowUsage(const CallPtr& call);
void DryRun(const CallPtr& call);

// routes_execute.cc
void Execute(const CallPtr& call);

// routes_data_nodes.cc
/// Only `force=true` forces.
[[nodiscard]] supervisor::Force ForceOf(const CallPtr& call);
/// 204, with the warning if there is one.
void ReplyCompleted(const CallPtr& call, const supervisor::Completion& completion);
void AddData(const CallPtr& call);
void ExpectData(const CallPtr& call);
void RemoveData(const CallPtr& call);
void UpdateData(const CallPtr& call);

// routes_shards.cc
void ShowShards(const CallPtr& call);
void CopyShard(const CallPtr& call);
void RemoveShard(const CallPtr& call);
void TruncateShards(const CallPtr& call);
/// Plans the truncation that the call asks for, and runs `use` on a worker, or else answers the
/// call.
void WithTruncationPlan(const CallPtr& call, bool needs_leader,
                        std::function<void(const TruncationPlan&)> use);

// routes_recompute.cc
void ShowGaps(const CallPtr& call);
void Recompute(const CallPtr& call);

// routes_plans.cc
void MoveShard(const CallPtr& call);
void Rebalance(const CallPtr& call);
void ClearFull(const CallPtr& call);
void GiveUpShards(const CallPtr& call);
void ShowPlacement(const CallPtr& call);
void ChangePlacement(const CallPtr& call);
void ChangeMinReplicas(const CallPtr& call);
void ChangeMaintenance(const CallPtr& call);
void Drain(const CallPtr& call);
void Heal(const CallPtr& call);
void ShowStrays(const CallPtr& call);
void MergeStrays(const CallPtr& call);
void DeleteStrays(const CallPtr& call);
void CompareReplicas(const CallPtr& call);
void RepairReplicas(const CallPtr& call);
void ChangeNodeLabels(const CallPtr& call);

// routes_jobs.cc
void ShowJobs(const CallPtr& call);
void PauseJob(const CallPtr& call);
void ResumeJob(const CallPtr& call);
void CancelJob(const CallPtr& call);
void ShowCopies(const CallPtr& call);
void KillCopy(const CallPtr& call);
void KillRepair(const CallPtr& call);

// routes_lease.cc
void Lease(const CallPtr& call);
void ListLeases(const CallPtr& call);

// routes_snapshot.cc
void Snapshot(const CallPtr& call);
void ReportPolls(const CallPtr& call);

// routes_operate.cc
void Live(const CallPtr& call);
void Ready(const CallPtr& call);
void GetHealth(const CallPtr& call);
// routes_status.cc
void ShowClusterStatus(const CallPtr& call);
void Metrics(const CallPtr& call);

// routes_membership.cc
void Join(const CallPtr& call);
void Enlist(const CallPtr& call);
void Readdress(const CallPtr& call);

// routes_leadership.cc
void TransferLeader(const CallPtr& call);
void ReportCandidacy(const CallPtr& call);

// routes_removal.cc
void Leave(const CallPtr& call);
void Remove(const CallPtr& call);
void RemoveMeta(const CallPtr& call);
void ConfirmRemoval(const CallPtr& call);

// routes_user.cc
void GetUsers(const CallPtr& call);
void ChangeUser(const CallPtr& call);
void GetRoles(const CallPtr& call);
void ChangeRole(const CallPtr& call);

}  // namespace almanac::server::routes
