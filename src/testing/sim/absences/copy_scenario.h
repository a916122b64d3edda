// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Losses of copies and of shards, and the deletes that look like them, while meta servers die.
//
// Layer: testing/sim. Use it from a thread of a FiberScheduler.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/copy_review.h"
#include "testing/sim/absences/doubt_checker.h"

namespace almanac::testing::sim::absences {

/// Three hosts, of which the first two own kShard. The settings are drawn from the seed.
class CopyScenario {
 public:
  CopyScenario(SimWorld& world, Counts& counts)
      : world_(world),
        counts_(counts),
        settings_{Chance(0.75), Chance(0.6),
                  Chance(0.85) ? model::kSupportedLevel : model::FeatureLevel::kTurns},
        cluster_(world, settings_),
        checker_(world, cluster_, counts) {
    if (!settings_.reads_statistics) Note("without periodic statistics");
    if (!settings_.verifies) Note("without verification");
    if (!has_record()) Note("below the level of the record");
    for (int i = 0; i < 3; ++i) cluster_.StartHost();
    for (Host& each : cluster_.hosts) cluster_.AddData(each);
    cluster_.AddShard({&host(0), &host(1)});
    cluster_.AddShard({&host(1), &host(2)});
    cluster_.Sleep(seconds(8));
    if (Chance(0.8)) Flush({&host(0), &host(1)});
    // Without periodic statistics, only a new leader records the files.
    if (!settings_.reads_statistics) EndServers();
    Settle();
  }
  ~CopyScenario() { is_over_ = true; }
  CopyScenario(const CopyScenario&) = delete;
  CopyScenario& operator=(const CopyScenario&) = delete;

  /// Nothing here harms a copy.
  void RunDeletes() {
    cluster_.death_at_commit = 0.15;
    for (int step = 0; step < 10; ++step) {
      const std::uint64_t kind = world_.random().Below(12);
      Host& owner = host(world_.random().Below(2));
      if (kind < 3) Delete();
      if (kind == 3 || kind == 4) Restart({&owner});
      if (kind == 5) Restart({&host(0), &host(1), &host(2)});
      if (kind == 6) Flush({&owner});
      if (kind == 7) Flush({&host(0), &host(1)});
      if (kind == 8) EndServers();
      if (kind == 9) DropOtherShard();
      if (kind > 9) SetWrites(!shard().takes_writes);
      Pause();
    }
    Settle();
    ExpectAllReady();
  }

  void RunLoss() {
    using supervisor::fitness::Purpose;
    Host& victim = host(0);
    const bool has_files =
        supervisor::HistoryOfFiles(*cluster_.metadata(), victim.id, kShard).has_had_files;
    const auto loss = static_cast<Loss>(world_.random().Below(has_files ? 4 : 3));
    const bool do_servers_die = Chance(0.7);
    SetWrites(Chance(0.7));
    cluster_.death_at_commit = do_servers_die ? 0.4 : 0;
    if (do_servers_die && Chance(0.5)) EndServers();
    Strike(victim, loss);
    Pause();
    if (do_servers_die && Chance(0.5)) EndServers();
    Settle();
    const char* limit = FindLimit(loss, has_files, do_servers_die);
    Note(limit != nullptr ? std::string("limit: ") + limit : "a loss had to be found");
    checker_.Expect(
        limit != nullptr || !IsFit(checker_.ConditionsOf(victim, kShard), Purpose::kStandIn),
        victim, "has lost points unnoticed");
    if (loss == Loss::kFailsToOpen && Chance(0.7)) {
      Note("the damaged files are moved away");
      cluster_.death_at_commit = has_record() ? 0.4 : 0;
      SetWrites(true);
      Restart({&victim}, [&] { victim.disk.copies.erase(kShard); });
      if (has_record()) EndServers();
      Settle();
      checker_.Expect(limit != nullptr || !cluster_.ReadinessOf(victim).gets_clients(), victim,
                      "gets clients for a copy that was created again");
    } else if (loss == Loss::kFailsToOpen || loss == Loss::kOpensWithoutFiles) {
      Restart({&victim}, [&] { victim.disk.copies.at(kShard).opened = Opening::kWhole; });
      Settle();
    } else if (limit == nullptr) {
      EndServers();
      Settle();
    }
    Heal();
  }

