// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Three servers and some hosts under writes. The servers share one store, so an election is only a
// time without a leader. Handoff and refills are modelled.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "model/conditions/evidence.h"
#include "server/fitness/live_readiness.h"
#include "testing/sim/absences/server.h"
#include "testing/single_node_consensus.h"

namespace almanac::testing::sim::absences {

struct SimShard {
  std::vector<Host*> owners;
  Instant created_at;
  Points acknowledged{};
  bool takes_writes = true;
};

class SimCluster {
 public:
  explicit SimCluster(SimWorld& world, Settings settings = {})
      : world_(world), settings_(settings), http_(world) {
    Bootstrap();
    for (Endpoint server = 1; server <= kServers; ++server) StartServer(server);
    Elect(1);
    Every(milliseconds(250), [this] {
      for (const auto& [number, server] : running_) server->Tick();
    });
    Every(milliseconds(500), [this] { Write(); });
    Every(seconds(4), [this] { Refill(); });
  }
  ~SimCluster() {
    is_over_ = true;
    threads_.clear();
    for (Host& host : hosts) host.EndGateway();
    while (!running_.empty()) EndServer(running_.begin()->first);
    for (Server& server : servers_) server.Stop();
    Sleep(seconds(10));  // Queued events refer to this object.
  }
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  std::deque<Host> hosts;
  std::map<ShardId, SimShard> shards;
  /// The chance that the leader dies at one of its commits, just before it or just after it.
  double death_at_commit = 0;

  [[nodiscard]] Endpoint leader() const { return leader_; }
  void Sleep(Duration time) const { SleepFor(world_.clock(), time); }
  [[nodiscard]] std::shared_ptr<const model::Cluster> metadata() const {
    return store_.view()->cluster;
  }
  [[nodiscard]] bool IsRunning(Endpoint server) const { return running_.contains(server); }
  /// There must be a leader.
  [[nodiscard]] std::shared_ptr<const server::CensusReport> report() const {
    return running_.at(leader_)->census().report();
  }
  [[nodiscard]] bool IsMarked(const Host& host) const {
    return host.disk.markers.contains(
        datanode::MarkerOf(server::RecordedEpoch(*metadata(), host.id)));
  }

  /// Waits for a leader.
  void Commit(const model::Command& command) {
    while (leader_ == 0) Sleep(milliseconds(100));
    CHECK(Execute(command).has_value());
  }

  /// The answer of GET /data-ready.
  [[nodiscard]] server::fitness::Readiness ReadinessOf(const Host& host) const {
    if (leader_ == 0) return {};
    const server::Census& census = running_.at(leader_)->census();
    return server::fitness::ReadinessNow(
        census, {*census.report(), *metadata(), world_.clock().WallNow()}, host.id);
  }

  /// Whether the disk has its marker and needs no refill. Both need a leader.
  [[nodiscard]] bool IsDiskSettled(const Host& host) const {
    const auto cluster = metadata();
    return IsMarked(host) && std::ranges::none_of(shards, [&](const auto& each) {
             return model::DisksOf(*cluster).IsDisplaced(each.first, host.id);
           });
  }

  Host& StartHost() {
    Host& host = hosts.emplace_back(world_, http_, kServers + hosts.size() + 1);
    host.StartGateway();
    host.StartNode();
    Every(Between(world_.random(), seconds(1), seconds(4)), [this, &host] { HandOff(host); });
    Every(seconds(5), [this, &host] {
      server::Announcement announcement;
      announcement.tcp_address = host.tcp();
      if (TakesWrites(host)) CHECK(announcements_.Hear(announcement).has_value());
    });
    return host;
  }

  void AddData(Host& host) {
    while (leader_ == 0) Sleep(milliseconds(100));
    host.Attach();
    if (host.id == NodeId()) {
      Commit(model::CreateDataNode{host.http(), host.tcp()});
      host.id = metadata()->public_state().data_nodes->nodes.back().id;
    }
    running_.at(leader_)->census().Meet(host.id);
  }

  /// Creates a shard in a database of its own.
  void AddShard(const std::vector<Host*>& owners) {
    while (leader_ == 0) Sleep(milliseconds(100));
    const ShardId id = metadata()->public_state().max_shard_id.Next();
    const std::string name = "db" + std::to_string(id.value());
    Commit(model::CreateDatabase{name, model::RetentionPolicySpec{"rp", 0, 0, 100}});
    Commit(model::CreateShardGroup{name, "rp", 0});
    for (const Host& host : hosts) {
      if (host.id == NodeId() || std::ranges::count(owners, &host) > 0) continue;
      Commit(model::RemoveShardOwner{id, host.id});
    }
    shards[id] = {owners, world_.clock().Now()};
  }

  void Depose() {
    leader_ = 0;
    consensus_->LoseLeadership();
  }
  void Elect(Endpoint server) {
    leader_ = server;
    consensus_->BecomeLeader();
  }
  void EndServer(Endpoint number) {
    http_.Close(ServerAddress(number));
    running_.at(number)->Kill();
    running_.erase(number);
  }
  void StartServer(Endpoint number) {
    using enum Role;
    Server* server = running_[number] = &servers_.emplace_back(
        ServerEnvironment{world_, store_, terms_, announcements_, hosts, settings_,
                          std::bind_front(&SimCluster::ExecuteOrDie, this)},
        [this, number] {
          return leader_ == 0 ? kOutdated : leader_ == number ? kLeader : kFollower;
        });
    http_.Place(ServerAddress(number), number);
    http_.Listen(ServerAddress(number), {number, std::make_shared<SimLoop>(world_.queue()),
                                         std::bind_front(&Server::Handle, server), nullptr});
  }

