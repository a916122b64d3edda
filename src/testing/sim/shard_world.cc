// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/shard_world.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <variant>

#include "model/apply/apply.h"
#include "model/lookups.h"
#include "supervisor/census/copy_review.h"
#include "supervisor/fitness/standing.h"
#include "testing/sim/fiber_scheduler.h"

namespace almanac::testing::sim {
namespace {

constexpr std::chrono::milliseconds kShardWorldTick{50};
constexpr std::chrono::minutes kShardWorldIdleFlush{10};

NodeId NodeAt(const std::string& address) { return NodeId(std::stoull(address)); }

tl::unexpected<Error> NodeIsDown() { return Fail(ErrorCode::kUnavailable, "connection refused"); }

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
  config.verify_interval = Duration::zero();
  return config;
}

}  // namespace

class ShardWorld::Leader final : public supervisor::JobStore {
 public:
  explicit Leader(ShardWorld& world)
      : world_(world),
        observer_(world.leader_clock_, world,
                  [&world] { return supervisor::AddressesOfDataNodes(*world.cluster_); }),
        driver_(world.config_,
                {*this, world, observer_, world.leader_clock_, world.random_,
                 [&world] { return world.TakeCensus(); },
                 [this](NodeId id) { return KnowsDiskOf(id) ? "" : "unknown disk"; }},
                world.step_down_time),
        verifier_(world.config_, {*this, world, world, world.leader_clock_,
                                  [&world] { return world.TakeCensus(); }, [] {},
                                  [&world](Instant not_before, bool) {
                                    ++world.statistics_requests;
                                    return world.RefreshActivity(not_before);
                                  }}) {}

  supervisor::JobDriver& driver() { return driver_; }
  supervisor::Verifier& verifier() { return verifier_; }
  [[nodiscard]] Instant elected_at() const { return term_->began_at(); }
  void Stop() {
    term_->End();
    verifier_.Stop();
    driver_.Stop();
  }
  void Depose() {
    last_seen_ = world_.cluster_;
    unaware_until_ = world_.now() + std::chrono::milliseconds(world_.random_.Below(1500));
  }

  [[nodiscard]] std::shared_ptr<const model::Cluster> cluster() const override {
    return last_seen_ ? last_seen_ : world_.cluster_;
  }
  [[nodiscard]] std::shared_ptr<store::LeaderTerm> term() const override {
    if (world_.now() >= unaware_until_) term_->End();
    return term_->stop().stop_requested() ? nullptr : term_;
  }
  Result<store::Executed> Execute(const model::Command& command) override {
    world_.Pause(10);
    if (last_seen_) return Fail(ErrorCode::kNotLeader, "deposed");
    if (world_.commands_to_lose > 0) {
      --world_.commands_to_lose;
      return Fail(ErrorCode::kUnknownOutcome, "outcome unknown");
    }
    const model::Outcome outcome = world_.Commit(command);
    if (world_.random_.Chance(world_.lost_outcome_chance)) {
      return Fail(ErrorCode::kUnknownOutcome, "outcome unknown");
    }
    if (!outcome.ok()) return Fail(ErrorCode::kRejected, outcome.error);
    return store::Executed{world_.cluster_->index(), outcome};
  }

 private:
  /// As in ReturnWatch::WhyUnconfirmed(), a deposed leader does not accept its successor's markers.
  [[nodiscard]] bool KnowsDiskOf(NodeId id) const {
    const SimDataNode& data_node = world_.node(id);
    return data_node.is_identified &&
           (data_node.marker == 0 || data_node.marker == supervisor::RecordedEpoch(*cluster(), id));
  }

  ShardWorld& world_;
  std::shared_ptr<const model::Cluster> last_seen_;  ///< Set once deposed.
  Instant unaware_until_ = Instant::max();
  datanode::NodeObserver observer_;
  const std::shared_ptr<store::LeaderTerm> term_ =
      std::make_shared<store::LeaderTerm>(world_.now());
  supervisor::JobDriver driver_;
  supervisor::Verifier verifier_;
};

