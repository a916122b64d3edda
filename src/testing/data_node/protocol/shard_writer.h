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
    std::uint64_t writes = 0;
    std::uint64_t points_written = 0;
    std::uint64_t points_read = 0;
    bool is_delivering = false;  ///< The last attempt has succeeded.
    bool is_closing = false;     ///< The purge waits for the end of the delivery.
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
  /// The size of the queue's file, which keeps the delivered points until the purge.
  [[nodiscard]] std::uint64_t DiskBytesOf(const HandoffKey& key) const;
  /// All writes that were meant for a queue, even if it could not be created.
  [[nodiscard]] std::uint64_t handoff_writes() const { return handoff_writes_; }
  /// The points that an owner did not take while hinted handoff was disabled.
  [[nodiscard]] std::uint64_t points_not_queued() const { return points_not_queued_; }
  /// A purge that waits for a delivery holds a lock that the statistics need.
  void WhenNoPurgeWaits(const std::function<void()>& task) const;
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
  void EndAttempt(const HandoffKey& key, const std::vector<std::string>& lines, const Status& sent);
  /// Removes the matching queues, with their counters.
  [[nodiscard]] Status Remove(const std::function<bool(const HandoffKey&)>& matches);
  [[nodiscard]] bool IsDelivered(const HandoffKey& key) const;
  void SchedulePurge(Duration interval);

  const DataNodeSettings& settings_;
  const MetadataView& view_;
  DataNodeDisk& disk_;
  ShardStore& store_;
  DataNodeEffects& effects_;
  HandoffQueues queues_;
  DeliveredBytes delivered_;
  std::set<HandoffKey> retrying_;
  std::map<HandoffKey, Deliveries> deliveries_;
  std::uint64_t points_not_queued_ = 0;
  std::uint64_t handoff_writes_ = 0;
};

}  // namespace almanac::testing
