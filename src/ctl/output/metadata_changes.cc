// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/output/metadata_changes.h"

#include <functional>
#include <map>
#include <utility>

#include "base/go/go_duration.h"
#include "base/go/go_time.h"
#include "http/url_credentials.h"
#include "model/jobs/barrier_database.h"

namespace almanac::ctl {
namespace {

using Changes = std::vector<MetadataChange>;

std::string Arrow(const std::string& before, const std::string& after) {
  return before + " -> " + after;
}

/// Collects "what before -> after", of what differs.
class Details {
 public:
  Details& Compare(const char* what, const std::string& before, const std::string& after) {
    return before == after ? *this : Add(std::string(what) + " " + Arrow(before, after));
  }
  Details& Add(const std::string& text) {
    text_ += (text_.empty() ? "" : ", ") + text;
    return *this;
  }
  [[nodiscard]] const std::string& text() const { return text_; }

 private:
  std::string text_;
};

/// How the elements of one kind of list are talked about.
template <typename T>
struct Words {
  const char* kind;
  std::string prefix;  ///< Of their names.
  std::function<std::string(const T&)> describe;
  std::function<std::string(const T& before, const T& after)> compare;  ///< Empty: the same.
};

/// What came, went and changed; `both` is called for what is in both.
template <typename Key, typename T>
void Compare(const std::map<Key, const T*>& before, const std::map<Key, const T*>& after,
             const Words<T>& words, Changes* changes,
             const std::function<void(const T*, const T&)>& within = {}) {
  const auto name = [&](const Key& key) {
    if constexpr (std::is_same_v<Key, std::string>) {
      return words.prefix + key;
    } else {
      return words.prefix + std::to_string(key);
    }
  };
  for (const auto& [key, old] : before) {
    if (!after.contains(key)) changes->push_back({words.kind, name(key), "dropped"});
  }
  for (const auto& [key, now] : after) {
    const auto old = before.find(key);
    if (old == before.end()) {
      changes->push_back({words.kind, name(key), "added", words.describe(*now)});
    } else if (std::string detail = words.compare(*old->second, *now); !detail.empty()) {
      changes->push_back({words.kind, name(key), "changed", std::move(detail)});
    }
    if (within) within(old == before.end() ? nullptr : old->second, *now);
  }
}

template <typename List>
auto ByName(const List& list) {
  using T = std::remove_cvref_t<decltype(*list.Find(""))>;
  std::map<std::string, const T*> out;
  // Of equal names the first counts, as everywhere.
  list.ForEach([&](const T& value) { out.emplace(value.name, &value); });
  return out;
}

/// Shard jobs create and drop barrier databases many times.
std::map<std::string, const model::Database*> WithoutBarriers(const model::PublicState& state) {
  auto databases = ByName(state.databases);
  std::erase_if(databases, [](const auto& entry) { return model::IsBarrier(*entry.second); });
  return databases;
}

std::map<std::uint64_t, const model::Node*> ById(const model::NodeList& list) {
  std::map<std::uint64_t, const model::Node*> out;
  for (const model::Node& node : list.nodes) out.emplace(node.id.value(), &node);
  return out;
}

void CompareNodes(const char* kind, const model::NodeList& before, const model::NodeList& after,
                  Changes* changes) {
  Compare<std::uint64_t, model::Node>(ById(before), ById(after),
                                      {kind, "",
                                       [](const model::Node& node) {
                                         return "http " + node.http_address + ", tcp " +
                                                node.tcp_address;
                                       },
                                       [](const model::Node& old, const model::Node& now) {
                                         return Details()
                                             .Compare("http", old.http_address, now.http_address)
                                             .Compare("tcp", old.tcp_address, now.tcp_address)
                                             .text();
                                       }},
                                      changes);
}

std::string TimeText(model::UnixNanos time) { return FormatGoTime(WallTime{time}); }

std::string SpanText(std::int64_t nanos) {
  return nanos == 0 ? "infinite" : FormatGoDuration(Duration(nanos));
}

std::string OwnersText(const model::Shard& shard) {
  std::string out;
  for (const model::ShardOwner& owner : shard.owners) {
    out += (out.empty() ? "" : " ") + std::to_string(owner.node_id.value());
  }
  return "[" + out + "]";
}

std::string DescribeGroup(const model::ShardGroup& group) {
  Details details;
  details.Add(TimeText(group.start_time) + " to " + TimeText(group.end_time));
  for (const model::Shard& shard : group.shards) {
    details.Add("shard " + std::to_string(shard.id.value()) + " on " + OwnersText(shard));
  }
  return details.text();
}

std::string CompareGroups(const model::ShardGroup& old, const model::ShardGroup& now) {
  Details details;
  if (!old.deleted_at && now.deleted_at) details.Add("deleted");
  if (now.truncated_at && old.truncated_at != now.truncated_at) {
    details.Add("truncated at " + TimeText(*now.truncated_at));
  }
  std::map<std::uint64_t, const model::Shard*> before;
  for (const model::Shard& shard : old.shards) before.emplace(shard.id.value(), &shard);
  for (const model::Shard& shard : now.shards) {
    const std::string name = "shard " + std::to_string(shard.id.value());
    const auto found = before.find(shard.id.value());
    if (found == before.end()) {
      details.Add(name + " on " + OwnersText(shard));
      continue;
    }
    details.Compare((name + " on").c_str(), OwnersText(*found->second), OwnersText(shard));
    before.erase(found);
  }
  for (const auto& [id, shard] : before) details.Add("shard " + std::to_string(id) + " dropped");
  return details.text();
}

std::map<std::uint64_t, const model::ShardGroup*> ById(const model::ShardGroups& groups) {
  std::map<std::uint64_t, const model::ShardGroup*> out;
  groups.ForEach([&](const auto& group) { out.emplace(group->id.value(), &*group); });
  return out;
}

std::string DestinationsText(const model::Subscription& subscription) {
  std::string out;
  for (const std::string& url : subscription.destinations) {
    out += (out.empty() ? "" : " ") + http::HideCredentials(url);
  }
  return "[" + out + "]";
}

void ComparePolicy(const std::string& name, const model::RetentionPolicy* old,
                   const model::RetentionPolicy& now, Changes* changes) {
  static const model::RetentionPolicy kNothing;
  if (old == nullptr) old = &kNothing;
  Compare<std::uint64_t, model::ShardGroup>(
      ById(old->shard_groups), ById(now.shard_groups),
      {"shard group", name + "#", DescribeGroup, CompareGroups}, changes);
  Compare<std::string, model::Subscription>(
      ByName(old->subscriptions), ByName(now.subscriptions),
      {"subscription", name + ".",
       [](const model::Subscription& it) { return it.mode + " " + DestinationsText(it); },
       [](const model::Subscription& was, const model::Subscription& is) {
         Details details;
         details.Compare("mode", was.mode, is.mode)
             .Compare("destinations", DestinationsText(was), DestinationsText(is));
         if (details.text().empty() && was.destinations != is.destinations) {
           details.Add("credentials of destinations");
         }
         return details.text();
       }},
      changes);
}

std::string DescribePolicy(const model::RetentionPolicy& policy) {
  return "duration " + SpanText(policy.duration) + ", shard groups of " +
         SpanText(policy.shard_group_duration) + ", replicas " + std::to_string(policy.replica_n);
}

void CompareDatabase(const std::string& name, const model::Database* old,
                     const model::Database& now, Changes* changes) {
  static const model::Database kNothing;
  if (old == nullptr) old = &kNothing;
  Compare<std::string, model::RetentionPolicy>(
      ByName(old->retention_policies), ByName(now.retention_policies),
      {"policy", name + ".", DescribePolicy,
       [](const model::RetentionPolicy& was, const model::RetentionPolicy& is) {
         return Details()
             .Compare("duration", SpanText(was.duration), SpanText(is.duration))
             .Compare("shard groups of", SpanText(was.shard_group_duration),
                      SpanText(is.shard_group_duration))
             .Compare("replicas", std::to_string(was.replica_n), std::to_string(is.replica_n))
             .text();
       }},
      changes, [&](const model::RetentionPolicy* was, const model::RetentionPolicy& is) {
        ComparePolicy(name + "." + is.name, was, is, changes);
      });
  Compare<std::string, model::ContinuousQuery>(
      ByName(old->continuous_queries), ByName(now.continuous_queries),
      {"continuous query", name + ".", [](const model::ContinuousQuery& it) { return it.query; },
       [](const model::ContinuousQuery& was, const model::ContinuousQuery& is) {
         return Details().Compare("query", was.query, is.query).text();
       }},
      changes);
}

std::string GrantText(const model::Grant* grant) {
  if (grant == nullptr) return "nothing";
  switch (grant->privilege) {
    case 0:
      return "nothing";
    case 1:
      return "READ";
    case 2:
      return "WRITE";
    case 3:
      return "ALL";
    default:
      return std::to_string(grant->privilege);
  }
}

std::string CompareUsers(const model::User& old, const model::User& now) {
  Details details;
  if (old.admin != now.admin) details.Add(now.admin ? "is now an admin" : "is no longer an admin");
  if (old.hash != now.hash) details.Add("password changed");
  std::map<std::string, std::pair<const model::Grant*, const model::Grant*>> grants;
  old.grants.ForEach([&](const model::Grant& grant) { grants[grant.database].first = &grant; });
  now.grants.ForEach([&](const model::Grant& grant) { grants[grant.database].second = &grant; });
  for (const auto& [database, pair] : grants) {
    details.Compare(("on " + database).c_str(), GrantText(pair.first), GrantText(pair.second));
  }
  return details.text();
}

}  // namespace

std::vector<MetadataChange> ChangesBetween(const model::PublicState& before,
                                           const model::PublicState& after) {
  Changes changes;
  CompareNodes("meta node", *before.meta_nodes, *after.meta_nodes, &changes);
  CompareNodes("data node", *before.data_nodes, *after.data_nodes, &changes);
  Compare<std::string, model::Database>(
      WithoutBarriers(before), WithoutBarriers(after),
      {"database", "", [](const model::Database&) { return std::string(); },
       [](const model::Database& was, const model::Database& is) {
         return Details()
             .Compare("default policy", was.default_retention_policy, is.default_retention_policy)
             .text();
       }},
      &changes, [&](const model::Database* was, const model::Database& is) {
        CompareDatabase(is.name, was, is, &changes);
      });
  Compare<std::string, model::User>(
      ByName(before.users), ByName(after.users),
      {"user", "", [](const model::User& user) { return std::string(user.admin ? "admin" : ""); },
       CompareUsers},
      &changes);
  return changes;
}

}  // namespace almanac::ctl
