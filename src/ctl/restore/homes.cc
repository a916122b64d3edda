// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/homes.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <limits>
#include <span>
#include <tuple>
#include <utility>

#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/jobs/job_client.h"
#include "model/backups/restores.h"

namespace almanac::ctl {
namespace {

struct PossibleHome {
  NodeId id;
  std::string zone;
  std::uint64_t free_bytes = std::numeric_limits<std::uint64_t>::max();
};

struct SizedDatabase {
  std::string name;
  std::size_t replicas = 1;  ///< The largest replication factor.
  std::uint64_t bytes = 0;
};

/// Returns the possible homes in a response to GET /placement, with their free space. It skips the
/// nodes that did not list their shards.
std::vector<PossibleHome> ReadPossibleHomes(const boost::json::object& reply,
                                            const backup::TargetNodes& nodes) {
  std::vector<PossibleHome> homes;
  for (const boost::json::object& each : http::JsonObjects(reply, "possible-homes")) {
    PossibleHome home{NodeId(http::JsonNumber(each, "id")), http::JsonText(each, "zone")};
    const auto node = nodes.find(home.id);
    if (node == nodes.end()) continue;
    const auto& listing = node->second.shards;
    if (!listing) continue;
    if (each.contains("bytes-max")) home.free_bytes = http::JsonNumber(each, "bytes-max");
    for (const auto& [shard, held] : *listing) {
      home.free_bytes -= std::min<std::uint64_t>(home.free_bytes, held.size_bytes);
    }
    homes.push_back(std::move(home));
  }
  return homes;
}

/// The selected databases that have points, the largest first.
std::vector<SizedDatabase> MeasureDatabases(const backup::SavedBackup& saved,
                                            const backup::RestoreSelection& selection,
                                            const RestoreTarget& target) {
  std::vector<SizedDatabase> sized;
  for (const model::RestoredDatabase& database : selection.databases) {
    SizedDatabase next{database.name};
    const std::span one(&database, 1);
    model::ForEachRestoredShard(one, [&](auto&, auto& policy, const model::RestoredShard& shard) {
      next.replicas = std::max<std::size_t>(next.replicas, target.ReplicasOf(database, policy));
      const auto found = saved.archives.find(shard.source);
      if (found != saved.archives.end()) next.bytes += backup::TarBytesOf(found->second);
    });
    if (next.bytes > 0) sized.push_back(std::move(next));
  }
  std::ranges::stable_sort(sized, std::greater(), &SizedDatabase::bytes);
  return sized;
}

/// Reserves room for the database on the nodes with the most free space, in different zones if
/// possible. Returns those nodes, or none if too few have room.
std::vector<NodeId> ReserveHomes(const SizedDatabase& database, std::vector<PossibleHome>& nodes) {
  const std::size_t replicas = std::min(database.replicas, nodes.size());
  std::vector<PossibleHome*> fitting;
  for (PossibleHome& node : nodes) {
    if (node.free_bytes >= database.bytes) fitting.push_back(&node);
  }
  if (fitting.size() < replicas) {
    const std::uint64_t share = database.bytes / nodes.size() * replicas;
    for (PossibleHome& node : nodes) node.free_bytes -= std::min(node.free_bytes, share);
    return {};
  }
  std::vector<NodeId> homes;
  std::vector<std::string> zones;
  while (homes.size() < replicas) {
    const auto best = std::ranges::max_element(fitting, {}, [&](const PossibleHome* node) {
      return std::tuple(node->zone.empty() ? 0 : -std::ranges::count(zones, node->zone),
                        node->free_bytes);
    });
    (*best)->free_bytes -= database.bytes;
    homes.push_back((*best)->id);
    zones.push_back((*best)->zone);
    fitting.erase(best);
  }
  return homes;
}

/// Refuses a restore that the disks cannot hold under any placement, because a full disk would also
/// fail the writes to other databases. Unknown space refuses nothing.
CommandResult CheckFreeSpace(const std::vector<SizedDatabase>& databases,
                             const std::vector<boost::json::object>& nodes) {
  std::uint64_t one_replica = 0;
  std::uint64_t needed = 0;
  for (const SizedDatabase& database : databases) {
    one_replica += database.bytes;
    needed += database.bytes * std::min(database.replicas, nodes.size());
  }
  std::uint64_t usable = 0;  // No node takes more than one replica.
  for (const boost::json::object& node : nodes) {
    usable += node.contains("bytes-free")
                  ? std::min(one_replica, http::JsonNumber(node, "bytes-free"))
                  : one_replica;
  }
  if (usable >= needed) return {};
  return OperationError("the replicas need " + FormatBytes(needed) +
                        ", but the data nodes' disks have room for only " + FormatBytes(usable) +
                        " of them; free space or add a node, or restore less with -db");
}

/// Whether the rule `spread` would give some shards of a policy different owners.
bool WouldSpreadingSplit(const model::RestoredDatabase& database, const RestoreTarget& target) {
  return std::ranges::any_of(database.policies, [&](const model::RestoredPolicy& policy) {
    return target.ReplicasOf(database, policy) < target.nodes.size();
  });
}

}  // namespace

model::PlacementRule RestorePlacementPlanner::PlannedRule(const model::PlacementRules& stored,
                                                          const std::string& database) const {
  if (const auto change = changes_.find(database); change != changes_.end()) {
    return change->second.wanted;
  }
  if (database.empty()) return stored.fallback;
  const model::DatabaseHomes* own = stored.Find(database);
  return own == nullptr ? model::PlacementRule::kUnset : own->rule;
}

bool RestorePlacementPlanner::WillBeTogether(const model::PlacementRules& stored,
                                             const std::string& database) const {
  model::PlacementRule rule = PlannedRule(stored, database);
  if (rule == model::PlacementRule::kUnset) rule = PlannedRule(stored, "");
  if (rule == model::PlacementRule::kUnset) rule = stored.ClusterRule();
  return rule == model::PlacementRule::kTogether;
}

void RestorePlacementPlanner::WarnOfNewSplits(const backup::SavedBackup& saved,
                                              const backup::RestoreSelection& selection,
                                              const RestoreTarget& target,
                                              RestoreReview* review) const {
  constexpr std::size_t kSplitNamedMax = 10;
  const std::string& selected = selection.options.database;
  std::vector<std::string> names;
  bool has_stored_rule = false;
  for (const model::RestoredDatabase& database : selection.databases) {
    const std::string& name = database.name;
    const model::Database* before =
        saved.metadata.state.databases.Find(selected.empty() ? name : selected);
    // ChooseRules() has warned if the backup's rule is lost.
    const bool was_together = std::ranges::any_of(selection.rules, [&](const auto& each) {
      return each.database == name && each.rule == model::PlacementRule::kTogether;
    });
    if (was_together || WillBeTogether(target.rules, name) || before == nullptr ||
        model::IsSplit(*before) || !WouldSpreadingSplit(database, target)) {
      continue;
    }
    names.push_back(name);
    has_stored_rule |=
        changes_.contains("") || PlannedRule(target.rules, name) != model::PlacementRule::kUnset;
  }
  if (names.empty()) return;
  review->warnings.push_back(
      "the rule spread will split " + NameList("database", names, kSplitNamedMax) + " over " +
      FormatCount(target.nodes.size(), "data node") +
      ", so the limits in docs/gateway.md#limits will apply; run " +
      (has_stored_rule ? "" : "`placement together` before the restore, or ") +
      "`placement together -db NAME` and `rebalance` afterwards");
}

CommandResult RestorePlacementPlanner::ChooseRules(const backup::RestoreSelection& selection,
                                                   const RestoreTarget& target,
                                                   RestoreReview* review) {
  constexpr auto kUnset = model::PlacementRule::kUnset;
  if (selection.rules.empty()) return {};
  const bool is_cluster = selection.options.is_cluster;
  for (const model::SetPlacementRule& saved : selection.rules) {
    const std::string& name = saved.database;
    const model::PlacementRule earlier = PlannedRule(target.rules, name);
    if (!is_cluster && earlier == kUnset && saved.rule == target.rules.ClusterRule()) continue;
    if (is_cluster || (earlier == kUnset && target.rules.fallback == kUnset)) {
      changes_[name] = {earlier, saved.rule};
      review->would.push_back((name.empty() ? "set the cluster's placement rule"
                                            : "set the placement rule of database " + name) +
                              " to " + std::string(model::Name(saved.rule)));
      continue;
    }
    const auto database =
        std::ranges::find(selection.databases, name, &model::RestoredDatabase::name);
    if (saved.rule != model::PlacementRule::kTogether || target.rules.IsTogether(name) ||
        !WouldSpreadingSplit(*database, target))
      continue;
    review->warnings.push_back("the backup kept database " + name +
                               " together, but this cluster has the rule spread for it, "
                               "so it is split, and the limits in docs/gateway.md#limits "
                               "apply; to gather it afterwards, run "
                               "`placement together -db NAME`, then `rebalance`");
  }
  return {};
}

void RestorePlacementPlanner::AdoptMinimums(const backup::RestoreSelection& selection,
                                            model::PlacementRules* rules) {
  for (const auto& [database, wanted] : selection.minimums) {
    model::DatabaseHomes entry = rules->EntryOf(database);
    std::uint32_t& minimum = database.empty() ? rules->min_replicas : entry.min_replicas;
    if (minimum == wanted) continue;
    minimums_[database] = {std::exchange(minimum, wanted), wanted};
    if (!database.empty()) rules->Put(std::move(entry));
  }
}

CommandResult RestorePlacementPlanner::Choose(const backup::SavedBackup& saved,
                                              const backup::RestoreSelection& selection,
                                              const RestoreTarget& target, RestoreReview* review) {
  for (const auto& [database, change] : minimums_) {
    review->would.push_back((database.empty()
                                 ? "set the cluster's minimum of replicas"
                                 : "set the minimum of replicas of database " + database) +
                            " to " + std::to_string(change.wanted));
  }
  // If this run resumes an open restore, the owners of its shards have already been chosen.
  if (std::ranges::contains(target.open, review->source, &ShownRestore::source)) return {};
  if (CommandResult chosen = ChooseRules(selection, target, review); !chosen) return chosen;
  WarnOfNewSplits(saved, selection, target, review);
  std::vector<SizedDatabase> databases = MeasureDatabases(saved, selection, target);
  if (databases.empty()) return {};
  const JsonReply reply = JobClient(invocation_).Get("/placement");
  if (!reply) return std::unexpected(reply.error());
  if (CommandResult fits = CheckFreeSpace(databases, http::JsonObjects(*reply, "possible-homes"));
      !fits) {
    return fits;
  }
  std::erase_if(databases,
                [&](const auto& each) { return !WillBeTogether(target.rules, each.name); });
  std::vector<PossibleHome> nodes = ReadPossibleHomes(*reply, target.nodes);
  // If every node has room for the whole restore, the cluster chooses as for any new database.
  const auto has_room = [&](const PossibleHome& node) { return node.free_bytes >= review->bytes; };
  if (std::ranges::all_of(nodes, has_room)) return {};
  for (const SizedDatabase& database : databases) {
    choices_.push_back(
        {database.name, PlannedRule(target.rules, database.name), ReserveHomes(database, nodes)});
    if (!choices_.back().homes.empty()) continue;
    review->warnings.push_back(
        "too few data nodes have room for all of database " + database.name + " (" +
        FormatBytes(database.bytes) +
        "), so it gets the rule spread and is split, and the limits in docs/gateway.md#limits "
        "apply; when there is room, run `placement together -db NAME`, then `rebalance`");
  }
  return {};
}

CommandResult RestorePlacementPlanner::Store() {
  for (auto change = minimums_.begin(); change != minimums_.end();) {
    const auto& [database, minimum] = *change;
    CommandResult stored = PostMinimum(database, minimum.wanted);
    if (stored) {
      ++change;
      continue;
    }
    // Below feature level 14, a database must exist before it gets an exception.
    const int status = stored.error().status;
    if (database.empty() || (status != 400 && status != 409)) return stored;
    invocation_.Warn("the minimum of replicas of database " + database + " is not restored (" +
                     stored.error().message + "); set it afterwards with min-replicas");
    change = minimums_.erase(change);
  }
  for (const auto& [database, change] : changes_) {
    if (change.wanted == change.earlier) continue;
    if (CommandResult stored = PostPlacementRule(database, change.wanted, {}); !stored)
      return stored;
  }
  for (const Choice& choice : choices_) {
    const auto rule =
        choice.homes.empty() ? model::PlacementRule::kSpread : model::PlacementRule::kTogether;
    if (CommandResult stored = PostPlacementRule(choice.database, rule, choice.homes); !stored)
      return stored;
  }
  return {};
}

void RestorePlacementPlanner::Release(bool has_begun) {
  for (const auto& [database, change] : minimums_) {
    if (has_begun) break;
    if (const CommandResult reset = PostMinimum(database, change.earlier); !reset) {
      invocation_.Warn("the cluster may keep a minimum of replicas of this restore: " +
                       reset.error().message);
      break;
    }
  }
  std::map<std::string, model::PlacementRule> resets;
  for (const Choice& choice : choices_) {
    if (!has_begun || !choice.homes.empty()) resets[choice.database] = choice.earlier;
  }
  for (const auto& [database, change] : changes_) {
    if (!has_begun && change.wanted != change.earlier) resets[database] = change.earlier;
  }
  for (const auto& [database, rule] : resets) {
    if (const CommandResult reset = PostPlacementRule(database, rule, {}); !reset) {
      return invocation_.Warn(
          (database.empty() ? "the cluster" : "database " + database) +
          " may keep a placement rule of this restore: " + reset.error().message);
    }
  }
}

CommandResult RestorePlacementPlanner::PostMinimum(const std::string& database,
                                                   std::uint32_t replicas) {
  FormFields form = {{"replicas", replicas == 0 ? "default" : std::to_string(replicas)}};
  if (!database.empty()) form.insert(form.end(), {{"db", database}, {"in-advance", "true"}});
  const JsonReply reply = JobClient(invocation_).Post("/min-replicas", std::move(form));
  if (!reply) return std::unexpected(reply.error());
  return {};
}

CommandResult RestorePlacementPlanner::PostPlacementRule(const std::string& database,
                                                         model::PlacementRule rule,
                                                         const std::vector<NodeId>& homes,
                                                         bool is_dry_run) {
  FormFields form = {{"in-advance", "true"}, {"rule", std::string(model::Name(rule))}};
  if (!database.empty()) form.emplace_back("db", database);
  if (is_dry_run) form.emplace_back("dry-run", "true");
  if (!homes.empty()) form.emplace_back("on", FormatList(homes, ","));
  const JsonReply reply = JobClient(invocation_).Post("/placement", std::move(form));
  if (!reply) return std::unexpected(reply.error());
  return {};
}

}  // namespace almanac::ctl