ShardWorld::ShardWorld(EventQueue& queue, std::uint64_t seed, std::uint64_t nodes,
                       model::FeatureLevel level)
    : queue_(queue),
      clock_(queue),
      random_(seed),
      cluster_(model::BootstrapCluster({}, "meta", "meta", level)),
      config_(SimShardsConfig()) {
  for (std::uint64_t id = 1; id <= nodes; ++id) {
    Commit(model::CreateDataNode{std::to_string(id), std::to_string(id)});
    nodes_[NodeId(id)].metadata = cluster_;
  }
  ChangeLeader();
}

ShardWorld::~ShardWorld() = default;

void ShardWorld::Stop() {
  for (const auto& leader : leaders_) leader->Stop();
}

supervisor::JobDriver& ShardWorld::driver() { return leaders_.back()->driver(); }

std::vector<NodeId> ShardWorld::Owners(ShardId shard) const { return OwnersIn(*cluster_, shard); }

model::Outcome ShardWorld::Commit(const model::Command& command) {
  model::EntryContext entry;
  entry.wall_now = wall_now();
  entry.log_index = LogIndex(++commits);
  const model::Applied applied = model::Apply(cluster_, command, entry);
  const auto before = std::exchange(cluster_, applied.next);
  if (observer != nullptr && applied.outcome.ok()) observer->OnEntry(*before, command);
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
      if (points > 0) data_node.copies[shard].cached = 0;
    }
  }
  for (auto& [id, data_node] : nodes_) data_node.metadata = cluster_;
  return shard;
}

bool ShardWorld::Store(SimDataNode& target, ShardId shard, const PointSet& points) {
  if (points.empty()) return true;
  SimCopy& copy = target.copies[shard];
  copy.is_unflushed = target.is_full;
  if (copy.cached == 0) copy.logged.clear();
  for (const std::uint64_t point : points) {
    if (!target.is_full && copy.points.insert(point).second) copy.logged.insert(point);
  }
  copy.version = ++last_number_;
  copy.cached += points.size();
  copy.written_at = now();
  return !target.is_full;
}

void ShardWorld::Flush(SimDataNode& data_node, ShardId shard) {
  const auto copy = data_node.copies.find(shard);
  if (copy != data_node.copies.end() && std::exchange(copy->second.cached, 0) > 0) ++forced_flushes;
}

void ShardWorld::Write(ShardId shard, std::optional<Duration> delay) {
  const NodeId coordinator(1 + random_.Below(nodes_.size()));
  if (!node(coordinator).is_up) return;
  if (!delay) delay = std::chrono::milliseconds(random_.Below(random_.Chance(0.1) ? 1800 : 20));
  queue_.After(*delay,
               [this, coordinator, shard, owners = OwnersIn(*node(coordinator).metadata, shard)] {
                 Deliver(coordinator, shard, owners);
               });
}

// Consistency "any": a point in a handoff queue is acknowledged too.
void ShardWorld::Deliver(NodeId coordinator, ShardId shard, std::vector<NodeId> owners) {
  if (!node(coordinator).is_up || owners.empty()) return;
  const std::uint64_t point = ++last_number_;
  for (const NodeId owner : owners) {
    if (!node(owner).is_up || !Store(node(owner), shard, {point})) {
      node(coordinator).queues[{owner, shard}].insert(point);
    }
  }
  acknowledged_[shard].insert(point);
}

void ShardWorld::Advance(SimDataNode& data_node) {
  if (!data_node.is_up) return;
  if (random_.Chance(0.1)) data_node.metadata = cluster_;
  for (auto& [shard, copy] : data_node.copies) {
    if (now() - copy.written_at >= kShardWorldIdleFlush) copy.cached = 0;
  }
  std::erase_if(data_node.queues, [&](const auto& queue) {
    SimDataNode& target = node(queue.first.first);
    if (!target.is_up || !random_.Chance(0.02)) return false;
    return Store(target, queue.first.second, queue.second);
  });
}

