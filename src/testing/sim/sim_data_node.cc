// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/sim_data_node.h"

#include <algorithm>
#include <iterator>
#include <string>

#include "datanode/marker.h"

namespace almanac::testing::sim {

PointSet Without(const PointSet& points, const PointSet& others) {
  PointSet rest;
  std::ranges::set_difference(points, others, std::inserter(rest, rest.end()));
  return rest;
}

PointSet PointsOf(const SimDataNode& data_node, ShardId shard) {
  const auto copy = data_node.copies.find(shard);
  return copy == data_node.copies.end() ? PointSet() : copy->second.points;
}

PointSet DifferingPoints(const SimCopy& a, const SimCopy& b) {
  PointSet differing;
  for (const SimCopy* copy : {&a, &b}) {
    for (const auto& [point, value] : copy->values) {
      if (a.points.contains(point) && b.points.contains(point) &&
          a.ValueOf(point) != b.ValueOf(point)) {
        differing.insert(point);
      }
    }
  }
  return differing;
}

/// As on a real node, one point is larger than the log of a copy without points.
constexpr std::uint64_t kSimPointBytes = 32;

std::map<ShardId, datanode::HeldShard> HeldBy(NodeId id, const SimDataNode& data_node) {
  std::map<ShardId, datanode::HeldShard> listing;
  for (const auto& [shard, copy] : data_node.copies) {
    listing[shard] = {id, "hot", std::to_string(copy.version), copy.points.size() * kSimPointBytes,
                      ""};
  }
  if (data_node.marker != 0) {
    listing[datanode::MarkerOf(data_node.marker)] = {id, "hot", "", kSimPointBytes, ""};
  }
  return listing;
}

datanode::NodeStatistics StatisticsOf(const SimDataNode& data_node, const Clock& clock) {
  using State = datanode::HandoffQueues::State;
  if (data_node.hides_queues) return {{State::kHidden, {}, "status 401"}};
  datanode::NodeStatistics statistics{{State::kListed, {}, ""}};
  const std::optional<Instant> returned = data_node.returned_at;
  statistics.started =
      WallTime{returned ? clock.WallNow().unix_nanos - (clock.Now() - *returned).count() : 1};
  for (const auto& [key, points] : data_node.queues) statistics.handoff.queues.try_emplace(key);
  for (const auto& [key, count] : data_node.drops) statistics.handoff.queues[key].dropped = count;
  for (const auto& [shard, copy] : data_node.copies) {
    statistics.shards[shard].cache_bytes = copy.cached * kSimPointBytes;
    statistics.shards[shard].log_errors = copy.is_unflushed ? 1 : 0;
    if (copy.unindexed > 0) {
      statistics.shards[shard].files = 1;
      statistics.shards[shard].indexed_series = copy.points.size() - copy.unindexed;
    }
    statistics.shards[shard].file_bytes =
        (copy.points.size() - std::min(copy.cached, copy.points.size())) * kSimPointBytes;
  }
  return statistics;
}

std::unique_ptr<datanode::Connection> LinkTo(const SimDataNode& data_node) {
  struct Link final : datanode::Connection {
    explicit Link(const SimDataNode& to) : node(to), returned_at(to.returned_at) {}
    Status Write(std::string_view /*bytes*/, Duration /*patience*/) override { return {}; }
    Result<std::size_t> ReadSome(std::span<char> /*into*/, Duration /*patience*/) override {
      if (!node.is_up || node.returned_at != returned_at) return 0;
      return Fail(ErrorCode::kTimeout, "idle");
    }
    const SimDataNode& node;
    const std::optional<Instant> returned_at;
  };
  return data_node.is_up ? std::make_unique<Link>(data_node) : nullptr;
}

}  // namespace almanac::testing::sim
