// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/deletes/plan.h"

#include <algorithm>
#include <chrono>
#include <format>
#include <utility>

#include "base/go/go_time.h"
#include "base/os/socket.h"
#include "base/text/lists.h"
#include "model/conditions/gaps.h"
#include "model/jobs/copy_records.h"
#include "model/lookups.h"

namespace almanac::supervisor::deletes {
namespace {

/// No fill takes a point that a delete may have named, so the delete waits this long for one.
constexpr std::chrono::minutes kLastMinutePatience{10};
/// A gateway repeats its request several times a second.
constexpr std::chrono::seconds kFreshListing{1};

bool MayHoldWrites(const DataNodeReport& absent, const std::vector<ShardId>& shards) {
  const auto is_meant = [&](const auto& queue) {
    return std::ranges::binary_search(shards, queue.second);
  };
  return !absent.is_in_maintenance || !absent.activity ||
         std::ranges::any_of(absent.activity->pending, is_meant) ||
         std::ranges::any_of(absent.activity->untried, is_meant);
}

}  // namespace

std::vector<ShardId> ShardsIn(const model::Database& database, std::int64_t first,
                              std::int64_t last) {
  std::vector<ShardId> shards;
  database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    model::ForEachGroupIn(policy.shard_groups, first, last, [&](const model::ShardGroup& group) {
      for (const model::Shard& shard : group.shards) shards.push_back(shard.id);
    });
  });
  std::ranges::sort(shards);
  return shards;
}

bool HasCopy(const model::Cluster& cluster, ShardId shard, NodeId node) {
  const model::ShardView view = model::FindShard(cluster, shard);
  const model::CopyRecord* record = model::CopyRecordsOf(cluster).Find(shard, node);
  return view && (view.owners->Contains(node) ||
                  (record != nullptr && record->origin == model::CopyOrigin::kFormerOwner));
}

bool IsRunning(const DataNodeReport& node) {
  return node.state != DataNodeState::kDown && node.last_contact && !node.is_hung;
}

std::string WhyNotAllOwners(const fitness::Judge& judge, const std::vector<ShardId>& shards) {
  for (const ShardId shard : shards) {
    for (const fitness::JudgedCopy& copy : judge.OfShard(shard).copies) {
      std::string why = WhyUnfit(copy.conditions, fitness::Purpose::kDelete, copy.address(), shard);
      if (!why.empty())
        return std::format("an owner of shard {} cannot run it: {}", shard.value(), why);
    }
  }
  return "";
}

std::string FindObstacle(const fitness::Judge& judge, const std::vector<ShardId>& shards,
                         std::int64_t last) {
  const model::Cluster& cluster = judge.cluster();
  if (std::string why = WhyNotAllOwners(judge, shards); !why.empty()) return why;
  for (const model::Node& member : cluster.public_state().data_nodes->nodes) {
    const DataNodeReport* node = judge.census().Find(member.id);
    if (node == nullptr)
      return "the leader has yet to check " + member.tcp_address + "; repeat the statement";
    const auto has_copy = [&](ShardId shard) { return HasCopy(cluster, shard, member.id); };
    if (!IsRunning(*node) &&
        (MayHoldWrites(*node, shards) || std::ranges::any_of(shards, has_copy))) {
      return std::format(
          "{} is {}, and may hold writes for the database; {} it, or remove it if it is lost",
          member.tcp_address, node->is_hung ? "hung" : "down", node->is_hung ? "restart" : "start");
    }
  }
  if (const auto [job, shard] = model::FindJobAtWork(cluster.private_state(), shards); job != 0) {
    return std::format(
        "job {0} works on shard {1}; wait for it, or run `influxd-ctl jobs cancel {0}`", job,
        shard.value());
  }
  // Afterwards, the fill would have to leave out the points of the statement's range.
  for (const model::CopyGap& gap : model::GapsOf(cluster).copies) {
    const model::ShardView shard = model::FindShard(cluster, gap.shard);
    if (gap.is_last_minute() && shard && gap.since <= std::min(last, shard.group->end_time) &&
        std::ranges::binary_search(shards, gap.shard) &&
        Duration(judge.now().unix_nanos - gap.until) < kLastMinutePatience) {
      return std::format(
          "the leader has yet to fill shard {}; repeat the statement when `influxd-ctl jobs` no "
          "longer lists that fill",
          gap.shard.value());
    }
  }
  return "";
}

bool MayRestOnOldListing(const fitness::Judge& judge, const std::vector<ShardId>& shards,
                         Instant now) {
  const auto is_old = [now](const DataNodeReport& node) {
    return node.listing && node.listing->asked_at + kFreshListing < now;
  };
  return std::ranges::all_of(judge.census().nodes, IsRunning) &&
         std::ranges::any_of(judge.census().nodes, is_old) &&
         !WhyNotAllOwners(judge, shards).empty();
}

wire::DeleteOrder OpeningFor(const model::Cluster& cluster, NodeId node,
                             const std::string& database, const std::vector<ShardId>& shards) {
  wire::DeleteOrder order{.step = wire::DeleteStep::kOpen, .database = database};
  for (const ShardId id : shards) {
    const model::ShardView shard = model::FindShard(cluster, id);
    const bool is_known = shard && shard.database->name == database;
    order.shards.push_back(
        {id, is_known ? shard.policy->name : "", is_known && HasCopy(cluster, id, node)});
  }
  for (const model::Node& other : cluster.public_state().data_nodes->nodes)
    order.ports.push_back(ParseHostPort(other.tcp_address).value_or(HostPort()).port);
  return order;
}

model::BeginDelete EntryFor(const influxql::Delete& statement, const std::string& database,
                            std::vector<ShardId> shards) {
  using enum influxql::Delete::Kind;
  model::BeginDelete entry{{.database = database,
                            .first = statement.first,
                            .last = statement.last,
                            .shards = std::move(shards)}};
  std::vector<std::string> names;
  names.reserve(statement.sources.size());
  for (const auto& [text, is_pattern] : statement.sources)
    names.push_back(is_pattern ? influxql::QuotePattern(text) : text);
  if (std::ranges::none_of(statement.sources, &influxql::DeleteSource::is_pattern))
    entry.statement.measurements = names;
  entry.object = names.empty() ? "all measurements" : FormatList(names);
  entry.detail = statement.kind == kDelete   ? "DELETE"
                 : statement.kind == kSeries ? "DROP SERIES"
                                             : "DROP MEASUREMENT";
  if (!statement.tags.parts.empty() || !statement.tags.key.empty())
    entry.detail += " of some series";
  if (!statement.has_time()) entry.detail += ", at all times";
  if (statement.first != influxql::Delete::Times::min())
    entry.detail += ", from " + FormatGoTime({statement.first});
  if (statement.last != influxql::Delete::Times::max())
    entry.detail += ", until " + FormatGoTime({statement.last});
  return entry;
}

}  // namespace almanac::supervisor::deletes
