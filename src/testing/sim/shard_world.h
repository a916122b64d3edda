// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated world for the production JobDriver: metadata, changing leaders, and data nodes with
// points, handoff queues and stale metadata.
//
// Layer: testing/sim. Use it from the body of InShardWorld(), which runs in virtual time.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "supervisor/census/activity_watch.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/verify/verifier.h"
#include "testing/sim/event_queue.h"
#include "testing/sim/sim_data_node.h"
#include "testing/sim/slow_merges.h"

namespace almanac::testing::sim {

/// Is told what the leaders do in a ShardWorld.
class WorldObserver {
 public:
  virtual ~WorldObserver() = default;
  /// After each accepted log entry.
  virtual void OnEntry(const model::Cluster& before, const model::Command& command) = 0;
  /// Before a merge or an upload writes these points of `copy`, which it has read from `source`.
  virtual void OnTransfer(ShardId shard, NodeId source, const SimCopy& copy,
                          const PointSet& points) = 0;
  /// Before a copy is deleted.
  virtual void OnRemove(ShardId shard, NodeId node) = 0;
};

/// Has the data nodes 1 to `nodes` at the addresses "1", "2" and so on, and one leader.
class ShardWorld final : public supervisor::copies::ShardCopies, public datanode::NodeCalls {
 public:
  /// Longer than any simulated write takes, and than a deposed leader stays unaware.
  static constexpr Duration kGrace = std::chrono::seconds(2);

  ShardWorld(EventQueue& queue, std::uint64_t seed, std::uint64_t nodes, model::FeatureLevel level);
  ~ShardWorld() override;
  ShardWorld(const ShardWorld&) = delete;
  ShardWorld& operator=(const ShardWorld&) = delete;

  [[nodiscard]] const model::Cluster& cluster() const { return *cluster_; }
  [[nodiscard]] std::map<NodeId, SimDataNode>& nodes() { return nodes_; }
  [[nodiscard]] SimDataNode& node(NodeId id) { return nodes_.at(id); }
  [[nodiscard]] supervisor::JobDriver& driver();
  /// Of the current leader. It runs only after Verify().
  [[nodiscard]] supervisor::Verifier& verifier();
  [[nodiscard]] Random& random() { return random_; }
  [[nodiscard]] Instant now() const { return clock_.Now(); }
  [[nodiscard]] WallTime wall_now() const { return leader_clock_.WallNow(); }
  [[nodiscard]] std::vector<NodeId> Owners(ShardId shard) const;

  model::Outcome Commit(const model::Command& command);
  /// A shard in a database of its own, with these owners and `points` acknowledged points.
  ShardId AddShard(const std::vector<NodeId>& owners, unsigned points);
  /// A write through a random node, which routes it by the metadata that it has.
  void Write(ShardId shard, std::optional<Duration> delay = std::nullopt);
  /// Lets time pass: metadata spreads, handoff flows, and the drivers tick.
  void RunFor(Duration time);
  void Crash(NodeId id, Duration downtime);
  /// The old leader continues for a moment, and the new one starts with an empty memory.
  void ChangeLeader();
  /// Moves the leaders' wall clock, but not those of the data nodes.
  void JumpClock(Duration by) { leader_clock_.offset += by; }
  /// Replaces kGrace for the drivers of later leaders.
  void SetGrace(Duration grace) { config_.move_grace = grace; }
  /// Turns verification on, with a new leader. With an interval of 0, it only keeps the notes.
  void Verify(bool repairs, std::optional<Duration> interval = std::nullopt);
  /// What a round of the census would report now.
  [[nodiscard]] std::shared_ptr<const supervisor::CensusReport> TakeCensus();
  /// The same, with statistics from after `not_before`.
  [[nodiscard]] std::shared_ptr<const supervisor::CensusReport> RefreshActivity(Instant not_before);
  /// Ends the workers of all leaders.
  void Stop();
  /// Acknowledged points that an owner lacks, summed over the owners of all shards.
  [[nodiscard]] std::size_t MissingPoints() const;

  std::function<void(const model::AdvanceTask&)> on_step;  ///< After each committed step.
  WorldObserver* observer = nullptr;
  double lost_outcome_chance = 0;  ///< A command is committed, but its proposer is not told.
  unsigned commands_to_lose = 0;   ///< The leader's next commands fail without being committed.
  std::set<ShardId> unmergeable;
  unsigned most_copies_into_one_node = 0;
  std::uint64_t commits = 0;

