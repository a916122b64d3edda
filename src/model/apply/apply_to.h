// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One overload a command: how it edits the draft. Defined in apply_<area>.cc; a missing one does
// not compile.
//
// Layer: model. Inside of Apply(); nobody else includes it. On a rejection the draft's content
// doesn't matter.
#pragma once

#include <functional>
#include "model/apply/draft.h"
#include "model/commands.h"
#include "model/entry_context.h"
#include "model/outcome.h"

namespace almanac::model {

// apply_database.cc
Outcome ApplyTo(Draft& draft, const CreateDatabase& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DropDatabase& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetData& command, const EntryContext& entry);

// apply_retention.cc
Outcome ApplyTo(Draft& draft, const CreateRetentionPolicy& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DropRetentionPolicy& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetDefaultRetentionPolicy& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const UpdateRetentionPolicy& command, const EntryContext& entry);

// apply_shard_group.cc
Outcome ApplyTo(Draft& draft, const CreateShardGroup& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DeleteShardGroup& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const TruncateShardGroups& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const TruncateGroups& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const PruneShardGroups& command, const EntryContext& entry);

// apply_shard.cc
Outcome ApplyTo(Draft& draft, const DropShard& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const CopyShardOwner& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RemoveShardOwner& command, const EntryContext& entry);

// apply_job.cc
Outcome ApplyTo(Draft& draft, const StartJob& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetJobState& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const AdvanceTask& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RefillReplica& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const CancelTask& command, const EntryContext& entry);

// apply_database_moves.cc
Outcome ApplyTo(Draft& draft, const HoldTask& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const MoveDatabase& command, const EntryContext& entry);

// apply_placement.cc
Outcome ApplyTo(Draft& draft, const ChangeShardOwners& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetNodeLabels& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RestoreNodeLabels& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetFreeSpace& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetNodeDraining& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetZoneLabel& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetBarrier& command, const EntryContext& entry);
void DropNodeMarks(Draft& draft, NodeId node);

// apply_copy_records.cc
Outcome ApplyTo(Draft& draft, const ForgetCopies& command, const EntryContext& entry);
void RecordCopy(Draft& draft, ShardId shard, NodeId node, CopyOrigin origin,
                const EntryContext& entry);
void DropCopyRecord(Draft& draft, ShardId shard, NodeId node);
void DropCopyRecords(Draft& draft, NodeId node);

// apply_observations.cc
struct NotedCondition;
Outcome ApplyTo(Draft& draft, const RecordVerdicts& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const NoteNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const NoteProcess& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const NoteLeader& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const NoteShards& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const GiveUpShards& command, const EntryContext& entry);
/// For shards whose last owner the operator removes.
void GiveUpNoted(Draft& draft, const std::vector<ShardId>& shards);
void DropShardNotes(Draft& draft, const std::function<bool(ShardId)>& is_dropped);
void DropVerdict(Draft& draft, ShardId shard);
void DropConditions(Draft& draft, NodeId node);
void DropConditions(Draft& draft, const std::function<bool(const NotedCondition&)>& is_dropped);

// apply_disks.cc
Outcome ApplyTo(Draft& draft, const RecordDisk& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SettleCopies& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const NoteFiles& command, const EntryContext& entry);
/// After SetData, which has replaced `before`: keeps what is still true of the disks and the notes.
void ReconcileDisksAfterSetData(Draft& draft, const PublicState& before,
                                const ShardIndex& index_before);
void DropDisk(Draft& draft, NodeId node);
/// The node's copies of these shards are no longer displaced. Node 0 stands for every node.
void DropDisplaced(Draft& draft, const std::vector<ShardId>& shards, NodeId node);
/// Whether the copy is displaced, and may hold deleted points.
bool IsOnOldDisk(const Draft& draft, ShardId shard, NodeId node);

// apply_doubts.cc
Outcome ApplyTo(Draft& draft, const NoteCopies& command, const EntryContext& entry);
/// Forgets the baseline and the doubts of one copy, or those of every owner's copy.
void ResetCopyState(Draft& draft, ShardId shard, NodeId node, const EntryContext& entry);
void ResetCopyStates(Draft& draft, ShardId shard, const EntryContext& entry);
void DropCopyStates(Draft& draft, const std::function<bool(const CopyState&)>& is_dropped);
/// Records that every owner of these shards has held points.
Outcome NoteRestoredShards(Draft& draft, const std::vector<ShardNote>& notes,
                           const EntryContext& entry);
/// Opens or closes DoubtCause::kJoining. Call it after a change of the task's step or wait.
void UpdateJoinDoubt(Draft& draft, ShardTask& task, const EntryContext& entry);

// apply_gaps.cc
Outcome ApplyTo(Draft& draft, const BeginDelete& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DropEverywhere& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const NoteDeletes& command, const EntryContext& entry);
/// Takes what a successful command has removed out of the record of deletes.
void FollowDeletes(Draft& after, const Command& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const NoteGaps& command, const EntryContext& entry);
/// Records what only this entry can tell: the database of a dropped shard, and the skipped runs of
/// the continuous queries.
void NoteGapsOfCommand(const Cluster& before, Draft& after, const Command& command,
                       const EntryContext& entry);

// apply_homes.cc
Outcome ApplyTo(Draft& draft, const SetPlacementRule& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetHomes& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RestorePlacement& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetMinReplicas& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SettleReplicas& command, const EntryContext& entry);
void NoteAddedDataNode(Draft& draft);
/// For the entry that raises the level to kDefaults.
void AdoptDefaults(Draft& draft);
void ForgetHomesOf(Draft& draft, const std::string& database);
void DropHome(Draft& draft, NodeId node);
/// After SetData: drops the entries of databases and the homes that no longer exist.
void PruneRulesAfterSetData(Draft& draft);

// apply_maintenance.cc
Outcome ApplyTo(Draft& draft, const SetMaintenance& command, const EntryContext& entry);

// apply_restore.cc
Outcome ApplyTo(Draft& draft, const BeginRestore& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const HoldRestore& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const FinishRestore& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const AbortRestore& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RecordBackup& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RecordMerge& command, const EntryContext& entry);
/// Rejects a name that an open restore has reserved, or that a DROP still holds.
Outcome CheckNameIsFree(const Draft& draft, const std::string& database);
/// After SetData: keeps the reservations of open restores, or rejects metadata that breaks one.
Outcome KeepRestores(Draft& draft);

// apply_query.cc
Outcome ApplyTo(Draft& draft, const CreateContinuousQuery& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DropContinuousQuery& command, const EntryContext& entry);

// apply_user.cc
Outcome ApplyTo(Draft& draft, const CreateUser& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DropUser& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const UpdateUser& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetPrivilege& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetAdminPrivilege& command, const EntryContext& entry);

// apply_access.cc
Outcome ApplyTo(Draft& draft, const ChangeAccess& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RestoreAccess& command, const EntryContext& entry);
/// Adds the users and roles of a backup whose names are free.
Outcome AddMissingUsers(Draft& draft, const FinishRestore& command, const EntryContext& entry);

// apply_subscription.cc
Outcome ApplyTo(Draft& draft, const CreateSubscription& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DropSubscription& command, const EntryContext& entry);

// apply_node.cc
Outcome ApplyTo(Draft& draft, const CreateNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DeleteNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const UpdateNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RemovePeer& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const CreateMetaNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const CreateDataNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const UpdateDataNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const DeleteMetaNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const SetMetaNode& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const ReorderMetaNodes& command, const EntryContext& entry);
/// Restores the order of the last ReorderMetaNodes, if any. Returns whether the list changed.
bool KeepMetaNodeOrder(Draft& draft);
// apply_delete_data_node.cc
Outcome ApplyTo(Draft& draft, const DeleteDataNode& command, const EntryContext& entry);

// apply_member.cc
Outcome ApplyTo(Draft& draft, const RegisterMember& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const UpdateMember& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const ForgetMember& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const RaiseFeatureLevel& command, const EntryContext& entry);

// apply_removal.cc
Outcome ApplyTo(Draft& draft, const BeginRemoval& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const ConfirmMemberOut& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const FinishRemoval& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const AbandonRemoval& command, const EntryContext& entry);

// apply_lease.cc
Outcome ApplyTo(Draft& draft, const AcquireLease& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const PassLease& command, const EntryContext& entry);

// apply_runners.cc
Outcome ApplyTo(Draft& draft, const GrantQueries& command, const EntryContext& entry);
Outcome ApplyTo(Draft& draft, const ForgetRunner& command, const EntryContext& entry);
/// Marks each node whose next run of the continuous queries would read a shard that `command` has
/// taken away, unless an ordinary run would read it too.
void MarkUnsafeRunners(const Cluster& before, Draft& after, const Command& command,
                       const EntryContext& entry);

}  // namespace almanac::model
