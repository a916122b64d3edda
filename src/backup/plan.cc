// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The selection of shards, and the rules for reusing an archive.
//
// Layer: backup.
#include "backup/plan.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "datanode/fixed_texts.h"
#include "datanode/listing_hash.h"

namespace almanac::backup {
namespace {

bool IsSelected(const std::string& name, const std::string& wanted) {
  return wanted.empty() || name == wanted;
}

Need NeedOfListedShard(const ShardWork& shard) {
  if (!shard.archive && LargestCopyBytes(shard) <= kEmptyCopyBytesMax) return Need::kRecheck;
  if (!shard.archive || !shard.may_reuse || !shard.archive->is_proved()) return Need::kCopy;
  Need need = Need::kNothing;
  for (const auto& [node, now] : shard.copies) {
    const auto before = shard.archive->copies.find(node);
    if (before == shard.archive->copies.end() || before->second.bytes != now.bytes ||
        before->second.modified > now.modified) {
      return Need::kCopy;
    }
    // A copy that has opened without its files can be listed just as it was before it had any.
    if (before->second != now || now.bytes <= kEmptyCopyBytesMax) need = Need::kRecheck;
  }
  return need;
}

}  // namespace

std::vector<ShardWork> SelectShards(const model::PublicState& state, const Selection& selection) {
  std::vector<ShardWork> shards;
  state.databases.ForEach([&](const model::Database& database) {
    const bool is_named = !selection.database.empty() || selection.shard != ShardId();
    if (!IsSelected(database.name, selection.database)) return;
    if (database.name == datanode::kMonitorDatabaseName && !is_named) return;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      if (!IsSelected(policy.name, selection.policy)) return;
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        if (!group->is_live() || group->start_time > selection.times.last ||
            group->end_time <= selection.times.first) {
          return;
        }
        for (const model::Shard& shard : group->shards) {
          if (selection.shard != ShardId() && selection.shard != shard.id) continue;
          std::set<NodeId> owners;
          for (const model::ShardOwner& owner : shard.owners.list()) owners.insert(owner.node_id);
          shards.push_back(
              {{database.name, policy.name, shard.id}, {owners.begin(), owners.end()}});
        }
      });
    });
  });
  std::ranges::sort(shards, {}, [](const ShardWork& shard) { return shard.path.id; });
  return shards;
}

Status CheckSelection(const model::PublicState& state, const Selection& selection) {
  bool exists = selection.database.empty();
  state.databases.ForEach([&](const model::Database& database) {
    if (database.name != selection.database) return;
    exists = selection.policy.empty();
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      exists = exists || policy.name == selection.policy;
    });
  });
  if (exists && (selection.shard == ShardId() || !SelectShards(state, selection).empty()))
    return {};
  return Fail(ErrorCode::kNotFound, "nothing in the cluster matches " + Describe(selection));
}

std::vector<std::string> AssessListedCopies(const Listings& listings, ShardWork* shard) {
  const ShardId id = shard->path.id;
  std::vector<std::string> doubts;
  std::vector<NodeId> unlisted;
  shard->copies.clear();
  if (shard->owners.empty()) doubts.emplace_back("the shard has no owner");
  for (const NodeId owner : shard->owners) {
    if (listings.contains(owner)) continue;
    doubts.push_back("its owner " + std::to_string(owner.value()) + " is not a data node");
  }
  bool is_any_owner_unknown = !doubts.empty();
  for (const auto& [node, listing] : listings) {
    const auto copy = listing.copies.find(id);
    const auto broken = listing.broken.find(id);
    if (!std::ranges::binary_search(shard->owners, node)) {
      if (copy == listing.copies.end() && broken == listing.broken.end()) continue;
      doubts.push_back(listing.address + " has a copy, but is not an owner");
      shard->is_disturbed = true;
    } else if (copy != listing.copies.end()) {
      shard->copies[node] = copy->second;
      if (listing.hot.contains(id)) shard->is_busy = true;
    } else if (shard->is_given_up && listing.failure.empty()) {
      continue;
    } else if (!listing.failure.empty() || broken != listing.broken.end()) {
      is_any_owner_unknown = true;
      doubts.push_back(
          "its owner " + listing.address +
          (listing.failure.empty() ? " cannot open it: " + broken->second : " did not respond"));
    } else {
      unlisted.push_back(node);
    }
  }
  const bool had_points = shard->archive && shard->archive->tsm_bytes > 0;
  shard->need = shard->copies.empty() ? Need::kNothing : NeedOfListedShard(*shard);
  if (is_any_owner_unknown || had_points || LargestCopyBytes(*shard) > kEmptyCopyBytesMax) {
    for (const NodeId node : std::exchange(unlisted, {})) {
      doubts.push_back("its owner " + listings.at(node).address + " lists no copy");
    }
  }
  shard->unlisted = std::move(unlisted);
  return doubts;
}

void ReuseVerdict(const Verdict& verdict, const Listings& listings, ShardWork* shard) {
  std::map<NodeId, std::uint64_t> digests(verdict.digests.begin(), verdict.digests.end());
  if (shard->need != Need::kCopy || !shard->doubts.empty() ||
      !std::ranges::equal(std::views::keys(digests), shard->owners)) {
    return;
  }
  datanode::ListingHash hash;
  for (const NodeId owner : std::views::keys(verdict.digests)) {
    const auto listing = listings.find(owner);
    if (listing == listings.end() || !listing->second.versions.contains(shard->path.id)) return;
    hash.Add(owner, listing->second.versions.at(shard->path.id));
  }
  if (hash.Finish() != verdict.listings) return;
  shard->are_copies_equal = true;
  shard->verified_digests = std::move(digests);
}

void SkipComparison(ShardWork* shard) {
  shard->skips_comparison = shard->need == Need::kCopy && shard->is_busy && shard->doubts.empty() &&
                            shard->outranked.empty() &&
                            std::ranges::equal(std::views::keys(shard->copies), shard->owners);
}

void ReuseArchive(ShardWork* shard) {
  if (!shard->archive) return;
  shard->need = Need::kNothing;
  for (const auto& [node, stamp] : shard->copies) shard->archive->copies[node] = stamp;
}

bool MayHaveFiles(const ShardWork& shard, NodeId owner) {
  const bool may_have_had_points =
      shard.archive && (shard.archive->tsm_bytes > 0 || !shard.archive->is_proved());
  return may_have_had_points || shard.copies.at(owner).bytes == 0 ||
         LargestCopyBytes(shard) > kEmptyCopyBytesMax;
}

bool LacksCopy(const Listings& listings, const ShardWork& shard) {
  if (shard.is_given_up) return false;
  return std::ranges::any_of(shard.owners, [&](NodeId owner) {
    const auto found = listings.find(owner);
    if (found == listings.end() || !found->second.failure.empty()) return false;
    if (found->second.broken.contains(shard.path.id)) return true;
    return !found->second.copies.contains(shard.path.id) &&
           !std::ranges::contains(shard.unlisted, owner);
  });
}

std::uint64_t LargestCopyBytes(const ShardWork& shard) {
  std::uint64_t bytes = 0;
  for (const auto& [node, stamp] : shard.copies) bytes = std::max(bytes, stamp.bytes);
  return bytes;
}

}  // namespace almanac::backup
