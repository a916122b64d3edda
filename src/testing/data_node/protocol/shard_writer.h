// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes points to the owners of one shard at a consistency level, with hinted handoff.
//
// Layer: testing.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "model/shard_group.h"
#include "testing/data_node/disk.h"
#include "testing/data_node/effects.h"
#include "testing/data_node/metadata_view.h"
#include "testing/data_node/settings.h"
#include "testing/data_node/storage/shard_store.h"

namespace almanac::testing {

enum class Consistency : std::uint8_t { kAny, kOne, kQuorum, kAll };

/// Points that an owner did not accept are queued on disk and sent again periodically. While a
/// shard has queued points for an owner, later points queue behind them and do not count towards
/// the consistency level, as on real nodes. Confined to the node's loop.
class ShardWriter {
 public:
  using Done = std::function<void(Status)>;
  /// The counters of a queue. As in a real node, they begin at 0 with each start or purge.
  struct Deliveries {
    std::uint64_t succeeded = 0;
    std::uint64_t failed = 0;
    std::uint64_t dropped = 0;
    std::uint64_t bytes_written = 0;
    std::uint64_t bytes_read = 0;
  };

  /// The arguments outlive the writer.
  ShardWriter(const DataNodeSettings& settings, const MetadataView& view, DataNodeDisk& disk,
              ShardStore& store, DataNodeEffects& effects)
      : settings_(settings), view_(view), disk_(disk), store_(store), effects_(effects) {}

  /// Loads the queue and starts the retries.
  [[nodiscard]] Status Start();
  /// Calls `done` as soon as enough owners have the points, or after 10 s.
  void Write(const model::Shard& shard, const std::vector<Point>& points, Consistency consistency,
             Done done);
  [[nodiscard]] const HandoffQueues& queues() const { return queues_; }
  [[nodiscard]] Deliveries DeliveriesOf(const HandoffKey& key) const {
    return deliveries_.contains(key) ? deliveries_.at(key) : Deliveries();
  }
  /// The points that an owner did not take while hinted handoff was disabled.
  [[nodiscard]] std::uint64_t points_not_queued() const { return points_not_queued_; }
  /// Deletes the points that are queued for one node.
  [[nodiscard]] Status Purge(NodeId node);
  [[nodiscard]] Status PurgeAll();

 private:
  void WriteRemote(const HandoffKey& key, const std::vector<std::string>& lines,
                   Consistency consistency, const Done& done);
  void Send(const HandoffKey& key, const std::vector<std::string>& lines, const Done& done);
  [[nodiscard]] Status Enqueue(const HandoffKey& key, const std::vector<std::string>& lines);
  void Dequeue(const HandoffKey& key, const std::vector<std::string>& lines);
  void Retry();
  [[nodiscard]] bool IsDelivered(const HandoffKey& key) const;
  void SchedulePurge(Duration interval);

  const DataNodeSettings& settings_;
  const MetadataView& view_;
  DataNodeDisk& disk_;
  ShardStore& store_;
  DataNodeEffects& effects_;
  HandoffQueues queues_;
  std::set<HandoffKey> retrying_;
  std::map<HandoffKey, Deliveries> deliveries_;
  std::uint64_t points_not_queued_ = 0;
};

/// The size of queued points, as the statistics report it.
[[nodiscard]] std::uint64_t QueuedBytes(const std::vector<std::string>& lines);

}  // namespace almanac::testing