  /// One owner restarts after a delete, while the other is too busy to compact its files.
  void RunLateCompaction() {
    Flush({&host(0), &host(1)});
    Settle();
    checker_.Exempt(kShard);
    Delete(&host(1));
    cluster_.Sleep(seconds(2));
    Restart({&host(0)});
    Settle();
    if (!cluster_.ReadinessOf(host(0)).gets_clients()) Note("deleted points have barred a node");
    if (has_record() && Chance(0.5)) EndServers();
    if (Chance(0.7)) Flush({&host(1)});
    Note("compaction", &host(1));
    host(1).disk.copies.at(kShard).Compact();
    // Without periodic statistics, the operator has to follow the advice.
    if (!settings_.reads_statistics) Restart({&host(0)});
    Settle();
    Settle();
    ExpectAllReady();
  }

  /// The owners of a shard without files restart, while clients send their points again.
  void RunYoungShard() {
    const auto owners = Chance(0.7) ? std::vector{&host(2)} : std::vector{&host(1), &host(2)};
    cluster_.AddShard(owners);
    bool& takes_writes = cluster_.shards.at(kLostShard).takes_writes;
    cluster_.Sleep(Between(world_.random(), seconds(1), seconds(5)));
    takes_writes = false;
    Settle();
    for (int step = 0; step < 3; ++step) {
      Host& owner = *owners.at(world_.random().Below(owners.size()));
      Copy& copy = owner.disk.copies.at(kLostShard);
      takes_writes = Chance(0.5);
      Restart({&owner}, [&] { copy.writes_in_flight = 4 + world_.random().Below(21); });
      if (copy.writes_in_flight >= copy.counters.cache_writes) Note("writes have hidden a log");
      Pause();
      copy.writes_in_flight = 0;
      takes_writes = false;
    }
    Settle();
    ExpectAllReady();
  }

  /// Every copy of a small shard is lost. Only the return of its files may end that.
  void RunLostShard() {
    const auto owners = Chance(0.7) ? std::vector{&host(2)} : std::vector{&host(1), &host(2)};
    cluster_.AddShard(owners);
    bool& takes_writes = cluster_.shards.at(kLostShard).takes_writes;
    cluster_.Sleep(Between(world_.random(), seconds(1), seconds(5)));
    takes_writes = false;
    if (Chance(0.5)) Flush(owners, kLostShard);
    if (Chance(0.5)) {
      Note("a stray has one point");
      host(0).disk.Write(kLostShard, Points().set(0), world_.clock().WallNow());
    }
    Settle();
    const bool fails_to_open = Chance(0.3);
    takes_writes = has_record() && Chance(0.6) &&
                   (fails_to_open ? settings_.reads_statistics : owners.size() == 1);
    Note(std::string(fails_to_open ? "a shard fails to open" : "a shard is gone") +
         (takes_writes ? " under writes" : ""));
    std::map<Host*, Copy> saved;
    cluster_.death_at_commit = 0.2;
    Restart(owners, [&] {
      checker_.NoteLoss(kLostShard);
      for (Host* owner : owners) {
        saved[owner] = owner->disk.copies.at(kLostShard);
        owner->disk.copies.at(kLostShard).opened = Opening::kFails;
        if (!fails_to_open) owner->disk.copies.erase(kLostShard);
      }
    });
    Settle();
    checker_.Expect(checker_.IsLost(kLostShard), host(2), "has lost a shard unnoticed");
    if (!fails_to_open) UseLostShard(owners);
    takes_writes = takes_writes || (saved.at(&host(2)).files.any() && Chance(0.7));
    Note(takes_writes ? "the files return under writes" : "the files return");
    Restart(owners, [&] {
      for (Host* owner : owners) owner->disk.copies[kLostShard] = saved.at(owner);
    });
    Settle();
    checker_.Expect(!checker_.IsLost(kLostShard), host(2),
                    "has its files back, but the loss stays");
  }

 private:
  enum class Loss : std::uint8_t { kVanishes, kGoneAtStart, kFailsToOpen, kOpensWithoutFiles };
  static constexpr ShardId kShard{1};
  static constexpr ShardId kOtherShard{2};
  static constexpr ShardId kLostShard{3};

