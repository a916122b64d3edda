// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Writes and counts of a fake data node, across shard groups and nodes.
#include <algorithm>
#include <map>
#include <utility>

#include "model/lookups.h"
#include "testing/data_node/data_node.h"
#include "testing/data_node/protocol/peer_records.h"

namespace almanac::testing {

void DataNode::Write(PointBatch batch, const Done& done) {
  if (view_.FindDatabase(batch.database) == nullptr) {
    return done(Fail(ErrorCode::kNotFound, "database not found: \"" + batch.database + "\""));
  }
  const std::string policy = view_.ResolvePolicy(batch.database, batch.policy);
  if (policy.empty()) {
    return done(Fail(ErrorCode::kPrecondition, "retention policy not found: " + batch.policy));
  }
  batch.policy = policy;
  const auto unplaced = std::ranges::find_if(batch.points, [&](const Point& point) {
    const model::ShardGroup* group = view_.FindGroup(batch.database, policy, point.time);
    return group == nullptr || group->shards.empty();
  });
  if (unplaced == batch.points.end()) return WriteToShards(batch, done);
  const model::UnixNanos time = unplaced->time;
  sender_.Execute(model::CreateShardGroup{batch.database, policy, time},
                  [this, batch, time, done](const Status& created) {
                    if (!created) return done(created);
                    const auto* group = view_.FindGroup(batch.database, batch.policy, time);
                    if (group == nullptr || group->shards.empty()) {
                      return done(Fail(ErrorCode::kUnavailable, "nil shard group"));
                    }
                    Write(batch, done);
                  });
}

void DataNode::WriteToShards(const PointBatch& batch, const Done& done) {
  std::map<ShardId, std::pair<model::Shard, std::vector<Point>>> by_shard;
  for (const Point& point : batch.points) {
    const auto& shards = view_.FindGroup(batch.database, batch.policy, point.time)->shards;
    const model::Shard& shard = shards[ShardPosition(point, shards.size())];
    by_shard[shard.id].first = shard;
    by_shard[shard.id].second.push_back(point);
  }
  if (by_shard.empty()) return done({});
  // The first failure or the last success ends the write.
  const auto pending = std::make_shared<std::size_t>(by_shard.size());
  const auto on_written = [pending, done](const Status& written) {
    if (*pending == 0) return;
    *pending = written ? *pending - 1 : 0;
    if (*pending == 0) done(written);
  };
  for (const auto& [id, part] : by_shard) {
    writer_.Write(part.first, part.second, batch.consistency, on_written);
  }
}

/// A count in progress. It reads one shard at a time.
struct DataNode::Counting {
  PointSelection selection;
  Counted done;
  std::vector<model::Shard> unread;  ///< Shards not read yet; the last one is next.
  std::uint64_t total = 0;
};

void DataNode::Count(const PointSelection& selection, const Counted& done) {
  if (selection.database.empty()) return done(Fail(ErrorCode::kInvalid, "database name required"));
  const model::Database* database = view_.FindDatabase(selection.database);
  if (database == nullptr) {
    return done(Fail(ErrorCode::kNotFound, "database not found: " + selection.database));
  }
  const auto* policy = model::FindRetentionPolicyOrDefault(*database, selection.policy);
  if (policy == nullptr) {
    return done(Fail(ErrorCode::kNotFound, "retention policy not found: " + selection.policy));
  }
  const auto counting = std::make_shared<Counting>(Counting{selection, done, {}, 0});
  const auto visit = [&](const model::ShardGroup& group) {
    for (const model::Shard& shard : group.shards) {
      if (!shard.owners.empty()) counting->unread.push_back(shard);
    }
  };
  model::ForEachGroupIn(policy->shard_groups, model::kMinTime, model::kMaxTime, visit);
  CountNext(counting, 0);
}

void DataNode::CountNext(const std::shared_ptr<Counting>& counting, std::size_t owner) {
  if (counting->unread.empty()) return counting->done(counting->total);
  const model::Shard& shard = counting->unread.back();
  const PointSelection& selection = counting->selection;
  const Counted add = [this, counting, owner](const Result<std::uint64_t>& count) {
    if (count) {
      counting->total += *count;
      counting->unread.pop_back();
      return CountNext(counting, 0);
    }
    if (owner + 1 < counting->unread.back().owners.size()) return CountNext(counting, owner + 1);
    counting->done(count);
  };
  if (shard.owners.Contains(view_.own_id())) return CountHere(shard.id, selection, add);
  const std::string record =
      CountRequest(shard.id, selection.database, selection.measurement, selection.field);
  effects_.Dial(view_.TcpAddressOf(shard.owners[owner].node_id), PeerCall(record),
                [add](const Result<std::string>& text) {
                  if (!text) return add(std::unexpected(text.error()));
                  if (const auto count = CountIn(*text)) return add(*count);
                  add(Fail(ErrorCode::kUnavailable, "the owner sent no count"));
                });
}

}  // namespace almanac::testing
