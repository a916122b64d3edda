// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/shard_world.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <variant>

#include "model/apply/apply.h"
#include "model/lookups.h"
#include "testing/sim/fiber_scheduler.h"

namespace almanac::testing::sim {
namespace {

constexpr std::chrono::milliseconds kShardWorldTick{50};

NodeId NodeAt(const std::string& address) { return NodeId(std::stoull(address)); }

tl::unexpected<Error> NodeIsDown() { return Fail(ErrorCode::kUnavailable, "connection refused"); }

PointSet Without(const PointSet& points, const PointSet& others) {
  PointSet rest;
  std::ranges::set_difference(points, others, std::inserter(rest, rest.end()));
  return rest;
}

PointSet PointsOf(const SimDataNode& data_node, ShardId shard) {
  const auto copy = data_node.copies.find(shard);
  return copy == data_node.copies.end() ? PointSet() : copy->second.points;
}

std::vector<NodeId> OwnersIn(const model::Cluster& cluster, ShardId id) {
  std::vector<NodeId> owners;
  const model::ShardView shard = model::FindShard(cluster, id);
  if (!shard) return owners;
  for (const model::ShardOwner& owner : *shard.owners) owners.push_back(owner.node_id);
  return owners;
}

server::ShardsConfig SimShardsConfig() {
  server::ShardsConfig config;
  config.move_grace = ShardWorld::kGrace;
  config.sweep_interval = std::chrono::minutes(1);
  return config;
}

}  // namespace

class ShardWorld::Leader final : public server::JobStore {
 public:
  explicit Leader(ShardWorld& world)
      : world_(world),
        driver_(SimShardsConfig(), {*this, world, world, world.clock_, world.random_}) {}

  server::JobDriver& driver() { return driver_; }
  void Depose() {
    last_seen_ = world_.cluster_;
    unaware_until_ = world_.now() + std::chrono::milliseconds(world_.random_.Below(1500));
  }

  [[nodiscard]] std::shared_ptr<const model::Cluster> cluster() const override {
    return last_seen_ ? last_seen_ : world_.cluster_;
  }
  [[nodiscard]] std::optional<Term> leading_term() const override {
    return world_.now() < unaware_until_ ? std::optional(Term(1)) : std::nullopt;
  }
  Result<store::Executed> Execute(const model::Command& command) override {
    world_.Pause(10);
    if (last_seen_) return Fail(ErrorCode::kNotLeader, "deposed");
    const model::Outcome outcome = world_.Commit(command);
    if (world_.random_.Chance(world_.lost_outcome_chance)) {
      return Fail(ErrorCode::kUnknownOutcome, "outcome unknown");
    }
    if (!outcome.ok()) return Fail(ErrorCode::kRejected, outcome.error);
    return store::Executed{world_.cluster_->index(), outcome};
  }

