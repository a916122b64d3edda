// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// ApplyDelta of delta_codec.h.
//
// Layer: wire.
#include <algorithm>
#include <type_traits>
#include <utility>
#include <vector>

#include "wire/delta_codec.h"
#include "wire/schema/data_conversions.h"
#include "wire/schema/delta_layouts.h"

namespace almanac::wire {
namespace {

/// Edits the lists of a state, and notes which shard groups come and go. A function that returns
/// false has left the reason in the scope.
class DeltaDecoder {
 public:
  explicit DeltaDecoder(DecodeScope& scope) : scope_(scope) {}

  template <typename List>
  [[nodiscard]] bool ApplyEdits(const std::vector<EditMessage>& edits, List& list) {
    std::size_t at = 0;
    for (const EditMessage& edit : edits) {
      if (edit.keep > list.size() - at) return scope_.Fail("an edit starts beyond its list");
      at += edit.keep;
      if (edit.drop > list.size() - at) return scope_.Fail("an edit removes too many elements");
      for (std::uint64_t i = 0; i < edit.drop; ++i) Drop(list, at);
      if (const auto& change = edit.change) {
        if (at == list.size()) return scope_.Fail("an edit changes a missing element");
        if (!Change(list, at++, *change)) return false;
      }
      if (const auto& insert = edit.insert; insert && !Insert(list, at++, *insert)) return false;
    }
    return true;
  }

  /// The index of `databases`, which are the edited databases of the version that has `index`.
  [[nodiscard]] model::ShardIndex Reindexed(
      model::ShardIndex index, const model::NamedList<model::Database>& databases) const {
    if (removed_.empty() && added_.empty()) return index;
    // One pass is faster than many single changes.
    const bool is_large = removed_.size() + added_.size() > kFewGroups + index.size() / 16;
    if (is_large || !index.is_exact() || std::ranges::any_of(added_, RepeatsAnId)) {
      return model::ShardIndex::Build(databases);
    }
    // Removals first: a shard may have moved to another group.
    for (const model::ShardGroup* group : removed_) index.RemoveGroup(*group);
    for (const Added& added : added_) index.AddGroup(added.database, added.policy, *added.group);
    return index;
  }

 private:
  static constexpr std::size_t kFewGroups = 16;

  struct Added {
    const model::ShardGroup* group = nullptr;
    model::Ordinal database;
    model::Ordinal policy;
  };

  static bool RepeatsAnId(const Added& added) {
    std::vector<ShardId> ids;
    ids.reserve(added.group->shards.size());
    for (const model::Shard& shard : added.group->shards) ids.push_back(shard.id);
    std::ranges::sort(ids);
    return std::ranges::adjacent_find(ids) != ids.end();
  }

  void Drop(model::ShardGroups& groups, std::size_t at) {
    removed_.push_back(groups.at(at).get());
    groups.Erase(at);
  }
  bool Change(model::ShardGroups& groups, std::size_t at, std::string_view bytes) {
    model::ShardGroup group;
    if (!Read<ShardGroupMessage>(bytes, group)) return false;
    removed_.push_back(groups.at(at).get());
    groups.Set(at, Note(std::move(group)));
    return true;
  }
  bool Insert(model::ShardGroups& groups, std::size_t at, std::string_view bytes) {
    model::ShardGroup group;
    if (!Read<ShardGroupMessage>(bytes, group)) return false;
    groups.Insert(at, Note(std::move(group)));
    return true;
  }
  model::Ref<model::ShardGroup> Note(model::ShardGroup group) {
    model::Ref<model::ShardGroup> ref(std::move(group));
    added_.push_back({ref.get(), {}, {}});
    return ref;
  }

  template <typename T, typename Traits>
  void Drop(model::NamedList<T, Traits>& list, std::size_t at) {
    const auto& entry = list.elements().at(at);
    Forget(*entry.value);
    list.Erase(entry.key);
  }
  template <typename T, typename Traits>
  bool Change(model::NamedList<T, Traits>& list, std::size_t at, std::string_view bytes) {
    const std::size_t first_added = added_.size();
    const model::Ordinal ordinal = list.elements().at(at).key;
    T value = *list.elements().at(at).value;
    if (!Patch(bytes, value)) return false;
    list.Replace(ordinal, std::move(value));
    Place<T>(first_added, ordinal);
    return true;
  }
  template <typename T, typename Traits>
  bool Insert(model::NamedList<T, Traits>& list, std::size_t at, std::string_view bytes) {
    if (at != list.size()) return scope_.Fail("an edit inserts before the end of a named list");
    const std::size_t first_added = added_.size();
    T value;
    if (!Patch(bytes, value)) return false;
    Place<T>(first_added, list.Append(std::move(value)));
    return true;
  }

