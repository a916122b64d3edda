// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/job_scenario.h"

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "model/conditions/evidence.h"
#include "model/lookups.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/orders/job_starter.h"
#include "testing/sim/sim_disks.h"

namespace almanac::testing::sim {
namespace {

constexpr std::uint64_t kScenarioNodes = 5;
constexpr std::int64_t kScenarioGroupNanos = Duration(std::chrono::hours(1)).count();
constexpr std::chrono::milliseconds kScenarioTick{50};
/// With this grace, a task looks twice for late writes after its join.
constexpr std::chrono::seconds kScenarioLongGrace{8};
/// Longer than all the waits of a job together.
constexpr std::chrono::minutes kScenarioPatience{30};

/// The first job of a seed, and one fault in it. Any 6480 consecutive seeds have every combination.
struct Aim {
  explicit Aim(std::uint64_t seed) {
    std::uint64_t rest = seed * 1009;  // A prime, so that a few seeds differ in every respect.
    const auto take = [&rest](std::uint64_t count) {
      return std::exchange(rest, rest / count) % count;
    };
    order = take(10);
    replicas = static_cast<std::uint32_t>(1 + take(3));
    fault = take(8);
    role = take(3);
    moment = take(9);
  }

  [[nodiscard]] bool IsReachedBy(const model::ShardTask& task) const {
    using enum model::TaskStep;
    constexpr std::array kSteps{kClear, kCopy, kAdmit, kCatchUp, kMerge, kRetire, kDelete};
    if (moment < kSteps.size()) return task.step == kSteps.at(moment);
    return task.wait ==
           (moment == kSteps.size() ? model::TaskWait::kCopied : model::TaskWait::kCaughtUp);
  }

  std::uint64_t order = 0;
  std::uint32_t replicas = 0;
  std::uint64_t fault = 0;
  std::uint64_t role = 0;  ///< A position among the task's involved nodes.
  std::uint64_t moment = 0;
};

class JobScenario {
 public:
  JobScenario(ShardWorld& world, std::uint64_t seed, std::ostream* trace)
      : aim_(seed),
        has_large_shards_(seed % 7 == 0),
        world_(world),
        random_(world.random()),
        trace_(trace),
        disks_(world),
        checker_(world) {
    if (seed % 11 == 0) world.settings.shards.move_grace = kScenarioLongGrace;
  }

  ScenarioResult Run() && {
    checker_.on_entry = [this](const auto& before, const auto& command) {
      OnEntry(before, command);
    };
    Populate();
    RunOrder(aim_.order, random_.Chance(0.4) ? 0 : 1 + random_.Below(2));
    if (random_.Chance(0.5)) RunOrder(random_.Below(10), 1 + random_.Below(3));
    strikes_left_ = 1;
    CleanUp();
    if (!IsIdle()) Settle();  // A sweep has begun during the last check.
    checker_.CheckEnd();
    if (world_.late_values > 0) ++coverage_["late write"];
    world_.Count(coverage_);
    return {std::move(checker_.violations), std::move(coverage_), std::move(aims_)};
  }

 private:
  using OrderKind = supervisor::OrderKind;
  using DiskKind = model::DiskKind;
  using Milliseconds = std::chrono::milliseconds;
  enum Fault : std::uint8_t {
    kRestart,
    kLostLog,
    kNewDisk,
    kOldDisk,
    kRemoval,
    kCancel,
    kNewLeader,
    kClockJump
  };
  struct Strike {
    Instant at;
    model::JobId job;
    std::size_t position;
    bool is_aimed = false;
  };

  template <typename List>
  typename List::value_type AnyOf(const List& list) {
    return list[random_.Below(list.size())];
  }
  [[nodiscard]] const model::Cluster& cluster() const { return world_.cluster(); }
  NodeId AnyNode() { return AnyOf(cluster().public_state().data_nodes->nodes).id; }
  ShardId AnyShard() { return ShardId(1 + random_.Below(checker_.shards.size())); }
  NodeId AnyOwner(ShardId shard) {
    const std::vector<NodeId> owners = world_.Owners(shard);
    return owners.empty() ? AnyNode() : AnyOf(owners);
  }
  model::UnixNanos NextGroupTime() { return groups_++ * kScenarioGroupNanos; }

