// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/supervised/host.h"

#include "base/check.h"
#include "base/go/go_time.h"
#include "base/os/waiting.h"
#include "datanode/marker.h"
#include "gateway/verdict_poller.h"
#include "supervisor/census/disk_identity.h"
#include "testing/faulty_file_system.h"
#include "testing/sim/http.h"

namespace almanac::testing::sim {

struct SimHost::Gateway {
  Gateway(SimHost& host, Installation& on);

  gateway::ReadGate gate;
  SimSender sender;
  gateway::VerdictPoller poller;
};

struct SimHost::Installation {
  Installation(SimHttp& its_http, Endpoint its_endpoint) : http(its_http), endpoint(its_endpoint) {}

  SimHttp& http;
  const Endpoint endpoint;
  server::NodeConfig config;
  FaultyFileSystem files;
  std::list<Gateway> gateways;  ///< Ended ones stay, because queued events refer to them.
};

SimHost::Gateway::Gateway(SimHost& host, Installation& on)
    : gate(host.world_.random().Next() >> 1U),
      sender(on.http, on.endpoint),
      poller({host.world_.clock(),
              [&host, this](Instant when, Task task) { host.RunAt(this, when, std::move(task)); },
              sender,
              on.files,
              on.config,
              gate,
              [] {},
              {MetaServerAddress(1), MetaServerAddress(2), MetaServerAddress(3)}}) {}

SimHost::SimHost(SimWorld& world, std::string name) : world_(world), name_(std::move(name)) {}
SimHost::~SimHost() = default;

bool SimHost::answers() const {
  return !is_paused_ && !is_cut_ && stage_ == Stage::kAnswering &&
         (gateway_ != nullptr || !installation_);
}

const gateway::ReadGate* SimHost::gate() const {
  return gateway_ == nullptr ? nullptr : &gateway_->gate;
}

bool SimHost::IsMarked(const model::Cluster& cluster) const {
  return markers.contains(datanode::MarkerOf(supervisor::RecordedEpoch(cluster, id)));
}

Status SimHost::Reach(const std::string& address, Duration patience,
                      const std::stop_token& stop) const {
  const Deadline deadline = world_.clock().Now() + patience;
  if (latency_max > Duration::zero()) {
    SleepFor(world_.clock(), Between(world_.random(), milliseconds(1), latency_max));
  }
  const bool is_tcp = address.ends_with(":8088");
  while (!stop.stop_requested() &&
         (is_paused_ || is_cut_ || (is_tcp && stage_ == Stage::kListening))) {
    if (world_.clock().Now() >= deadline) return Fail(ErrorCode::kTimeout, "timed out");
    SleepFor(world_.clock(), milliseconds(250));
  }
  if (stop.stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
  if (is_tcp ? answers() : stage_ == Stage::kAnswering) return {};
  return Fail(ErrorCode::kUnavailable, "connection refused");
}

std::unique_ptr<datanode::Connection> SimHost::Link() const {
  struct Idle final : datanode::Connection {
    Status Write(std::string_view /*bytes*/, Duration /*patience*/) override { return {}; }
    Result<std::size_t> ReadSome(std::span<char> /*into*/, Duration /*patience*/) override {
      if (*is_closed) return 0;
      return Fail(ErrorCode::kTimeout, "idle");
    }
    std::shared_ptr<const bool> is_closed;
  };
  auto link = std::make_unique<Idle>();
  link->is_closed = closing_;
  return link;
}

datanode::HeldShards SimHost::List() const {
  datanode::HeldShards held;
  for (const auto& [shard, copy] : copies) {
    if (copy.opened == Opening::kFails) continue;
    held[shard] = {id, copy.cached() > 0 ? "hot" : "cold", FormatGoTime(copy.modified),
                   (copy.filed() + copy.cached() + copy.replayed) * point_bytes, ""};
  }
  for (const auto& [shard, marker] : markers) {
    held[shard] = {id, "hot", "", kMarkerFileBytes + (marker.has_log ? 6 : 0), ""};
  }
  return held;
}

datanode::NodeStatistics SimHost::Statistics() const {
  using State = datanode::HandoffQueues::State;
  if (hides_queues) return {{State::kHidden, {}, "status 401"}};
  datanode::NodeStatistics statistics{{State::kListed, {}, ""}};
  statistics.clock = world_.clock().WallNow();
  statistics.started = started_;
  statistics.handoff_writes = handoff_writes_;
  statistics.write_errors = statistics.points_offered = rejected_writes_;
  for (const auto& [shard, copy] : copies) {
    if (copy.opened == Opening::kFails) continue;
    datanode::ShardCounters& shown = statistics.shards[shard] = copy.counters;
    shown.cache_bytes = copy.cached() * point_bytes;
    shown.old_log_bytes = copy.replayed * point_bytes;
    shown.log_bytes = shown.cache_bytes + shown.old_log_bytes;
    shown.log_errors = copy.is_unflushed ? 1 : 0;
    shown.requests += copy.writes_in_flight;
    shown.fields_created += copy.writes_in_flight;
    shown.file_bytes = copy.filed() * point_bytes;
    shown.files = shown.file_bytes > 0 ? 1 : 0;
    if (copy.unindexed > 0) shown.indexed_series = copy.points.size() - copy.unindexed;
    if (rejected_writes_ > 0) statistics.points_offered += shown.points;
  }
  for (const auto& [shard, marker] : markers) {
    const std::uint64_t writes = marker.is_own ? 1 : 0;
    statistics.shards[shard] = {
        .requests = writes, .stored = writes, .is_internal = true, .files = 1};
  }
  for (const auto& [key, queue] : queues) statistics.handoff.queues[key] = queue.counters;
  return statistics;
}

gateway::Admission SimHost::Admit(ShardId shard) {
  const auto admission = gateway_->gate.Admit({.shards = {shard}}, world_.clock().Now());
  gateway_->poller.Update();
  return admission;
}

bool SimHost::Write(ShardId shard, const PointSet& points) {
  SimCopy& copy = copies[shard];
  if (copy.opened == Opening::kFails) {
    ++rejected_writes_;
    return false;
  }
  copy.Touch(world_.clock().WallNow());
  copy.is_unflushed = is_full;
  if (is_full) return false;
  datanode::ShardCounters& counters = copy.counters;
  if (copy.points.empty()) ++counters.fields_created;
  counters.stored = counters.log_writes = ++counters.requests;
  ++counters.cache_writes;
  counters.points += points.size();
  copy.logged |= points - copy.points;
  copy.points |= points;
  return true;
}

void SimHost::Enqueue(NodeId target, ShardId shard, const PointSet& points) {
  SimQueue& queue = queues[{target, shard}];
  ++handoff_writes_;
  ++queue.counters.writes;
  queue.counters.points_written += points.size();
  queue.counters.bytes_written += points.size() * point_bytes;
  if (is_handoff_full) return;
  queue.points |= points;
  queue.counters.disk_bytes += points.size() * point_bytes + datanode::kQueueFrameBytes;
}

void SimHost::Deliver(SimHost& target, ShardId shard, PointSet points) {
  SimQueue& queue = queues[{target.id, shard}];
  const bool is_delivered = target.takes_writes() && target.Write(shard, points);
  ++(is_delivered ? queue.counters.succeeded : queue.counters.failed);
  if (!is_delivered) return;
  queue.counters.points_read += points.size();
  queue.counters.bytes_read += points.size() * point_bytes;
  queue.points -= points;
}

void SimHost::StartNode(bool is_quick) {
  started_ = world_.clock().WallNow();
  rejected_writes_ = handoff_writes_ = 0;
  for (auto& [shard, copy] : copies) {
    copy.replayed = copy.cached();
    copy.counters = {.cache_writes = copy.replayed};
  }
  for (auto& [shard, marker] : markers) marker.is_own = false;
  for (auto& [key, queue] : queues) queue.counters = {.disk_bytes = queue.counters.disk_bytes};
  SetStage(Stage::kListening);
  if (!is_quick) {
    SleepFor(world_.clock(), Between(world_.random(), milliseconds(100), milliseconds(900)));
  }
  metadata = nullptr;
  SetStage(Stage::kAnswering);
}

void SimHost::EndNode() {
  CloseConnections();
  if (gateway_ != nullptr) gateway_->gate.NoteEnd();
  SetStage(Stage::kEnded);
}

void SimHost::InstallGateway(SimHttp& http, Endpoint endpoint) {
  installation_ = std::make_unique<Installation>(http, endpoint);
  installation_->config.hostname = name_;
  installation_->config.meta_dir = "/meta";
  CHECK(installation_->files.MakeDirectory("/meta").has_value());
  StartGateway();
}

void SimHost::StartGateway() {
  gateway_ = &installation_->gateways.emplace_back(*this, *installation_);
  SetStage(stage_);
}

void SimHost::EndGateway() {
  CloseConnections();
  if (gateway_ != nullptr) std::exchange(gateway_, nullptr)->sender.Stop();
}

void SimHost::SetCut(bool is_cut) {
  is_cut_ = is_cut;
  for (Endpoint server = 1; installation_ && server <= kMetaServers; ++server) {
    is_cut ? world_.network().CutBoth(installation_->endpoint, server)
           : world_.network().Heal(installation_->endpoint, server);
  }
}

void SimHost::SetPaused(bool is_paused) {
  is_paused_ = is_paused;
  for (Task& task : std::exchange(postponed_, {})) world_.queue().After({}, std::move(task));
}

void SimHost::SetAttached(bool is_attached) {
  is_attached_ = is_attached;
  if (!installation_) return;
  FileSystem& files = installation_->files;
  const Status changed =
      is_attached ? ReplaceFile(files, "/meta", "client.json",
                                R"({"MetaServers":["meta1:8091","meta2:8091","meta3:8091"]})")
                  : files.RemoveFile("/meta/client.json");
  CHECK(changed.has_value());
}

void SimHost::RunAt(const Gateway* owner, Instant when, Task task) {
  world_.queue().At(std::max(when, world_.clock().Now()), [this, owner, task = std::move(task)] {
    if (owner == gateway_) is_paused_ ? postponed_.push_back(task) : task();
  });
}

void SimHost::SetStage(Stage stage) {
  stage_ = stage;
  if (gateway_ == nullptr) return;
  if (stage != Stage::kEnded) gateway_->gate.NoteListening();
  if (stage == Stage::kAnswering) gateway_->gate.NoteFirstAnswer(world_.clock().Now());
  gateway_->poller.Update();
}

}  // namespace almanac::testing::sim
