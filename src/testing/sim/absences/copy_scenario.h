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
  CopyScenario(SimWorld& world, Coverage& counts)
      : world_(world),
        counts_(counts),
        cluster_(world, DrawSettings()),
        checker_(world, cluster_, counts) {
    if (!reads_statistics()) Note("without periodic statistics");
    if (!cluster_.settings.shards.verifies()) Note("without verification");
    if (!has_record()) Note("below the level of the record");
    for (int i = 0; i < 3; ++i) cluster_.StartHost();
    for (SimHost& each : cluster_.hosts) cluster_.AddData(each);
    cluster_.AddReplicated({host(0).id, host(1).id});
    cluster_.AddReplicated({host(1).id, host(2).id});
    cluster_.StartClient();
    cluster_.RunFor(seconds(8));
    if (Chance(0.8)) Flush({&host(0), &host(1)});
    // Without periodic statistics, only a new leader records the files.
    if (!reads_statistics()) EndServers();
    Settle();
  }
  ~CopyScenario() {
    is_over_ = true;
    cluster_.Count(counts_);
  }
  CopyScenario(const CopyScenario&) = delete;
  CopyScenario& operator=(const CopyScenario&) = delete;

  /// Nothing here harms a copy.
  void RunDeletes() {
    cluster_.death_at_commit = 0.15;
    for (int step = 0; step < 10; ++step) {
      const std::uint64_t kind = world_.random().Below(12);
      SimHost& owner = host(world_.random().Below(2));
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
    SimHost& victim = host(0);
    const bool has_files =
        supervisor::HistoryOfFiles(cluster_.cluster(), victim.id, kShard).has_had_files;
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
      Restart({&victim}, [&] { victim.copies.erase(kShard); });
      if (has_record()) EndServers();
      Settle();
      checker_.Expect(limit != nullptr || !cluster_.ReadinessOf(victim).gets_clients(), victim,
                      "gets clients for a copy that was created again");
    } else if (loss == Loss::kFailsToOpen || loss == Loss::kOpensWithoutFiles) {
      Restart({&victim}, [&] { victim.copies.at(kShard).opened = Opening::kWhole; });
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
    cluster_.RunFor(seconds(2));
    Restart({&host(0)});
    Settle();
    if (!cluster_.ReadinessOf(host(0)).gets_clients()) Note("deleted points have barred a node");
    if (has_record() && Chance(0.5)) EndServers();
    if (Chance(0.7)) Flush({&host(1)});
    Note("compaction", &host(1));
    host(1).copies.at(kShard).deleted.clear();
    // Without periodic statistics, the operator has to follow the advice.
    if (!reads_statistics()) Restart({&host(0)});
    Settle();
    Settle();
    ExpectAllReady();
  }

  /// The owners of a shard without files restart, while clients send their points again.
  void RunYoungShard() {
    const auto owners = AddSmallShard();
    bool& takes_writes = cluster_.shards.at(kLostShard).takes_writes;
    cluster_.RunFor(Between(world_.random(), seconds(1), seconds(5)));
    takes_writes = false;
    Settle();
    for (int step = 0; step < 3; ++step) {
      SimHost& owner = *owners.at(world_.random().Below(owners.size()));
      SimCopy& copy = owner.copies.at(kLostShard);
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
    const auto owners = AddSmallShard();
    bool& takes_writes = cluster_.shards.at(kLostShard).takes_writes;
    cluster_.RunFor(Between(world_.random(), seconds(1), seconds(5)));
    takes_writes = false;
    if (Chance(0.5)) Flush(owners, kLostShard);
    if (Chance(0.5)) {
      Note("a stray has one point");
      host(0).Write(kLostShard, {0});
    }
    Settle();
    const bool fails_to_open = Chance(0.3);
    takes_writes =
        has_record() && Chance(0.6) && (fails_to_open ? reads_statistics() : owners.size() == 1);
    const bool was_written = takes_writes;
    Note(std::string(fails_to_open ? "a shard fails to open" : "a shard is gone") +
         (takes_writes ? " under writes" : ""));
    std::map<SimHost*, SimCopy> saved;
    cluster_.death_at_commit = 0.2;
    Restart(owners, [&] {
      checker_.NoteLoss(kLostShard);
      for (SimHost* owner : owners) {
        saved[owner] = owner->copies.at(kLostShard);
        owner->copies.at(kLostShard).opened = Opening::kFails;
        if (!fails_to_open) owner->copies.erase(kLostShard);
      }
    });
    Settle();
    checker_.Expect(checker_.IsLost(kLostShard), host(2), "has lost a shard unnoticed");
    if (!fails_to_open) UseLostShard(owners);
    takes_writes = takes_writes || (saved.at(&host(2)).filed() > 0 && Chance(0.7));
    Note(takes_writes ? "the files return under writes" : "the files return");
    Restart(owners, [&] {
      for (SimHost* owner : owners) owner->copies[kLostShard] = saved.at(owner);
    });
    Settle();
    if (checker_.IsLost(kLostShard) && !reads_statistics() && was_written) {
      return Note("limit: without statistics, a loss under writes can stay");
    }
    checker_.Expect(!checker_.IsLost(kLostShard), host(2),
                    "has its files back, but the loss stays");
  }

 private:
  enum class Loss : std::uint8_t { kVanishes, kGoneAtStart, kFailsToOpen, kOpensWithoutFiles };
  static constexpr ShardId kShard{1};
  static constexpr ShardId kOtherShard{2};
  static constexpr ShardId kLostShard{3};

  [[nodiscard]] bool Chance(double chance) const { return world_.random().Chance(chance); }
  [[nodiscard]] SimHost& host(std::size_t number) { return cluster_.hosts.at(number); }
  [[nodiscard]] SimShard& shard() { return cluster_.shards.at(kShard); }
  [[nodiscard]] bool has_record() const {
    return cluster_.settings.level >= model::NoteCopies::kLevel;
  }
  [[nodiscard]] bool reads_statistics() const {
    return cluster_.settings.shards.node_statistics == "on";
  }

  [[nodiscard]] ClusterSettings DrawSettings() const {
    ClusterSettings settings;
    if (Chance(0.25)) settings.shards.node_statistics = "off";
    if (Chance(0.4)) settings.shards.verify_interval = Duration::zero();
    if (Chance(0.15)) settings.level = model::FeatureLevel::kTurns;
    return settings;
  }
  /// Adds kLostShard.
  std::vector<SimHost*> AddSmallShard() {
    cluster_.AddReplicated(Chance(0.7) ? std::vector{host(2).id}
                                       : std::vector{host(1).id, host(2).id});
    return cluster_.shards.at(kLostShard).owners;
  }

  void Note(const std::string& event, const SimHost* on = nullptr) {
    ++counts_[event];
    world_.trace().Add(on == nullptr ? event : on->name() + ": " + event, {});
  }
  void Pause() { cluster_.RunFor(Between(world_.random(), {}, seconds(Chance(0.6) ? 2 : 12))); }

  /// Returns when one leader has had the time for a listing and a reading of every node.
  void Settle() {
    if (cluster_.death_at_commit > 0) cluster_.RunFor(seconds(8));
    cluster_.death_at_commit = 0;
    while (cluster_.leader() == 0) cluster_.RunFor(milliseconds(200));
    cluster_.RunFor(seconds(36));
  }

  /// Returns the limit of the manual by which this loss may go unnoticed, or null.
  [[nodiscard]] const char* FindLimit(Loss loss, bool has_files, bool do_servers_die) {
    if (!has_record() && !has_files && do_servers_die) return "the baseline was only in memory";
    if (loss != Loss::kVanishes || !shard().takes_writes) return nullptr;
    if (has_files && reads_statistics() && !do_servers_die) return nullptr;
    return "a copy was replaced between two listings of one process";
  }

  void Strike(SimHost& victim, Loss loss) {
    constexpr std::array kNames = {"vanishes", "is gone at the start", "fails to open",
                                   "opens without its files"};
    Note(std::string("a copy ") + kNames.at(static_cast<std::size_t>(loss)));
    const auto harm = [&] {
      checker_.NoteHarm(victim, kShard);
      victim.copies.at(kShard).opened =
          loss == Loss::kFailsToOpen ? Opening::kFails : Opening::kWithoutFiles;
      if (loss <= Loss::kGoneAtStart) victim.copies.erase(kShard);
    };
    if (loss == Loss::kVanishes) return harm();
    Restart(Chance(0.7) ? std::vector{&victim} : std::vector{&victim, &host(1), &host(2)}, harm);
  }

  void UseLostShard(const std::vector<SimHost*>& owners) {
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

  void Flush(const std::vector<SimHost*>& hosts, ShardId id = kShard) {
    for (SimHost* each : hosts) {
      Note("flush", each);
      if (each->copies.contains(id)) each->copies.at(id).Flush();
    }
  }

  void Restart(const std::vector<SimHost*>& hosts, const Task& meanwhile = [] {}) {
    for (SimHost* each : hosts) {
      Note("restart", each);
      each->EndNode();
    }
    meanwhile();
    Pause();
    for (SimHost* each : hosts) each->StartNode();
  }

  void EndServers() {
    Note("all servers restart");
    if (cluster_.leader() != 0) cluster_.Depose();
    for (Endpoint server = 1; server <= kMetaServers; ++server) {
      if (cluster_.IsRunning(server)) cluster_.EndServer(server);
    }
  }

  void RestartServers() {
    Pause();
    for (Endpoint server = 1; server <= kMetaServers; ++server) {
      if (!cluster_.IsRunning(server)) cluster_.StartServer(server);
    }
    cluster_.Elect(1 + world_.random().Below(kMetaServers));
    Note("election");
  }

  /// Queued points would come back after a delete, which is a limit of the data nodes.
  void AwaitHandoff(ShardId id) {
    const auto has_queue = [&](const SimHost& each) {
      return std::ranges::any_of(each.queues, [&](const auto& queue) {
        return queue.first.second == id && !queue.second.points.empty();
      });
    };
    while (std::ranges::any_of(cluster_.hosts, has_queue)) cluster_.RunFor(milliseconds(200));
  }

  void Delete(const SimHost* busy = nullptr) {
    AwaitHandoff(kShard);
    Note("delete");
    shard().acknowledged.clear();
    for (SimHost* owner : shard().owners) {
      if (!IsStartKnown(*owner)) checker_.NoteEarlyDelete(*owner, kShard);
      SimCopy& copy = owner->copies.at(kShard);
      copy.DeleteAll();
      if (owner != busy) copy.deleted.clear();
    }
  }

  /// Whether the present leader has read the statistics of the host's present process.
  [[nodiscard]] bool IsStartKnown(const SimHost& of) const {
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
      const ShardGroupId group = model::FindShard(cluster_.cluster(), kOtherShard).group->id;
      cluster_.Commit(model::DeleteShardGroup{"db2", "rp", group});
    }
    for (SimHost& each : cluster_.hosts) {
      if (!expires && !IsStartKnown(each)) checker_.NoteEarlyDrop(each, kOtherShard);
      each.copies.erase(kOtherShard);
      cluster_.RunFor(Between(world_.random(), {}, milliseconds(300)));
    }
    if (!expires) cluster_.Commit(model::DropDatabase{"db2"});
  }

  void Heal() {
    bool is_planned = false;
    cluster_.Order({supervisor::OrderKind::kRepair, {}, kShard}, [&](const auto& planned) {
      is_planned = true;
      checker_.Expect(planned && planned->job, host(0), "gets no repair");
    });
    while (!is_planned || !model::BusyShards(model::JobsOf(cluster_.cluster())).empty())
      cluster_.RunFor(seconds(1));
    cluster_.RunFor(seconds(20));
    checker_.Expect(cluster_.report()->review->doubted.empty() &&
                        model::DoubtsAsOf(cluster_.cluster(), kShard) == LogIndex(),
                    host(0), "is still doubted after a repair");
    ExpectAllReady();
  }

  void ExpectAllReady() {
    for (const SimHost& each : cluster_.hosts) {
      const std::string answer(Name(cluster_.ReadinessOf(each)));
      checker_.Expect(answer == "ok", each, "is not ready in the end, but " + answer);
    }
  }

  SimWorld& world_;
  Coverage& counts_;
  SupervisedCluster cluster_;
  DoubtChecker checker_;
  bool is_over_ = false;
  Thread checks_{"checks", [this] {
                   for (; !is_over_; cluster_.RunFor(milliseconds(300))) checker_.Check();
                 }};
  Thread elections_{"elections", [this] {
                      for (; !is_over_; cluster_.RunFor(milliseconds(300))) {
                        if (cluster_.leader() == 0) RestartServers();
                      }
                    }};
};

}  // namespace almanac::testing::sim::absences
