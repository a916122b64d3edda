// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Three servers and some hosts under writes. All running servers apply each entry at once, so an
// election is only a time without a leader. Handoff and refills are modelled.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <array>
#include <deque>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "model/conditions/evidence.h"
#include "model/lookups.h"
#include "store/execute_and_wait.h"
#include "supervisor/fitness/live_readiness.h"
#include "testing/sim/absences/server.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"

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
    const auto first =
        model::BootstrapCluster({1}, ServerAddress(1), "meta1:8089", settings_.level);
    operator_.Start(*operator_.store().Capture(first), last_index_, term_);
    operator_.Follow(kOperator, term_);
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
  [[nodiscard]] Instant elected_at() const { return elected_at_; }
  void Sleep(Duration time) const { SleepFor(world_.clock(), time); }
  [[nodiscard]] std::shared_ptr<const model::Cluster> metadata() const {
    return operator_.store().view()->cluster;
  }
  [[nodiscard]] bool IsRunning(Endpoint server) const { return running_.contains(server); }
  /// There must be a leader.
  [[nodiscard]] std::shared_ptr<const supervisor::CensusReport> report() const {
    return running_.at(leader_)->census().report();
  }
  [[nodiscard]] bool IsMarked(const Host& host) const {
    return host.disk.markers.contains(
        datanode::MarkerOf(supervisor::RecordedEpoch(*metadata(), host.id)));
  }

  /// Waits for a leader.
  void Commit(const model::Command& command) {
    while (leader_ == 0) Sleep(milliseconds(100));
    const auto executed = store::ExecuteAndWait(operator_.store(), world_.clock(), command);
    CHECK(executed.has_value(), executed ? "" : executed.error().message);
  }

  /// The answer of GET /data-ready. Without a leader, the server that has run longest answers.
  [[nodiscard]] supervisor::fitness::Readiness ReadinessOf(const Host& host) const {
    if (running_.empty()) return {};
    const supervisor::Census& census =
        running_.at(leader_ != 0 ? leader_ : OldestServer())->census();
    const auto report = census.report();
    const auto cluster = metadata();
    const supervisor::fitness::Evidence evidence{*report, *cluster, world_.clock().WallNow()};
    return leader_ != 0 ? ReadinessNow(census, evidence, host.id)
                        : ReadinessWithoutLeader(census, evidence, host.id, world_.clock().Now());
  }

  /// Whether the server that ReadinessOf() asks has just started. /data-ready then delays the
  /// answer `undecided`, and asks again.
  [[nodiscard]] bool DelaysUndecided() const {
    return leader_ == 0 && !running_.empty() &&
           world_.clock().Now() < running_.at(OldestServer())->started_at() +
                                      supervisor::fitness::kRefusalWithoutLeaderMax;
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
      if (TakesWrites(host)) host.announced_until = world_.clock().Now() + seconds(30);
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

  void Depose() { SetLeader(0); }
  void Elect(Endpoint server) {
    term_ = term_.Next();
    elected_at_ = world_.clock().Now();
    SetLeader(server);
  }
  /// Its running calls still end, but it commits nothing more.
  void EndServer(Endpoint number) {
    http_.Close(ServerAddress(number));
    running_.at(number)->replica().Follow(RaftId(), term_);
    running_.erase(number);
  }
  void StartServer(Endpoint number) {
    Server* server = running_[number] =
        &servers_.emplace_back(ServerEnvironment{world_, hosts, settings_}, RaftId(number),
                               std::bind_front(&SimCluster::Order, this));
    server->replica().Start(*operator_.store().TakeSnapshot(), last_index_, term_);
    server->replica().Follow(RaftId(leader_), term_);
    http_.Place(ServerAddress(number), number);
    http_.Listen(ServerAddress(number), {number, std::make_shared<SimLoop>(world_.queue()),
                                         std::bind_front(&Server::Handle, server), nullptr});
  }

 private:
  static constexpr RaftId kOperator{kServers + 1};

  static bool TakesWrites(const Host& host) { return host.answers() && host.is_attached(); }

  [[nodiscard]] Endpoint OldestServer() const {
    const auto start_of = [](const auto& each) { return each.second->started_at(); };
    return std::ranges::min_element(running_, {}, start_of)->first;
  }
  [[nodiscard]] Host& HostOf(NodeId id) { return *std::ranges::find(hosts, id, &Host::id); }

  void SetLeader(Endpoint leader) {
    leader_ = leader;
    for (const auto& [number, server] : running_) server->replica().Follow(RaftId(leader), term_);
  }

  consensus::Ordered Append(const std::string& payload) {
    last_index_ = last_index_.Next();
    const std::array<consensus::CommittedEntry, 1> batch{{{last_index_, term_, payload}}};
    const auto command =
        wire::DecodeCommand(wire::DecodeEntry(payload)->command, wire::Source::kLog);
    world_.trace().Add("commit " + std::string(Name(*command)), {});
    operator_.store().OnCommitted(batch);
    for (const auto& [number, server] : running_) server->replica().store().OnCommitted(batch);
    for (auto& [id, shard] : shards) {
      const model::ShardView found = model::FindShard(*metadata(), id);
      if (!found) continue;
      shard.owners.clear();
      for (const model::ShardOwner& owner : *found.owners)
        shard.owners.push_back(&HostOf(owner.node_id));
    }
    return {last_index_, term_};
  }

  /// Commits a proposal of the leader after a short delay, unless its term ends first.
  void Order(std::string payload, consensus::ProposeDone done) {
    const Duration delay = Between(world_.random(), {}, milliseconds(50));
    world_.queue().After(
        delay, [this, term = term_, payload = std::move(payload), done = std::move(done)] {
          if (term != term_ || !IsRunning(leader_))
            return done(Fail(ErrorCode::kNotLeader, "the term has ended"));
          if (!world_.random().Chance(death_at_commit)) return done(Append(payload));
          if (world_.random().Chance(0.5)) Append(payload);
          world_.trace().Add("the leader dies at a commit", {});
          EndServer(leader_);
          Depose();
          done(Fail(ErrorCode::kClosed, "the server has died"));
        });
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
        const bool fails = owner != &sender && std::exchange(owner->fails_next_write, false);
        if (TakesWrites(*owner) && !fails &&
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
      if (TakesWrites(target) && world_.clock().Now() < target.takes_handoff_from) continue;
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
  /// The scenario commits through it, without a delay.
  Replica operator_{kOperator, world_.clock(), world_.random(),
                    [this](const std::string& payload, const consensus::ProposeDone& done) {
                      done(Append(payload));
                    }};
  LogIndex last_index_{1};
  Term term_{1};
  Instant elected_at_{};
  std::list<Server> servers_;
  std::map<Endpoint, Server*> running_;
  Endpoint leader_ = 0;  ///< 0 during an election.
  std::size_t round_ = 0;
  bool is_over_ = false;
  std::list<Thread> threads_;
};

}  // namespace almanac::testing::sim::absences
