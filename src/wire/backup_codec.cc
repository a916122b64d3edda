// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/backup_codec.h"

#include <set>

#include "wire/data_codec.h"

namespace almanac::wire {
namespace {

/// The first id or name that occurs twice, such as "data node 4"; empty if there is none. Protocol
/// Buffers decode concatenated files as one message with the lists of both.
std::string FindDuplicateInBackup(const model::PublicState& state) {
  std::set<std::string> seen;
  std::string duplicate;
  const auto note = [&](const std::string& object) {
    if (!seen.insert(object).second && duplicate.empty()) duplicate = object;
  };
  state.databases.ForEach([&](const model::Database& database) {
    note("database \"" + database.name + "\"");
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        note("shard group " + std::to_string(group->id.value()));
        for (const model::Shard& shard : group->shards) {
          note("shard " + std::to_string(shard.id.value()));
        }
      });
    });
  });
  state.users.ForEach([&](const model::User& user) { note("user \"" + user.name + "\""); });
  for (const model::Node& node : state.data_nodes->nodes) {
    note("data node " + std::to_string(node.id.value()));
  }
  for (const model::Node& node : state.meta_nodes->nodes) {
    note("meta node " + std::to_string(node.id.value()));
  }
  return duplicate;
}

}  // namespace

std::optional<std::string> FindUserWithoutHash(const model::PublicState& state) {
  std::optional<std::string> name;
  state.users.ForEach([&](const model::User& user) {
    if (user.hash.empty()) name = user.name;
  });
  return name;
}

Result<model::PublicState> DecodeBackup(std::string_view bytes, const std::string& origin) {
  auto state = DecodeData(bytes);
  if (!state) {
    return Fail(ErrorCode::kInvalid, origin + " does not contain cluster metadata, or is " +
                                         "truncated (" + state.error().message + ")");
  }
  if (state->databases.empty() && state->data_nodes->nodes.empty() && state->users.empty()) {
    return Fail(ErrorCode::kPrecondition, origin + " holds no database, user or data node");
  }
  // The format has no length and no end mark, but the meta nodes come last and are never loaded.
  // Only a standalone InfluxDB has none, and it has never assigned a node id.
  if (state->meta_nodes->nodes.empty() && state->max_node_id != NodeId()) {
    return Fail(ErrorCode::kInvalid, origin +
                                         " is truncated: it ends before the list of meta nodes; "
                                         "copy it again, or use another backup");
  }
  if (const std::string duplicate = FindDuplicateInBackup(*state); !duplicate.empty()) {
    return Fail(ErrorCode::kInvalid, origin + " lists " + duplicate +
                                         " twice, so it is corrupt or several backups joined "
                                         "together; use a single, unchanged backup");
  }
  if (const auto user = FindUserWithoutHash(*state)) {
    return Fail(ErrorCode::kPrecondition,
                origin + " has no password hash for user \"" + *user +
                    "\"; read the metadata with the internal-shared-secret instead of a user's "
                    "password");
  }
  return state;
}

}  // namespace almanac::wire