  [[nodiscard]] bool Chance(double chance) const { return world_.random().Chance(chance); }
  [[nodiscard]] Host& host(std::size_t number) { return cluster_.hosts.at(number); }
  [[nodiscard]] SimShard& shard() { return cluster_.shards.at(kShard); }
  [[nodiscard]] bool has_record() const { return settings_.level >= model::NoteCopies::kLevel; }

  void Note(const std::string& event, const Host* on = nullptr) {
    ++counts_[event];
    world_.trace().Add(on == nullptr ? event : on->name() + ": " + event, {});
  }
  void Pause() { cluster_.Sleep(Between(world_.random(), {}, seconds(Chance(0.6) ? 2 : 12))); }

  /// Returns when one leader has had the time for a listing and a reading of every node.
  void Settle() {
    if (cluster_.death_at_commit > 0) cluster_.Sleep(seconds(8));
    cluster_.death_at_commit = 0;
    while (cluster_.leader() == 0) cluster_.Sleep(milliseconds(200));
    cluster_.Sleep(seconds(36));
  }

  /// Returns the limit of the manual by which this loss may go unnoticed, or null.
  [[nodiscard]] const char* FindLimit(Loss loss, bool has_files, bool do_servers_die) {
    if (!has_record() && !has_files && do_servers_die) return "the baseline was only in memory";
    if (loss != Loss::kVanishes || !shard().takes_writes) return nullptr;
    if (has_files && settings_.reads_statistics && !do_servers_die) return nullptr;
    return "a copy was replaced between two listings of one process";
  }

  void Strike(Host& victim, Loss loss) {
    constexpr std::array kNames = {"vanishes", "is gone at the start", "fails to open",
                                   "opens without its files"};
    Note(std::string("a copy ") + kNames.at(static_cast<std::size_t>(loss)));
    const auto harm = [&] {
      checker_.NoteHarm(victim, kShard);
      victim.disk.copies.at(kShard).opened =
          loss == Loss::kFailsToOpen ? Opening::kFails : Opening::kWithoutFiles;
      if (loss <= Loss::kGoneAtStart) victim.disk.copies.erase(kShard);
    };
    if (loss == Loss::kVanishes) return harm();
    Restart(Chance(0.7) ? std::vector{&victim} : std::vector{&victim, &host(1), &host(2)}, harm);
  }

  void UseLostShard(const std::vector<Host*>& owners) {
    bool& takes_writes = cluster_.shards.at(kLostShard).takes_writes;
    for (int step = 0; step < 8; ++step) {
      takes_writes = Chance(0.8);
      Pause();
      const std::uint64_t kind = world_.random().Below(6);
      if (kind < 3) Restart({owners.at(kind % owners.size())});
      if (kind == 3) Flush(owners, kLostShard);
      if (kind == 4) EndServers();
    }
    takes_writes = false;
    AwaitHandoff(kLostShard);
  }

  void SetWrites(bool are_on) {
    Note(are_on ? "writes run" : "writes pause");
    shard().takes_writes = are_on;
  }

  void Flush(const std::vector<Host*>& hosts, ShardId id = kShard) {
    for (Host* each : hosts) {
      Note("flush", each);
      if (each->disk.copies.contains(id)) each->disk.copies.at(id).Flush();
    }
  }

  void Restart(const std::vector<Host*>& hosts, const Task& meanwhile = [] {}) {
    for (Host* each : hosts) {
      Note("restart", each);
      each->EndNode();
    }
    meanwhile();
    Pause();
    for (Host* each : hosts) each->StartNode();
  }

  void EndServers() {
    Note("all servers restart");
    if (cluster_.leader() != 0) cluster_.Depose();
    for (Endpoint server = 1; server <= kServers; ++server) {
      if (cluster_.IsRunning(server)) cluster_.EndServer(server);
    }
  }

  void RestartServers() {
    Pause();
    for (Endpoint server = 1; server <= kServers; ++server) {
      if (!cluster_.IsRunning(server)) cluster_.StartServer(server);
    }
    cluster_.Elect(1 + world_.random().Below(kServers));
    Note("election");
  }

