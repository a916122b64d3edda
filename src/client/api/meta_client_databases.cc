// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// MetaClient: databases, retention policies, continuous queries, subscriptions.
//
// Layer: client.
#include <utility>

#include "almanac/meta_client.h"
#include "client/api/command_call.h"
#include "client/client_errors.h"
#include "model/apply/rejections.h"
#include "model/apply/retention_rules.h"
#include "model/commands.h"

namespace almanac {
namespace {

using client::RunCommand;

constexpr std::string_view kDefaultPolicyName = "autogen";

model::RetentionPolicySpec ToModel(const RetentionPolicySpec& spec) {
  model::RetentionPolicySpec policy;
  policy.name = spec.name.empty() ? kDefaultPolicyName : spec.name;
  policy.duration = spec.duration.value_or(std::chrono::nanoseconds(0)).count();
  policy.shard_group_duration = model::NormalisedShardGroupDuration(
      spec.shard_group_duration.value_or(std::chrono::nanoseconds(0)).count(), policy.duration);
  policy.replica_n = spec.replica_n.value_or(1);
  return policy;
}

Expected<void> CheckDuration(const RetentionPolicySpec& spec) {
  const std::int64_t duration = spec.duration.value_or(std::chrono::nanoseconds(0)).count();
  if (duration == 0 || duration >= model::kMinPolicyDuration) return {};
  return client::Refusal(model::text::kPolicyDurationTooLow);
}

/// Whether `policy` is as `spec` wants it; what the spec leaves open fits.
bool Matches(const RetentionPolicySpec& spec, RetentionPolicyView policy) {
  if (!spec.name.empty() && spec.name != policy.name()) return false;
  if (spec.duration && *spec.duration != policy.duration()) return false;
  if (spec.replica_n && *spec.replica_n != policy.replica_n()) return false;
  const std::int64_t wanted = model::NormalisedShardGroupDuration(
      spec.shard_group_duration.value_or(std::chrono::nanoseconds(0)).count(),
      policy.duration().count());
  return wanted == policy.shard_group_duration().count();
}

/// Whether the database that is there is not the one that is asked for.
bool Conflicts(const RetentionPolicySpec& spec, std::string_view policy_name,
               DatabaseView database) {
  if (database.default_retention_policy() != policy_name) return true;
  if (database.retention_policy_count() == 0) return false;
  const RetentionPolicyView policy = database.FindRetentionPolicy(policy_name);
  return !policy || !Matches(spec, policy);
}

Expected<Held<DatabaseView>> HoldDatabase(Expected<Metadata> metadata, std::string_view name) {
  if (!metadata) return metadata.error();
  const DatabaseView view = metadata->FindDatabase(name);
  // Somebody else may have dropped it in the same moment.
  if (!view) return client::Refusal("database not found: " + std::string(name));
  return Held<DatabaseView>{std::move(*metadata), view};
}

std::optional<std::int64_t> Count(std::optional<std::chrono::nanoseconds> span) {
  return span ? std::optional(static_cast<std::int64_t>(span->count())) : std::nullopt;
}

}  // namespace

Expected<Held<DatabaseView>> MetaClient::CreateDatabase(std::string name, Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  if (metadata().FindDatabase(name)) {
    // Programs create their databases at each start, also without a quorum.
    const auto confirmed = core_->ConfirmCache(core_->BriefDeadline(deadline));
    if (!confirmed && confirmed.error().code != ClientErrorCode::kUnavailable) {
      return confirmed.error();
    }
    if (auto existing = HoldDatabase(metadata(), name)) return existing;
  }
  return HoldDatabase(core_->Execute(model::CreateDatabase{name, std::nullopt}, deadline), name);
}

Expected<Held<DatabaseView>> MetaClient::CreateDatabaseWithRetentionPolicy(
    std::string name, const RetentionPolicySpec& spec, Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  if (auto checked = CheckDuration(spec); !checked) return checked.error();
  const model::RetentionPolicySpec policy = ToModel(spec);
  const auto has_conflict = [&] {
    const Metadata now = metadata();
    const DatabaseView view = now.FindDatabase(name);
    return view && Conflicts(spec, policy.name, view);
  };
  // The servers accept a new default policy for an existing database, so the absence of a conflict
  // needs the leader's confirmation too.
  const auto confirmed =
      core_->ConfirmCache(has_conflict() ? core_->BriefDeadline(deadline) : deadline);
  if (!confirmed) return confirmed.error();
  if (has_conflict()) return client::Refusal(model::text::kPolicyConflicts);
  return HoldDatabase(core_->Execute(model::CreateDatabase{name, policy}, deadline), name);
}

Expected<void> MetaClient::DropDatabase(std::string name, Timeout timeout) {
  return RunCommand(*core_, model::DropDatabase{std::move(name)}, timeout);
}

Expected<Held<RetentionPolicyView>> MetaClient::CreateRetentionPolicy(
    std::string database, const RetentionPolicySpec& spec, bool make_default, Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  if (auto checked = CheckDuration(spec); !checked) return checked.error();
  const model::RetentionPolicySpec policy = ToModel(spec);
  auto metadata =
      core_->Execute(model::CreateRetentionPolicy{database, policy, make_default}, deadline);
  if (!metadata) return metadata.error();
  const RetentionPolicyView view = metadata->FindRetentionPolicy(database, policy.name);
  if (!view) return client::Refusal("retention policy not found: " + policy.name);
  return Held<RetentionPolicyView>{std::move(*metadata), view};
}

Expected<void> MetaClient::UpdateRetentionPolicy(std::string database, std::string name,
                                                 const RetentionPolicyUpdate& update,
                                                 bool make_default, Timeout timeout) {
  return RunCommand(*core_,
                    model::UpdateRetentionPolicy{std::move(database), std::move(name), update.name,
                                                 Count(update.duration), update.replica_n,
                                                 Count(update.shard_group_duration), make_default},
                    timeout);
}

Expected<void> MetaClient::SetDefaultRetentionPolicy(std::string database, std::string name,
                                                     Timeout timeout) {
  if (auto open = core_->CheckOpen(); !open) return open;
  if (core_->has_foreign_servers()) {
    // They have no such command, and never start again once they were sent it.
    return UpdateRetentionPolicy(std::move(database), std::move(name), {}, true, timeout);
  }
  return RunCommand(*core_, model::SetDefaultRetentionPolicy{std::move(database), std::move(name)},
                    timeout);
}

Expected<void> MetaClient::DropRetentionPolicy(std::string database, std::string name,
                                               Timeout timeout) {
  return RunCommand(*core_, model::DropRetentionPolicy{std::move(database), std::move(name)},
                    timeout);
}

Expected<void> MetaClient::CreateContinuousQuery(std::string database, std::string name,
                                                 std::string query, Timeout timeout) {
  return RunCommand(
      *core_, model::CreateContinuousQuery{std::move(database), std::move(name), std::move(query)},
      timeout);
}

Expected<void> MetaClient::DropContinuousQuery(std::string database, std::string name,
                                               Timeout timeout) {
  return RunCommand(*core_, model::DropContinuousQuery{std::move(database), std::move(name)},
                    timeout);
}

Expected<void> MetaClient::CreateSubscription(SubscriptionSpec spec, Timeout timeout) {
  return RunCommand(*core_,
                    model::CreateSubscription{std::move(spec.name), std::move(spec.database),
                                              std::move(spec.retention_policy),
                                              std::move(spec.mode), std::move(spec.destinations)},
                    timeout);
}

Expected<void> MetaClient::DropSubscription(std::string database, std::string retention_policy,
                                            std::string name, Timeout timeout) {
  return RunCommand(
      *core_,
      model::DropSubscription{std::move(name), std::move(database), std::move(retention_policy)},
      timeout);
}

}  // namespace almanac