 private:
  static bool TakesWrites(const Host& host) { return host.answers() && host.is_attached(); }

  [[nodiscard]] Host& HostOf(NodeId id) { return *std::ranges::find(hosts, id, &Host::id); }

  void Bootstrap() {
    std::string bytes;
    const auto first =
        model::BootstrapCluster({1}, ServerAddress(1), "meta1:8089", settings_.level);
    const Status captured = store_.Capture(first)->WriteTo([&](std::string_view chunk) {
      bytes += chunk;
      return Status();
    });
    std::string_view rest = bytes;
    const auto source = [&]() -> Result<std::string_view> { return std::exchange(rest, {}); };
    CHECK(captured && store_.RestoreSnapshot(LogIndex(1), Term(1), source));
    consensus_ = std::make_shared<SingleNodeConsensus>(RaftId(1), store_);
    store_.Attach(consensus_);
  }

  Result<store::Executed> Execute(const model::Command& command) {
    Result<store::Executed> result = Fail(ErrorCode::kNotLeader, "no server leads");
    store_.ExecuteOwn(command, [&](const Result<store::Executed>& done) { result = done; });
    consensus_->Run();
    if (result && !result->outcome.ok()) return Fail(ErrorCode::kRejected, result->outcome.error);
    return result;
  }

  Result<store::Executed> ExecuteOrDie(const model::Command& command) {
    if (!world_.random().Chance(death_at_commit)) return Execute(command);
    if (world_.random().Chance(0.5)) static_cast<void>(Execute(command));
    world_.trace().Add("the leader dies at " + std::string(Name(command)), {});
    EndServer(leader_);
    Depose();
    return Fail(ErrorCode::kClosed, "the server has died");
  }

  void Every(Duration period, Task task) {
    threads_.emplace_back("periodic", [this, period, task = std::move(task)] {
      for (Sleep(Between(world_.random(), {}, period)); !is_over_; Sleep(period)) task();
    });
  }

  /// A write with consistency `one`. As on a real node, it does not overtake queued points.
  void Write() {
    if (shards.empty() || round_ == Points().size()) return;
    Host& sender = hosts[world_.random().Below(hosts.size())];
    if (!TakesWrites(sender) || !ReadinessOf(sender).gets_clients()) return;
    for (auto& [id, shard] : shards) {
      if (!shard.takes_writes) continue;
      for (Host* owner : shard.owners) {
        const std::pair key(owner->id, id);
        if (TakesWrites(*owner) &&
            !(sender.queues.contains(key) && sender.queues[key].points.any()) &&
            owner->disk.Write(id, Points().set(round_), world_.clock().WallNow())) {
          shard.acknowledged.set(round_);
          continue;
        }
        if (owner == &sender) continue;  // A node queues nothing for its own copy.
        Handoff& queue = sender.queues[key];
        queue.points.set(round_);
        queue.counters.bytes_written += kPointBytes;
        queue.counters.disk_bytes += kPointBytes + datanode::kQueueFrameBytes;
      }
    }
    ++round_;
  }

  void HandOff(Host& sender) {
    if (!TakesWrites(sender)) return;
    std::erase_if(sender.queues, [](const auto& each) { return each.second.points.none(); });
    for (auto& [key, queue] : sender.queues) {
      Host& target = HostOf(key.first);
      const bool is_delivered = TakesWrites(target) && target.disk.Write(key.second, queue.points,
                                                                         world_.clock().WallNow());
      ++(is_delivered ? queue.counters.succeeded : queue.counters.failed);
      if (is_delivered) {
        queue.counters.bytes_read += std::exchange(queue.points, {}).count() * kPointBytes;
      }
    }
  }

  void Refill() {
    for (const auto& [id, shard] : shards) {
      for (Host* owner : shard.owners) {
        if (leader_ == 0 || !TakesWrites(*owner)) continue;
        if (!model::DisksOf(*metadata()).IsDisplaced(id, owner->id)) continue;
        owner->disk.Write(id, shard.acknowledged, world_.clock().WallNow());
        Commit(model::SettleCopies{.job = {.disks_as_of = model::DisksAsOf(*metadata())},
                                   .sound = {{id, owner->id}}});
      }
    }
  }

  SimWorld& world_;
  const Settings settings_;
  SimHttp http_;
  store::Store store_{{}, world_.clock(), world_.random()};
  store::TermWatch terms_{store_, world_.clock()};
  std::shared_ptr<SingleNodeConsensus> consensus_;
  server::AnnouncementTable announcements_{"", seconds(30), world_.clock(),
                                           [] { return server::AnnouncementTable::Addresses(); }};
  std::list<Server> servers_;
  std::map<Endpoint, Server*> running_;
  Endpoint leader_ = 0;  ///< 0 during an election.
  std::size_t round_ = 0;
  bool is_over_ = false;
  std::list<Thread> threads_;
};

}  // namespace almanac::testing::sim::absences
