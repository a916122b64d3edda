// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The model of a data host: the node's process, its disk and handoff queues, and optionally a
// gateway with the production gate and poller.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "datanode/node_observer.h"
#include "gateway/read_gate.h"
#include "model/cluster.h"
#include "testing/sim/supervised/copy.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

class SimHttp;

using std::chrono::milliseconds;
using std::chrono::seconds;

inline constexpr Endpoint kMetaServers = 3;
/// A marker's log adds a few bytes to its file.
inline constexpr std::uint64_t kMarkerFileBytes = 90;

inline std::string MetaServerAddress(Endpoint server) {
  return "meta" + std::to_string(server) + ":8091";
}
inline Duration Between(Random& random, Duration low, Duration high) {
  return low + Duration(random.Below(static_cast<std::uint64_t>((high - low).count()) + 1));
}

struct SimMarker {
  bool is_own = true;  ///< The present process has created it.
  bool has_log = true;
};
struct SimQueue {
  PointSet points{};
  datanode::Deliveries counters{};
  bool is_kept = false;  ///< The node does not purge it while it is empty.
};

class SimHost {
 public:
  /// The node has not started yet.
  SimHost(SimWorld& world, std::string name);
  ~SimHost();
  SimHost(const SimHost&) = delete;
  SimHost& operator=(const SimHost&) = delete;

  NodeId id{};  ///< 0 before add-data.
  std::map<ShardId, SimCopy> copies;
  std::map<ShardId, SimMarker> markers;
  std::map<std::pair<NodeId, ShardId>, SimQueue> queues;  ///< By target.
  std::shared_ptr<const model::Cluster> metadata;  ///< What it has installed; null for the newest.

  /// As on a real node, one point is larger than the log of a copy without points.
  std::uint64_t point_bytes = 32;
  Duration latency_max = milliseconds(20);  ///< With 0, a call needs no FiberScheduler.
  Instant takes_handoff_from{};             ///< The senders make no attempt before that.
  Instant takes_markers_from{};
  Instant announced_until{};  ///< When its last announcement expires.
  bool is_polling = false;    ///< Newer metadata is on its way.
  bool fails_next_write = false;
  bool is_full = false;
  bool is_handoff_full = false;  ///< Its queues count the writes that they cannot store.
  bool rejects_uploads = false;  ///< For another reason.
  bool hides_queues = false;
  unsigned incoming_copies = 0;  ///< While it receives one, it lists no shards.

  [[nodiscard]] const std::string& name() const { return name_; }
  [[nodiscard]] std::string tcp() const { return name_ + ":8088"; }
  [[nodiscard]] std::string http() const { return name_ + ":8086"; }
  [[nodiscard]] WallTime started() const { return started_; }
  [[nodiscard]] Duration Uptime() const {
    return Duration(world_.clock().WallNow().unix_nanos - started_.unix_nanos);
  }
  [[nodiscard]] bool is_attached() const { return is_attached_; }
  /// Whether the other nodes can call it now.
  [[nodiscard]] bool answers() const;
  [[nodiscard]] bool takes_writes() const { return answers() && is_attached_; }
  /// Null without a running gateway.
  [[nodiscard]] const gateway::ReadGate* gate() const;
  /// Whether the disk has the marker that `cluster` records for the node.
  [[nodiscard]] bool IsMarked(const model::Cluster& cluster) const;
  [[nodiscard]] PointSet PointsOf(ShardId shard) const {
    return copies.contains(shard) ? copies.at(shard).visible() : PointSet();
  }
  [[nodiscard]] PointSet QueuedFor(NodeId target, ShardId shard) const {
    return queues.contains({target, shard}) ? queues.at({target, shard}).points : PointSet();
  }

  /// Blocks as a call to that address does. kUnavailable means that the port has refused it.
  [[nodiscard]] Status Reach(const std::string& address, Duration patience,
                             const std::stop_token& stop = {}) const;
  /// An idle connection to the TCP port.
  [[nodiscard]] std::unique_ptr<datanode::Connection> Link() const;
  [[nodiscard]] datanode::HeldShards List() const;
  [[nodiscard]] datanode::NodeStatistics Statistics() const;
  /// What the gateway does with another node's read. The host must answer.
  [[nodiscard]] gateway::Admission Admit(ShardId shard);
  /// Creates the copy if necessary. Returns false if the disk is full, or the copy failed to open.
  bool Write(ShardId shard, const PointSet& points);
  void Enqueue(NodeId target, ShardId shard, const PointSet& points);
  /// One attempt to send these queued points.
  void Deliver(SimHost& target, ShardId shard, PointSet points);

  /// Returns when the node answers, which it does at once if it `is_quick`.
  void StartNode(bool is_quick = false);
  void EndNode();
  /// From then on, the TCP port answers only while a gateway runs.
  void InstallGateway(SimHttp& http, Endpoint endpoint);
  void StartGateway();
  void EndGateway();
  void SetCut(bool is_cut);
  /// The host's monotonic clock runs on, as it does while its processes are stopped.
  void SetPaused(bool is_paused);
  /// Whether the node has its list of meta servers.
  void SetAttached(bool is_attached);

 private:
  enum class Stage : std::uint8_t { kEnded, kListening, kAnswering };
  struct Installation;
  struct Gateway;

  void RunAt(const Gateway* owner, Instant when, Task task);
  void SetStage(Stage stage);
  /// Without a network, no peer learns of it.
  void CloseConnections() { *std::exchange(closing_, std::make_shared<bool>(false)) = !is_cut_; }

  SimWorld& world_;
  const std::string name_;
  Stage stage_ = Stage::kEnded;
  WallTime started_{};
  std::uint64_t rejected_writes_ = 0;  ///< These two count for the present process.
  std::uint64_t handoff_writes_ = 0;
  bool is_attached_ = false;
  bool is_paused_ = false;
  bool is_cut_ = false;
  /// It becomes true when the connections that are open now get closed.
  std::shared_ptr<bool> closing_ = std::make_shared<bool>(false);
  std::vector<Task> postponed_;
  std::unique_ptr<Installation> installation_;
  Gateway* gateway_ = nullptr;
};

}  // namespace almanac::testing::sim