  template <typename... Parts>
  void Trace(const Parts&... parts) {
    if (trace_ == nullptr) return;
    *trace_ << (world_.now() - began_) / Milliseconds(1) << " ms, entry " << world_.commits << ":";
    ((*trace_ << ' ' << parts), ...) << '\n';
  }

  void ListShards() {
    for (ShardId id(1); id <= cluster().public_state().max_shard_id; id = id.Next())
      checker_.shards.try_emplace(id);
  }

  void AddGroup() {
    world_.Commit(model::CreateShardGroup{"d", "rp", NextGroupTime()});
    ListShards();
  }

  /// Leaves each node with a snapshot that lacks points, and has dropped and overwritten ones.
  void Populate() {
    world_.Commit(model::CreateDatabase{
        "d", model::RetentionPolicySpec{"rp", 0, kScenarioGroupNanos, replicas_}});
    if (is_together_) world_.Commit(model::SetPlacementRule{"d", model::PlacementRule::kTogether});
    for (std::uint64_t groups = is_together_ ? 1 + random_.Below(3) : 1; groups > 0; --groups)
      AddGroup();
    for (SimHost& node : world_.hosts) {
      node.metadata = nullptr;
      if (has_large_shards_) node.point_bytes = 2 << 20;
    }
    for (const bool is_first : {true, false}) {
      for (const auto& [shard, history] : checker_.shards) {
        for (int i = 0; i < 6; ++i) world_.Write(shard, Duration());
      }
      world_.RunFor(kScenarioTick);
      for (SimHost& node : world_.hosts) {
        for (auto& [shard, copy] : node.copies) {
          copy.Flush();
          checker_.shards.at(shard).settled = copy.points;
        }
        if (is_first) disks_.Snapshot(node.id);
      }
    }
    if (random_.Chance(0.15)) emptied_ = AnyShard();
    for (const auto& [shard, history] : checker_.shards) {
      if (shard == emptied_) checker_.Drop(shard, PointSet(history.settled));
      if (random_.Chance(0.7)) DropPoint(shard);
      Overwrite(shard);
    }
    checker_.SettleChanges();
    world_.settings.shards.auto_refill = random_.Chance(0.8);
    if (random_.Chance(0.2)) world_.large_gap = 3;
    if (random_.Chance(0.3)) world_.comparison_time = Milliseconds(600);
    if (random_.Chance(0.4)) world_.large_shard = AnyShard();
    if (has_large_shards_) {
      world_.upload_time_max = std::chrono::seconds(8);
      world_.slow.value_time = Milliseconds(100 + random_.Below(900));
      world_.slow.compaction_chance = 0.2;
      world_.slow.compacted_file_time = std::chrono::seconds(3);
    }
    world_.Verify(random_.Chance(0.3), random_.Chance(0.3) ? std::chrono::minutes(2) : Duration());
    world_.RunFor(std::chrono::seconds(2));  // The leader notes that the shards have points.
    world_.lost_outcome_chance = 0.02;
    Trace("replicas", replicas_, is_together_ ? "together" : "spread", "emptied shard",
          emptied_.value());
  }

  void DropPoint(ShardId shard) {
    const PointSet& settled = checker_.shards.at(shard).settled;
    if (settled.size() >= 10) checker_.Drop(shard, {settled.front()});
  }

  void Overwrite(ShardId shard) {
    const PointSet& settled = checker_.shards.at(shard).settled;
    if (!settled.empty()) checker_.Overwrite(shard, settled.front());
  }

  void Write(ShardId shard) {
    if (shard != emptied_) world_.Write(shard);
  }

  void Tick() {
    if (world_.now() < busy_until_) {
      if (random_.Chance(0.15)) Write(AnyShard());
      if (random_.Chance(0.01)) Overwrite(AnyShard());
      if (random_.Chance(0.002)) DropPoint(AnyShard());
      if (random_.Chance(0.005)) disks_.Snapshot(AnyNode());
      if (is_together_ && random_.Chance(0.002)) AddGroup();
    }
    world_.RunFor(kScenarioTick);
    for (const Strike& strike : std::exchange(strikes_, {})) {
      if (strike.at > world_.now()) {
        strikes_.push_back(strike);
      } else {
        Deliver(strike);
      }
    }
    disks_.Tick();
  }

