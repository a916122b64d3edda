// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which events each command causes. Every command has a Describe() or is in SilentCommands.
//
// Layer: model. Inside of Apply(). Describe() runs after a command has succeeded, and compares the
// two states, so that a command that changed nothing causes no event. Events are replicated state:
// changing those of a released command needs a new feature level.
#pragma once

#include <cstddef>
#include <map>
#include <string_view>
#include <tuple>
#include <vector>

#include "model/apply/draft.h"
#include "model/commands.h"
#include "model/events/event.h"

namespace almanac::model {

/// Of one command. SetData can change millions of objects.
inline constexpr std::size_t kEventsPerActionMax = 100;

/// The two states around a command, and the events found so far.
class EventScope {
 public:
  EventScope(const Cluster& old_state, const Draft& new_state, std::int64_t time)
      : before(old_state), after(new_state), now(time) {}

  /// `action` is a literal. The other texts are escaped and cut here; never pass a secret.
  void Add(std::string_view action, std::string_view database, std::string_view object,
           std::string_view detail = {});
  /// Calls of Add() for each action, including those beyond kEventsPerActionMax.
  [[nodiscard]] const std::map<std::string_view, std::size_t>& counts() const { return counts_; }
  /// Ends with one more event for each action beyond the limit, which counts the rest.
  [[nodiscard]] std::vector<Event> TakeEvents();

  const Cluster& before;
  const Draft& after;
  const std::int64_t now;  ///< The time of the events, in Unix nanoseconds.

 private:
  std::map<std::string_view, std::size_t> counts_;
  std::vector<Event> events_;
};

/// Calls visit(old, new) for each name in two NamedLists; a missing side is null.
template <typename List, typename Visit>
void ForEachPair(const List& before, const List& after, const Visit& visit) {
  if (before.digest() == after.digest()) return;
  // Only the first element of a name counts, as in every lookup.
  before.ForEach([&](const auto& was) {
    if (before.Find(was.name) == &was) visit(&was, after.Find(was.name));
  });
  after.ForEach([&](const auto& is) {
    if (const auto* was = before.Find(is.name); was == nullptr && after.Find(is.name) == &is) {
      visit(was, &is);
    }
  });
}

/// Routine work, single steps of membership changes, and commands without effect.
using SilentCommands =
    std::tuple<DeleteNode, UpdateNode, RemovePeer, CreateShardGroup, DeleteShardGroup,
               PruneShardGroups, RegisterMember, ForgetMember, ConfirmMemberOut, AcquireLease,
               RaiseFeatureLevel, ReorderMetaNodes, SetBarrier, ForgetCopies, RefillReplica,
               HoldRestore, RecordVerdicts, HoldTask, ForgetRunner, SettleReplicas, SetFreeSpace,
               NoteDeletes>;

// describe_databases.cc
void Describe(EventScope& scope, const CreateDatabase& command);
void Describe(EventScope& scope, const DropDatabase& command);
void Describe(EventScope& scope, const CreateRetentionPolicy& command);
void Describe(EventScope& scope, const DropRetentionPolicy& command);
void Describe(EventScope& scope, const SetDefaultRetentionPolicy& command);
void Describe(EventScope& scope, const UpdateRetentionPolicy& command);
void Describe(EventScope& scope, const CreateContinuousQuery& command);
void Describe(EventScope& scope, const DropContinuousQuery& command);
void Describe(EventScope& scope, const CreateSubscription& command);
void Describe(EventScope& scope, const DropSubscription& command);
void Describe(EventScope& scope, const SetData& command);

// describe_users.cc
void Describe(EventScope& scope, const CreateUser& command);
void Describe(EventScope& scope, const DropUser& command);
void Describe(EventScope& scope, const UpdateUser& command);
void Describe(EventScope& scope, const SetPrivilege& command);
void Describe(EventScope& scope, const SetAdminPrivilege& command);
void Describe(EventScope& scope, const ChangeAccess& command);
void Describe(EventScope& scope, const RestoreAccess& command);
void DescribeAllUsers(EventScope& scope);

// describe_nodes.cc
void Describe(EventScope& scope, const CreateNode& command);
void Describe(EventScope& scope, const CreateMetaNode& command);
void Describe(EventScope& scope, const SetMetaNode& command);
void Describe(EventScope& scope, const DeleteMetaNode& command);
void Describe(EventScope& scope, const CreateDataNode& command);
void Describe(EventScope& scope, const UpdateDataNode& command);
void Describe(EventScope& scope, const DeleteDataNode& command);
void Describe(EventScope& scope, const UpdateMember& command);
void Describe(EventScope& scope, const BeginRemoval& command);
void Describe(EventScope& scope, const FinishRemoval& command);
void Describe(EventScope& scope, const AbandonRemoval& command);
void DescribeAllNodes(EventScope& scope);

// describe_shards.cc
void Describe(EventScope& scope, const DropShard& command);
void Describe(EventScope& scope, const BeginDelete& command);
void Describe(EventScope& scope, const DropEverywhere& command);
void Describe(EventScope& scope, const TruncateShardGroups& command);
void Describe(EventScope& scope, const TruncateGroups& command);
void Describe(EventScope& scope, const CopyShardOwner& command);
void Describe(EventScope& scope, const RemoveShardOwner& command);
void Describe(EventScope& scope, const ChangeShardOwners& command);

// describe_jobs.cc
void Describe(EventScope& scope, const StartJob& command);
void Describe(EventScope& scope, const SetJobState& command);
void Describe(EventScope& scope, const CancelTask& command);
void Describe(EventScope& scope, const AdvanceTask& command);
void Describe(EventScope& scope, const MoveDatabase& command);
void Describe(EventScope& scope, const SetNodeLabels& command);
void Describe(EventScope& scope, const RestoreNodeLabels& command);
void Describe(EventScope& scope, const SetNodeDraining& command);
void Describe(EventScope& scope, const SetZoneLabel& command);

// describe_restores.cc
void Describe(EventScope& scope, const BeginRestore& command);
void Describe(EventScope& scope, const FinishRestore& command);
void Describe(EventScope& scope, const AbortRestore& command);
void Describe(EventScope& scope, const RecordBackup& command);
void Describe(EventScope& scope, const RecordMerge& command);

// describe_observations.cc
void Describe(EventScope& scope, const NoteNode& command);
void Describe(EventScope& scope, const NoteProcess& command);
void Describe(EventScope& scope, const NoteLeader& command);
void Describe(EventScope& scope, const NoteShards& command);
void Describe(EventScope& scope, const NoteCopies& command);
void Describe(EventScope& scope, const GiveUpShards& command);
void Describe(EventScope& scope, const RecordDisk& command);
void Describe(EventScope& scope, const NoteFiles& command);
void Describe(EventScope& scope, const SettleCopies& command);
void Describe(EventScope& scope, const SetMaintenance& command);
void Describe(EventScope& scope, const PassLease& command);
void Describe(EventScope& scope, const GrantQueries& command);
void Describe(EventScope& scope, const NoteGaps& command);

// describe_homes.cc
void Describe(EventScope& scope, const SetPlacementRule& command);
void Describe(EventScope& scope, const SetHomes& command);
void Describe(EventScope& scope, const RestorePlacement& command);
void Describe(EventScope& scope, const SetMinReplicas& command);

template <typename T>
concept DescribedCommand =
    requires(EventScope& scope, const T& command) { Describe(scope, command); };

}  // namespace almanac::model
