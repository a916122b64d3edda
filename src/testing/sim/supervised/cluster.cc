// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/supervised/cluster.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

#include "model/apply/apply.h"
#include "model/lookups.h"
#include "testing/sim/fiber_scheduler.h"
#include "wire/command_codec.h"
#include "wire/entry_codec.h"

namespace almanac::testing::sim {
namespace {

constexpr Duration kIdleFlushAfter = std::chrono::minutes(10);

std::vector<NodeId> OwnersIn(const model::Cluster& cluster, ShardId id) {
  std::vector<NodeId> owners;
  const model::ShardView shard = model::FindShard(cluster, id);
  if (!shard) return owners;
  for (const model::ShardOwner& owner : *shard.owners) owners.push_back(owner.node_id);
  return owners;
}

}  // namespace

SupervisedCluster::SupervisedCluster(SimWorld& world, ClusterSettings first)
    : SimHosts(world),
      settings(std::move(first)),
      http_(world),
      cluster_(model::BootstrapCluster({1}, MetaServerAddress(1), "meta1:8089",
                                       model::kSupportedLevel)) {
  for (Endpoint server = 1; server <= (settings.is_whole ? kMetaServers : 1); ++server)
    StartServer(server);
  Elect(1);
  Every(settings.tick, [this] {
    if (!tick) return;
    for (const auto& [number, server] : running_) tick(server->parts);
    for (SupervisingServer* server : unaware_) tick(server->parts);
  });
}

SupervisedCluster::~SupervisedCluster() {
  tick = nullptr;
  on_entry = nullptr;
  on_step = nullptr;
  for (SimHost& host : hosts) host.EndGateway();
  while (!running_.empty()) EndServer(running_.begin()->first);
  for (SupervisingServer& server : servers_) server.Stop();
  *is_over_ = true;
  if (settings.is_whole) RunFor(seconds(10));  // The network's events refer to this object.
}

void SupervisedCluster::After(Duration delay, Task task) {
  world_.queue().After(delay, [is_over = is_over_, task = std::move(task)] {
    if (!*is_over) task();
  });
}

void SupervisedCluster::Every(Duration period, Task task) {
  After(period, [this, period, task = std::move(task)] {
    task();
    Every(period, task);
  });
}

std::vector<NodeId> SupervisedCluster::Owners(ShardId shard) const {
  return OwnersIn(*cluster_, shard);
}

std::size_t SupervisedCluster::MissingPoints() const {
  std::size_t missing = 0;
  for (const auto& [id, shard] : shards) {
    if (!model::FindShard(*cluster_, id)) continue;
    for (const SimHost* owner : shard.owners)
      missing += (shard.acknowledged - owner->PointsOf(id)).size();
  }
  return missing;
}

void SupervisedCluster::Count(Coverage& counts) const {
  if (deaths_at_commits_ > 0) counts["leader death at a commit"] += deaths_at_commits_;
  for (const auto& job : model::JobsOf(*cluster_).jobs) {
    ++counts["job " + std::string(Name(job->kind)) + ": " + std::string(Name(job->state))];
    job->tasks.ForEach([&](const auto& task) {
      const std::string kind(task->kind == model::TaskKind::kRefill ? "refill" : Name(task->kind));
      ++counts["task " + kind + ": " + std::string(Name(task->result))];
    });
  }
}

supervisor::fitness::ReadinessQuestion SupervisedCluster::AskReadiness(const SimHost& host) const {
  const auto start_of = [](const auto& each) { return each.second->started_at; };
  SupervisingServer& asked = leader_ != 0
                                 ? *running_.at(leader_)
                                 : *std::ranges::min_element(running_, {}, start_of)->second;
  return {{asked.replica.store(), asked.parts.census(), asked.last_verdicts, servers_clock_,
           asked.started_at, [&asked] { return asked.replica.leadership().is_serving; },
           [this] { return leader_ != 0; },
           [this, &host](const std::string& /*node*/, Deadline /*deadline*/) {
             return leader_ != 0 ? ReadinessOf(host) : supervisor::fitness::Readiness();
           }},
          host.tcp()};
}

supervisor::fitness::Readiness SupervisedCluster::ReadinessOf(const SimHost& host) const {
  return running_.empty() ? supervisor::fitness::Readiness() : AskReadiness(host).OwnAnswer();
}

void SupervisedCluster::AwaitLeader() const {
  while (leader_ == 0) RunFor(milliseconds(100));
}

model::Outcome SupervisedCluster::Commit(const model::Command& command) {
  AwaitLeader();
  model::EntryContext context;
  context.wall_now = wall_now();
  return Append(wire::EncodeEntry(wire::EncodeCommand(command), context), [](const auto&) {});
}

void SupervisedCluster::Order(supervisor::ShardOrder order,
                              std::function<void(Result<supervisor::PlannedJob>)> done) {
  AwaitLeader();
  running_.at(leader_)->starter.Submit(std::move(order), std::move(done));
}

SimHost& SupervisedCluster::StartHost() {
  SimHost& host = hosts.emplace_back(world_, "data" + std::to_string(hosts.size() + 1));
  if (settings.is_whole) host.InstallGateway(http_, kMetaServers + hosts.size());
  host.StartNode(/*is_quick=*/!settings.is_whole);
  Every(Between(random(), seconds(1), seconds(4)), [this, &host] {
    if (!host.takes_writes()) return;
    host.announced_until = now() + seconds(30);
    HandOff(host);
    for (auto& [shard, copy] : host.copies) {
      const Duration idle(world_.clock().WallNow().unix_nanos - copy.modified.unix_nanos);
      if (idle >= kIdleFlushAfter && !copy.logged.empty()) copy.Flush();
    }
  });
  return host;
}

void SupervisedCluster::AddData(SimHost& host) {
  AwaitLeader();
  host.SetAttached(true);
  if (host.id == NodeId()) {
    Commit(model::CreateDataNode{host.http(), host.tcp()});
    host.id = cluster_->public_state().data_nodes->nodes.back().id;
  }
  supervisor().census().Meet(host.id);
}

ShardId SupervisedCluster::AddShard(const std::vector<NodeId>& owners, unsigned points) {
  AwaitLeader();
  const ShardId id = cluster_->public_state().max_shard_id.Next();
  const std::string name = "db" + std::to_string(id.value());
  const auto everywhere = static_cast<std::uint32_t>(hosts.size());
  Commit(model::CreateDatabase{name, model::RetentionPolicySpec{"rp", 0, 0, everywhere}});
  Commit(model::CreateShardGroup{name, "rp", 0});
  SimShard& shard = shards.at(id);
  shard.acknowledged = PointSet::Range(1, shard.last_point = points);
  for (SimHost& host : hosts) {
    if (!std::ranges::contains(owners, host.id)) {
      Commit(model::RemoveShardOwner{id, host.id});
    } else if (points > 0) {
      host.Write(id, shard.acknowledged);
      host.copies.at(id).Flush();
    }
  }
  for (SimHost& host : hosts) host.metadata = cluster_;
  return id;
}

ShardId SupervisedCluster::AddReplicated(const std::vector<NodeId>& owners, unsigned points) {
  const ShardId id = AddShard(owners, points);
  Commit(model::UpdateRetentionPolicy{"db" + std::to_string(id.value()),
                                      "rp",
                                      {},
                                      {},
                                      static_cast<std::uint32_t>(owners.size()),
                                      {}});
  return id;
}

void SupervisedCluster::SetLeader(Endpoint leader) {
  leader_ = leader;
  for (const auto& [number, server] : running_) server->replica.Follow(RaftId(leader), term_);
}

void SupervisedCluster::Elect(Endpoint server) {
  term_ = term_.Next();
  elected_at_ = now();
  SetLeader(server);
}

void SupervisedCluster::StartServer(Endpoint number) {
  SupervisingServer* server = running_[number] = &servers_.emplace_back(
      *this, servers_clock_, settings.shards, settings.step_down_time, RaftId(number),
      std::bind_front(&SupervisedCluster::Propose, this, number));
  server->replica.Start(cluster_, last_index_, term_);
  server->replica.Follow(RaftId(leader_), term_);
  http_.Place(MetaServerAddress(number), number);
  http_.Listen(MetaServerAddress(number),
               {number, std::make_shared<SimLoop>(world_.queue()),
                std::bind_front(&SupervisingServer::Handle, server), nullptr});
}

void SupervisedCluster::EndServer(Endpoint number, Duration unaware) {
  http_.Close(MetaServerAddress(number));
  SupervisingServer* server = running_.extract(number).mapped();
  const auto end = [this, server] {
    unaware_.remove(server);
    server->replica.Follow(RaftId(), term_);
  };
  if (unaware == Duration::zero()) return end();
  unaware_.push_back(server);
  After(unaware, end);
}

void SupervisedCluster::Propose(Endpoint proposer, std::string payload,
                                consensus::ProposeDone done) {
  const bool leads = proposer == leader_;
  After(Between(random(), {}, settings.tick / 5),
        [this, leads, term = term_, payload = std::move(payload), done = std::move(done)] {
          const auto unknown = Fail(ErrorCode::kUnknownOutcome, "outcome unknown");
          if (!leads || term != term_ || !IsRunning(leader_))
            return done(Fail(ErrorCode::kNotLeader, "the term has ended"));
          if (commands_to_lose > 0) {
            --commands_to_lose;
            return done(unknown);
          }
          if (!random().Chance(death_at_commit)) {
            const bool is_lost = random().Chance(lost_outcome_chance);
            Append(payload, [&](const auto& ordered) { done(is_lost ? unknown : ordered); });
            return;
          }
          if (random().Chance(0.5)) Append(payload, [](const auto&) {});
          world_.trace().Add("the leader dies at a commit", {});
          ++deaths_at_commits_;
          EndServer(leader_);
          Depose();
          done(Fail(ErrorCode::kClosed, "the server has died"));
        });
}

model::Outcome SupervisedCluster::Append(const std::string& payload,
                                         const consensus::ProposeDone& done) {
  last_index_ = last_index_.Next();
  ++commits;
  wire::DecodedEntry entry = wire::DecodeEntry(payload).value();
  entry.context.log_index = last_index_;
  entry.context.term = term_;
  const model::Command command = wire::DecodeCommand(entry.command, wire::Source::kLog).value();
  world_.trace().Add("commit " + std::string(Name(command)), {});
  const model::Applied applied = model::Apply(cluster_, command, entry.context);
  const auto before = std::exchange(cluster_, applied.next);
  const std::array<consensus::CommittedEntry, 1> batch{{{last_index_, term_, payload}}};
  for (const auto& [number, server] : running_) server->replica.store().OnCommitted(batch);
  if (before->index() != cluster_->index()) {
    for (SimHost& host : hosts) host.metadata = host.metadata ? host.metadata : before;
    SpreadMetadata();
  }
  done(consensus::Ordered{last_index_, term_});
  if (!applied.outcome.ok()) return applied.outcome;
  if (on_entry) on_entry(*before, command);
  const auto* step = std::get_if<model::AdvanceTask>(&command);
  if (step != nullptr && step->from != step->to && on_step) on_step(*step);
  return applied.outcome;
}

void SupervisedCluster::SpreadMetadata() {
  for (ShardId id(1); id <= cluster_->public_state().max_shard_id; id = id.Next()) {
    SimShard& shard = shards.try_emplace(id, SimShard{.created_at = now()}).first->second;
    if (!model::FindShard(*cluster_, id)) continue;
    shard.owners.clear();
    for (const NodeId owner : Owners(id)) shard.owners.push_back(&node(owner));
  }
  for (SimHost& host : hosts) {
    if (std::exchange(host.is_polling, true)) continue;
    const Duration lag = Between(random(), {}, milliseconds(random().Chance(0.2) ? 3000 : 500));
    After(lag, [this, &host] { Poll(host); });
  }
}

void SupervisedCluster::Poll(SimHost& host) {
  if (!host.answers()) return After(milliseconds(500), [this, &host] { Poll(host); });
  host.is_polling = false;
  host.metadata = cluster_;
}

void SupervisedCluster::Write(SimHost& sender, ShardId shard, Duration delay) {
  if (!sender.takes_writes()) return;
  const auto deliver = [this, &sender, shard, owners = OwnersIn(MetadataOf(sender), shard)] {
    if (sender.takes_writes() && !owners.empty()) Deliver(sender, shard, owners);
  };
  delay == Duration::zero() ? deliver() : After(delay, deliver);
}

// As on a real node, a write does not overtake queued points, and a node queues nothing for its own
// copy.
void SupervisedCluster::Deliver(SimHost& sender, ShardId id, const std::vector<NodeId>& owners) {
  SimShard& shard = shards.at(id);
  const PointSet point{++shard.last_point};
  for (const NodeId target : owners) {
    SimHost& owner = node(target);
    const bool must_wait = !sender.QueuedFor(target, id).empty() ||
                           (&owner != &sender && std::exchange(owner.fails_next_write, false));
    if (owner.takes_writes() && !must_wait && owner.Write(id, point)) {
      shard.acknowledged |= point;
    } else if (&owner != &sender) {
      sender.Enqueue(target, id, point);
      if (settings.acknowledges_queued) shard.acknowledged |= point;
    }
  }
}

void SupervisedCluster::StartClient() {
  Every(milliseconds(500), [this] {
    if (shards.empty()) return;
    SimHost& sender = hosts[random().Below(hosts.size())];
    if (!sender.takes_writes() || !ReadinessOf(sender).gets_clients()) return;
    for (const auto& [id, shard] : shards) {
      if (shard.takes_writes) Write(sender, id);
    }
  });
}

void SupervisedCluster::HandOff(SimHost& sender) {
  constexpr seconds kRetryIntervalMax{10};
  std::erase_if(sender.queues, [](const auto& each) {
    return each.second.points.empty() && !each.second.is_kept;
  });
  for (auto& [key, queue] : sender.queues) {
    SimHost& target = node(key.first);
    if (queue.points.empty()) continue;
    if (!target.takes_writes() || now() >= target.takes_handoff_from) {
      sender.Deliver(target, key.second, queue.points);
    } else if (queue.counters.bytes_written + queue.counters.succeeded + queue.counters.failed ==
                   0 &&
               sender.Uptime() >= kRetryIntervalMax) {
      ++queue.counters.failed;  // A restarted node does not postpone its first attempt for longer.
    }
  }
}

void InSimWorld(SimWorld& world, const std::function<void()>& body) {
  FiberScheduler scheduler(world.queue());
  static_cast<void>(scheduler.Start(body));
  while (scheduler.alive() > 0) world.RunFor(seconds(1));
}

}  // namespace almanac::testing::sim
