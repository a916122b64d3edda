// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Writes the values of `restore -merge` to every owner of their target shard. The target is the
// live shard that already has a point with the same series and time, or else the shard that a data
// node would choose.
//
// Layer: backup. Blocking. It writes to port 8088, which bypasses subscriptions and hinted handoff.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "backup/merge/merge_reader.h"
#include "backup/merge/misplaced_points.h"
#include "datanode/client.h"
#include "datanode/throttle.h"

namespace almanac::backup {

/// Thread-compatible. It must not be used after an error.
class MergeWriter {
 public:
  /// Creates the shard group for a time, and returns metadata that includes the group.
  using GroupCreator =
      std::function<Result<model::PublicState>(const std::string& policy, model::UnixNanos time)>;

  /// `bytes_per_second` limits the rate of writes to each replica; 0 means no limit.
  /// `misplaced` must outlive the writer.
  MergeWriter(const datanode::Client& client, std::string database,
              const MisplacedPoints& misplaced, std::uint64_t bytes_per_second,
              GroupCreator create_group)
      : client_(client.ForOneOperation()),
        database_(std::move(database)),
        misplaced_(misplaced),
        live_(misplaced.live()),
        create_group_(std::move(create_group)),
        throttle_(client_.clock(), bytes_per_second) {}

  /// Adds the values to a batch, which may not be sent until Flush(). The values of one shard are
  /// written in the order of the calls.
  [[nodiscard]] Status Add(const std::string& policy, const SelectedValues& values);
  /// Sends all batches. Call it after each shard of the backup: two shards can give a field
  /// different types, and a node refuses a request that has both.
  [[nodiscard]] Status Flush();

  /// Fails if a shard that received values is missing from `live`, or has different owners there.
  /// The check is needed because a node reports success for a write to a copy that it has deleted.
  [[nodiscard]] Status CheckOwners(const model::PublicState& live) const;
  /// Fails unless every shard that received values is listed by all of its owners.
  [[nodiscard]] Status CheckCopies() const;

  /// Returns the number of values that all of their owners have stored.
  [[nodiscard]] std::uint64_t written() const { return written_; }
  [[nodiscard]] std::size_t shard_count() const { return targets_.size(); }
  [[nodiscard]] Rejections& rejections() { return rejections_; }

 private:
  /// A measurement, a field and its type.
  using Field = std::tuple<std::string, std::string, tsm::ValueType>;
  struct FieldPoints {
    std::vector<std::string> points;
    /// The indexes in `points` at which a block of one series begins.
    std::vector<std::size_t> block_starts;
  };
  /// A live shard that receives values, and its unsent batch.
  struct Target {
    datanode::ShardPath path;
    ShardGroupId group;
    model::ShardOwners owners;
    std::vector<std::string> addresses{};
    std::map<Field, FieldPoints> batch{};
    std::size_t batch_points = 0;
    std::size_t batch_bytes = 0;
    /// No value was stored since the last Flush(), so a copy may be idle. Its node can then
    /// acknowledge a write and drop it (docs/data_nodes.md), so the batch is sent twice.
    bool may_be_idle = true;
  };
  /// The points of one field that an owner did not store.
  struct DroppedValues {
    std::uint64_t values = 0;
    RejectionCause cause = RejectionCause::kNodeLimit;
    std::string reason{};
  };

  [[nodiscard]] Result<const model::ShardGroup*> FindOrCreateGroup(const std::string& policy,
                                                                   model::UnixNanos time);
  /// Returns the target for `shard`. The first call for a shard creates its copies on the owners.
  [[nodiscard]] Result<Target*> OpenTargetShard(const std::string& policy,
                                                const model::ShardGroup& group,
                                                const model::Shard& shard);
  [[nodiscard]] Status SendBatches();
  [[nodiscard]] Status SendBatch(Target& target);
  /// Returns one entry for each field of the batch, or none if the owner has stored everything.
  [[nodiscard]] Result<std::vector<DroppedValues>> SendBatchToOwner(const std::string& owner,
                                                                    const Target& target) const;
  [[nodiscard]] Result<DroppedValues> SendField(const std::string& owner, ShardId shard,
                                                const Field& field, const FieldPoints& part) const;
  [[nodiscard]] Status WriteWithRetries(const std::string& owner, ShardId shard,
                                        const std::vector<std::string>& points) const;

  const datanode::Client client_;
  const std::string database_;
  const MisplacedPoints& misplaced_;
  model::PublicState live_;  ///< Includes the groups that this writer has created.
  const GroupCreator create_group_;
  datanode::Throttle throttle_;
  std::map<ShardId, Target> targets_;
  std::size_t buffered_bytes_ = 0;  ///< The total size of all unsent batches.
  std::uint64_t written_ = 0;
  Rejections rejections_;
};

}  // namespace almanac::backup