  std::uint64_t listings = 0;
  std::uint64_t comparisons = 0;
  std::uint64_t index_checks = 0;
  std::uint64_t uploads = 0;
  std::uint64_t forced_flushes = 0;       ///< Files that merges and comparisons have added.
  std::uint64_t statistics_requests = 0;  ///< By verifiers.
  Duration comparison_time{};
  ShardId large_shard{};  ///< Its comparisons take kGrace, so that other tasks wait for it.
  std::uint64_t merged_values = 0;
  std::uint64_t late_values = 0;  ///< Those of them that were merged during a grace.
  Duration upload_time_max = std::chrono::milliseconds(400);
  std::uint64_t merged_values_max = 1'000'000;  ///< More are a partial write.
  /// Replaces a merge's `missing_max` if that is set.
  std::uint64_t large_gap = 1'000'000;
  Duration step_down_time{};        ///< For the drivers of later leaders.
  std::function<void()> on_probed;  ///< Between the creation and the removal of its copy.
  std::function<void()> on_uploaded;
  Duration upload_time_min{};
  SlowMerges slow;
  /// Runs in the middle of each upload, which continues if it returns kDone.
  std::function<supervisor::copies::Outcome(supervisor::copies::Progress&)> during_upload;

  Result<bool> KnowsDatabase(const std::string& node, const std::string& database,
                             std::stop_token stop) override;
  datanode::NodeStatistics Read(const std::string& http_address, Duration patience,
                                const std::stop_token& stop) override;
  Result<datanode::HeldShards> List(const std::string& node, Duration patience,
                                    const std::stop_token& stop) override;
  std::unique_ptr<datanode::Connection> Connect(const std::string& address) override;
  supervisor::copies::MergeReport Merge(const supervisor::copies::Pair& pair,
                                        const supervisor::copies::MergeOptions& options,
                                        supervisor::copies::Progress& progress,
                                        std::stop_token stop) override;
  supervisor::copies::UploadReport Upload(const supervisor::copies::Pair& pair,
                                          const supervisor::copies::UploadOptions& options,
                                          supervisor::copies::Progress& progress,
                                          std::stop_token stop) override;
  Result<bool> IsUnchanged(const std::string& node, const supervisor::copies::ShardIdentity& shard,
                           const std::string& version, std::stop_token stop) override;
  supervisor::copies::IndexReport CheckIndex(const std::string& node,
                                             const supervisor::copies::ShardIdentity& shard,
                                             supervisor::copies::IndexMode mode,
                                             supervisor::copies::Progress& progress,
                                             std::stop_token stop) override;
  Status BeginProbe(const std::string& node, const supervisor::copies::ShardIdentity& shard,
                    std::stop_token stop) override;
  Status EndProbe(const std::string& node, ShardId shard,
                  const datanode::HeldShard* listed) override;
  Status Remove(const std::string& node, ShardId shard, std::stop_token stop) override;

 private:
  class Leader;
  struct LeaderClock final : Clock {
    explicit LeaderClock(const Clock& correct) : base(correct) {}
    [[nodiscard]] Instant Now() const override { return base.Now(); }
    [[nodiscard]] WallTime WallNow() const override {
      return {base.WallNow().unix_nanos + offset.count()};
    }
    const Clock& base;
    Duration offset{};
  };

  void Pause(std::uint64_t milliseconds_max);
  /// After the network's delay; null if the node is down.
  [[nodiscard]] SimDataNode* Reach(const std::string& address, const std::stop_token& stop);
  /// Ends early at a stop.
  void Wait(Duration time, const std::stop_token& stop);
  /// False if the node is full.
  bool Store(SimDataNode& target, ShardId shard, const PointSet& points);
  void Deliver(NodeId coordinator, ShardId shard, std::vector<NodeId> owners);
  void Advance(SimDataNode& data_node);
  void Flush(SimDataNode& data_node, ShardId shard);

  EventQueue& queue_;
  SimClock clock_;
  LeaderClock leader_clock_{clock_};
  SeededRandom random_;
  std::shared_ptr<const model::Cluster> cluster_;
  std::map<NodeId, SimDataNode> nodes_;
  std::map<ShardId, PointSet> acknowledged_;
  std::uint64_t last_number_ = 0;  ///< Of points and versions.
  server::ShardsConfig config_;
  bool runs_verifier_ = false;
  std::shared_ptr<const supervisor::CensusReport> census_;  ///< The last one; may be null.
  supervisor::ActivityWatch activity_;
  supervisor::ActivityWatch::Readings readings_;
  std::shared_ptr<const supervisor::CopyReview> review_;
  std::map<NodeId, supervisor::PresenceTracker> trackers_;
  Instant counted_at_ = Instant::min();
  std::vector<std::unique_ptr<Leader>> leaders_;
};

/// Runs `body` to its end in a new world.
void InShardWorld(std::uint64_t seed, std::uint64_t nodes,
                  const std::function<void(ShardWorld&)>& body,
                  model::FeatureLevel level = model::kSupportedLevel);

}  // namespace almanac::testing::sim
