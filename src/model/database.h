// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Databases with their retention policies, subscriptions and continuous queries.
//
// Layer: model. Plain values.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/digest.h"
#include "model/containers/named_list.h"
#include "model/shard_group.h"
#include "model/unknown_fields.h"

namespace almanac::model {

struct Subscription {
  std::string name;
  std::string mode;
  std::vector<std::string> destinations;
  UnknownFields unknown_fields;
  friend bool operator==(const Subscription&, const Subscription&) = default;
};

struct ContinuousQuery {
  std::string name;
  std::string query;
  UnknownFields unknown_fields;
  friend bool operator==(const ContinuousQuery&, const ContinuousQuery&) = default;
};

struct RetentionPolicy {
  std::string name;
  std::int64_t duration = 0;              ///< Nanoseconds; 0 is infinite.
  std::int64_t shard_group_duration = 0;  ///< Nanoseconds.
  std::uint32_t replica_n = 0;
  ShardGroups shard_groups;
  NamedList<Subscription> subscriptions;
  UnknownFields unknown_fields;
};

struct Database {
  std::string name;
  std::string default_retention_policy;  ///< May be empty, and may name none that exists.
  NamedList<RetentionPolicy> retention_policies;
  NamedList<ContinuousQuery> continuous_queries;
  UnknownFields unknown_fields;
};

SEQUENCE_CODE(extern, NamedList<Subscription>::Elements::Entry,
              NamedList<Subscription>::Elements::EntryTraits);
SEQUENCE_CODE(extern, NamedList<ContinuousQuery>::Elements::Entry,
              NamedList<ContinuousQuery>::Elements::EntryTraits);
SEQUENCE_CODE(extern, NamedList<RetentionPolicy>::Elements::Entry,
              NamedList<RetentionPolicy>::Elements::EntryTraits);
SEQUENCE_CODE(extern, NamedList<Database>::Elements::Entry,
              NamedList<Database>::Elements::EntryTraits);

[[nodiscard]] Digest StateDigest(const Subscription& subscription);
[[nodiscard]] Digest StateDigest(const ContinuousQuery& query);
[[nodiscard]] Digest StateDigest(const RetentionPolicy& policy);
[[nodiscard]] Digest StateDigest(const Database& database);

}  // namespace almanac::model