  [[nodiscard]] bool IsIdle() const {
    return std::ranges::all_of(model::JobsOf(cluster()).jobs,
                               [](const auto& job) { return model::HasEnded(job->state); });
  }

  /// Runs until no job has been active for longer than the leader needs to start a refill. The
  /// record that no owner has kept its disk can need two rounds of the census, so it gets 10 s.
  void Settle() {
    const Instant deadline = world_.now() + kScenarioPatience;
    busy_until_ = world_.now() + std::chrono::seconds(15);
    const auto is_settled = [this](int quiet) {
      return quiet >= 200 || (quiet >= 100 && !checker_.AwaitsRecordOfLoss());
    };
    for (int quiet = 0; !is_settled(quiet) && world_.now() < deadline; ++quiet) {
      Tick();
      if (!IsIdle() || !disks_.is_settled() || !strikes_.empty()) quiet = 0;
    }
    checker_.CheckValues();  // The operator's next job could hide a fault.
  }

  void Order(supervisor::ShardOrder order) {
    order.request_id = std::to_string(++orders_);
    bool is_planned = false;
    world_.Order(order, [&](const Result<supervisor::PlannedJob>& planned) {
      is_planned = true;
      if (!planned) Trace("refused:", planned.error().message);
      if (!planned || !planned->plan.refusals.empty()) may_be_away_from_homes_ = true;
      if (planned && planned->job) checker_.Consent(*planned->job, *planned->cluster);
      for (const auto& job : model::JobsOf(cluster()).jobs) {
        // Its start was committed, but the answer was lost.
        if (!planned && job->request == order.request_id) checker_.Consent(job->id, cluster());
      }
    });
    for (bool strikes = random_.Chance(0.05); !is_planned; Tick()) {
      if (strikes && random_.Chance(0.5)) {
        strikes = false;
        disks_.Restart(AnyOwner(order.shard.value_or(AnyShard())), DiskKind::kOld, Duration());
      }
    }
  }

  void ChangeFactor(std::uint32_t replicas) {
    replicas_ = std::clamp(replicas, 1U, 3U);
    world_.Commit(model::UpdateRetentionPolicy{"d", "rp", {}, {}, replicas_, {}});
  }

  /// Makes every owner a draining node for one plan, so that the database moves to other nodes.
  void MoveAway(ShardId shard) {
    const std::vector<NodeId> owners = world_.Owners(shard);
    for (const NodeId node : owners) world_.Commit(model::SetNodeDraining{node, true});
    Order({.kind = OrderKind::kRebalance});
    for (const NodeId node : owners) world_.Commit(model::SetNodeDraining{node, false});
  }

  /// move-shard, copy-shard or remove-shard. They leave the homes alone.
  void ChangeOneShard(ShardId shard, NodeId owner) {
    may_be_away_from_homes_ = true;
    const NodeId target = AnyNode();
    if (random_.Chance(0.5)) return Order({OrderKind::kMove, {owner, target}, shard});
    const bool copies = !std::ranges::contains(world_.Owners(shard), target);
    world_.Commit(
        model::StartJob{.kind = copies ? model::JobKind::kCopy : model::JobKind::kRemove,
                        .tasks = {{shard, copies ? model::TaskKind::kAdd : model::TaskKind::kDrop,
                                   owner, copies ? target : NodeId()}},
                        .disks_as_of = model::DisksAsOf(cluster())});
  }

  void RunOrder(std::uint64_t choice, std::uint64_t strikes) {
    strikes_left_ = strikes;
    strike_chance_ = random_.Chance(0.5) ? 0.25 : 0.1;
    OrderJob(choice);
    Settle();
    if (is_together_ && !may_be_away_from_homes_) checker_.CheckHomes("d", NextGroupTime());
    ListShards();
  }

