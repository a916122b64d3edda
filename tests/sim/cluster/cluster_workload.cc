// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A cluster's life: formed, disturbed, healed.
//
// Layer: tests/sim.
#include "cluster_workload.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/os/waiting.h"
#include "raft_loop.h"

namespace almanac::testing::sim {
namespace {

using std::chrono::hours;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr std::uint64_t kOperations = 520;
/// One in so many is a large cluster whose servers are away for long.
constexpr std::uint64_t kSeedsPerRepairs = 8;
/// In one in so many servers exchange their addresses.
constexpr std::uint64_t kSeedsPerExchanges = 10;
constexpr Duration kSafetyPhaseMin = seconds(6);
constexpr Duration kSafetyPhaseMax = minutes(8);

}  // namespace

ClusterWorkload::ClusterWorkload(std::uint64_t seed, bool is_printing)
    : world_(seed),
      random_(world_.random()),
      threads_(world_.queue()),
      cluster_(world_),
      has_repairs_(seed % kSeedsPerRepairs == 4),
      has_exchanges_(seed % kSeedsPerExchanges == 9) {
  world_.trace().Print(is_printing);
  // With a server away for long there is hardly ever a quorum under the highest rates.
  fault_rate_ = static_cast<double>(random_.Below(4)) * (has_repairs_ ? 0.25 : 0.5);
  lease_duration_ = seconds(2 + random_.Below(6));
  DrawServers();
}

ClusterWorkload::~ClusterWorkload() = default;

Duration ClusterWorkload::Millis(std::uint64_t low, std::uint64_t width) {
  return milliseconds(low + random_.Below(width + 1));
}

void ClusterWorkload::DrawServers() {
  const std::uint64_t count = random_.Chance(0.15) || has_repairs_ ? 5
                              : random_.Chance(0.1)                ? 1
                                                                   : 3;
  for (std::uint64_t i = 1; i <= count; ++i) {
    ServerOptions options;
    options.number = i;
    options.config.shards.sweep_interval = Duration::zero();  // No simulated node has shards.
    server::MetaConfig& meta = options.config.meta;
    meta.dir = "/meta";
    meta.retention_autocreate = random_.Chance(0.5);
    meta.lease_duration = lease_duration_ + seconds(random_.Below(3));
    meta.snapshot_log_bytes = 2000 + random_.Below(30000);
    meta.gossip_frequency = seconds(2 + random_.Below(5));
    meta.allow_insecure = true;
    options.trailing_entries = random_.Below(40);
    meta.tie_breaker = options.trailing_entries % 8 == 0;
    options.clock_skew = hours(static_cast<std::int64_t>(random_.Below(49)) - 24);
    servers_.push_back(std::make_unique<SimServer>(cluster_, std::move(options)));
    servers_.back()->disk_speed().write_max = milliseconds(random_.Below(4));
  }
}

bool ClusterWorkload::RunUntil(const std::function<bool()>& holds, Duration patience) {
  const Instant until = world_.queue().now() + patience;
  while (!holds()) {
    if (world_.queue().now() >= until || !world_.violations().empty()) return false;
    world_.RunFor(milliseconds(5));
  }
  return true;
}

void ClusterWorkload::FormAsOperator() {
  MetaClientOptions options;
  options.servers = {servers_.front()->http_address()};
  const auto client = MakeSimClient(cluster_, 99, std::move(options));
  const auto again = [&](const auto& step) {
    while (!step() && !is_healed_) SleepFor(world_.clock(), milliseconds(100));
  };
  again([&] { return client->Open().has_value(); });
  for (const auto& server : servers_) {
    again([&] { return client->JoinMetaNode(server->http_address(), seconds(30)).has_value(); });
  }
  RetentionPolicySpec policy;
  policy.name = "p";
  policy.duration = hours(1000);
  policy.shard_group_duration = hours(1);
  again([&] { return client->CreateDatabaseWithRetentionPolicy("shared", policy).has_value(); });
  is_formed_ = true;
  client->Close();
  is_founder_done_ = true;
}

bool ClusterWorkload::Form() {
  for (const auto& server : servers_) server->Start();
  founder_ = std::make_unique<Thread>("founder", [this] { FormAsOperator(); });
  if (RunUntil([this] { return is_founder_done_; }, minutes(3))) return true;
  world_.Violation("the cluster was not formed");
  return false;
}

void ClusterWorkload::StartClients() {
  std::vector<std::string> addresses;
  for (const auto& server : servers_) addresses.push_back(server->http_address());
  if (has_repairs_ || (servers_.size() > 1 && (has_exchanges_ || random_.Chance(0.5)))) {
    operator_ = std::make_unique<SimOperator>(cluster_, servers_, has_repairs_, has_exchanges_);
  }
  probe_ = std::make_unique<SimProbe>(cluster_, addresses);
  const std::uint64_t clients = 3 + random_.Below(3);
  for (std::uint64_t i = 1; i <= clients; ++i) {
    SimClient::Options options;
    options.number = i;
    options.servers = addresses;
    options.pause_max = milliseconds(20 + random_.Below(60));
    options.is_data_node = i <= 2;
    options.lease_duration = lease_duration_;
    const bool announces = options.is_data_node;
    clients_.push_back(std::make_unique<SimClient>(cluster_, std::move(options)));
    if (!announces) continue;
    announcers_.push_back(std::make_unique<SimAnnouncer>(cluster_, clients_.back()->tcp_address(),
                                                         200 + i, servers_));
  }
}

std::uint64_t ClusterWorkload::operations() const {
  std::uint64_t sum = 0;
  for (const auto& client : clients_) sum += client->operations();
  return sum;
}

ClusterResult ClusterWorkload::Run() {
  if (Form()) {
    StartClients();
    SafetyPhase();
    LivenessPhase();
    if (operator_ != nullptr) operator_->CountMoves();
  }
  End();
  for (const auto& client : clients_) world_.coverage()["delta"] += client->freshness().deltas;
  return {world_.violations(), world_.trace().digest(), operations(), world_.coverage()};
}

void ClusterWorkload::SafetyPhase() {
  NetworkFaults& network = world_.network().faults();
  network.loss = static_cast<double>(random_.Below(4)) * 0.03;
  network.duplication = static_cast<double>(random_.Below(3)) * 0.05;
  network.delay_max = Millis(2, 25);
  network.slow = random_.Chance(0.4) ? 0.03 : 0;
  for (const auto& server : servers_) server->disk().SetWriteBack(random_.Chance(0.5) ? 0.3 : 0);
  const Instant begin = world_.queue().now();
  while (world_.violations().empty()) {
    const Duration time = world_.queue().now() - begin;
    if (time >= kSafetyPhaseMax || (time >= kSafetyPhaseMin && operations() >= kOperations)) break;
    world_.RunFor(Millis(5, 20));
    FaultStep();
  }
}

void ClusterWorkload::FaultStep() {
  CrashStep();
  CutStep();
  DiskStep();
}

void ClusterWorkload::Restart(SimServer& server, Duration later) {
  world_.queue().After(later, [this, &server] {
    if (!is_healed_) server.Start();
  });
}

void ClusterWorkload::ClosePort(const SimServer& closed) {
  for (const auto& server : servers_) {
    if (!random_.Chance(0.9)) continue;
    world_.queue().After(Millis(10, 40),
                         [this, at = server->raft_address(), port = closed.raft_address()] {
                           const SimReplicas* witness = cluster_.ports.Find(at);
                           if (const auto loop = witness == nullptr ? nullptr : witness->running())
                             loop->OnPortClosed(port);
                         });
  }
}

void ClusterWorkload::CrashStep() {
  constexpr std::array<Loss, 3> kLosses = {Loss::kNothing, Loss::kAll, Loss::kTorn};
  for (const auto& server : servers_) {
    if (server->has_exited()) Restart(*server, Millis(10, 500));
  }
  if (random_.Chance(0.012 * fault_rate_)) {
    SimServer& server = Any();
    if (random_.Chance(0.2)) {
      if (server.is_up()) ++world_.coverage()["stop"];
      server.Stop();
    } else {
      const char* kind = server.IsLeader() ? "crash of a leader" : "crash of another server";
      if (server.is_up()) ++world_.coverage()[kind];
      server.Crash(kLosses[random_.Below(kLosses.size())]);
      if (random_.Chance(0.5)) ClosePort(server);
    }
    Restart(server, Millis(10, 1500));
    Restart(server, Millis(4000, 100));  // A stop takes its time.
  }
  if (random_.Chance(0.0015 * fault_rate_)) {
    if (std::ranges::count_if(servers_, &SimServer::is_up) > 1)
      ++world_.coverage()["power cut of all servers"];
    for (const auto& server : servers_) {
      server->Crash(Loss::kTorn);
      Restart(*server, Millis(10, 500));
    }
  }
}

void ClusterWorkload::CutStep() {
  if (!random_.Chance(0.01 * fault_rate_)) return;
  SimServer& one = Any();
  SimServer& other = Any();
  SimNetwork& network = world_.network();
  switch (random_.Below(4)) {
    case 0:  // From all other servers; clients still reach it.
      for (const auto& server : servers_) network.CutBoth(one.endpoint(), server->endpoint());
      if (random_.Chance(0.5)) ClosePort(one);  // A firewall that rejects.
      break;
    case 1:  // One way only.
      network.Cut(one.endpoint(), other.endpoint());
      break;
    case 2:  // Two that both reach the rest.
      network.CutBoth(one.endpoint(), other.endpoint());
      if (random_.Chance(0.3)) ClosePort(one);
      break;
    default:  // A client from a server.
      network.CutBoth(one.endpoint(), 100 + 1 + random_.Below(clients_.size()));
      break;
  }
  world_.queue().After(Millis(50, 3000), [this] { world_.network().HealAll(); });
}

void ClusterWorkload::DiskStep() {
  if (!random_.Chance(0.008 * fault_rate_)) return;
  SimServer& server = Any();
  if (random_.Chance(0.5)) {
    server.disk().SetFull(true);
    world_.queue().After(Millis(20, 1500), [&server] { server.disk().SetFull(false); });
  } else {
    server.disk_speed().hangs_until = world_.queue().now() + Millis(20, 2500);
  }
}

void ClusterWorkload::Heal() {
  is_healed_ = true;
  world_.network().faults() = NetworkFaults{.delay_max = milliseconds(5)};
  world_.network().HealAll();
  for (const auto& server : servers_) {
    server->disk().SetFull(false);
    server->disk_speed().hangs_until = {};
    server->Start();
  }
}

void ClusterWorkload::LivenessPhase() {
  if (!world_.violations().empty()) return;
  Heal();
  // A server that was about to stop is started once it has.
  world_.RunFor(seconds(6));
  for (const auto& server : servers_) server->Start();
  if (operator_ != nullptr) operator_->Finish();
  probe_->Finish();
  for (const auto& client : clients_) client->Finish();
  const auto are_finished = [this] {
    return (operator_ == nullptr || operator_->is_finished()) &&
           std::ranges::all_of(clients_, [](const auto& client) { return client->is_finished(); });
  };
  if (!RunUntil(are_finished, minutes(2))) {
    world_.Violation("a call has not ended, or a client can't read any more: " + WhyNotConverged());
    return;
  }
  if (!RunUntil([this] { return HasConverged(); }, minutes(2))) {
    world_.Violation("no convergence: " + WhyNotConverged());
  }
}

bool ClusterWorkload::IsOut(SimServer& server) const {
  // An empty server took its address while it was away: it keeps its files.
  if (has_exchanges_ && server.standing() == server::Standing::kSuperseded)
    return server.HasRaftState();
  // If all members that it knew have left their addresses, nobody can confirm its removal.
  if (const auto known = server.state(); has_exchanges_ && known && server.HasRaftState()) {
    auto others = known->private_state().members->members;
    std::erase_if(others, [&](const auto& member) { return member.raft_id == server.raft_id(); });
    const auto newest = cluster_.history.newest();
    const auto address = &model::Member::http_address;
    const auto answering = std::ranges::find_first_of(
        others, newest->private_state().members->members, {}, address, address);
    if (!others.empty() && answering == others.end()) return true;
  }
  const store::NodeState state = server.node_state();
  const bool knows = state == store::NodeState::kRemoved || state == store::NodeState::kNew;
  return server.is_up() && knows && !server.HasRaftState();
}

bool ClusterWorkload::HasConverged() const {
  const auto newest = cluster_.history.newest();
  const auto has_newest = [&](const auto& server) {
    if (!SimOperator::IsMember(cluster_.history, *server)) return IsOut(*server);
    const auto state = server->state();
    return state != nullptr && state->full_digest() == newest->full_digest() &&
           SimOperator::IsInPlace(cluster_.history, *server);
  };
  return cluster_.history.IsSettled() && std::ranges::all_of(servers_, has_newest) &&
         std::ranges::all_of(
             clients_, [&](const auto& client) { return client->index() == newest->index(); });
}

std::string ClusterWorkload::WhyNotConverged() const {
  const auto newest = cluster_.history.newest();
  std::string out = "newest is " + std::to_string(newest->index().value());
  if (!cluster_.history.IsSettled()) out += ", with a join or a removal half done";
  for (const auto& server : servers_) {
    const auto state = server->state();
    out += "; " + server->name() + " has " +
           (state == nullptr ? "nothing" : std::to_string(state->index().value())) + " (" +
           (SimOperator::IsMember(cluster_.history, *server) ? "a member, " : "no member, ") +
           std::string(store::Name(server->node_state())) + ")";
  }
  for (const auto& client : clients_) {
    out += "; " + client->name() + " has " + std::to_string(client->index().value());
  }
  return out;
}

void ClusterWorkload::End() {
  is_healed_ = true;
  world_.network().faults() = NetworkFaults{};
  world_.network().HealAll();
  if (operator_ != nullptr) operator_->End();
  for (const auto& announcer : announcers_) announcer->Close();
  for (const auto& client : clients_) client->Close();
  world_.RunFor(seconds(1));
  const Instant until = world_.queue().now() + minutes(5);
  while (threads_.alive() > 0 && world_.queue().now() < until) {
    // Again and again: an operator that is cut off may still start one.
    for (const auto& server : servers_) server->Stop();
    world_.RunFor(milliseconds(100));
  }
  if (threads_.alive() > 0) {
    world_.Violation(std::to_string(threads_.alive()) + " threads have not come to their end");
  }
}

}  // namespace almanac::testing::sim
