// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/backup/accepted_losses.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "backup/directory.h"
#include "backup/history.h"
#include "backup/plan.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "ctl/backup/metadata.h"
#include "http/json_fields.h"
#include "model/lookups.h"
#include "wire/portable_backup.h"

namespace almanac::ctl {
namespace {

/// Twice the pages that the history of events can fill.
constexpr int kEventPagesMax = 20;
/// Keeps the head of a manifest far below backup::kManifestPieceBytesMax.
constexpr std::size_t kShardsPerEarlierBackupMax = 5000;

/// What the events since the previous backup say about losses.
struct LossEvents {
  WallTime until;
  std::set<ShardId> given_up{};
  bool has_unnamed_shards = false;  ///< A command gave up more shards than its events name.
  bool has_removal = false;
  bool has_job = false;
  std::set<std::string> down{};  ///< The TCP addresses of the nodes that have not returned.

  void Add(const boost::json::object& event) {
    const std::string action = http::JsonText(event, "action");
    const std::string object = http::JsonText(event, "object");
    const auto time = ParseGoTime(http::JsonText(event, "time")).value_or(std::nullopt);
    until = std::max(until, time.value_or(until));
    if (action == "shard.give-up") {
      const auto id = ParseUnsigned(object);
      if (id) given_up.emplace(*id);
      has_unnamed_shards = has_unnamed_shards || !id;
    }
    if (action == "data-node.down") down.insert(object);
    if (action == "data-node.up") down.erase(object);
    has_removal = has_removal || action == "data-node.remove";
    has_job = has_job || action == "job.end";
  }
};

std::optional<LossEvents> ReadLossEvents(Invocation& invocation, const CurrentMetadata& metadata,
                                         WallTime after) {
  LossEvents events{after};
  const std::string query =
      "/events?limit=1000&since=" + FormatGoTime(WallTime{ClampedSum(after.unix_nanos, 1)});
  std::uint64_t next = 0;
  for (int i = 0; i < kEventPagesMax; ++i) {
    const auto page = ReadRecord(invocation, metadata, query + "&after=" + std::to_string(next),
                                 "cannot read the events, so an accepted loss may go unnoticed");
    if (!page) return std::nullopt;
    for (const boost::json::object& event : http::JsonObjects(*page, "events")) events.Add(event);
    if (!http::JsonFlag(*page, "more")) break;
    next = http::JsonNumber(*page, "next");
  }
  return events;
}

/// A forced removal gives up the node's only copies without an event for each. So this adds the
/// shards whose owners in the previous backup have all been removed, unless a job may have moved
/// them from a running node.
Status AddShardsOfRemovedNodes(const backup::Repository& repository, const model::PublicState& live,
                               const LossEvents& events, std::set<ShardId>* lost) {
  const backup::Manifest& previous = repository.previous_head();
  const auto saved =
      backup::ReadMetaFile(repository.store(), previous.meta).and_then([&](const auto& bytes) {
        return wire::DecodePortableBackup(bytes, previous.meta.file_name);
      });
  if (!saved) {
    return backup::IsStoreFailure(saved.error()) ? std::unexpected(saved.error()) : Status();
  }
  const auto is_removed = [&](NodeId node) { return model::FindDataNode(live, node) == nullptr; };
  const auto was_down = [&](NodeId id) {
    const model::Node* const node = model::FindDataNode(saved->state, id);
    return node != nullptr && events.down.contains(node->tcp_address);
  };
  for (const backup::ShardWork& shard : backup::SelectShards(saved->state, previous.selection)) {
    if (!std::ranges::all_of(shard.owners, is_removed)) continue;
    if (!events.has_job || previous.doubts.contains(shard.path.id) ||
        std::ranges::any_of(shard.owners, was_down)) {
      lost->insert(shard.path.id);
    }
  }
  return {};
}

}  // namespace

Status RecordAcceptedLosses(Invocation& invocation, const CurrentMetadata& metadata,
                            const backup::Repository& repository, const BackedUpShards& shards,
                            backup::Manifest* manifest) {
  const backup::Manifest& previous = repository.previous_head();
  manifest->events_until = previous.events_until != WallTime()
                               ? previous.events_until
                               : backup::TimeInFileName(previous.name).value_or(WallTime());
  std::set<ShardId> lost = shards.given_up;
  // The record can outlast the first backup with later points. A further loss has its own event.
  for (const auto& [name, ids] : previous.earlier_points) {
    for (const ShardId id : ids) lost.erase(id);
  }
  if (const auto events = ReadLossEvents(invocation, metadata, manifest->events_until)) {
    manifest->events_until = events->until;
    const std::set<ShardId>& named = events->has_unnamed_shards ? shards.all : events->given_up;
    lost.insert(named.begin(), named.end());
    // If a node was removed during the previous backup, that one has read the event, and has
    // doubts.
    if (!previous.name.empty() && (events->has_removal || !previous.doubts.empty())) {
      Status added = AddShardsOfRemovedNodes(repository, metadata.state, *events, &lost);
      if (!added) return added;
    }
  } else {
    manifest->may_miss_loss = true;
  }
  auto found = backup::FindEarlierPoints(repository.store(), repository.backups(), *manifest, lost);
  if (!found) return std::unexpected(found.error());
  for (const auto& [name, ids] : previous.earlier_points) {
    (*found)[name].insert(ids.begin(), ids.end());
  }
  for (auto& [name, ids] : *found) {
    std::erase_if(ids, [&](ShardId id) { return !shards.all.contains(id); });
    while (ids.size() > kShardsPerEarlierBackupMax) ids.erase(ids.begin());
    if (ids.empty() || !std::ranges::binary_search(repository.backups(), name)) continue;
    manifest->earlier_points[name] = std::move(ids);
  }
  return {};
}

}  // namespace almanac::ctl
