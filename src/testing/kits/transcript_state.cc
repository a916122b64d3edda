// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/transcript_state.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "testing/kits/transcript_text.h"

#include "model/backups/restores.h"
#include "model/conditions/disks.h"
#include "model/conditions/doubts.h"
#include "model/conditions/gaps.h"
#include "model/conditions/maintenance.h"
#include "model/conditions/observations.h"
#include "model/jobs/copy_records.h"
#include "model/jobs/shard_jobs.h"
#include "model/placement/homes.h"
#include "model/placement/placement.h"

namespace almanac::model::transcript {
namespace {

std::string Shown(const std::string& key, std::string_view value) {
  return " " + key + "=" + Quote(value);
}
std::string Shown(const std::string& key, std::uint64_t value) {
  return " " + key + "=" + std::to_string(value);
}

/// "database/policy", which is what the scripts' names allow.
std::string PathOf(const Database& database, const RetentionPolicy& policy) {
  return database.name + "/" + policy.name;
}

std::string GroupLine(const std::string& path, const ShardGroup& group) {
  std::string line = "group" + Shown("in", path) + Shown("id", group.id.value()) +
                     " start=" + FormatTime(group.start_time) +
                     " end=" + FormatTime(group.end_time);
  if (group.truncated_at) line += " truncated=" + FormatTime(*group.truncated_at);
  if (group.deleted_at) line += " deleted=" + FormatTime(*group.deleted_at);
  for (const Shard& shard : group.shards) {
    line += " shard=" + std::to_string(shard.id.value()) + ":";
    for (std::size_t i = 0; i < shard.owners.size(); ++i) {
      line += (i > 0 ? "," : "") + std::to_string(shard.owners[i].node_id.value());
    }
  }
  return line;
}

void DumpDatabase(const Database& database, std::vector<std::string>& lines) {
  lines.push_back("database" + Shown("name", database.name) +
                  Shown("default", database.default_retention_policy));
  database.retention_policies.ForEach([&](const RetentionPolicy& policy) {
    const std::string path = PathOf(database, policy);
    lines.push_back("policy" + Shown("in", database.name) + Shown("name", policy.name) +
                    " duration=" + FormatDuration(policy.duration) +
                    " group-duration=" + FormatDuration(policy.shard_group_duration) +
                    Shown("replicas", policy.replica_n));
    policy.shard_groups.ForEach(
        [&](const Ref<ShardGroup>& group) { lines.push_back(GroupLine(path, *group)); });
    policy.subscriptions.ForEach([&](const Subscription& subscription) {
      std::string line = "subscription" + Shown("in", path) + Shown("name", subscription.name) +
                         Shown("mode", subscription.mode);
      for (const std::string& url : subscription.destinations) line += Shown("to", url);
      lines.push_back(line);
    });
  });
  database.continuous_queries.ForEach([&](const ContinuousQuery& query) {
    lines.push_back("query" + Shown("in", database.name) + Shown("name", query.name) +
                    Shown("text", query.query));
  });
}

std::string GranteeLine(const std::string& kind, const Grantee& grantee) {
  std::string line = kind + Shown("name", grantee.name);
  for (const ScopedPermissions& scope : grantee.permissions) {
    for (const std::string_view name : PermissionNames(scope.bits)) {
      line += Shown("may", scope.database + ":" + std::string(name));
    }
  }
  for (const std::string& role : grantee.roles) line += Shown("role", role);
  return line + (grantee.is_restricted ? " restricted=true" : "");
}

std::string NodeLine(const std::string& kind, const Node& node) {
  return kind + Shown("id", node.id.value()) + Shown("http", node.http_address) +
         Shown("tcp", node.tcp_address);
}

// Parsing. Things come after what they are in.

ShardGroup ParseGroup(Line& line) {
  ShardGroup group;
  group.id = ShardGroupId(line.Number("id"));
  group.start_time = line.Time("start");
  group.end_time = line.Time("end");
  group.truncated_at = line.MaybeTime("truncated");
  group.deleted_at = line.MaybeTime("deleted");
  for (const std::string& text : line.Texts("shard")) {
    const std::size_t colon = text.find(':');
    Shard shard{ShardId(ParseNumber(text.substr(0, colon))), {}, {}};
    std::vector<ShardOwner> listed;
    std::string owners = text.substr(colon + 1);
    while (!owners.empty()) {
      const std::size_t comma = std::min(owners.find(','), owners.size());
      listed.push_back(ShardOwner{NodeId(ParseNumber(owners.substr(0, comma))), {}});
      owners.erase(0, comma + 1);
    }
    shard.owners = std::move(listed);
    group.shards.push_back(std::move(shard));
  }
  return group;
}

Node ParseNode(Line& line) {
  return Node{NodeId(line.Number("id")), line.Text("http"), line.Text("tcp"), {}};
}

User ParseUser(Line& line) {
  User user;
  user.name = line.Text("name");
  user.hash = line.Text("hash");
  user.admin = line.Flag("admin");
  for (const std::string& grant : line.Texts("may")) {
    const std::size_t colon = grant.rfind(':');
    user.grants.Set(Grant{grant.substr(0, colon),
                          static_cast<std::int32_t>(ParseNumber(grant.substr(colon + 1))),
                          {}});
  }
  return user;
}

/// Collects parts in vectors, of which the persistent lists are made at the end of each thing.
class StateParser {
 public:
  void Add(Line line) {
    const std::string& word = line.word();
    if (word == "cluster") {
      AddCounters(line);
    } else if (word == "meta") {
      meta_.nodes.push_back(ParseNode(line));
    } else if (word == "data") {
      data_.nodes.push_back(ParseNode(line));
    } else if (word == "user") {
      users_.push_back(ParseUser(line));
    } else if (word == "database") {
      CloseDatabase();
      database_ = Database{line.Text("name"), line.Text("default"), {}, {}, {}};
    } else {
      AddToDatabase(line);
    }
    line.ExpectAllUsed();
  }