  /// Queued points would come back after a delete, which is a limit of the data nodes.
  void AwaitHandoff(ShardId id) {
    const auto has_queue = [&](const Host& each) {
      return std::ranges::any_of(each.queues, [&](const auto& queue) {
        return queue.first.second == id && queue.second.points.any();
      });
    };
    while (std::ranges::any_of(cluster_.hosts, has_queue)) cluster_.Sleep(milliseconds(200));
  }

  void Delete(const Host* busy = nullptr) {
    AwaitHandoff(kShard);
    Note("delete");
    shard().acknowledged.reset();
    for (Host* owner : shard().owners) {
      if (!IsStartKnown(*owner)) checker_.NoteEarlyDelete(*owner, kShard);
      Copy& copy = owner->disk.copies.at(kShard);
      copy.Delete();
      if (owner != busy) copy.Compact();
    }
  }

  /// Whether the present leader has read the statistics of the host's present process.
  [[nodiscard]] bool IsStartKnown(const Host& of) const {
    if (cluster_.leader() == 0) return false;
    const auto review = cluster_.report()->review;
    if (!review || !review->sightings.contains(of.id)) return false;
    const auto& statistics = review->sightings.at(of.id).statistics;
    return statistics && StartOf(*statistics) == of.started().unix_nanos;
  }

  /// A drop removes the files before it changes the metadata, and an expiry does so afterwards.
  void DropOtherShard() {
    if (!cluster_.shards.at(kOtherShard).takes_writes) return;
    cluster_.shards.at(kOtherShard).takes_writes = false;
    AwaitHandoff(kOtherShard);
    const bool expires = Chance(0.5);
    Note(expires ? "expiry" : "drop");
    if (expires) {
      const ShardGroupId group = model::FindShard(*cluster_.metadata(), kOtherShard).group->id;
      cluster_.Commit(model::DeleteShardGroup{"db2", "rp", group});
    }
    for (Host& each : cluster_.hosts) {
      if (!expires && !IsStartKnown(each)) checker_.NoteEarlyDrop(each, kOtherShard);
      each.disk.copies.erase(kOtherShard);
      cluster_.Sleep(Between(world_.random(), {}, milliseconds(300)));
    }
    if (!expires) cluster_.Commit(model::DropDatabase{"db2"});
  }

  /// The job is modelled, but its entries are real.
  void Heal() {
    Note("heal");
    const LogIndex disks = model::DisksAsOf(*cluster_.metadata());
    cluster_.Commit(model::StartJob{.kind = model::JobKind::kHeal,
                                    .tasks = {{kShard, model::TaskKind::kRepair}},
                                    .disks_as_of = disks});
    for (Host* owner : shard().owners) {
      owner->disk.Write(kShard, shard().acknowledged & ~owner->disk.PointsOf(kShard),
                        world_.clock().WallNow());
    }
    cluster_.Commit(model::AdvanceTask{.job = model::JobsOf(*cluster_.metadata()).last_id,
                                       .to = model::TaskStep::kFinished,
                                       .result = model::TaskResult::kDone,
                                       .disks_as_of = disks});
    cluster_.Sleep(seconds(20));
    checker_.Expect(cluster_.report()->review->doubted.empty() &&
                        model::DoubtsAsOf(*cluster_.metadata(), kShard) == LogIndex(),
                    host(0), "is still doubted after a repair");
    ExpectAllReady();
  }

  void ExpectAllReady() {
    for (const Host& each : cluster_.hosts) {
      const std::string answer(Name(cluster_.ReadinessOf(each)));
      checker_.Expect(answer == "ok", each, "is not ready in the end, but " + answer);
    }
  }

  SimWorld& world_;
  Counts& counts_;
  const Settings settings_;
  SimCluster cluster_;
  DoubtChecker checker_;
  bool is_over_ = false;
  Thread checks_{"checks", [this] {
                   for (; !is_over_; cluster_.Sleep(milliseconds(300))) checker_.Check();
                 }};
  Thread elections_{"elections", [this] {
                      for (; !is_over_; cluster_.Sleep(milliseconds(300))) {
                        if (cluster_.leader() == 0) RestartServers();
                      }
                    }};
};

}  // namespace almanac::testing::sim::absences
