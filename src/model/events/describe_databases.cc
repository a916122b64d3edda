// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Events of databases and what they contain, and of SetData.
//
// Layer: model.
#include <cstdint>
#include <string>
#include <string_view>

#include "base/go/go_duration.h"
#include "model/events/describe.h"
#include "model/jobs/barrier_database.h"
#include "model/lookups.h"

namespace almanac::model {
namespace {

std::string PolicySettings(const RetentionPolicy& policy) {
  return "duration " +
         (policy.duration == 0 ? "infinite" : FormatGoDuration(Duration(policy.duration))) +
         ", shard duration " + FormatGoDuration(Duration(policy.shard_group_duration)) +
         ", replication " + std::to_string(policy.replica_n);
}

/// Scheme, host and port. User information, path and query can all hold credentials.
std::string DestinationHost(std::string_view url) {
  const std::size_t scheme_end = url.find("://");
  if (scheme_end == std::string_view::npos || url.find_first_of(":/?#@") != scheme_end) {
    return "(hidden)";
  }
  std::string_view host = url.substr(scheme_end + 3);
  const std::size_t end = host.find_first_of("/?#");
  const std::size_t at = host.rfind('@');
  // Either a password contains a slash, or a query contains an at sign.
  if (at != std::string_view::npos && at > end) return "(hidden)";
  host = host.substr(0, end);
  if (at != std::string_view::npos) host.remove_prefix(at + 1);
  return std::string(url.substr(0, scheme_end + 3)).append(host);
}

void CompareSubscription(EventScope& scope, std::string_view database, const std::string& policy,
                         const Subscription* was, const Subscription* is) {
  if (is == nullptr) {
    if (was != nullptr) scope.Add("subscription.drop", database, was->name, "on " + policy);
    return;
  }
  if (was != nullptr && *was == *is) return;
  std::string detail = "on " + policy + ", " + is->mode + " of";
  for (const std::string& url : is->destinations) {
    if (detail.size() > kEventTextBytesMax) break;
    detail += " " + DestinationHost(url);
  }
  scope.Add(was == nullptr ? "subscription.create" : "subscription.update", database, is->name,
            detail);
}

void CompareQuery(EventScope& scope, std::string_view database, const ContinuousQuery* was,
                  const ContinuousQuery* is) {
  if (is == nullptr) {
    if (was != nullptr) scope.Add("continuous-query.drop", database, was->name);
  } else if (was == nullptr) {
    scope.Add("continuous-query.create", database, is->name);
  } else if (was->query != is->query) {
    scope.Add("continuous-query.update", database, is->name);
  }
}

void ComparePolicy(EventScope& scope, std::string_view database, const RetentionPolicy* was,
                   const RetentionPolicy* is) {
  if (is == nullptr) {
    if (was != nullptr) scope.Add("policy.drop", database, was->name);
    return;
  }
  if (was == nullptr) {
    scope.Add("policy.create", database, is->name, PolicySettings(*is));
    return;
  }
  if (was->name != is->name) scope.Add("policy.rename", database, was->name, "to " + is->name);
  if (was->duration != is->duration || was->replica_n != is->replica_n ||
      was->shard_group_duration != is->shard_group_duration) {
    scope.Add("policy.update", database, is->name,
              PolicySettings(*is) + "; was " + PolicySettings(*was));
  }
}

void CompareDefault(EventScope& scope, const Database& was, const Database& is) {
  if (was.default_retention_policy != is.default_retention_policy) {
    scope.Add("policy.set-default", is.name, is.default_retention_policy);
  }
}

/// A new or dropped database is one event, whatever it contains.
void CompareExistence(EventScope& scope, const Database* was, const Database* is) {
  if (was != nullptr && is == nullptr) scope.Add("database.drop", was->name, was->name);
  if (was == nullptr && is != nullptr) {
    const RetentionPolicy* policy = FindRetentionPolicyOrDefault(*is, "");
    scope.Add("database.create", is->name, is->name,
              policy == nullptr ? "" : "policy " + policy->name + ": " + PolicySettings(*policy));
  }
}

/// Calls compare(old, new) if the database is in both states.
template <typename Compare>
void InDatabase(EventScope& scope, const std::string& name, const Compare& compare) {
  const Database* was = scope.before.public_state().databases.Find(name);
  const Database* is = scope.after.state.databases.Find(name);
  CompareExistence(scope, was, is);
  if (was != nullptr && is != nullptr) compare(*was, *is);
}

void DescribePolicy(EventScope& scope, const std::string& database, std::string_view name) {
  InDatabase(scope, database, [&](const Database& was, const Database& is) {
    ComparePolicy(scope, database, was.retention_policies.Find(name),
                  is.retention_policies.Find(name));
    CompareDefault(scope, was, is);
  });
}

void DescribeQuery(EventScope& scope, const std::string& database, const std::string& name) {
  InDatabase(scope, database, [&](const Database& was, const Database& is) {
    CompareQuery(scope, database, was.continuous_queries.Find(name),
                 is.continuous_queries.Find(name));
  });
}

template <typename SubscriptionCommand>
void DescribeSubscription(EventScope& scope, const SubscriptionCommand& command) {
  InDatabase(scope, command.database, [&](const Database& was, const Database& is) {
    const RetentionPolicy* old = FindRetentionPolicyOrDefault(was, command.retention_policy);
    const RetentionPolicy* now = FindRetentionPolicyOrDefault(is, command.retention_policy);
    if (old == nullptr || now == nullptr) return;
    CompareSubscription(scope, is.name, now->name, old->subscriptions.Find(command.name),
                        now->subscriptions.Find(command.name));
  });
}

void CompareContents(EventScope& scope, const Database& was, const Database& is) {
  ForEachPair(was.retention_policies, is.retention_policies,
              [&](const RetentionPolicy* old, const RetentionPolicy* now) {
                ComparePolicy(scope, is.name, old, now);
                if (old == nullptr || now == nullptr) return;
                ForEachPair(old->subscriptions, now->subscriptions,
                            [&](const Subscription* first, const Subscription* second) {
                              CompareSubscription(scope, is.name, now->name, first, second);
                            });
              });
  CompareDefault(scope, was, is);
  ForEachPair(was.continuous_queries, is.continuous_queries,
              [&](const ContinuousQuery* old, const ContinuousQuery* now) {
                CompareQuery(scope, is.name, old, now);
              });
}

}  // namespace

// On an existing database the command can still add a policy, which becomes the default.
void Describe(EventScope& scope, const CreateDatabase& command) {
  if (const Database* database = scope.after.state.databases.Find(command.name)) {
    DescribePolicy(scope, command.name, database->default_retention_policy);
  }
}

void Describe(EventScope& scope, const DropDatabase& command) {
  const auto& databases = scope.before.public_state().databases;
  if (scope.after.state.databases.size() < databases.size()) {
    scope.Add("database.drop", command.name, command.name);
  }
}

void Describe(EventScope& scope, const CreateRetentionPolicy& command) {
  DescribePolicy(scope, command.database, command.retention_policy.name);
}

void Describe(EventScope& scope, const DropRetentionPolicy& command) {
  DescribePolicy(scope, command.database, command.name);
}

void Describe(EventScope& scope, const SetDefaultRetentionPolicy& command) {
  DescribePolicy(scope, command.database, command.name);
}

void Describe(EventScope& scope, const UpdateRetentionPolicy& command) {
  InDatabase(scope, command.database, [&](const Database& was, const Database& is) {
    if (const auto place = ResolveRetentionPolicy(was, command.name)) {
      ComparePolicy(scope, is.name, was.retention_policies.Get(*place),
                    is.retention_policies.Get(*place));
    }
    CompareDefault(scope, was, is);
  });
}

void Describe(EventScope& scope, const CreateContinuousQuery& command) {
  DescribeQuery(scope, command.database, command.name);
}

void Describe(EventScope& scope, const DropContinuousQuery& command) {
  DescribeQuery(scope, command.database, command.name);
}

void Describe(EventScope& scope, const CreateSubscription& command) {
  DescribeSubscription(scope, command);
}

void Describe(EventScope& scope, const DropSubscription& command) {
  DescribeSubscription(scope, command);
}

void Describe(EventScope& scope, const SetData&) {
  bool has_other_shards = false;
  ForEachPair(scope.before.public_state().databases, scope.after.state.databases,
              [&](const Database* was, const Database* is) {
                CompareExistence(scope, was, is);
                if (was == nullptr || is == nullptr || IsBarrierDatabase(is->name)) return;
                CompareContents(scope, *was, *is);
                has_other_shards |=
                    was->retention_policies.digest() != is->retention_policies.digest();
              });
  DescribeAllUsers(scope);
  DescribeAllNodes(scope);
  std::string summary;
  for (const auto& [action, count] : scope.counts()) {
    summary += (summary.empty() ? "" : ", ") + std::to_string(count) + " " + std::string(action);
  }
  if (summary.empty() && has_other_shards) summary = "only shards changed";
  if (!summary.empty()) scope.Add("metadata.replace", "", "metadata", summary);
}

}  // namespace almanac::model
