// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/recovery.h"

#include <algorithm>
#include <limits>
#include <utility>

#include <boost/json.hpp>

#include "base/check.h"
#include "base/text/valid_utf8.h"
#include "model/conditions/gaps.h"

namespace almanac::store {
namespace {

namespace json = boost::json;

constexpr std::uint64_t kMarkFormat = 1;
constexpr std::uint64_t kMarkBytesMax = 4096;

std::optional<std::uint64_t> Number(const json::object& object, std::string_view key) {
  const json::value* value = object.if_contains(key);
  if (value == nullptr) return std::nullopt;
  boost::system::error_code error;
  const auto number = value->to_number<std::uint64_t>(error);
  return error ? std::nullopt : std::optional(number);
}

/// `id`, kRecoveryGap further, but never by more than half of what is left above it: it does not
/// wrap, and there are ids to hand out afterwards.
template <typename Id>
Id BeyondTheGap(Id id) {
  constexpr auto kMost = std::numeric_limits<std::uint64_t>::max();
  return Id(id.value() + std::min(kRecoveryGap, (kMost - id.value()) / 2));
}

std::optional<Recovery> Parse(const std::string& text) {
  boost::system::error_code error;
  const json::value value = json::parse(text, error);
  if (error || !value.is_object()) return std::nullopt;
  const json::object& object = value.get_object();
  const auto index = Number(object, "log_index");
  const auto term = Number(object, "term");
  const json::value* group_text = object.if_contains("group_id");
  if (Number(object, "format") != kMarkFormat || !index || !term || group_text == nullptr ||
      !group_text->is_string()) {
    return std::nullopt;
  }
  const auto group = model::ParseGroupId(std::string_view(group_text->get_string()));
  if (!group) return std::nullopt;
  return Recovery{*group, LogIndex(*index), Term(*term)};
}

}  // namespace

std::vector<model::Member> OtherMembers(const model::Cluster& cluster, RaftId self) {
  std::vector<model::Member> out;
  for (const model::Member& member : cluster.private_state().members->members) {
    if (member.raft_id != self) out.push_back(member);
  }
  return out;
}

std::shared_ptr<const model::Cluster> RecoveredCluster(const model::Cluster& cluster, RaftId self,
                                                       const model::GroupId& group) {
  const auto dropped = OtherMembers(cluster, self);
  model::PublicState state = cluster.public_state();
  state.index = BeyondTheGap(state.index);
  // What the lost members gave out and nobody here knows of must not be given out again: data
  // nodes may have files under such an id.
  state.max_node_id = BeyondTheGap(state.max_node_id);
  state.max_shard_group_id = BeyondTheGap(state.max_shard_group_id);
  state.max_shard_id = BeyondTheGap(state.max_shard_id);
  model::NodeList nodes = *state.meta_nodes;
  std::erase_if(nodes.nodes, [&](const model::Node& node) {
    return std::ranges::any_of(dropped, [&](const model::Member& member) {
      return member.http_address == node.http_address || member.raft_address == node.tcp_address;
    });
  });
  state.meta_nodes = model::Ref<model::NodeList>(std::move(nodes));

  model::PrivateState internal = cluster.private_state();
  internal.group_id = group;
  model::MemberList members = *internal.members;
  std::erase_if(members.members,
                [self](const model::Member& member) { return member.raft_id != self; });
  CHECK(members.members.size() == 1, "the node being recovered is not a recorded member");
  internal.members = model::Ref<model::MemberList>(std::move(members));
  internal.removals = model::Ref<model::RemovalJobs>();
  model::ForgetNotedPorts(internal);
  return std::make_shared<const model::Cluster>(std::move(state), std::move(internal),
                                                cluster.shard_index());
}

Result<std::optional<Recovery>> RecoveryFile::Load() const {
  const std::string path = JoinPath(directory_, kName);
  const auto text = ReadFile(files_, path, kMarkBytesMax);
  if (!text) {
    if (text.error().code == ErrorCode::kNotFound) return std::optional<Recovery>();
    return std::unexpected(text.error());
  }
  const auto recovery = Parse(*text);
  if (!recovery) {
    return Fail(ErrorCode::kCorrupt,
                path +
                    " is corrupt, or a newer version wrote it; restore the meta directory from the "
                    "copy that was made before the recovery");
  }
  return std::optional(*recovery);
}

Status RecoveryFile::Save(const Recovery& recovery) {
  const json::object out = {{"format", kMarkFormat},
                            {"group_id", model::GroupIdText(recovery.group)},
                            {"log_index", recovery.index.value()},
                            {"term", recovery.term.value()}};
  return ReplaceFile(files_, directory_, kName, ValidUtf8(json::serialize(out)) + "\n");
}

Status RecoveryFile::Remove() {
  const Status removed = files_.RemoveFile(JoinPath(directory_, kName));
  if (!removed && removed.error().code != ErrorCode::kNotFound) return removed;
  return files_.SyncDirectory(directory_);
}

}  // namespace almanac::store
