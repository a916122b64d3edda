// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/backup/metadata.h"

#include <map>
#include <memory>
#include <optional>

#include <boost/json.hpp>

#include "backup/plan.h"
#include "http/json_fields.h"
#include "wire/backup_codec.h"

namespace almanac::ctl {

std::expected<CurrentMetadata, CommandError> FetchMetadata(Invocation& invocation) {
  auto current = ReadCurrentMetadata(invocation);
  const std::string as_cluster = "a backup needs the cluster token: " +
                                 invocation.RunHereAs(kByClusterToken, invocation.command_line());
  if (!current) {
    if (current.error().status == 401 || current.error().status == 403) {
      current.error().next = as_cluster;
    }
    return current;
  }
  if (const auto user = wire::FindUserWithoutHash(current->state)) {
    return std::unexpected(
        CommandError{false, current->server + " sent no password hash for user \"" + *user + "\"",
                     as_cluster + "; if you used it, set this user's password again"});
  }
  const auto extras = ReadBackupExtras(invocation, *current);
  if (!extras) return std::unexpected(extras.error());
  // The extras, the state that only Almanac has, go first. Truncation of the file can be detected
  // only if it cuts into the metadata, which must therefore be last.
  current->bytes.insert(0, *extras);
  if (!current->is_confirmed) {
    invocation.Warn(current->server + " knows no leader, so its metadata may be out of date");
  }
  return current;
}

// Outdated metadata could lack a shard, which the backup would then omit without reporting it.
std::expected<CurrentMetadata, CommandError> FetchMetadataForPointsBackup(
    Invocation& invocation, const backup::Selection& selection) {
  auto metadata = FetchMetadata(invocation);
  if (!metadata) return metadata;
  if (!metadata->is_confirmed) {
    return OperationError(
        "a backup of points needs current metadata; retry when there is a leader");
  }
  if (const Status known = backup::CheckSelection(metadata->state, selection); !known) {
    return std::unexpected(
        CommandError{false, known.error().message, "see " + invocation.RunHere("show-shards")});
  }
  return metadata;
}

std::optional<boost::json::object> ReadRecord(Invocation& invocation,
                                              const CurrentMetadata& metadata,
                                              const std::string& path, const std::string& harm) {
  if (!metadata.is_almanac) return boost::json::object();
  const Answer body = invocation.Get(metadata.address(), path);
  if (!body) {
    invocation.Warn(harm + ": " + body.error().message);
    return std::nullopt;
  }
  boost::json::parse_options options;
  options.allow_invalid_utf8 = true;
  boost::json::error_code error;
  const boost::json::value record = boost::json::parse(*body, error, {}, options);
  if (record.is_object()) return record.get_object();
  invocation.Warn(harm + ": the response is not a JSON object");
  return std::nullopt;
}

datanode::Witness::Histories ReadFileHistories(Invocation& invocation,
                                               const CurrentMetadata& metadata) {
  const auto health = ReadRecord(
      invocation, metadata, "/shard-health?files=true",
      "cannot ask which copies have files, so one that opened without them may pass for whole");
  auto known = std::make_shared<std::map<std::pair<std::string, ShardId>, datanode::FileHistory>>();
  const boost::json::value* nodes = health ? health->if_contains("files") : nullptr;
  for (const boost::json::value& each :
       nodes != nullptr && nodes->is_array() ? nodes->get_array() : boost::json::array()) {
    if (!each.is_object()) continue;
    const boost::json::object& node = each.get_object();
    const std::string address = http::JsonText(node, "address");
    const auto started = static_cast<std::int64_t>(http::JsonNumber(node, "started"));
    for (const std::uint64_t id : http::JsonNumbers(node, "flushed")) {
      (*known)[{address, ShardId(id)}] = {started, true};
    }
    for (const std::uint64_t id : http::JsonNumbers(node, "unloaded")) {
      (*known)[{address, ShardId(id)}].is_unloaded = true;
    }
  }
  return [known](const std::string& address, ShardId shard) {
    const auto found = known->find({address, shard});
    return found == known->end() ? datanode::FileHistory() : found->second;
  };
}

LostShardList ReadLostShards(Invocation& invocation, const CurrentMetadata& metadata) {
  auto health =
      ReadRecord(invocation, metadata, "/shard-health?losses=true",
                 "cannot ask the leader for lost shards, so a recent loss may go unnoticed");
  LostShardList lost{.is_current = health.has_value()};
  if (!health) {
    health = ReadRecord(invocation, metadata, "/shard-health",
                        "cannot ask for lost shards, so one may pass for never written");
  }
  if (!health) return lost;
  for (const std::uint64_t id : http::JsonNumbers(*health, "lost")) lost.shards.emplace(id);
  for (const std::uint64_t id : http::JsonNumbers(*health, "given-up")) lost.given_up.emplace(id);
  return lost;
}

}  // namespace almanac::ctl