 private:
  ShardWorld& world_;
  std::shared_ptr<const model::Cluster> last_seen_;  ///< Set once deposed.
  Instant unaware_until_ = Instant::max();
  server::JobDriver driver_;
};

ShardWorld::ShardWorld(EventQueue& queue, std::uint64_t seed, std::uint64_t nodes)
    : queue_(queue),
      clock_(queue),
      random_(seed),
      cluster_(model::BootstrapCluster({}, "meta", "meta", model::kSupportedLevel)) {
  for (std::uint64_t id = 1; id <= nodes; ++id) {
    Commit(model::CreateDataNode{std::to_string(id), std::to_string(id)});
    nodes_[NodeId(id)].metadata = cluster_;
  }
  ChangeLeader();
}

ShardWorld::~ShardWorld() = default;

void ShardWorld::Stop() {
  for (const auto& leader : leaders_) leader->driver().Stop();
}

server::JobDriver& ShardWorld::driver() { return leaders_.back()->driver(); }

std::vector<NodeId> ShardWorld::Owners(ShardId shard) const { return OwnersIn(*cluster_, shard); }

model::Outcome ShardWorld::Commit(const model::Command& command) {
  model::EntryContext entry;
  entry.wall_now = clock_.WallNow();
  const model::Applied applied = model::Apply(cluster_, command, entry);
  cluster_ = applied.next;
  ++commits;
  const auto* step = std::get_if<model::AdvanceTask>(&command);
  if (step != nullptr && step->from != step->to && applied.outcome.ok() && on_step) on_step(*step);
  return applied.outcome;
}

ShardId ShardWorld::AddShard(const std::vector<NodeId>& owners, unsigned points) {
  const ShardId shard = cluster_->public_state().max_shard_id.Next();
  const std::string name = "db" + std::to_string(shard.value());
  const auto everywhere = static_cast<std::uint32_t>(nodes_.size());
  Commit(model::CreateDatabase{name, model::RetentionPolicySpec{"rp", 0, 0, everywhere}});
  Commit(model::CreateShardGroup{name, "rp", 0});
  PointSet& written = acknowledged_[shard];
  while (written.size() < points) written.insert(++last_number_);
  for (auto& [id, data_node] : nodes_) {
    if (std::ranges::find(owners, id) == owners.end()) {
      Commit(model::RemoveShardOwner{shard, id});
    } else {
      Store(data_node, shard, written);
    }
  }
  for (auto& [id, data_node] : nodes_) data_node.metadata = cluster_;
  return shard;
}

void ShardWorld::Store(SimDataNode& target, ShardId shard, const PointSet& points) {
  if (points.empty()) return;
  SimCopy& copy = target.copies[shard];
  copy.points.insert(points.begin(), points.end());
  copy.version = ++last_number_;
}

void ShardWorld::Write(ShardId shard) {
  const NodeId coordinator(1 + random_.Below(nodes_.size()));
  if (!node(coordinator).is_up) return;
  const std::chrono::milliseconds delay(random_.Below(random_.Chance(0.1) ? 1800 : 20));
  queue_.After(delay,
               [this, coordinator, shard, owners = OwnersIn(*node(coordinator).metadata, shard)] {
                 Deliver(coordinator, shard, owners);
               });
}

// Consistency "any": a point in a handoff queue is acknowledged too.
void ShardWorld::Deliver(NodeId coordinator, ShardId shard, std::vector<NodeId> owners) {
  if (!node(coordinator).is_up || owners.empty()) return;
  const std::uint64_t point = ++last_number_;
  for (const NodeId owner : owners) {
    if (node(owner).is_up) {
      Store(node(owner), shard, {point});
    } else {
      node(coordinator).queues[{owner, shard}].insert(point);
    }
  }
  acknowledged_[shard].insert(point);
}

void ShardWorld::Advance(SimDataNode& data_node) {
  if (!data_node.is_up) return;
  if (random_.Chance(0.1)) data_node.metadata = cluster_;
  std::erase_if(data_node.queues, [&](const auto& queue) {
    SimDataNode& target = node(queue.first.first);
    if (!target.is_up || !random_.Chance(0.02)) return false;
    Store(target, queue.first.second, queue.second);
    return true;
  });
}

void ShardWorld::RunFor(Duration time) {
  for (const Instant end = now() + time; now() < end;) {
    SleepFor(clock_, kShardWorldTick);
    for (auto& [id, data_node] : nodes_) Advance(data_node);
    for (const auto& leader : leaders_) leader->driver().Tick();
  }
}

void ShardWorld::Crash(NodeId id, Duration downtime) {
  if (!std::exchange(node(id).is_up, false)) return;
  queue_.After(downtime, [this, id] {
    node(id).is_up = true;
    node(id).metadata = cluster_;
  });
}

void ShardWorld::ChangeLeader() {
  if (!leaders_.empty()) leaders_.back()->Depose();
  leaders_.push_back(std::make_unique<Leader>(*this));
}

std::size_t ShardWorld::MissingPoints() const {
  std::size_t missing = 0;
  for (const auto& [shard, points] : acknowledged_) {
    for (const NodeId owner : Owners(shard)) {
      missing += Without(points, PointsOf(nodes_.at(owner), shard)).size();
    }
  }
  return missing;
}

void ShardWorld::Pause(std::uint64_t milliseconds_max) {
  SleepFor(clock_, std::chrono::milliseconds(1 + random_.Below(milliseconds_max)));
}

SimDataNode* ShardWorld::Reach(const std::string& address) {
  Pause(20);
  SimDataNode& reached = node(NodeAt(address));
  return reached.is_up ? &reached : nullptr;
}

Result<wire::data_node::NodeInfo> ShardWorld::JoinCluster(
    const std::string&, const wire::data_node::JoinClusterRequest&) {
  PANIC("a job never adds a node");
}
Status ShardWorld::LeaveCluster(const std::string&) { PANIC("a job never wipes a node"); }
Status ShardWorld::RemoveHintedHandoff(const std::string&, NodeId) {
  PANIC("a job never drops a queue");
}

Status ShardWorld::CopyShard(const std::string& destination,
                             const wire::data_node::CopyShardRequest& request) {
  SimDataNode* target = Reach(destination);
  if (target == nullptr) return NodeIsDown();
  const SimDataNode& source = node(NodeAt(request.host));
  const auto held = source.copies.find(request.shard);
  if (!source.is_up || held == source.copies.end()) return Fail(ErrorCode::kRejected, "no backup");
  PointSet files = held->second.points;
  files.insert(held->second.deleted.begin(), held->second.deleted.end());
  most_copies_into_one_node = std::max(most_copies_into_one_node, ++target->incoming_copies);
  Pause(400);
  --target->incoming_copies;
  // A source that dies leaves a partial copy, which the destination reports as a success.
  if (!source.is_up || !target->is_up) std::erase_if(files, [](auto point) { return point % 2; });
  target->copies[request.shard] = {std::move(files), {}, ++last_number_};
  return target->is_up ? Status() : NodeIsDown();
}

Status ShardWorld::RemoveShard(const std::string& address, ShardId shard) {
  SimDataNode* target = Reach(address);
  if (target == nullptr) return NodeIsDown();
  if (target->copies.erase(shard) == 0) return Fail(ErrorCode::kRejected, "shard not found");
  return {};
}

Result<std::map<ShardId, datanode::HeldShard>> ShardWorld::ListShards(const std::string& address) {
  const SimDataNode* target = Reach(address);
  if (target == nullptr) return NodeIsDown();
  while (target->incoming_copies > 0) Pause(20);
  std::map<ShardId, datanode::HeldShard> listing;
  for (const auto& [shard, copy] : target->copies) {
    listing[shard] = {NodeAt(address), "hot", std::to_string(copy.version), copy.points.size(), ""};
  }
  return listing;
}

Result<bool> ShardWorld::KnowsDatabase(const std::string& tcp_address, const std::string& database,
                                       std::stop_token) {
  const SimDataNode* target = Reach(tcp_address);
  if (target == nullptr) return NodeIsDown();
  return model::FindDatabase(*target->metadata, database) != nullptr;
}

server::HandoffQueues ShardWorld::ListQueues(const std::string& http_address, std::stop_token) {
  using State = server::HandoffQueues::State;
  const SimDataNode* target = Reach(http_address);
  if (target == nullptr) return {State::kUnreachable, {}, "connection refused"};
  if (target->hides_queues) return {State::kHidden, {}, "status 401"};
  server::HandoffQueues listed{State::kListed, {}, ""};
  for (const auto& [key, points] : target->queues) listed.queues.insert(key);
  return listed;
}

server::MergeReport ShardWorld::Merge(const server::CopyPair& copies, server::MergeMode mode,
                                      server::MergeProgress*, std::stop_token) {
  using server::MergeOutcome;
  if (unmergeable.contains(copies.shard)) return {MergeOutcome::kRefused, "partial write"};
  const SimDataNode* source = Reach(copies.source);
  if (source == nullptr) return {MergeOutcome::kRetry, "connection refused"};
  if (!source->copies.contains(copies.shard)) return {MergeOutcome::kSourceUnlisted, "unlisted"};
  const PointSet ours = PointsOf(*source, copies.shard);
  SimDataNode* target = Reach(copies.destination);
  if (target == nullptr) return {MergeOutcome::kRetry, "connection refused"};
  const PointSet theirs = PointsOf(*target, copies.shard);
  const PointSet lacking = Without(ours, theirs);
  server::MergeReport report{MergeOutcome::kDone, ""};
  report.only_in_source = lacking.size();
  report.only_in_destination = Without(theirs, ours).size();
  if (mode == server::MergeMode::kCompareOnly) return report;
  Pause(100);
  if (!source->is_up || !target->is_up) return {MergeOutcome::kRetry, "connection reset"};
  Store(*target, copies.shard, lacking);
  report.written = lacking.size();
  return report;
}

void InShardWorld(std::uint64_t seed, std::uint64_t nodes,
                  const std::function<void(ShardWorld&)>& body) {
  EventQueue queue;
  FiberScheduler scheduler(queue);
  // Queued events refer to the world, so it outlives the body.
  std::optional<ShardWorld> world;
  static_cast<void>(scheduler.Start([&] {
    ShardWorld& running = world.emplace(queue, seed, nodes);
    body(running);
    running.Stop();
  }));
  do {
    queue.RunFor(std::chrono::seconds(1));
  } while (scheduler.alive() > 0);
}

}  // namespace almanac::testing::sim
