// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/apply_cost.h"

#include <algorithm>

#include "model/commands.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"

namespace almanac::store {
namespace {

/// This many quick commands in a batch, or users for one command to visit, take a few milliseconds.
constexpr std::size_t kQuickStepsMax = 1024;

/// A new group sorts all groups of its policy, if a truncation or SetData left them unsorted.
bool SortsGroups(const model::Cluster& cluster, std::string_view bytes) {
  const auto command = wire::DecodeCommand(bytes, wire::Source::kLog);
  const auto* create = command ? std::get_if<model::CreateShardGroup>(&*command) : nullptr;
  if (create == nullptr) return false;
  const model::Database* database = cluster.public_state().databases.Find(create->database);
  if (database == nullptr) return false;
  const model::RetentionPolicy* policy = database->retention_policies.Find(
      create->policy.empty() ? database->default_retention_policy : create->policy);
  return policy != nullptr && !policy->shard_groups.summary().is_sorted;
}

bool IsQuick(const model::Cluster& cluster, std::string_view payload) {
  if (payload.size() > kQuickCommandBytesMax) return false;
  const std::string_view command = wire::PeekCommand(payload);
  const auto type = wire::DecodeCommandType(command, wire::Source::kLog);
  if (!type) return true;
  switch (*type) {
    case model::CreateShardGroup::kType:
      return !SortsGroups(cluster, command);
    case model::CreateDatabase::kType:  // Users with cluster-wide grants receive privileges on it.
      return cluster.public_state().users.size() <= kQuickStepsMax;
    case model::DeleteShardGroup::kType:
    case model::DropShard::kType:
    case model::RemoveShardOwner::kType: {  // They parse all continuous queries, once any has run.
      const model::Lease* lease =
          model::FindLease(*cluster.private_state().leases, model::kContinuousQuerier);
      return lease == nullptr || lease->runners.empty();
    }
    case model::AcquireLease::kType:
    case model::CopyShardOwner::kType:
    case model::CreateContinuousQuery::kType:
    case model::CreateRetentionPolicy::kType:
    case model::CreateSubscription::kType:
    case model::CreateUser::kType:
    case model::DropContinuousQuery::kType:
    case model::DropSubscription::kType:
    case model::HoldRestore::kType:
    case model::SetAdminPrivilege::kType:
    case model::SetDefaultRetentionPolicy::kType:
    case model::SetPrivilege::kType:
    case model::UpdateUser::kType:
      return true;
    default:
      return false;
  }
}

}  // namespace

bool MayTakeLong(const model::Cluster& cluster, std::span<const consensus::CommittedEntry> batch) {
  return batch.size() > kQuickStepsMax ||
         !std::ranges::all_of(batch, [&](const consensus::CommittedEntry& entry) {
           return IsQuick(cluster, entry.payload);
         });
}

}  // namespace almanac::store