  void OrderJob(std::uint64_t choice) {
    const ShardId shard = AnyShard();
    const NodeId owner = AnyOwner(shard);
    if (choice <= 1) {
      MoveAway(shard);
    } else if (choice == 2) {
      ChangeOneShard(shard, owner);
    } else if (choice == 3) {
      Order({OrderKind::kDrain, {owner}});
    } else if (choice == 4) {
      ChangeFactor(replicas_ - 1);
      Order({.kind = OrderKind::kRebalance});
    } else if (choice == 5) {
      ChangeFactor(replicas_ + 1);
      Order({.kind = OrderKind::kHeal});
    } else if (choice == 6) {
      disks_.Kill(owner);
      Order({.kind = OrderKind::kHeal});
      Settle();
      Remove(owner);
    } else if (choice == 7) {
      Order({.kind = random_.Chance(0.8) ? OrderKind::kRepair : OrderKind::kCompare});
    } else {
      disks_.Restart(owner, random_.Chance(0.7) ? DiskKind::kNew : DiskKind::kOld, Duration());
      if (world_.settings.shards.auto_refill) return;
      Settle();
      Order({.kind = random_.Chance(0.5) ? OrderKind::kHeal : OrderKind::kRepair});
    }
  }

  /// What an operator does after reading `status`.
  void CleanUp() {
    if (random_.Chance(0.3)) {  // Time for a sweep.
      for (int i = 0; i < 1200; ++i) Tick();
    }
    const auto census = world_.TakeCensus();
    for (const supervisor::DataNodeReport& node : census->nodes) {
      if (node.unowned.empty()) continue;
      Order({random_.Chance(0.5) ? OrderKind::kMergeStrays : OrderKind::kDeleteStrays,
             {node.node.id}});
      Settle();
    }
    if (random_.Chance(0.5)) world_.Commit(model::GiveUpShards{supervisor::LostShards(cluster())});
    Order({.kind = OrderKind::kHeal});
    Settle();
  }

  bool Remove(NodeId node) {
    const bool is_removed = cluster().public_state().data_nodes->nodes.size() > 1 &&
                            world_.Commit(model::DeleteDataNode{node}).ok();
    if (is_removed) disks_.Kill(node);
    return is_removed;
  }

  void OnEntry(const model::Cluster& before, const model::Command& command) {
    if (const auto* disk = std::get_if<model::RecordDisk>(&command)) {
      ++coverage_["recorded " + std::string(model::Name(disk->kind))];
      Trace("recorded node", disk->node.value(), model::Name(disk->kind));
    } else if (!std::holds_alternative<model::AdvanceTask>(command)) {
      Trace(model::Name(command));
    }
    for (const auto& job : model::JobsOf(cluster()).jobs) {
      const model::ShardJob* earlier = model::FindJob(before, job->id);
      for (std::size_t i = 0; earlier != job.get() && i < job->tasks.size(); ++i) {
        if (earlier == nullptr || i >= earlier->tasks.size() ||
            *earlier->tasks.at(i) != *job->tasks.at(i))
          OnStep(*job, i);
      }
    }
  }

  void OnStep(const model::ShardJob& job, std::size_t position) {
    const model::ShardTask& task = *job.tasks.at(position);
    const std::string kind(task.kind == model::TaskKind::kRefill ? "refill" : Name(task.kind));
    std::string owners;
    for (const NodeId owner : world_.Owners(task.shard)) {
      owners += std::to_string(owner.value()) +
                (model::DisksOf(cluster()).IsDisplaced(task.shard, owner) ? "! " : " ");
    }
    Trace(Name(job.kind), job.id.value(), kind, "shard", task.shard.value(), "from",
          task.source.value(), "to", task.destination.value(), Name(task.step), "wait",
          static_cast<unsigned>(task.wait), "owners", owners, Name(task.result), task.detail);
    if (task.result >= model::TaskResult::kCancelled &&
        (job.kind == model::JobKind::kHeal || job.kind == model::JobKind::kDrain) &&
        (task.move == 0 || job.moves.at(task.move - 1).phase != model::MovePhase::kAbandoned)) {
      may_be_away_from_homes_ = true;
    }
    if (aim_.IsReachedBy(task) && !std::exchange(has_struck_aim_, true))
      strikes_.push_back({world_.now(), job.id, position, true});
    // Real tasks spend most of their time waiting for the grace, or for each other.
    const double weight = task.wait == model::TaskWait::kCaughtUp  ? 10
                          : task.step == model::TaskStep::kCatchUp ? 6
                                                                   : 2;
    const double chance = strike_chance_ * weight / static_cast<double>(job.tasks.size() + 1);
    if (strikes_left_ == 0 || task.step == model::TaskStep::kFinished || !random_.Chance(chance))
      return;
    --strikes_left_;
    const Milliseconds delay(random_.Chance(0.6) ? 0 : random_.Below(2500));
    strikes_.push_back({world_.now() + delay, job.id, position});
  }

