// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/review.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "backup/plan.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/restore/other_backups.h"
#include "datanode/marker.h"
#include "model/backups/restores.h"

namespace almanac::ctl {
namespace {

/// Of the shards with doubts, this many are named.
constexpr std::size_t kDoubtsNamedMax = 20;
constexpr std::size_t kSinglePoliciesNamedMax = 3;

/// The marker of a disk does not count, because no restore assigns such an id. 0 if there is none.
ShardId HighestShardOf(const std::map<ShardId, datanode::HeldShard>& listing) {
  const auto highest = std::find_if(listing.rbegin(), listing.rend(), [](const auto& entry) {
    return !datanode::IsMarker(entry.first);
  });
  return highest == listing.rend() ? ShardId() : highest->first;
}

void ReviewArchives(const backup::SavedBackup& saved, const backup::RestoreSelection& selection,
                    RestoreReview& review) {
  DigestBuilder source;
  source.Add(saved.manifest.name).Add(StateDigest(model::RestorePlan{selection.databases}));
  if (selection.options.is_cluster) source.Add("-cluster");
  for (const model::RestoredDatabase& database : selection.databases) {
    const std::size_t shards_before = review.archives.size();
    const std::uint64_t bytes_before = review.bytes;
    const std::span one(&database, 1);
    model::ForEachRestoredShard(one, [&](auto&, auto&, const model::RestoredShard& shard) {
      const auto found = saved.archives.find(shard.source);
      if (found == saved.archives.end()) return;
      review.archives.push_back(&found->second);
      review.bytes += backup::TarBytesOf(found->second);
      for (const backup::ArchiveEntry& entry : found->second) {
        source.Add(entry.file_name).Add(entry.sha256).Add(entry.tar_bytes);
      }
    });
    review.would.push_back("create database " + database.name + " with " +
                           FormatCount(review.archives.size() - shards_before, "shard") + " (" +
                           FormatBytes(review.bytes - bytes_before) + ")");
  }
  review.source = std::to_string(source.Finish().value);
}

/// A single InfluxDB has one replica of everything, which the cluster's minimum may raise.
void ReviewReplicas(const backup::RestoreSelection& selection, const RestoreTarget& target,
                    RestoreReview& review) {
  std::vector<std::string> names;
  std::vector<std::string> raised;
  for (const model::RestoredDatabase& database : selection.databases) {
    for (const model::RestoredPolicy& policy : database.policies) {
      const std::uint32_t replicas = target.ReplicasOf(database, policy);
      if (replicas < 2) names.push_back(database.name + "." + policy.name);
      if (replicas > policy.replica_n) raised.push_back(database.name + "." + policy.name);
    }
  }
  if (!raised.empty()) {
    review.would.push_back("give " + AbridgeList(raised, kSinglePoliciesNamedMax) +
                           " the cluster's minimum of replicas; see `min-replicas`");
  }
  if (names.empty() || selection.options.replicas || target.nodes.size() < 2) return;
  review.would.push_back("keep only one replica of " + AbridgeList(names, kSinglePoliciesNamedMax) +
                         ", so a lost disk loses points; for two replicas, add -newrf 2");
}

/// Needs the review's archives and unrestored items.
void ReviewDoubts(const backup::SavedBackup& saved, const backup::RestoreSelection& selection,
                  RestoreReview& review) {
  std::set<ShardId> selected(review.unrestored.shards.begin(), review.unrestored.shards.end());
  for (const backup::ShardArchives* archives : review.archives) {
    selected.insert(archives->front().shard);
  }
  // A shard that was given up may have neither an archive nor a doubt.
  const backup::RestoreOptions& options = selection.options;
  if (saved.only_shard == ShardId() && !saved.manifest.earlier_points.empty()) {
    for (const backup::ShardWork& shard : backup::SelectShards(
             saved.metadata.state, {options.database, options.policy, ShardId(), {}})) {
      selected.insert(shard.path.id);
    }
  }
  for (std::string& doubt : DescribeDoubts(saved, selected)) {
    review.warnings.push_back(std::move(doubt));
  }
}

void ReviewUsers(const model::FinishRestore& finish, const RestoreTarget& target,
                 RestoreReview& review) {
  for (const model::RestoredUser& user : finish.users) {
    if (target.state.users.Find(user.name) != nullptr) {
      review.kept_users.push_back(user.name);
      review.would.push_back("keep the password and rights of the existing user " + user.name);
    } else {
      review.would.push_back((user.admin ? "add admin user " : "add user ") + user.name);
    }
  }
  for (const model::Grantee& role : finish.roles) {
    if (std::ranges::contains(target.roles, role.name, &model::Grantee::name)) {
      review.kept_roles.push_back(role.name);
      review.would.push_back("keep the permissions of the existing role " + role.name);
    } else {
      review.would.push_back("add role " + role.name);
    }
  }
}

void ReviewNames(const backup::SavedBackup& saved, const backup::RestoreSelection& selection,
                 const RestoreTarget& target, RestoreReview& review) {
  for (const ShownRestore& open : target.open) {
    const std::string id = std::to_string(open.id);
    if (open.source == review.source) {
      review.would.insert(review.would.begin(), "continue restore " + id);
      continue;
    }
    for (const model::RestoredDatabase& database : selection.databases) {
      if (!std::ranges::contains(open.databases, database.name)) continue;
      review.against.push_back(
          {false,
           "restore " + id + " of " + open.backup + " has reserved database " + database.name,
           "repeat it with that manifest and its options, or run restore -abort " + id});
    }
  }
  if (selection.options.is_cluster) return;
  const bool may_rebuild = selection.options.database.empty() && saved.manifest.is_almanacs() &&
                           saved.manifest.selection == backup::Selection() &&
                           saved.manifest.cluster_id != target.state.cluster_id;
  std::string first_choice;
  if (may_rebuild) {
    first_choice =
        "to rebuild the backup's cluster, drop the database and add -cluster; otherwise ";
  } else if (selection.options.database.empty() && !saved.manifest.is_almanacs()) {
    first_choice = "to move a single node here, see docs/move_from_single_node.md; otherwise ";
  }
  for (const model::RestoredDatabase& database : selection.databases) {
    if (target.state.databases.Find(database.name) == nullptr) continue;
    review.against.push_back({false, "database " + database.name + " already exists",
                              first_choice +
                                  "restore it under another name with -db and -newdb, or write its "
                                  "points into the live database: " +
                                  target.merge_command(database.name)});
  }
}

void ReviewNodes(const backup::RestoreSelection& selection, const RestoreTarget& target,
                 RestoreReview& review) {
  std::size_t replicas = 0;
  model::ForEachRestoredShard(
      selection.databases, [&](const auto& database, const auto& policy, auto&) {
        replicas = std::max<std::size_t>(replicas, target.ReplicasOf(database, policy));
      });
  if (replicas == 0) return;
  if (target.nodes.empty()) {
    review.against.push_back({false, "the cluster has no data nodes", "add one with add-data"});
  }
  const auto responding = static_cast<std::size_t>(std::ranges::count_if(
      target.nodes, [](const auto& entry) { return entry.second.shards.has_value(); }));
  for (const auto& [id, node] : target.nodes) {
    if (!node.shards) {
      const std::string text =
          "data node " + node.address + " did not list its shards: " + node.shards.error().message;
      if (responding >= replicas) {
        review.warnings.push_back(text + "; it gets no shards");
      } else {
        review.against.push_back({false, text,
                                  "start it, or ask for fewer replicas with -newrf; if its port "
                                  "has TLS, add -data-tls"});
      }
    } else if (const ShardId highest = HighestShardOf(*node.shards);
               highest > target.state.max_shard_id) {
      review.against.push_back(
          {false,
           "data node " + node.address + " holds shard " + std::to_string(highest.value()) +
               ", an id that this cluster has not assigned and that a restore could overwrite",
           "stop the node, and move its data and wal directories away"});
    }
  }
}

}  // namespace

std::vector<std::string> DescribeDoubts(const backup::SavedBackup& saved,
                                        const std::set<ShardId>& selected) {
  const backup::Manifest& manifest = saved.manifest;
  std::vector<std::string> warnings;
  if (const std::string limit = backup::Describe(manifest.selection); !limit.empty()) {
    warnings.push_back("the backup holds only the points of " + limit);
  }
  if (manifest.may_miss_loss) {
    warnings.push_back(manifest.name + " " + std::string(backup::kMayMissLossText) +
                       "; restore -list shows the earlier backups");
  }
  if (!manifest.unseen_queues.empty()) {
    warnings.push_back(manifest.name + " " + backup::DescribeUnseenQueues(manifest));
  }
  std::vector<ShardId> unconfirmed;
  std::vector<ShardId> uncompared;
  for (const auto& [shard, archives] : saved.archives) {
    if (!selected.contains(shard)) continue;
    if (archives.front().proof == backup::Proof::kNone) unconfirmed.push_back(shard);
    if (archives.front().is_uncompared) uncompared.push_back(shard);
  }
  if (!uncompared.empty()) {
    warnings.push_back(manifest.name + " " + backup::DescribeUncompared(uncompared));
  }
  if (!unconfirmed.empty()) {
    warnings.push_back("the backup could not confirm that it read all files of " +
                       backup::NameShardIds(unconfirmed));
  }
  std::size_t named = 0;
  for (const auto& [shard, reasons] : manifest.doubts) {
    if (!selected.contains(shard)) continue;
    if (named++ == kDoubtsNamedMax) {
      warnings.push_back(manifest.name + " lists further shards that may lack points");
      break;
    }
    warnings.push_back("shard " + std::to_string(shard.value()) + " of the backup may lack points" +
                       (reasons.empty() ? "" : ": " + reasons.front()));
  }
  for (std::string& text : NameBetterBackups(saved, selected)) warnings.push_back(std::move(text));
  return warnings;
}

RestoreReview ReviewRestore(const backup::SavedBackup& saved,
                            const backup::RestoreSelection& selection,
                            const RestoreTarget& target) {
  RestoreReview review;
  review.warnings = saved.warnings;
  review.warnings.insert(review.warnings.end(), selection.warnings.begin(),
                         selection.warnings.end());
  ReviewArchives(saved, selection, review);
  ReviewReplicas(selection, target, review);
  if (selection.options.is_cluster) {
    // Existing users and roles are replaced, so they keep nothing out.
    review.unrestored = backup::FindUnrestoredItems(saved, selection, model::PublicState(), {});
  } else {
    ReviewUsers(selection.finish, target, review);
    review.unrestored = backup::FindUnrestoredItems(saved, selection, target.state, target.roles);
  }
  ReviewDoubts(saved, selection, review);
  if (std::string older = NameBackupBeforeDrop(saved, selection.options); !older.empty()) {
    review.warnings.push_back(std::move(older));
  }
  ReviewNames(saved, selection, target, review);
  ReviewNodes(selection, target, review);
  return review;
}

}  // namespace almanac::ctl