  PublicState Finish() {
    CloseDatabase();
    state_.meta_nodes = Ref<NodeList>(std::move(meta_));
    state_.data_nodes = Ref<NodeList>(std::move(data_));
    state_.databases = NamedList<Database>::FromVector(std::move(databases_));
    state_.users = Users::FromVector(std::move(users_));
    return std::move(state_);
  }

 private:
  void AddCounters(Line& line) {
    state_.cluster_id = line.Number("id");
    state_.max_node_id = NodeId(line.Number("max-node"));
    state_.max_shard_group_id = ShardGroupId(line.Number("max-group"));
    state_.max_shard_id = ShardId(line.Number("max-shard"));
  }

  void AddToDatabase(Line& line) {
    if (!database_) throw ScriptError(line.word() + " comes before a database");
    (void)line.Text("in");
    if (line.word() == "policy") {
      ClosePolicy();
      policy_.emplace();
      policy_->name = line.Text("name");
      policy_->duration = line.MaybeDuration("duration").value_or(0);
      policy_->shard_group_duration = line.MaybeDuration("group-duration").value_or(0);
      policy_->replica_n = static_cast<std::uint32_t>(line.Number("replicas"));
    } else if (line.word() == "query") {
      database_->continuous_queries.Append({line.Text("name"), line.Text("text"), {}});
    } else if (!policy_) {
      throw ScriptError(line.word() + " comes before a policy, or is unknown");
    } else if (line.word() == "group") {
      groups_.push_back(ParseGroup(line));
    } else if (line.word() == "subscription") {
      policy_->subscriptions.Append({line.Text("name"), line.Text("mode"), line.Texts("to"), {}});
    } else {
      throw ScriptError("unknown thing: " + line.word());
    }
  }

  void ClosePolicy() {
    if (!policy_) return;
    policy_->shard_groups = MakeShardGroups(std::exchange(groups_, {}));
    database_->retention_policies.Append(*std::exchange(policy_, std::nullopt));
  }
  void CloseDatabase() {
    ClosePolicy();
    if (database_) databases_.push_back(*std::exchange(database_, std::nullopt));
  }