  /// Records that the groups added since `first` are in the database or policy `ordinal`.
  template <typename T>
  void Place(std::size_t first, model::Ordinal ordinal) {
    for (std::size_t i = first; i < added_.size(); ++i) {
      (std::is_same_v<T, model::Database> ? added_[i].database : added_[i].policy) = ordinal;
    }
  }

  /// Notes the groups that go with a removed element.
  template <typename T>
  void Forget([[maybe_unused]] const T& value) {
    if constexpr (std::is_same_v<T, model::Database>) {
      value.retention_policies.ForEach([this](const auto& policy) { this->Forget(policy); });
    } else if constexpr (std::is_same_v<T, model::RetentionPolicy>) {
      value.shard_groups.ForEach([this](const auto& group) { removed_.push_back(group.get()); });
    }
  }

  template <typename M>
  bool Decode(std::string_view bytes, M& message) {
    return scope_.Charge(Value<M>::kBytes) && DecodeMessage(bytes, scope_, &message);
  }
  template <typename M, typename T>
  bool Read(std::string_view bytes, T& value) {
    M message;
    if (!Decode(bytes, message)) return false;
    value = ToModel(std::move(message));
    return true;
  }

  bool Patch(std::string_view bytes, model::Subscription& subscription) {
    subscription = {};
    return Decode(bytes, subscription);
  }
  bool Patch(std::string_view bytes, model::ContinuousQuery& query) {
    query = {};
    return Decode(bytes, query);
  }
  bool Patch(std::string_view bytes, model::User& user) { return Read<UserMessage>(bytes, user); }

  bool Patch(std::string_view bytes, model::RetentionPolicy& policy) {
    PatchMessage patch;
    model::RetentionPolicy next;
    if (!Decode(bytes, patch) || !Read<RetentionPolicyMessage>(patch.head, next)) return false;
    next.shard_groups = policy.shard_groups;
    next.subscriptions = policy.subscriptions;
    policy = std::move(next);
    return ApplyEdits(patch.children, policy.shard_groups) &&
           ApplyEdits(patch.attachments, policy.subscriptions);
  }
  bool Patch(std::string_view bytes, model::Database& database) {
    PatchMessage patch;
    model::Database next;
    if (!Decode(bytes, patch) || !Read<DatabaseMessage>(patch.head, next)) return false;
    next.retention_policies = database.retention_policies;
    next.continuous_queries = database.continuous_queries;
    database = std::move(next);
    return ApplyEdits(patch.children, database.retention_policies) &&
           ApplyEdits(patch.attachments, database.continuous_queries);
  }

  DecodeScope& scope_;
  /// Edits only move forward, so these live in the base, and those of `added_` in the result.
  std::vector<const model::ShardGroup*> removed_;
  std::vector<Added> added_;
};

}  // namespace

Result<std::shared_ptr<const model::Cluster>> ApplyDelta(const model::Cluster& base,
                                                         std::string_view delta,
                                                         const model::GroupId& group) {
  const auto corrupt = [](const std::string& why) {
    return Fail(ErrorCode::kCorrupt, "metadata delta: " + why);
  };
  if (delta.size() > kDeltaBytesMax) return corrupt("larger than the limit");
  DecodeScope scope;
  DeltaMessage message;
  DataMessage head;
  if (!DecodeMessage(delta, scope, &message) || !DecodeMessage(message.head, scope, &head)) {
    return corrupt(scope.path + scope.error);
  }
  if (message.base_digest != base.public_digest().value) return corrupt("made for another version");
  const model::PublicState& before = base.public_state();
  model::PublicState state = ToModel(std::move(head));
  if (message.keeps_meta_nodes) state.meta_nodes = before.meta_nodes;
  if (message.keeps_data_nodes) state.data_nodes = before.data_nodes;
  state.databases = before.databases;
  state.users = before.users;
  DeltaDecoder decoder(scope);
  if (!decoder.ApplyEdits(message.databases, state.databases) ||
      !decoder.ApplyEdits(message.users, state.users)) {
    return corrupt(scope.path + scope.error);
  }
  model::ShardIndex index = decoder.Reindexed(base.shard_index(), state.databases);
  model::PrivateState internal;
  internal.group_id = group;
  auto next = std::make_shared<const model::Cluster>(std::move(state), std::move(internal),
                                                     std::move(index));
  if (next->public_digest().value != message.digest || next->index() != message.index) {
    return corrupt("the result does not have the stated digest");
  }
  return next;
}

}  // namespace almanac::wire
