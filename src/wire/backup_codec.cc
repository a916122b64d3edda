// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/backup_codec.h"

#include "wire/data_codec.h"

namespace almanac::wire {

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
  if (const auto user = FindUserWithoutHash(*state)) {
    return Fail(ErrorCode::kPrecondition,
                origin + " has no password hash for user \"" + *user +
                    "\"; read the metadata with the internal-shared-secret instead of a user's "
                    "password");
  }
  return state;
}

}  // namespace almanac::wire