  PublicState state_;
  NodeList meta_;
  NodeList data_;
  std::vector<User> users_;
  std::vector<Database> databases_;
  std::optional<Database> database_;
  std::optional<RetentionPolicy> policy_;
  std::vector<ShardGroup> groups_;
};

void DumpRules(const PlacementRules& rules, std::vector<std::string>& lines) {
  if (rules.fallback != PlacementRule::kUnset) {
    lines.push_back("placement" + Shown("rule", Name(rules.fallback)));
  }
  if (rules.has_defaults()) {
    lines.push_back("defaults" + Shown("rule", Name(rules.default_rule)) +
                    Shown("min-replicas", std::uint64_t{rules.min_replicas}) +
                    Shown("raises", rules.unsettled_raises));
  }
  rules.databases.ForEach([&](const DatabaseHomes& each) {
    std::string line = "homes" + Shown("of", each.database) + Shown("rule", Name(each.rule));
    for (const NodeId home : each.homes) line += Shown("node", home.value());
    if (each.min_replicas != 0) line += Shown("min-replicas", std::uint64_t{each.min_replicas});
    if (each.is_inherited) line += " inherited=true";
    lines.push_back(line + (each.is_chosen ? " chosen=true" : ""));
  });
}

void DumpDisksAndMaintenance(const Cluster& cluster, std::vector<std::string>& lines) {
  for (const Deletion& each : GapsOf(cluster).deletions) {
    lines.push_back("deleted" + Shown("db", each.database) + " time=" + FormatTime(each.time));
  }
  for (const RecordedDelete& each : GapsOf(cluster).deletes) {
    std::string line = "delete" + Shown("id", each.id) + Shown("db", each.database) +
                       " first=" + FormatTime(each.first) + " last=" + FormatTime(each.last) +
                       Shown("stage", static_cast<std::uint64_t>(each.stage));
    for (const std::string& name : each.measurements) line += Shown("measurement", name);
    for (const ShardId shard : each.shards) line += Shown("shard", shard.value());
    lines.push_back(line);
  }
  for (const PendingDrop& each : GapsOf(cluster).drops) {
    std::string line = "drop" + Shown("id", each.id) + Shown("db", each.database);
    for (const ShardId shard : each.shards) line += Shown("shard", shard.value());
    for (const NodeId node : each.nodes) line += Shown("node", node.value());
    lines.push_back(line + (each.is_running ? " running=true" : ""));
  }
  for (const NotedPort& each : GapsOf(cluster).ports)
    lines.push_back("port" + Shown(each.is_guarded ? "guarded" : "open", each.node.value()));
  for (const ResultGap& gap : GapsOf(cluster).results) {
    lines.push_back("gap" + Shown("id", gap.id) + Shown("db", gap.database) +
                    Shown("query", gap.query) + " from=" + FormatTime(gap.from) + " until=" +
                    FormatTime(gap.until) + Shown("stage", static_cast<std::uint64_t>(gap.stage)));
  }
  for (const NodeDisk& disk : DisksOf(cluster).nodes) {
    const std::string node = Shown("node", disk.node.value());
    lines.push_back("disk" + node + Shown("epoch", disk.epoch) + Shown("kind", Name(disk.kind)) +
                    (disk.log_lost_shard != ShardId() ? " lost-log=true" : ""));
    for (const DisplacedCopy& copy : disk.displaced) {
      lines.push_back("displaced" + node + Shown("shard", copy.shard.value()) +
                      Shown("epoch", copy.epoch));
    }
    for (const ShardId shard : disk.flushed) {
      const bool is_unloaded = std::ranges::count(disk.unloaded, shard) > 0;
      lines.push_back("flushed" + node + Shown("shard", shard.value()) +
                      Shown("started", static_cast<std::uint64_t>(disk.started)) +
                      (is_unloaded ? " unloaded=true" : ""));
    }
  }
  for (const MaintenanceMark& mark : MaintenanceOf(cluster).marks) {
    lines.push_back("maintenance" + Shown("node", mark.node.value()));
  }
}

void DumpShardJobs(const Cluster& cluster, std::vector<std::string>& lines) {
  DumpDisksAndMaintenance(cluster, lines);
  DumpRules(RulesOf(cluster), lines);
  const Placement& placement = PlacementOf(cluster);
  if (!placement.zone_label.empty()) lines.push_back("zone" + Shown("key", placement.zone_label));
  for (const NodeMarks& marks : placement.nodes) {
    std::string line = "marks" + Shown("node", marks.node.value());
    for (const NodeLabel& label : marks.labels)
      line += Shown("label", label.key + ":" + label.value);
    if (marks.is_draining) line += " draining=true";
    if (marks.has_unknown_copies) line += " unknown-copies=true";
    if (marks.free_bytes > 0) line += Shown("free", marks.free_bytes);
    if (marks.new_homes > 0) line += Shown("new-homes", marks.new_homes);
    lines.push_back(line);
  }
  CopyRecordsOf(cluster).by_copy.ForEach([&](const auto&, const CopyRecord& record) {
    lines.push_back("copy" + Shown("shard", record.shard.value()) +
                    Shown("node", record.node.value()) +
                    Shown("origin", std::string(Name(record.origin))));
  });
  for (const NotedCondition& noted : ObservationsOf(cluster).conditions) {
    lines.push_back(std::string(Name(noted.condition)) + Shown("node", noted.node.value()));
  }
  ObservationsOf(cluster).notes.ForEach([&](ShardId shard, const ShardNote& note) {
    lines.push_back(std::string(Name(note.presence)) + Shown("shard", shard.value()) +
                    Shown("bytes", note.bytes));
  });
  ObservationsOf(cluster).copies.ForEach([&](const auto&, const CopyState& state) {
    std::string line = "copy-state" + Shown("shard", state.shard.value()) +
                       Shown("node", state.node.value()) + Shown("reset", state.reset_in.value()) +
                       " held=" + std::to_string(state.held_at);
    for (const Doubt& doubt : state.doubts) {
      line += " " + std::string(Name(doubt.cause)) + "=" + std::to_string(doubt.opened_in.value());
    }
    lines.push_back(line);
  });
  for (const Absence& absence : ObservationsOf(cluster).absences) {
    std::string line = "absence" + Shown("node", absence.node.value());
    for (const Debt& debt : absence.debts) line += Shown("sender", debt.sender.value());
    lines.push_back(line);
  }
  ObservationsOf(cluster).verdicts.ForEach([&](ShardId shard, const ShardVerdict& verdict) {
    std::string line = "verdict" + Shown("shard", shard.value()) + Shown("of", verdict.listings);
    for (const auto& copy : verdict.incomplete) line += Shown("incomplete", copy.node.value());
    lines.push_back(line + (verdict.problem.empty() ? "" : Shown("problem", verdict.problem)));
  });
  const Restores& restores = RestoresOf(cluster);
  if (restores.last_complete_backup != 0) {
    lines.push_back("backup at=" + std::to_string(restores.last_complete_backup));
  }
  for (const OpenRestore& restore : restores.open) {
    lines.push_back("restore" + Shown("id", restore.id) + Shown("runner", restore.runner));
    ForEachRestoredShard(restore.plan->databases, [&](auto& database, auto&, auto& shard) {
      std::string line = "reserved" + Shown("in", database.name) + Shown("shard", shard.id.value());
      for (const NodeId owner : shard.owners) line += Shown("owner", owner.value());
      lines.push_back(line);
    });
  }
  for (const Ref<ShardJob>& job : JobsOf(cluster).jobs) {
    lines.push_back("job" + Shown("id", job->id.value()) +
                    Shown("kind", std::string(Name(job->kind))) +
                    Shown("state", std::string(Name(job->state))));
    job->tasks.ForEach([&](const Ref<ShardTask>& task) {
      lines.push_back("task" + Shown("job", job->id.value()) + Shown("shard", task->shard.value()) +
                      Shown("step", std::string(Name(task->step))) +
                      Shown("result", std::string(Name(task->result))));
      if (task->wait != TaskWait::kNone) {
        lines.back() += Shown("wait", static_cast<std::uint64_t>(task->wait));
      }
    });
    for (const DatabaseMove& move : job->moves) {
      lines.push_back("move" + Shown("job", job->id.value()) + Shown("db", move.database) +
                      Shown("phase", static_cast<std::uint64_t>(move.phase)));
    }
  }
}

std::string SessionLine(const ClientSession& session) {
  std::string line = "session" + Shown("client", session.client.back()) +
                     Shown("used", FormatDuration(session.last_used)) +
                     Shown("forgotten-below", session.forgotten_below);
  for (const RecordedOutcome& recorded : session.outcomes) {
    std::string outcome =
        std::to_string(recorded.sequence) + ":" + std::to_string(recorded.index.value());
    if (!recorded.outcome.ok()) outcome += ":" + recorded.outcome.error;
    line += Shown("outcome", outcome);
  }
  return line;
}

}  // namespace

std::vector<std::string> Dump(const Cluster& cluster) {
  const PublicState& state = cluster.public_state();
  std::vector<std::string> lines;
  lines.push_back("cluster" + Shown("id", state.cluster_id) +
                  Shown("max-node", state.max_node_id.value()) +
                  Shown("max-group", state.max_shard_group_id.value()) +
                  Shown("max-shard", state.max_shard_id.value()));
  for (const Node& node : state.meta_nodes->nodes) lines.push_back(NodeLine("meta", node));
  for (const Node& node : state.data_nodes->nodes) lines.push_back(NodeLine("data", node));
  state.databases.ForEach([&](const Database& database) { DumpDatabase(database, lines); });
  state.users.ForEach([&](const User& user) {
    std::string line = "user" + Shown("name", user.name) + Shown("hash", user.hash);
    if (user.admin) line += " admin=true";
    user.grants.ForEach([&](const Grant& grant) {
      line += Shown("may", grant.database + ":" + std::to_string(grant.privilege));
    });
    lines.push_back(line);
  });
  const Access& access = cluster.private_state().access;
  access.accounts.ForEach([&](const Grantee& g) { lines.push_back(GranteeLine("account", g)); });
  access.roles.ForEach([&](const Grantee& g) { lines.push_back(GranteeLine("role", g)); });
  if (cluster.feature_level() != FeatureLevel::kInitial) {
    lines.push_back("features" +
                    Shown("level", std::uint64_t{LevelNumber(cluster.feature_level())}));
  }
  DumpShardJobs(cluster, lines);
  lines.push_back("members" + Shown("next", cluster.private_state().next_raft_id.value()));
  for (const Member& member : cluster.private_state().members->members) {
    lines.push_back("member" + Shown("raft-id", member.raft_id.value()) +
                    Shown("http", member.http_address) + Shown("raft", member.raft_address) +
                    Shown("node", member.node_id.value()));
  }
  cluster.private_state().sessions.ForEach(
      [&](const ClientSession& session) { lines.push_back(SessionLine(session)); });
  for (const Lease& lease : cluster.private_state().leases->leases) {
    lines.push_back("lease" + Shown("name", lease.name) + Shown("owner", lease.owner.value()) +
                    Shown("until", FormatDuration(lease.expires_at)) +
                    Shown("token", lease.token.value()));
    for (const QueryRunner& runner : lease.runners) {
      lines.push_back(
          "runner" + Shown("node", runner.node.value()) +
          Shown("ran", FormatTime(runner.last_run)) + (runner.is_unsafe ? " unsafe" : "") +
          (runner.expired_until == 0 ? ""
                                     : Shown("expired-until", FormatTime(runner.expired_until))));
    }
  }
  for (const RemovalJob& job : cluster.private_state().removals->jobs) {
    lines.push_back("removal" + Shown("raft-id", job.raft_id.value()) +
                    Shown("node", job.node_id.value()) + Shown("http", job.http_address) +
                    Shown("raft", job.raft_address) +
                    Shown("step", static_cast<std::uint64_t>(job.step)) +
                    (job.is_forced ? " force=true" : "") + Shown("request", job.request));
  }
  return lines;
}

std::shared_ptr<const PublicState> ParseState(const std::vector<std::string>& lines) {
  StateParser parser;
  for (const std::string& line : lines) parser.Add(Line(line));
  return std::make_shared<const PublicState>(parser.Finish());
}

std::vector<std::string> Difference(const std::vector<std::string>& before,
                                    const std::vector<std::string>& after) {
  // Longest common subsequence; scripts are small.
  std::vector<std::vector<std::size_t>> common(before.size() + 1,
                                               std::vector<std::size_t>(after.size() + 1, 0));
  for (std::size_t i = before.size(); i-- > 0;) {
    for (std::size_t j = after.size(); j-- > 0;) {
      common[i][j] = before[i] == after[j] ? common[i + 1][j + 1] + 1
                                           : std::max(common[i + 1][j], common[i][j + 1]);
    }
  }
  std::vector<std::string> lines;
  std::size_t i = 0;
  std::size_t j = 0;
  while (i < before.size() || j < after.size()) {
    if (i < before.size() && j < after.size() && before[i] == after[j]) {
      ++i;
      ++j;
    } else if (i < before.size() && (j == after.size() || common[i + 1][j] >= common[i][j + 1])) {
      lines.push_back("- " + before[i++]);
    } else {
      lines.push_back("+ " + after[j++]);
    }
  }
  return lines;
}

}  // namespace almanac::model::transcript
