// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The modelled data hosts, and every call that a server makes to them.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <set>
#include <string>

#include "datanode/data_node_status.h"
#include "supervisor/copies/shard_copies.h"
#include "supervisor/disks/return_watch.h"
#include "testing/sim/supervised/host.h"
#include "testing/sim/supervised/slow_merges.h"

namespace almanac::testing::sim {

namespace copies = supervisor::copies;

class SimHosts : public copies::ShardCopies, public datanode::NodeCalls {
 public:
  explicit SimHosts(SimWorld& world) : world_(world) {}

  std::deque<SimHost> hosts;

  // How calls behave.
  std::set<ShardId> unmergeable;
  Duration comparison_time{};
  ShardId large_shard{};  ///< Its comparisons take two seconds, so that other tasks wait for it.
  Duration upload_time_min{};
  Duration upload_time_max = milliseconds(400);
  std::uint64_t merged_values_max = 1'000'000;  ///< More are a partial write.
  std::uint64_t large_gap = 1'000'000;  ///< Replaces a merge's `missing_max` if that is set.
  SlowMerges slow;

  std::function<void(const std::string& address)> on_list;
  std::function<void()> on_probed;  ///< Between the creation and the removal of its copy.
  /// Runs in the middle of each upload, which continues if it returns kDone.
  std::function<copies::Outcome(copies::Progress&)> during_upload;
  std::function<void()> on_uploaded;
  /// Before a merge or an upload writes these points of the copy that it has read from `source`.
  std::function<void(ShardId, NodeId source, const SimCopy&, const PointSet&)> on_transfer;
  std::function<void(ShardId, NodeId)> on_remove;  ///< Before a copy is deleted.

  // What the servers have done.
  std::atomic<std::uint64_t> listings = 0;
  std::atomic<std::uint64_t> readings = 0;
  std::uint64_t comparisons = 0;
  std::uint64_t index_checks = 0;
  std::uint64_t uploads = 0;
  std::uint64_t forced_flushes = 0;  ///< Files that merges and comparisons have added.
  std::uint64_t merged_values = 0;
  std::uint64_t late_values = 0;  ///< Those of them that were merged during a grace.
  unsigned most_copies_into_one_node = 0;

  [[nodiscard]] Random& random() { return world_.random(); }
  [[nodiscard]] Instant now() const { return world_.clock().Now(); }
  [[nodiscard]] SimHost& node(NodeId id);
  /// By its TCP or HTTP address.
  [[nodiscard]] SimHost& HostAt(const std::string& address);

  [[nodiscard]] datanode::PingResult Ping(const std::string& address);
  [[nodiscard]] supervisor::DiskCalls DiskCalls();

  Result<datanode::HeldShards> List(const std::string& address, Duration patience,
                                    const std::stop_token& stop) override;
  datanode::NodeStatistics Read(const std::string& address, Duration patience,
                                const std::stop_token& stop) override;
  std::unique_ptr<datanode::Connection> Connect(const std::string& address) override;

  Result<bool> KnowsDatabase(const std::string& address, const std::string& database,
                             std::stop_token stop) override;
  copies::MergeReport Merge(const copies::Pair& pair, const copies::MergeOptions& options,
                            copies::Progress& progress, std::stop_token stop) override;
  copies::UploadReport Upload(const copies::Pair& pair, const copies::UploadOptions& options,
                              copies::Progress& progress, std::stop_token stop) override;
  Result<bool> IsUnchanged(const std::string& address, const copies::ShardIdentity& shard,
                           const std::string& version, std::stop_token stop) override;
  copies::IndexReport CheckIndex(const std::string& address, const copies::ShardIdentity& shard,
                                 copies::IndexMode mode, copies::Progress& progress,
                                 std::stop_token stop) override;
  Status BeginProbe(const std::string& address, const copies::ShardIdentity& shard,
                    std::stop_token stop) override;
  Status EndProbe(const std::string& address, ShardId shard,
                  const datanode::HeldShard* listed) override;
  Status Remove(const std::string& address, ShardId shard, std::stop_token stop) override;

 protected:
  /// The metadata that a node gets when it starts.
  [[nodiscard]] virtual std::shared_ptr<const model::Cluster> metadata() const = 0;
  [[nodiscard]] const model::Cluster& MetadataOf(const SimHost& host) const {
    return host.metadata ? *host.metadata : *metadata();
  }

  SimWorld& world_;

 private:
  [[nodiscard]] Result<SimHost*> Reach(const std::string& address,
                                       const std::stop_token& stop = {});
  /// Ends early at a stop.
  void Wait(Duration time, const std::stop_token& stop) const;
  /// What a stream of the flushed copy has. It is empty if the node lists no copy.
  [[nodiscard]] SimCopy Stream(SimHost& host, ShardId shard);
  /// The points that a merge has found only in the source's copy.
  struct Gap {
    SimCopy ours;
    PointSet lacking;
  };
  /// The part of a merge that writes.
  [[nodiscard]] copies::MergeReport WriteLacking(const copies::Pair& pair,
                                                 const copies::MergeOptions& options,
                                                 copies::Progress& progress,
                                                 const std::stop_token& stop, Gap gap,
                                                 copies::MergeReport report);
};

}  // namespace almanac::testing::sim
