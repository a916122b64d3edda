// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/transcript_commands.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <sstream>
#include <string>

#include "model/conditions/doubts.h"
#include "model/conditions/observations.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/shard_jobs.h"

namespace almanac::model::transcript {
namespace {

// One overload a command, as in Apply(): a command that can't be written in a transcript doesn't
// compile.

void Read(Line& l, CreateNode& c) { c = {l.Text("host"), l.NumberOr("rand", 0)}; }
void Read(Line& l, DeleteNode& c) { c = {NodeId(l.Number("id")), l.Flag("force")}; }
void Read(Line& l, UpdateNode& c) { c = {NodeId(l.Number("id")), l.Text("host")}; }

RetentionPolicySpec ReadSpec(Line& l, std::string name) {
  return {std::move(name), l.MaybeDuration("duration").value_or(0),
          l.MaybeDuration("group-duration").value_or(0),
          static_cast<std::uint32_t>(l.NumberOr("replicas", 1))};
}
void Read(Line& l, CreateDatabase& c) {
  c.name = l.Text("name");
  if (auto policy = l.MaybeText("policy")) c.retention_policy = ReadSpec(l, *policy);
}
void Read(Line& l, DropDatabase& c) { c = {l.Text("name")}; }
void Read(Line& l, CreateRetentionPolicy& c) {
  c.database = l.Text("db");
  c.retention_policy = ReadSpec(l, l.Text("name"));
  c.make_default = l.Flag("default");
}
void Read(Line& l, DropRetentionPolicy& c) { c = {l.Text("db"), l.Text("name")}; }
void Read(Line& l, SetDefaultRetentionPolicy& c) { c = {l.Text("db"), l.Text("name")}; }
void Read(Line& l, UpdateRetentionPolicy& c) {
  c.database = l.Text("db");
  c.name = l.Text("name");
  c.new_name = l.MaybeText("new-name");
  c.duration = l.MaybeDuration("duration");
  c.shard_group_duration = l.MaybeDuration("group-duration");
  if (auto replicas = l.MaybeNumber("replicas"))
    c.replica_n = static_cast<std::uint32_t>(*replicas);
  c.make_default = l.Flag("default");
}

void Read(Line& l, CreateShardGroup& c) { c = {l.Text("db"), l.Text("policy"), l.Time("time")}; }
void Read(Line& l, DeleteShardGroup& c) {
  c = {l.Text("db"), l.Text("policy"), ShardGroupId(l.Number("id"))};
}
void Read(Line& l, TruncateShardGroups& c) { c = {l.Time("time")}; }
void Read(Line&, PruneShardGroups&) {}
void Read(Line& l, DropShard& c) { c = {ShardId(l.Number("id"))}; }
void Read(Line& l, CopyShardOwner& c) { c = {ShardId(l.Number("id")), NodeId(l.Number("node"))}; }
void Read(Line& l, RemoveShardOwner& c) { c = {ShardId(l.Number("id")), NodeId(l.Number("node"))}; }

void Read(Line& l, CreateContinuousQuery& c) { c = {l.Text("db"), l.Text("name"), l.Text("text")}; }
void Read(Line& l, DropContinuousQuery& c) { c = {l.Text("db"), l.Text("name")}; }
void Read(Line& l, CreateUser& c) { c = {l.Text("name"), l.Text("hash"), l.Flag("admin")}; }
void Read(Line& l, DropUser& c) { c = {l.Text("name")}; }
void Read(Line& l, UpdateUser& c) { c = {l.Text("name"), l.Text("hash")}; }
void Read(Line& l, SetPrivilege& c) {
  c = {l.Text("user"), l.Text("db"), static_cast<std::int32_t>(l.Number("privilege"))};
}
void Read(Line& l, SetAdminPrivilege& c) { c = {l.Text("user"), l.Flag("admin")}; }
void Read(Line&, SetData&) {}
/// `may=db:ReadData`; `may=:ReadData` is cluster-wide.
Permissions ReadPermissions(Line& l) {
  Permissions permissions;
  for (const std::string& text : l.Texts("may")) {
    const std::size_t colon = text.rfind(':');
    const auto permission = ParsePermission(text.substr(colon + 1));
    if (!permission) throw ScriptError("unknown permission: " + text);
    permissions.push_back({text.substr(0, colon), BitOf(*permission)});
  }
  return permissions;
}
void Read(Line& l, ChangeAccess& c) {
  const std::vector<std::string> actions = {
      "create-user", "delete-user", "passwd",       "grant-user", "revoke-user", "create-role",
      "delete-role", "add-users",   "remove-users", "grant-role", "revoke-role"};
  c.action = static_cast<AccessAction>(std::ranges::find(actions, l.Text("do")) - actions.begin());
  c.actor = l.MaybeText("by").value_or("");
  c.name = l.Text("name");
  c.hash = l.MaybeText("hash").value_or("");
  c.admin = l.Flag("admin");
  c.permissions = ReadPermissions(l);
  c.members = l.Texts("member");
}
/// At most one role, with all the listed accounts as its members.
void Read(Line& l, RestoreAccess& c) {
  const std::vector<std::string> role = l.Texts("role");
  for (const std::string& name : role) c.roles.push_back({name, ReadPermissions(l), {}, false});
  for (const std::string& name : l.Texts("account")) c.accounts.push_back({name, {}, role, true});
}
void Read(Line& l, CreateSubscription& c) {
  c = {l.Text("name"), l.Text("db"), l.Text("policy"), l.Text("mode"), l.Texts("to")};
}
void Read(Line& l, DropSubscription& c) { c = {l.Text("name"), l.Text("db"), l.Text("policy")}; }

void Read(Line& l, RemovePeer& c) { c = {l.MaybeNumber("id"), l.Text("address")}; }
void Read(Line& l, CreateMetaNode& c) {
  c = {l.Text("http"), l.Text("tcp"), l.NumberOr("rand", 0)};
}
void Read(Line& l, SetMetaNode& c) { c = {l.Text("http"), l.Text("tcp"), l.NumberOr("rand", 0)}; }
void Read(Line& l, DeleteMetaNode& c) { c = {NodeId(l.Number("id"))}; }
void Read(Line& l, CreateDataNode& c) { c = {l.Text("http"), l.Text("tcp")}; }
void Read(Line& l, UpdateDataNode& c) {
  c = {NodeId(l.Number("id")), l.Text("http"), l.Text("tcp")};
}
void Read(Line& l, DeleteDataNode& c) { c = {NodeId(l.Number("id"))}; }

template <typename Enum>
Enum ParseEnum(const std::string& name) {
  for (std::uint32_t number = 0; number < 32; ++number) {
    if (Name(static_cast<Enum>(number)) == name) return static_cast<Enum>(number);
  }
  throw ScriptError("unknown name: " + name);
}
std::vector<NodeId> ReadNodes(Line& l, const std::string& key) {
  std::vector<NodeId> nodes;
  for (const std::string& id : l.Texts(key)) nodes.emplace_back(ParseNumber(id));
  return nodes;
}
/// Each is label=KEY:VALUE.
std::vector<NodeLabel> ReadLabels(Line& l) {
  std::vector<NodeLabel> labels;
  for (const std::string& text : l.Texts("label")) {
    labels.push_back({text.substr(0, text.find(':')), text.substr(text.find(':') + 1)});
  }
  return labels;
}
/// One task for each shard=ID.
void Read(Line& l, StartJob& c) {
  c.kind = ParseEnum<JobKind>(l.Text("kind"));
  c.request = l.MaybeText("request").value_or("");
  ShardTask task{.kind = ParseEnum<TaskKind>(l.Text("task")),
                 .source = NodeId(l.NumberOr("from", 0)),
                 .destination = NodeId(l.NumberOr("to", 0))};
  if (const auto database = l.MaybeText("move")) {
    c.moves.push_back({*database, ReadNodes(l, "home"), ReadNodes(l, "former-home")});
    task.move = 1;
    task.replaced = NodeId(l.NumberOr("replaced", 0));
  }
  for (const std::string& id : l.Texts("shard")) {
    task.shard = ShardId(ParseNumber(id));
    c.tasks.push_back(task);
  }
}
void Read(Line& l, SetJobState& c) {
  c = {JobId(l.Number("job")), ParseEnum<JobState>(l.Text("state"))};
}
void Read(Line& l, ChangeShardOwners& c) {
  c = {ShardId(l.Number("shard")),
       NodeId(l.NumberOr("add", 0)),
       NodeId(l.NumberOr("remove", 0)),
       ReadNodes(l, "required"),
       l.Flag("unknown"),
       l.Flag("if-ownerless")};
}
void Read(Line& l, AdvanceTask& c) {
  c = {JobId(l.Number("job")), l.Number("task"), ParseEnum<TaskStep>(l.Text("from")),
       ParseEnum<TaskStep>(l.Text("to")),
       ParseEnum<TaskResult>(l.MaybeText("result").value_or("none"))};
  if (l.Flag("owners")) Read(l, c.owners.emplace());
  c.is_behind = l.Flag("behind");
}
void Read(Line& l, HoldTask& c) {
  c = {JobId(l.Number("job")), l.Number("task"), static_cast<TaskWait>(l.Number("from")),
       static_cast<TaskWait>(l.Number("to")),
       ParseEnum<TaskResult>(l.MaybeText("outcome").value_or("none"))};
  c.is_behind = l.Flag("behind");
}
void Read(Line& l, MoveDatabase& c) {
  c = {JobId(l.Number("job")), static_cast<std::uint32_t>(l.Number("move")),
       static_cast<MovePhase>(l.Number("phase"))};
}
void Read(Line& l, CancelTask& c) { c = {JobId(l.Number("job")), l.Number("task")}; }
void Read(Line& l, SetNodeLabels& c) {
  c = {NodeId(l.Number("node")), ReadLabels(l), l.Texts("remove")};
}
void Read(Line& l, RestoreNodeLabels& c) {
  c.nodes.push_back({.node = NodeId(l.Number("node")), .labels = ReadLabels(l)});
}
void Read(Line& l, SetNodeDraining& c) { c = {NodeId(l.Number("node")), l.Flag("draining")}; }
void Read(Line& l, SetFreeSpace& c) {
  for (const std::string& pair : l.Texts("free")) {
    c.nodes.push_back({NodeId(std::stoull(pair)), std::stoull(pair.substr(pair.find(':') + 1))});
  }
}
void Read(Line& l, SetZoneLabel& c) { c = {l.Text("key")}; }
void Read(Line& l, ForgetCopies& c) {
  c.records.push_back({ShardId(l.Number("shard")), NodeId(l.Number("node")),
                       ParseEnum<CopyOrigin>(l.Text("origin")), l.Time("at")});
}
/// One verdict for each shard=ID.
void Read(Line& l, RecordVerdicts& c) {
  ShardVerdict verdict{.listings = l.NumberOr("listings", 0),
                       .problem = l.MaybeText("problem").value_or("")};
  for (const NodeId node : ReadNodes(l, "incomplete")) verdict.incomplete.push_back({node, 1});
  for (const std::string& id : l.Texts("shard")) {
    verdict.shard = ShardId(ParseNumber(id));
    c.verdicts.push_back(verdict);
  }
  for (const std::string& id : l.Texts("forget")) c.forgotten.emplace_back(ParseNumber(id));
}
void Read(Line& l, NoteNode& c) {
  c = {NodeId(l.Number("node")), ParseEnum<NodeCondition>(l.Text("condition")), l.Flag("holds"),
       l.MaybeText("cause").value_or("")};
}
void Read(Line& l, NoteProcess& c) {
  c = {{NodeId(l.Number("node")), l.Time("started"), l.NumberOr("failed", 0)},
       l.Flag("restarted"),
       l.MaybeTime("gap").value_or(0)};
}
void Read(Line& l, NoteLeader& c) { c = {RaftId(l.Number("leader"))}; }
void Read(Line& l, NoteShards& c) {
  const std::uint64_t bytes = l.NumberOr("bytes", 0);
  for (const ShardPresence presence : {ShardPresence::kWritten, ShardPresence::kLost}) {
    for (const std::string& id : l.Texts(presence == ShardPresence::kLost ? "lost" : "written")) {
      c.notes.push_back({ShardId(ParseNumber(id)), presence, bytes});
    }
  }
  for (const std::string& id : l.Texts("forget")) c.forgotten.emplace_back(ParseNumber(id));
}
void Read(Line& l, GiveUpShards& c) {
  for (const std::string& id : l.Texts("shard")) c.shards.emplace_back(ParseNumber(id));
}
void Read(Line& l, RefillReplica& c) {
  c = {JobId(l.Number("job")), l.Number("task"), NodeId(l.Number("from")), NodeId(l.Number("to"))};
}
/// Each db=NAME has the policy "rp" with one group of `shards` shards, and one continuous query.
void Read(Line& l, BeginRestore& c) {
  c = {l.Text("source"),
       "backup",
       l.NumberOr("runner", 1),
       l.MaybeDuration("hold").value_or(0),
       {},
       ReadNodes(l, "absent")};
  const auto replicas = static_cast<std::uint32_t>(l.NumberOr("replicas", 1));
  const std::uint64_t shards = l.NumberOr("shards", 1);
  constexpr std::int64_t kGroupDuration = 3'600'000'000'000;
  ShardId source;
  for (const std::string& name : l.Texts("db")) {
    RestoredGroup group{.end_time = kGroupDuration};
    while (group.shards.size() < shards) group.shards.push_back({source = source.Next()});
    c.databases.push_back(
        {name, "rp", {{"rp", 0, kGroupDuration, replicas, {group}}}, {{"cq", "SELECT"}}});
  }
}
void Read(Line& l, HoldRestore& c) {
  c = {l.Number("id"), l.NumberOr("runner", 1), l.MaybeDuration("hold").value_or(0),
       l.Flag("renewal")};
}
/// Every user and role gets the permissions, and every account has all the roles.
void Read(Line& l, FinishRestore& c) {
  c = {l.Number("id"), l.NumberOr("runner", 1)};
  const Permissions permissions = ReadPermissions(l);
  const std::vector<std::string> roles = l.Texts("role");
  for (const std::string& name : l.Texts("user")) {
    c.users.push_back({name, "saved", false, permissions});
  }
  for (const std::string& name : roles) c.roles.push_back({name, permissions, {}, false});
  for (const std::string& name : l.Texts("account")) c.accounts.push_back({name, {}, roles, true});
  for (const std::string& id : l.Texts("loaded")) c.loaded.push_back({ShardId(ParseNumber(id))});
}
void Read(Line& l, AbortRestore& c) {
  c = {l.Number("id"), l.NumberOr("runner", 1), ReadNodes(l, "unreached")};
}
void Read(Line& l, RecordBackup& c) {
  c = {l.Text("name"), l.MaybeText("selection").value_or(""), l.NumberOr("shards", 0),
       l.NumberOr("bytes", 0), l.NumberOr("doubts", 0)};
}
void Read(Line& l, RecordMerge& c) {
  c = {l.Text("db"),
       l.Text("backup"),
       l.MaybeText("selection").value_or(""),
       l.MaybeText("finished") == "true",
       l.NumberOr("values", 0),
       l.NumberOr("rejected", 0)};
}
void Read(Line& l, SetPlacementRule& c) {
  c = {l.MaybeText("db").value_or(""), ParseEnum<PlacementRule>(l.Text("rule")),
       ReadNodes(l, "home"), l.Flag("if-new")};
}
void Read(Line& l, SetHomes& c) {
  c.databases.push_back({.database = l.Text("db"), .homes = ReadNodes(l, "home")});
}
/// Each db=NAME has the homes, and no rule of its own.
void Read(Line& l, RestorePlacement& c) {
  if (l.Flag("defaults")) c.rules = DefaultRules();
  c.rules.fallback = ParseEnum<PlacementRule>(l.Text("rule"));
  const std::vector<NodeId> homes = ReadNodes(l, "home");
  for (const std::string& name : l.Texts("db")) {
    c.rules.databases.push_back({.database = name, .homes = homes});
  }
}
void Read(Line& l, SetMinReplicas& c) {
  c = {l.MaybeText("db").value_or(""), static_cast<std::uint32_t>(l.Number("replicas")),
       l.Flag("inherited")};
}
void Read(Line& l, SettleReplicas& c) { c = {l.Number("raises")}; }
void Read(Line& l, TruncateGroups& c) { c = {l.Time("time"), {ShardGroupId(l.Number("group"))}}; }
void Read(Line& l, SetMaintenance& c) {
  c = {NodeId(l.Number("node")), static_cast<std::int64_t>(l.NumberOr("until", 0)),
       ReadNodes(l, "other")};
}
void Read(Line& l, RecordDisk& c) {
  c = {NodeId(l.Number("node")), l.NumberOr("previous", 0), l.Number("epoch"),
       ParseEnum<DiskKind>(l.Text("kind")), l.NumberOr("shown", 0)};
}
void Read(Line& l, NoteFiles& c) {
  c = {NodeId(l.Number("node")), l.Number("epoch"), static_cast<std::int64_t>(l.Number("started"))};
  for (const auto& [key, shards] :
       {std::pair("added", &c.added), {"removed", &c.removed}, {"unloaded", &c.unloaded}}) {
    for (const std::string& id : l.Texts(key)) shards->emplace_back(ParseNumber(id));
  }
}
void Read(Line& l, NoteGaps& c) {
  for (const std::string& name : l.Texts("deleted")) c.deletions.push_back({name, l.Time("time")});
  if (const auto stage = l.MaybeNumber("stage")) {
    c.results.push_back({l.NumberOr("id", 0), l.Text("db"), l.Text("query"), l.Time("from"),
                         l.Time("until"), static_cast<ResultGapStage>(*stage)});
  }
}
void Read(Line& l, BeginDelete& c) {
  c = {{l.Number("id"), l.Text("db"), l.Texts("measurement"), l.Time("first"), l.Time("last")}};
  for (const std::string& id : l.Texts("shard")) c.statement.shards.emplace_back(ParseNumber(id));
}
void Read(Line& l, DropEverywhere& c) {
  c = {l.Number("id"), l.Text("db"), l.MaybeText("policy").value_or(""),
       ShardId(l.NumberOr("shard", 0))};
}
/// The id is a delete's with stage=, and otherwise a drop's.
void Read(Line& l, NoteDeletes& c) {
  if (const auto stage = l.MaybeNumber("stage")) {
    c.deletes = {{l.Number("id"), static_cast<DeleteStage>(*stage)}};
    for (const std::string& id : l.Texts("shard"))
      c.deletes[0].unequal.emplace_back(ParseNumber(id));
  } else if (const auto drop = l.MaybeNumber("id")) {
    c.drops = {{*drop}};
    for (const std::string& id : l.Texts("node")) c.drops[0].cleared.emplace_back(ParseNumber(id));
  }
  for (const std::string& id : l.Texts("guarded"))
    c.ports.push_back({NodeId(ParseNumber(id)), true});
  for (const std::string& id : l.Texts("open")) c.ports.push_back({NodeId(ParseNumber(id)), false});
}
/// Changes one copy. in=INDEX is the entry that opened the doubt to close. With epoch=, the line
/// describes a NoteFiles too.
/// With absent=NODE, it instead records an absence, with a debt for each sender=NODE.
void Read(Line& l, NoteCopies& c) {
  if (const auto node = l.MaybeNumber("absent")) {
    Absence& absence = c.absences.emplace_back(Absence{NodeId(*node), l.Time("left")});
    for (const std::string& id : l.Texts("sender")) {
      absence.debts.push_back({NodeId(ParseNumber(id))});
    }
    return;
  }
  CopyChange change{ShardId(l.Number("shard")), NodeId(l.Number("node")),
                    LogIndex(l.NumberOr("reset", 0))};
  if (const auto held = l.MaybeNumber("held")) change.held_at = static_cast<std::int64_t>(*held);
  const LogIndex in(l.NumberOr("in", 0));
  for (const std::string& cause : l.Texts("open")) {
    change.opened.push_back({ParseEnum<DoubtCause>(cause)});
  }
  for (const std::string& cause : l.Texts("close")) {
    change.closed.push_back({ParseEnum<DoubtCause>(cause), in});
  }
  c.changes.push_back(change);
  if (l.MaybeText("epoch")) Read(l, c.files.emplace_back());
}
void Read(Line& l, PassLease& c) {
  c = {NodeId(l.Number("from")), NodeId(l.Number("to")),
       static_cast<std::int64_t>(l.Number("duration")),
       static_cast<std::int64_t>(l.NumberOr("idle_since", 0))};
}
/// With ran= and until=, it records a run of the new holder.
void Read(Line& l, GrantQueries& c) {
  Read(l, c.pass);
  if (l.MaybeText("ran")) c.runners = {{c.pass.to, l.Time("ran"), l.Time("until")}};
  c.excuses_expiry = l.NumberOr("excuses-expiry", 0) != 0;
}
void Read(Line& l, ForgetRunner& c) { c = {NodeId(l.Number("node")), l.Time("until")}; }
/// Each sound=ID and outdated=ID is a shard on the node. With kind=, the line describes a job too.
void Read(Line& l, SettleCopies& c) {
  if (l.MaybeText("kind")) Read(l, c.job);
  for (ShardTask& task : c.job.tasks) task.replaced = task.destination;
  const NodeId node(l.NumberOr("node", 0));
  for (const std::string& id : l.Texts("sound"))
    c.sound.push_back({ShardId(ParseNumber(id)), node});
  for (const std::string& id : l.Texts("outdated")) {
    c.outdated.push_back({ShardId(ParseNumber(id)), node});
  }
}
void Read(Line& l, SetBarrier& c) { c = {l.Number("token")}; }

void Read(Line& l, RegisterMember& c) {
  c = {l.Text("http"), l.Text("raft"), NodeId(l.NumberOr("node", 0))};
}
void Read(Line& l, UpdateMember& c) {
  c = {RaftId(l.Number("id")), l.Text("http"), l.Text("raft")};
}
void Read(Line& l, ForgetMember& c) { c = {RaftId(l.Number("id"))}; }
void Read(Line& l, BeginRemoval& c) {
  c = {RaftId(l.Number("id")), NodeId(l.NumberOr("node", 0)),      l.Text("http"), l.Text("raft"),
       l.Flag("force"),        l.MaybeText("request").value_or("")};
}
void Read(Line& l, ConfirmMemberOut& c) { c = {RaftId(l.Number("id"))}; }
void Read(Line& l, FinishRemoval& c) { c = {RaftId(l.Number("id"))}; }
void Read(Line& l, AbandonRemoval& c) { c = {RaftId(l.Number("id"))}; }
void Read(Line& l, AcquireLease& c) {
  c = {l.Text("name"), NodeId(l.Number("owner")), l.MaybeDuration("for").value_or(0)};
}
void Read(Line& l, RaiseFeatureLevel& c) { c = {static_cast<FeatureLevel>(l.Number("level"))}; }
void Read(Line& l, ReorderMetaNodes& c) {
  for (const std::string& id : l.Texts("id")) c.order.emplace_back(ParseNumber(id));
}

/// Tries the alternatives of Command by name, from the first on.
template <std::size_t kIndex = 0>
Command ParseFrom(Line& line) {
  if constexpr (kIndex == std::variant_size_v<CommandVariant>) {
    throw ScriptError("unknown command: " + line.word());
  } else {
    using C = std::variant_alternative_t<kIndex, CommandVariant>;
    if (line.word() != C::kName) return ParseFrom<kIndex + 1>(line);
    C command;
    Read(line, command);
    return command;
  }
}

}  // namespace

std::optional<CommandId> ParseCommandId(const std::string& text) {
  if (text == "none") return std::nullopt;
  CommandId id;
  std::istringstream in(text);
  std::string part;
  if (std::getline(in, part, '/')) id.client.back() = static_cast<std::uint8_t>(ParseNumber(part));
  if (std::getline(in, part, '/')) id.sequence = ParseNumber(part);
  if (std::getline(in, part, '/')) id.acked_below = ParseNumber(part);
  return id;
}

Command ParseCommand(Line& line) {
  Command command = ParseFrom(line);
  line.ExpectAllUsed();
  return command;
}

}  // namespace almanac::model::transcript
