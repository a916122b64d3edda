// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Views into one version of the metadata: each points to a part of the model.
//
// Layer: client.
#include "almanac/metadata.h"
#include "base/check.h"
#include "model/cluster.h"
#include "model/lookups.h"

namespace almanac {

std::string_view PrivilegeText(Privilege privilege) {
  switch (privilege) {
    case Privilege::kNone:
      return "NO PRIVILEGES";
    case Privilege::kRead:
      return "READ";
    case Privilege::kWrite:
      return "WRITE";
    case Privilege::kAll:
      return "ALL PRIVILEGES";
  }
  return "";
}

std::uint64_t NodeView::id() const { return node_->id.value(); }
std::string_view NodeView::http_address() const { return node_->http_address; }
std::string_view NodeView::tcp_address() const { return node_->tcp_address; }

std::size_t ShardView::owner_count() const { return owners_->size(); }
std::uint64_t ShardView::owner(std::size_t at) const {
  CHECK(at < owner_count());
  return (*owners_)[at].node_id.value();
}
bool ShardView::IsOwnedBy(std::uint64_t node_id) const {
  return owners_->Contains(NodeId(node_id));
}

std::uint64_t ShardGroupView::id() const { return group_->id.value(); }
UnixNanos ShardGroupView::start_time() const { return group_->start_time; }
UnixNanos ShardGroupView::end_time() const { return group_->end_time; }
std::optional<UnixNanos> ShardGroupView::deleted_at() const { return group_->deleted_at; }
std::optional<UnixNanos> ShardGroupView::truncated_at() const { return group_->truncated_at; }
bool ShardGroupView::Covers(UnixNanos time) const { return group_->Covers(time); }
std::size_t ShardGroupView::shard_count() const { return group_->shards.size(); }
ShardView ShardGroupView::shard(std::size_t at) const {
  const model::Shard& shard = group_->shards.at(at);
  return {shard.id.value(), &shard.owners};
}
ShardView ShardGroupView::ShardFor(std::uint64_t series_hash) const {
  return group_->shards.empty() ? ShardView() : shard(series_hash % group_->shards.size());
}

std::string_view SubscriptionView::name() const { return subscription_->name; }
std::string_view SubscriptionView::mode() const { return subscription_->mode; }
std::size_t SubscriptionView::destination_count() const {
  return subscription_->destinations.size();
}
std::string_view SubscriptionView::destination(std::size_t at) const {
  return subscription_->destinations.at(at);
}

std::string_view ContinuousQueryView::name() const { return query_->name; }
std::string_view ContinuousQueryView::query() const { return query_->query; }

std::string_view RetentionPolicyView::name() const { return policy_->name; }
std::chrono::nanoseconds RetentionPolicyView::duration() const {
  return std::chrono::nanoseconds(policy_->duration);
}
std::chrono::nanoseconds RetentionPolicyView::shard_group_duration() const {
  return std::chrono::nanoseconds(policy_->shard_group_duration);
}
std::uint32_t RetentionPolicyView::replica_n() const { return policy_->replica_n; }
std::size_t RetentionPolicyView::shard_group_count() const { return policy_->shard_groups.size(); }
ShardGroupView RetentionPolicyView::shard_group(std::size_t at) const {
  return ShardGroupView(policy_->shard_groups.at(at).get());
}
ShardGroupView RetentionPolicyView::ShardGroupAt(UnixNanos time) const {
  return ShardGroupView(model::FindGroupAt(policy_->shard_groups, time));
}
void RetentionPolicyView::ForEachShardGroupIn(UnixNanos min, UnixNanos max,
                                              Visitor<ShardGroupView> visit) const {
  model::ForEachGroupIn(policy_->shard_groups, min, max,
                        [&](const model::ShardGroup& group) { visit(ShardGroupView(&group)); });
}
SubscriptionView RetentionPolicyView::FindSubscription(std::string_view name) const {
  return SubscriptionView(policy_->subscriptions.Find(name));
}
void RetentionPolicyView::ForEachSubscription(Visitor<SubscriptionView> visit) const {
  policy_->subscriptions.ForEach(
      [&](const model::Subscription& subscription) { visit(SubscriptionView(&subscription)); });
}

std::string_view DatabaseView::name() const { return database_->name; }
std::string_view DatabaseView::default_retention_policy() const {
  return database_->default_retention_policy;
}
std::size_t DatabaseView::retention_policy_count() const {
  return database_->retention_policies.size();
}
RetentionPolicyView DatabaseView::FindRetentionPolicy(std::string_view name) const {
  return RetentionPolicyView(model::FindRetentionPolicyOrDefault(*database_, name));
}
void DatabaseView::ForEachRetentionPolicy(Visitor<RetentionPolicyView> visit) const {
  database_->retention_policies.ForEach(
      [&](const model::RetentionPolicy& policy) { visit(RetentionPolicyView(&policy)); });
}
ContinuousQueryView DatabaseView::FindContinuousQuery(std::string_view name) const {
  return ContinuousQueryView(database_->continuous_queries.Find(name));
}
void DatabaseView::ForEachContinuousQuery(Visitor<ContinuousQueryView> visit) const {
  database_->continuous_queries.ForEach(
      [&](const model::ContinuousQuery& query) { visit(ContinuousQueryView(&query)); });
}

std::string_view UserView::name() const { return user_->name; }
bool UserView::is_admin() const { return user_->admin; }
std::string_view UserView::hash() const { return user_->hash; }
Privilege UserView::PrivilegeOn(std::string_view database) const {
  const model::Grant* grant = user_->grants.Find(database);
  return grant != nullptr ? static_cast<Privilege>(grant->privilege) : Privilege::kNone;
}
std::size_t UserView::privilege_count() const { return user_->grants.size(); }
void UserView::ForEachPrivilege(Visitor<std::pair<std::string_view, Privilege>> visit) const {
  user_->grants.ForEach([&](const model::Grant& grant) {
    visit({grant.database, static_cast<Privilege>(grant.privilege)});
  });
}
bool UserView::May(Privilege privilege, std::string_view database) const {
  if (is_admin() || privilege == Privilege::kNone) return true;
  const Privilege stored = PrivilegeOn(database);
  return stored == privilege || stored == Privilege::kAll;
}

}  // namespace almanac
