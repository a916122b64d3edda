// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The model of a data host: the node's process, its copies and handoff queues, and a gateway with
// the production gate and poller.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <algorithm>
#include <deque>
#include "base/check.h"
#include "base/os/waiting.h"
#include "datanode/handoff.h"
#include "gateway/verdict_poller.h"
#include "testing/faulty_file_system.h"
#include "testing/sim/absences/disk.h"
#include "testing/sim/http.h"

namespace almanac::testing::sim::absences {

using std::chrono::milliseconds;
using std::chrono::seconds;

inline constexpr Endpoint kServers = 3;

inline std::string ServerAddress(Endpoint server) {
  return "meta" + std::to_string(server) + ":8091";
}

inline Duration Between(Random& random, Duration low, Duration high) {
  return low + Duration(random.Below(static_cast<std::uint64_t>((high - low).count()) + 1));
}

struct Handoff {
  Points points;
  datanode::Deliveries counters;
};

enum class Process : std::uint8_t { kEnded, kListening, kAnswering };

class Host {
 public:
  Host(SimWorld& world, SimHttp& http, Endpoint endpoint)
      : world_(world), http_(http), endpoint_(endpoint) {
    config_.hostname = "data" + std::to_string(endpoint - kServers);
    config_.meta_dir = "/meta";
    CHECK(files_.MakeDirectory(config_.meta_dir).has_value());
  }

  NodeId id{};  ///< 0 before add-data.
  Disk disk;
  std::map<std::pair<NodeId, ShardId>, Handoff> queues;
  Instant takes_handoff_from{};  ///< The senders make no attempt before that.
  Instant announced_until{};     ///< When its last announcement expires.
  bool fails_next_write = false;

  [[nodiscard]] const std::string& name() const { return config_.hostname; }
  [[nodiscard]] std::string tcp() const { return name() + ":8088"; }
  [[nodiscard]] std::string http() const { return name() + ":8086"; }
  [[nodiscard]] WallTime started() const { return started_; }
  [[nodiscard]] bool is_attached() const { return is_attached_; }
  /// Whether the other nodes can call it now.
  [[nodiscard]] bool answers() const {
    return !is_paused_ && !is_cut_ && process_ == Process::kAnswering && gateway_ != nullptr;
  }
  /// It becomes true when the connections that are open now get closed.
  [[nodiscard]] std::shared_ptr<const bool> closing() const { return closing_; }
  [[nodiscard]] std::string gateway_start() const { return gateway_->gate.start(); }
  [[nodiscard]] bool has_spent_its_wait() const { return gateway_->gate.wait_end().has_value(); }

  /// Blocks as a call to that address does. kUnavailable means that the port has refused it.
  [[nodiscard]] Status Reach(const std::string& address, Duration patience) const {
    const Deadline deadline = world_.clock().Now() + patience;
    SleepFor(world_.clock(), Between(world_.random(), milliseconds(1), milliseconds(30)));
    const bool is_tcp = address == tcp();
    while (is_paused_ || is_cut_ || (is_tcp && process_ == Process::kListening)) {
      if (world_.clock().Now() >= deadline) return Fail(ErrorCode::kTimeout, "timed out");
      SleepFor(world_.clock(), milliseconds(250));
    }
    if (process_ == Process::kAnswering && (!is_tcp || gateway_ != nullptr)) return {};
    return Fail(ErrorCode::kUnavailable, "connection refused");
  }

  /// What the gateway does with another node's read. The host must answer.
  [[nodiscard]] gateway::Admission Admit(ShardId shard) {
    const auto admission = gateway_->gate.Admit({.shards = {shard}}, world_.clock().Now());
    gateway_->poller.Update();
    return admission;
  }

  /// Returns when the node answers.
  void StartNode() {
    started_ = world_.clock().WallNow();
    disk.Open();
    for (auto& [key, queue] : queues) queue.counters = {.disk_bytes = queue.counters.disk_bytes};
    SetProcess(Process::kListening);
    SleepFor(world_.clock(), Between(world_.random(), milliseconds(100), milliseconds(900)));
    SetProcess(Process::kAnswering);
  }
  void EndNode() {
    CloseConnections();
    if (gateway_ != nullptr) gateway_->gate.NoteEnd();
    SetProcess(Process::kEnded);
  }
  void StartGateway() {
    gateway_ = &gateways_.emplace_back(*this);
    SetProcess(process_);
  }
  void EndGateway() {
    CloseConnections();
    if (gateway_ != nullptr) std::exchange(gateway_, nullptr)->sender.Stop();
  }
  void SetCut(bool is_cut) {
    is_cut_ = is_cut;
    for (Endpoint server = 1; server <= kServers; ++server) {
      is_cut ? world_.network().CutBoth(endpoint_, server)
             : world_.network().Heal(endpoint_, server);
    }
  }
  /// The host's monotonic clock runs on, as it does while its processes are stopped.
  void SetPaused(bool is_paused) {
    is_paused_ = is_paused;
    for (Task& task : std::exchange(postponed_, {})) world_.queue().After({}, std::move(task));
  }
  void Attach() {
    is_attached_ = true;
    CHECK(ReplaceFile(files_, config_.meta_dir, "client.json",
                      R"({"MetaServers":["meta1:8091","meta2:8091","meta3:8091"]})")
              .has_value());
  }
  void Detach() {
    is_attached_ = false;
    CHECK(files_.RemoveFile(config_.meta_dir + "/client.json").has_value());
  }

 private:
  struct GatewayProcess {
    explicit GatewayProcess(Host& host)
        : gate(host.world_.random().Next() >> 1U),
          sender(host.http_, host.endpoint_),
          poller(
              {host.world_.clock(),
               [&host, this](Instant when, Task task) { host.RunAt(this, when, std::move(task)); },
               sender,
               host.files_,
               host.config_,
               gate,
               [] {},
               {ServerAddress(1), ServerAddress(2), ServerAddress(3)}}) {}

    gateway::ReadGate gate;
    SimSender sender;
    gateway::VerdictPoller poller;
  };

  void RunAt(const GatewayProcess* owner, Instant when, Task task) {
    world_.queue().At(std::max(when, world_.clock().Now()), [this, owner, task = std::move(task)] {
      if (owner == gateway_) is_paused_ ? postponed_.push_back(task) : task();
    });
  }
  void SetProcess(Process process) {
    process_ = process;
    if (gateway_ == nullptr) return;
    if (process != Process::kEnded) gateway_->gate.NoteListening();
    if (process == Process::kAnswering) gateway_->gate.NoteFirstAnswer(world_.clock().Now());
    gateway_->poller.Update();
  }
  /// Without a network, no peer learns of it.
  void CloseConnections() { *std::exchange(closing_, std::make_shared<bool>(false)) = !is_cut_; }

  SimWorld& world_;
  SimHttp& http_;
  const Endpoint endpoint_;
  server::NodeConfig config_;
  FaultyFileSystem files_;
  Process process_ = Process::kEnded;
  WallTime started_{};
  bool is_attached_ = false;
  bool is_paused_ = false;
  bool is_cut_ = false;
  std::shared_ptr<bool> closing_ = std::make_shared<bool>(false);
  std::vector<Task> postponed_;
  std::list<GatewayProcess> gateways_;  ///< Ended ones stay, because queued events refer to them.
  GatewayProcess* gateway_ = nullptr;
};

inline Host& HostAt(std::deque<Host>& hosts, const std::string& address) {
  return *std::ranges::find(hosts, address.substr(0, address.find(':')), &Host::name);
}

}  // namespace almanac::testing::sim::absences