  void Deliver(const Strike& strike) {
    constexpr std::array kNames{"restart", "lost-log", "new-disk",   "old-disk",
                                "removal", "cancel",   "new-leader", "clock-jump"};
    const model::ShardTask task = *model::FindJob(cluster(), strike.job)->tasks.at(strike.position);
    Fault fault = AnyOf(std::array{kRestart, kLostLog, kNewDisk, kNewDisk, kNewDisk, kOldDisk,
                                   kOldDisk, kOldDisk, kOldDisk, kRemoval, kRemoval, kCancel,
                                   kCancel, kNewLeader, kClockJump});
    const std::vector<NodeId> involved = model::InvolvedNodes(cluster(), task);
    NodeId node = involved.empty() || random_.Chance(0.1) ? AnyNode() : AnyOf(involved);
    if (strike.is_aimed && !involved.empty()) {
      fault = static_cast<Fault>(aim_.fault);
      node = involved[aim_.role % involved.size()];
    }
    const std::string role = fault > kRemoval           ? "job"
                             : node == task.source      ? "source"
                             : node == task.destination ? "destination"
                                                        : "other";
    bool has_struck = true;
    Trace("STRIKE", kNames.at(fault), role, node.value());
    if (fault <= kOldDisk) {
      constexpr std::array kKinds{DiskKind::kSame, DiskKind::kLostLog, DiskKind::kNew,
                                  DiskKind::kOld};
      const std::uint64_t longest = random_.Chance(0.03)  ? 150'000
                                    : random_.Chance(0.5) ? 4000
                                                          : 300;
      has_struck = disks_.Restart(node, kKinds.at(fault),
                                  Milliseconds(100 + random_.Below(longest))) == kKinds.at(fault);
    } else if (fault == kRemoval) {
      has_struck = Remove(node);
    } else if (fault == kCancel && random_.Chance(0.3)) {
      has_struck = world_.Commit(model::CancelTask{strike.job, strike.position}).ok();
    } else if (fault == kCancel) {
      has_struck = world_.Commit(model::SetJobState{strike.job, model::JobState::kCancelling}).ok();
    } else if (fault == kNewLeader) {
      world_.ChangeLeader();
    } else {
      world_.JumpClock(std::chrono::hours(AnyOf(std::array{-240, -1, 1, 240})));
    }
    if (!has_struck) return;
    ++coverage_[std::string("fault ") + kNames.at(fault)];
    aims_.insert(kNames.at(fault) + (" " + role + " ") + std::string(Name(task.step)));
  }

  const Aim aim_;
  const bool has_large_shards_;
  bool has_struck_aim_ = false;
  ShardWorld& world_;
  Random& random_;
  std::ostream* const trace_;
  SimDisks disks_;
  JobChecker checker_;
  const Instant began_ = world_.now();
  const bool is_together_ = random_.Chance(0.65);
  std::uint32_t replicas_ = aim_.replicas;
  std::int64_t groups_ = 0;
  std::uint64_t orders_ = 0;
  ShardId emptied_;  ///< All its points were dropped, and it gets no writes; or 0.
  /// A single shard was moved, or a plan, a heal or a drain has reported that it left a shard out.
  bool may_be_away_from_homes_ = false;
  Instant busy_until_{};  ///< Clients are active until then.
  std::uint64_t strikes_left_ = 0;
  double strike_chance_ = 0;
  std::vector<Strike> strikes_;
  Coverage coverage_;
  std::set<std::string> aims_;
};

}  // namespace

ScenarioResult RunJobScenario(std::uint64_t seed, std::ostream* trace) {
  ScenarioResult result;
  InShardWorld(seed, kScenarioNodes,
               [&](ShardWorld& world) { result = JobScenario(world, seed, trace).Run(); });
  return result;
}

}  // namespace almanac::testing::sim