void ShardWorld::RunFor(Duration time) {
  for (const Instant end = now() + time; now() < end;) {
    SleepFor(clock_, kShardWorldTick);
    for (auto& [id, data_node] : nodes_) Advance(data_node);
    for (const auto& leader : leaders_) {
      leader->driver().Tick();
      if (runs_verifier_) leader->verifier().Tick();
    }
  }
}

void ShardWorld::Crash(NodeId id, Duration downtime) {
  if (!std::exchange(node(id).is_up, false)) return;
  queue_.After(downtime, [this, id] {
    node(id).is_up = true;
    node(id).returned_at = now();
    node(id).metadata = cluster_;
  });
}

void ShardWorld::ChangeLeader() {
  if (!leaders_.empty()) leaders_.back()->Depose();
  activity_ = {};
  readings_ = {};
  review_ = nullptr;
  counted_at_ = Instant::min();
  leaders_.push_back(std::make_unique<Leader>(*this));
}

supervisor::Verifier& ShardWorld::verifier() { return leaders_.back()->verifier(); }

void ShardWorld::Verify(bool repairs, std::optional<Duration> interval) {
  config_.verify_interval = interval;
  config_.auto_repair = repairs;
  runs_verifier_ = true;
  ChangeLeader();
}

std::shared_ptr<const supervisor::CensusReport> ShardWorld::TakeCensus() {
  return RefreshActivity(now() - supervisor::kActivityInterval);
}

