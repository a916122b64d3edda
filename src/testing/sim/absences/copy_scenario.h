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
#include "supervisor/losses/copy_review.h"
#include "testing/sim/absences/doubt_checker.h"

namespace almanac::testing::sim::absences {

/// Three hosts, of which the first two own kShard. The settings are drawn from the seed.
class CopyScenario : public Stage {
 public:
  explicit CopyScenario(SimWorld& world) : Stage(world, DrawSettings(world.random())) {
    if (!reads_statistics()) Note("without periodic statistics");
    if (!settings.shards.verifies()) Note("without verification");
    for (int i = 0; i < 3; ++i) StartHost();
    for (SimHost& each : hosts) AddData(each);
    AddReplicated({host(0).id, host(1).id});
    AddReplicated({host(1).id, host(2).id});
    StartClient();
    RunFor(seconds(8));
    if (Chance(0.8)) Flush({&host(0), &host(1)});
    // Without periodic statistics, only a new leader records the files.
    if (!reads_statistics()) EndServers();
    Settle();
  }

  /// Nothing here harms a copy.
  void RunDeletes() {
    death_at_commit = 0.15;
    for (int step = 0; step < 10; ++step) {
      const std::uint64_t kind = random().Below(12);
      SimHost& owner = host(random().Below(2));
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
    const bool has_files = supervisor::HistoryOfFiles(cluster(), victim.id, kShard).has_had_files;
    const auto loss = static_cast<Loss>(random().Below(has_files ? 4 : 3));
    const bool do_servers_die = Chance(0.7);
    SetWrites(Chance(0.7));
    death_at_commit = do_servers_die ? 0.4 : 0;
    if (do_servers_die && Chance(0.5)) EndServers();
    Strike(victim, loss);
    Pause();
    if (do_servers_die && Chance(0.5)) EndServers();
    Settle();
    const char* limit = FindLimit(loss, has_files, do_servers_die);
    Note(limit != nullptr ? std::string("limit: ") + limit : "a loss had to be found");
    Expect(limit != nullptr || !IsFit(checker_.ConditionsOf(victim, kShard), Purpose::kStandIn),
           victim, "has lost points unnoticed");
    if (loss == Loss::kFailsToOpen && Chance(0.7)) {
      Note("the damaged files are moved away");
      death_at_commit = 0.4;
      SetWrites(true);
      Restart({&victim}, [&] { victim.copies.erase(kShard); });
      EndServers();
      Settle();
      Expect(limit != nullptr || !ReadinessOf(victim).gets_clients(), victim,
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
    RunFor(seconds(2));
    Restart({&host(0)});
    Settle();
    if (!ReadinessOf(host(0)).gets_clients()) Note("deleted points have barred a node");
    if (Chance(0.5)) EndServers();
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
    bool& takes_writes = shards.at(kLostShard).takes_writes;
    RunFor(Between(random(), seconds(1), seconds(5)));
    takes_writes = false;
    Settle();
    for (int step = 0; step < 3; ++step) {
      SimHost& owner = *owners.at(random().Below(owners.size()));
      SimCopy& copy = owner.copies.at(kLostShard);
      takes_writes = Chance(0.5);
      Restart({&owner}, [&] { copy.writes_in_flight = 4 + random().Below(21); });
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
    bool& takes_writes = shards.at(kLostShard).takes_writes;
    RunFor(Between(random(), seconds(1), seconds(5)));
    takes_writes = false;
    if (Chance(0.5)) Flush(owners, kLostShard);
    if (Chance(0.5)) {
      Note("a stray has one point");
      host(0).Write(kLostShard, {0});
    }
    Settle();
    const bool fails_to_open = Chance(0.3);
    takes_writes = Chance(0.6) && (fails_to_open ? reads_statistics() : owners.size() == 1);
    const bool was_written = takes_writes;
    Note(std::string(fails_to_open ? "a shard fails to open" : "a shard is gone") +
         (takes_writes ? " under writes" : ""));
    std::map<SimHost*, SimCopy> saved;
    death_at_commit = 0.2;
    Restart(owners, [&] {
      checker_.NoteLoss(kLostShard);
      for (SimHost* owner : owners) {
        saved[owner] = owner->copies.at(kLostShard);
        owner->copies.at(kLostShard).opened = Opening::kFails;
        if (!fails_to_open) owner->copies.erase(kLostShard);
      }
    });
    Settle();
    Expect(checker_.IsLost(kLostShard), host(2), "has lost a shard unnoticed");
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
    Expect(!checker_.IsLost(kLostShard), host(2), "has its files back, but the loss stays");
  }

 private:
  enum class Loss : std::uint8_t { kVanishes, kGoneAtStart, kFailsToOpen, kOpensWithoutFiles };
  static constexpr ShardId kShard{1};
  static constexpr ShardId kOtherShard{2};
  static constexpr ShardId kLostShard{3};

  [[nodiscard]] SimShard& shard() { return shards.at(kShard); }
  [[nodiscard]] bool reads_statistics() const { return settings.shards.node_statistics == "on"; }

  static ClusterSettings DrawSettings(Random& random) {
    ClusterSettings drawn;
    if (random.Chance(0.25)) drawn.shards.node_statistics = "off";
    if (random.Chance(0.4)) drawn.shards.verify_interval = Duration::zero();
    return drawn;
  }
  /// Adds kLostShard.
  std::vector<SimHost*> AddSmallShard() {
    AddReplicated(Chance(0.7) ? std::vector{host(2).id} : std::vector{host(1).id, host(2).id});
    return shards.at(kLostShard).owners;
  }

  void Pause() { RunFor(Between(random(), {}, seconds(Chance(0.6) ? 2 : 12))); }

  /// Returns when one leader has had the time for a listing and a reading of every node.
  void Settle() {
    if (death_at_commit > 0) RunFor(seconds(8));
    death_at_commit = 0;
    while (leader() == 0) RunFor(milliseconds(200));
    RunFor(seconds(36));
  }

  /// Returns the limit of the manual by which this loss may go unnoticed, or null.
  [[nodiscard]] const char* FindLimit(Loss loss, bool has_files, bool do_servers_die) {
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
    bool& takes_writes = shards.at(kLostShard).takes_writes;
    for (int step = 0; step < 8; ++step) {
      takes_writes = Chance(0.8);
      Pause();
      const std::uint64_t kind = random().Below(6);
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

  void Flush(const std::vector<SimHost*>& chosen, ShardId id = kShard) {
    for (SimHost* each : chosen) {
      Note("flush", each);
      if (each->copies.contains(id)) each->copies.at(id).Flush();
    }
  }

  void Restart(const std::vector<SimHost*>& chosen, const Task& meanwhile = [] {}) {
    for (SimHost* each : chosen) {
      Note("restart", each);
      each->EndNode();
    }
    meanwhile();
    Pause();
    for (SimHost* each : chosen) each->StartNode();
  }

  void EndServers() {
    Note("all servers restart");
    if (leader() != 0) Depose();
    for (Endpoint server = 1; server <= kMetaServers; ++server) {
      if (IsRunning(server)) EndServer(server);
    }
  }

  void RestartServers() {
    Pause();
    for (Endpoint server = 1; server <= kMetaServers; ++server) {
      if (!IsRunning(server)) StartServer(server);
    }
    Elect(1 + random().Below(kMetaServers));
    Note("election");
  }

  /// Queued points would come back after a delete, which is a limit of the data nodes.
  void AwaitHandoff(ShardId id) {
    const auto has_queue = [&](const SimHost& each) {
      return std::ranges::any_of(each.queues, [&](const auto& queue) {
        return queue.first.second == id && !queue.second.points.empty();
      });
    };
    while (std::ranges::any_of(hosts, has_queue)) RunFor(milliseconds(200));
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
    if (leader() == 0) return false;
    const auto review = report()->review;
    if (!review || !review->sightings.contains(of.id)) return false;
    const auto& statistics = review->sightings.at(of.id).statistics;
    return statistics && StartOf(*statistics) == of.started().unix_nanos;
  }

  /// A drop removes the files before it changes the metadata, and an expiry does so afterwards.
  void DropOtherShard() {
    if (!shards.at(kOtherShard).takes_writes) return;
    shards.at(kOtherShard).takes_writes = false;
    AwaitHandoff(kOtherShard);
    const bool expires = Chance(0.5);
    Note(expires ? "expiry" : "drop");
    if (expires) {
      const ShardGroupId group = model::FindShard(cluster(), kOtherShard).group->id;
      Commit(model::DeleteShardGroup{"db2", "rp", group});
    }
    for (SimHost& each : hosts) {
      if (!expires && !IsStartKnown(each)) checker_.NoteEarlyDrop(each, kOtherShard);
      each.copies.erase(kOtherShard);
      RunFor(Between(random(), {}, milliseconds(300)));
    }
    if (!expires) Commit(model::DropDatabase{"db2"});
  }

  void Heal() {
    bool is_planned = false;
    Order({supervisor::OrderKind::kRepair, {}, kShard}, [&](const auto& planned) {
      is_planned = true;
      Expect(planned && planned->job, host(0), "gets no repair");
    });
    while (!is_planned || !model::BusyShards(model::JobsOf(cluster())).empty()) RunFor(seconds(1));
    RunFor(seconds(20));
    Expect(report()->review->doubted.empty() && model::DoubtsAsOf(cluster(), kShard) == LogIndex(),
           host(0), "is still doubted after a repair");
    ExpectAllReady();
  }

  DoubtChecker checker_{*this};
  Repeater checks_{*this, [this] { checker_.Check(); }};
  Repeater elections_{*this, [this] {
                        if (leader() == 0) RestartServers();
                      }};
};

}  // namespace almanac::testing::sim::absences
