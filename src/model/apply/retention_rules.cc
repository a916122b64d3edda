// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/apply/retention_rules.h"

#include <utility>

#include "base/limits.h"
#include "model/apply/rejections.h"

namespace almanac::model {
namespace {

std::int64_t DefaultShardGroupDuration(std::int64_t policy_duration) {
  if (policy_duration == 0 || policy_duration >= 180 * kDay) return 7 * kDay;
  return policy_duration >= 2 * kDay ? kDay : kHour;
}

}  // namespace

std::int64_t NormalisedShardGroupDuration(std::int64_t shard_group_duration,
                                          std::int64_t policy_duration) {
  if (shard_group_duration == 0) return DefaultShardGroupDuration(policy_duration);
  return shard_group_duration < kHour ? kHour : shard_group_duration;
}

std::string CheckPolicySpec(const RetentionPolicySpec& spec) {
  if (spec.name.empty()) return text::kPolicyNameRequired;
  if (spec.name.size() > limits::kNameBytesMax) return text::kNameTooLong;
  if (spec.replica_n < 1) return text::kReplicationFactorTooLow;
  const std::int64_t shard_group_duration =
      NormalisedShardGroupDuration(spec.shard_group_duration, spec.duration);
  if (spec.duration > 0 && spec.duration < shard_group_duration) {
    return text::kIncompatibleDurations;
  }
  return {};
}

std::string AddPolicy(Database& database, const RetentionPolicySpec& spec, bool make_default) {
  const std::int64_t shard_group_duration =
      NormalisedShardGroupDuration(spec.shard_group_duration, spec.duration);
  if (const RetentionPolicy* present = database.retention_policies.Find(spec.name)) {
    if (present->replica_n != spec.replica_n || present->duration != spec.duration ||
        present->shard_group_duration != shard_group_duration) {
      return text::kPolicyExists;
    }
    if (make_default && database.default_retention_policy != spec.name) {
      return text::kPolicyConflicts;
    }
    return {};
  }
  RetentionPolicy policy;
  policy.name = spec.name;
  policy.duration = spec.duration;
  policy.shard_group_duration = shard_group_duration;
  policy.replica_n = spec.replica_n;
  database.retention_policies.Append(std::move(policy));
  if (make_default) database.default_retention_policy = spec.name;
  return {};
}

}  // namespace almanac::model