std::shared_ptr<const supervisor::CensusReport> ShardWorld::RefreshActivity(Instant not_before) {
  supervisor::CensusReport report{cluster_, {}, nullptr};
  report.leads_since = leaders_.back()->elected_at();
  for (const model::Node& registered : cluster_->public_state().data_nodes->nodes) {
    const SimDataNode& data_node = node(registered.id);
    const supervisor::DataNodeReport* before = census_ ? census_->Find(registered.id) : nullptr;
    supervisor::DataNodeReport& seen = report.nodes.emplace_back();
    if (before != nullptr) seen.listing = before->listing;
    seen.node = registered;
    seen.state =
        data_node.is_up ? supervisor::DataNodeState::kUp : supervisor::DataNodeState::kDown;
    seen.last_contact = clock_.WallNow();
    seen.presence.returned_at = data_node.returned_at;
    if (!data_node.is_up) continue;
    supervisor::ShardListing listing{{}, 0, now(), cluster_};
    listing.Fill(registered.id, HeldBy(registered.id, data_node), seen.listing.get(), now());
    seen.listing = std::make_shared<const supervisor::ShardListing>(std::move(listing));
    if (data_node.marker != 0)
      seen.unowned = supervisor::FindUnownedCopies(*cluster_, registered.id, *seen.listing);
  }
  if (counted_at_ < not_before) {
    counted_at_ = now();
    for (const supervisor::DataNodeReport& seen : report.nodes) {
      if (seen.state == supervisor::DataNodeState::kDown) continue;
      const datanode::NodeStatistics statistics = StatisticsOf(node(seen.node.id), clock_);
      const bool is_new = trackers_[seen.node.id].NoteStatistics(now(), statistics);
      activity_.Observe(&readings_, seen.node.id, statistics,
                        {now(), wall_now(), wall_now(), is_new}, report);
    }
  }
  activity_.Fill(&readings_, &report);
  report.taken_at_wall = wall_now();
  review_ = report.review = std::make_shared<const supervisor::CopyReview>(
      ReviewCopies(review_ ? *review_ : supervisor::CopyReview(), report));
  report.shards =
      std::make_shared<supervisor::ShardTally>(supervisor::fitness::TallyShards(report));
  census_ = std::make_shared<const supervisor::CensusReport>(std::move(report));
  return census_;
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

void ShardWorld::Wait(Duration time, const std::stop_token& stop) {
  for (const Instant end = now() + time; now() < end && !stop.stop_requested();) {
    SleepFor(clock_, std::min<Duration>(end - now(), kShardWorldTick));
  }
}

SimDataNode* ShardWorld::Reach(const std::string& address, const std::stop_token& stop) {
  Pause(20);
  SimDataNode& reached = node(NodeAt(address));
  if (!reached.is_up && reached.is_frozen) Wait(std::chrono::seconds(5), stop);
  return reached.is_up && !stop.stop_requested() ? &reached : nullptr;
}

Result<bool> ShardWorld::KnowsDatabase(const std::string& node, const std::string& database,
                                       std::stop_token stop) {
  const SimDataNode* target = Reach(node, stop);
  if (target == nullptr) return NodeIsDown();
  return model::FindDatabase(*target->metadata, database) != nullptr;
}

datanode::NodeStatistics ShardWorld::Read(const std::string& http_address, Duration,
                                          const std::stop_token& stop) {
  using State = datanode::HandoffQueues::State;
  const SimDataNode* target = Reach(http_address, stop);
  if (target == nullptr) return {{State::kUnreachable, {}, "connection refused"}};
  if (target->hides_queues) return {{State::kHidden, {}, "status 401"}};
  datanode::HandoffQueues listed{State::kListed, {}, ""};
  for (const auto& [key, points] : target->queues) listed.queues.try_emplace(key);
  return {std::move(listed)};
}

Result<datanode::HeldShards> ShardWorld::List(const std::string& node, Duration,
                                              const std::stop_token& stop) {
  const SimDataNode* target = Reach(node, stop);
  if (target == nullptr) return NodeIsDown();
  while (target->incoming_copies > 0) Pause(20);
  ++listings;
  return HeldBy(NodeAt(node), *target);
}

supervisor::copies::MergeReport ShardWorld::Merge(const supervisor::copies::Pair& pair,
                                                  const supervisor::copies::MergeOptions& options,
                                                  supervisor::copies::Progress& progress,
                                                  std::stop_token stop) {
  using enum supervisor::copies::Outcome;
  const ShardId shard = pair.shard.id;
  if (options.mode == supervisor::copies::Mode::kCompare) ++comparisons;
  if (unmergeable.contains(shard)) return {kRefused, "a damaged file"};
  Wait(shard == large_shard ? kGrace : comparison_time, stop);
  SimDataNode* source = Reach(pair.source, stop);
  if (source == nullptr) return {kRetry, "connection refused"};
  if (!source->copies.contains(shard)) return {kSourceUnlisted, "unlisted"};
  Flush(*source, shard);
  SimCopy ours = source->copies.at(shard);
  if (ours.is_unflushed) return {kSourceUnflushed, pair.source + " cannot flush"};
  SimDataNode* target = Reach(pair.destination, stop);
  if (target == nullptr) return {kRetry, "connection refused"};
  Flush(*target, shard);
  const SimCopy theirs = target->copies.contains(shard) ? target->copies.at(shard) : SimCopy();
  if (theirs.is_unflushed) return {kDestinationUnflushed, pair.destination + " cannot flush"};
  for (SimDataNode* read : {source, target}) {
    if (options.mode == supervisor::copies::Mode::kTail) break;  // It reads only the flushes.
    const std::uint64_t version = ++last_number_;
    if (!read->copies.contains(shard)) continue;
    slow.CompactDuringRead(read->copies.at(shard), version, progress, clock_, random_, stop);
  }
  PointSet lacking = Without(ours.points, theirs.points);
  supervisor::copies::MergeReport report{.outcome = kDone, .missing = lacking.size()};
  report.is_explained = options.explains_missing && Without(lacking, theirs.deleted).empty();
  report.source_version = std::to_string(ours.version);
  PointSet differing = DifferingPoints(ours, theirs);
  report.differing = differing.size();
  report.has_original_changed = ours.points != theirs.points;
  if (options.reads_whole && ours.points == theirs.points && differing.empty()) {
    report.equal = {{.digest = ours.version}, {.digest = theirs.version}};
  }
  if (options.mode == supervisor::copies::Mode::kSourceWins) lacking.merge(differing);
  if (options.mode == supervisor::copies::Mode::kCompare || lacking.empty()) return report;
  if (lacking.size() > merged_values_max) return {kNeedsUpload, "partial write"};
  if (options.missing_max > 0 && lacking.size() > large_gap) return {kNeedsUpload, "a large gap"};
  if (slow.value_time > Duration()) {
    if (!slow.Write({pair, *source, options.is_round}, lacking, clock_, random_, stop))
      report.outcome = kOutrun;
    if (stop.stop_requested() || !source->copies.contains(shard)) return {kRetry, "interrupted"};
    ours = source->copies.at(shard);  // The recheck.
    lacking = Without(lacking, Without(lacking, ours.points));
  }
  Pause(100);
  if (!source->is_up || !target->is_up) return {kRetry, "connection reset"};
  if (progress.why_not_write && !progress.why_not_write().empty()) return {kRetry, "unknown disk"};
  if (observer != nullptr) observer->OnTransfer(shard, NodeAt(pair.source), ours, lacking);
  report.has_created = !target->copies.contains(shard);
  if (!Store(*target, shard, lacking)) return {kNoSpace, "no space left on device"};
  for (const std::uint64_t point : lacking) {
    SimCopy& copy = target->copies.at(shard);
    if (copy.ValueOf(point) != ours.ValueOf(point)) copy.values[point] = ours.ValueOf(point);
  }
  report.written = lacking.size();
  merged_values += report.written;
  if (options.is_provisional && !options.is_round) late_values += report.written;
  return report;
}

supervisor::copies::UploadReport ShardWorld::Upload(
    const supervisor::copies::Pair& pair, const supervisor::copies::UploadOptions& options,
    supervisor::copies::Progress& progress, std::stop_token stop) {
  using enum supervisor::copies::Outcome;
  const ShardId shard = pair.shard.id;
  SimDataNode* source = Reach(pair.source, stop);
  SimDataNode* target = Reach(pair.destination, stop);
  if (source == nullptr || target == nullptr) return {kRetry, "connection refused", 0, true};
  if (!source->copies.contains(shard)) return {kSourceUnlisted, "unlisted", 0, true};
  SimCopy files = source->copies.at(shard);
  if (files.is_unflushed) return {kSourceUnflushed, pair.source + " cannot flush", 0, true};
  ++uploads;
  slow.NoteRead(pair, now());
  source->copies.at(shard).logged.clear();
  const auto starts = std::pair(source->returned_at, target->returned_at);
  // An upload replaces files of the same name.
  target->copies[shard] = {.version = ++last_number_};
  if (!files.deleted.empty() && !options.omits_tombstoned) return {kTombstones, "a tombstone"};
  if (!files.deleted.empty()) files.points.clear();
  most_copies_into_one_node = std::max(most_copies_into_one_node, ++target->incoming_copies);
  Wait(upload_time_min + upload_time_max / 100 * static_cast<int>(1 + random_.Below(100)), stop);
  const auto outcome = during_upload ? during_upload(progress) : kDone;
  --target->incoming_copies;
  const std::uint64_t half = files.points.size() / 2;
  if (outcome != kDone) return {outcome, "the upload was interrupted", half};
  if (target->is_full) return {kNoSpace, "no space left on device", half};
  if (target->rejects_uploads) return {kNotAccepted, "the node did not take the files in", half};
  if (target->returned_at != starts.second) return {kRetry, "connection reset", half};
  const bool is_whole = source->is_up && source->returned_at == starts.first && target->is_up &&
                        !stop.stop_requested();
  if (!is_whole) std::erase_if(files.points, [](auto point) { return point % 2 == 1; });
  if (observer != nullptr) observer->OnTransfer(shard, NodeAt(pair.source), files, files.points);
  target->copies[shard] = {
      .points = files.points, .version = ++last_number_, .values = files.values};
  if (!is_whole) return {kRetry, "connection reset", half};
  progress.bytes_uploaded += files.points.size();
  if (on_uploaded) on_uploaded();
  return {kDone, "", files.points.size()};
}

Result<bool> ShardWorld::IsUnchanged(const std::string& node,
                                     const supervisor::copies::ShardIdentity& shard,
                                     const std::string& version, std::stop_token stop) {
  const SimDataNode* target = Reach(node, stop);
  if (target == nullptr) return NodeIsDown();
  const auto copy = target->copies.find(shard.id);
  return copy != target->copies.end() && std::to_string(copy->second.version) == version;
}

supervisor::copies::IndexReport ShardWorld::CheckIndex(
    const std::string& node, const supervisor::copies::ShardIdentity& shard,
    supervisor::copies::IndexMode mode, supervisor::copies::Progress&, std::stop_token stop) {
  using enum supervisor::copies::Outcome;
  SimDataNode* target = Reach(node, stop);
  if (target == nullptr) return {kRetry, "connection refused"};
  ++index_checks;
  if (unmergeable.contains(shard.id)) return {kRefused, "a damaged file"};
  if (!target->copies.contains(shard.id)) return {kSourceUnlisted, "unlisted"};
  Flush(*target, shard.id);
  SimCopy& copy = target->copies.at(shard.id);
  if (mode == supervisor::copies::IndexMode::kCheck) return {kDone, "", copy.unindexed};
  if (copy.unindexed > 0) copy.version = ++last_number_;
  return {kDone, "", 0, std::exchange(copy.unindexed, 0)};
}

Status ShardWorld::BeginProbe(const std::string& node,
                              const supervisor::copies::ShardIdentity& shard,
                              std::stop_token stop) {
  SimDataNode* target = Reach(node, stop);
  if (target == nullptr) return NodeIsDown();
  if (target->unopened.contains(shard.id)) return Fail(ErrorCode::kInvalid, "failed to open");
  if (!target->copies.try_emplace(shard.id).second) return Fail(ErrorCode::kExists, "has a copy");
  if (on_probed) on_probed();
  return target->is_up ? Status() : NodeIsDown();
}

Status ShardWorld::EndProbe(const std::string& node, ShardId, const datanode::HeldShard* listed) {
  if (listed == nullptr || listed->size_bytes > datanode::kBytesWithoutAPointMax)
    return Fail(ErrorCode::kRejected, "has no empty copy");
  return Reach(node, {}) != nullptr ? Status() : NodeIsDown();
}

std::unique_ptr<datanode::Connection> ShardWorld::Connect(const std::string& address) {
  return LinkTo(node(NodeAt(address)));
}

Status ShardWorld::Remove(const std::string& node, ShardId shard, std::stop_token stop) {
  SimDataNode* target = Reach(node, stop);
  if (target == nullptr) return NodeIsDown();
  most_copies_into_one_node = std::max(most_copies_into_one_node, target->incoming_copies + 1);
  if (observer != nullptr) observer->OnRemove(shard, NodeAt(node));
  target->copies.erase(shard);
  return {};
}

void InShardWorld(std::uint64_t seed, std::uint64_t nodes,
                  const std::function<void(ShardWorld&)>& body, model::FeatureLevel level) {
  EventQueue queue;
  FiberScheduler scheduler(queue);
  // Queued events refer to the world, so it outlives the body.
  std::optional<ShardWorld> world;
  static_cast<void>(scheduler.Start([&] {
    ShardWorld& running = world.emplace(queue, seed, nodes, level);
    body(running);
    running.Stop();
  }));
  do {
    queue.RunFor(std::chrono::seconds(1));
  } while (scheduler.alive() > 0);
}

}  // namespace almanac::testing::sim
