// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The state in one process at 100,000 shard groups: what a command, a snapshot for the wire and a
// look-up cost.
//
// Layer: bench.
#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <memory>
#include <new>
#include <string>
#include <vector>

#include "almanac/metadata.h"
#include "base/clock.h"
#include "base/os/await.h"
#include "base/os/thread.h"
#include "bench/benchmarks.h"
#include "bench/local_group.h"
#include "bench/report.h"
#include "client/cache/snapshot_answer.h"
#include "client/cache/snapshot_cell.h"
#include "http/rope_gzip.h"
#include "model/apply/apply.h"
#include "model/apply/retention_rules.h"
#include "wire/data_codec.h"

namespace {

/// Allocations of this thread.
thread_local std::uint64_t allocations = 0;

}  // namespace

// Counts, and does nothing else. Inlined, the compiler takes free() for the wrong partner of new.
[[gnu::noinline]] void* operator new(std::size_t bytes) {
  ++allocations;
  if (void* memory = std::malloc(bytes)) return memory;
  throw std::bad_alloc();
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }

namespace almanac::bench {
namespace {

using ClusterPtr = std::shared_ptr<const model::Cluster>;

constexpr int kGroups = 100'000;
constexpr int kUsers = 1'000;

std::string UserName(int n) { return "user" + std::to_string(n); }

double Micros(Duration d) { return std::chrono::duration<double, std::micro>(d).count(); }

double Median(std::vector<double> values) {
  std::ranges::sort(values);
  return values[values.size() / 2];
}

struct Change {
  std::string name;
  std::function<model::Command(int)> command;
  bool has_apply_goal = true;
};

std::vector<Change> Changes() {
  return {
      {"set a user's admin flag",
       [](int i) { return model::SetAdminPrivilege{kUser, i % 2 == 0}; }},
      {"create the next shard group",
       [](int i) {
         return model::CreateShardGroup{kDatabase, kPolicy, (kGroups + i) * model::kHour};
       }},
      {"create a shard group before all others",
       [](int i) { return model::CreateShardGroup{kDatabase, kPolicy, -(i + 1) * model::kHour}; }},
      {"delete a shard group in the middle",
       [](int i) {
         return model::DeleteShardGroup{
             kDatabase, kPolicy,
             ShardGroupId(static_cast<std::uint64_t>(1 + (i * 7919L) % kGroups))};
       },
       /*has_apply_goal=*/false},
  };
}

class ModelBench {
 public:
  ModelBench() : report_("model: one process, 100,000 shard groups in one policy") {
    cluster_ = StateWithGroups(kGroups);
    for (int i = 0; i < kUsers; ++i) {
      cluster_ = model::Apply(cluster_, model::CreateUser{UserName(i), std::string(60, 'h'), false},
                              model::EntryContext{})
                     .next;
    }
  }

  int Run() {
    const Instant began = clock_.Now();
    const Rope first = wire::EncodeDataShared(cluster_->public_state());
    report_.Figure("wire snapshot, the first", Micros(clock_.Now() - began) / 1000, "ms");
    const Instant packing = clock_.Now();
    const Rope packed = http::GzipRope(first);
    report_.Figure("its gzip form, the first", Micros(clock_.Now() - packing) / 1000, "ms");
    report_.Figure("size", static_cast<double>(first.size()) / 1e6, "MB");
    report_.Figure("size of the gzip form", static_cast<double>(packed.size()) / 1e6, "MB");
    for (const Change& change : Changes()) Measure(change);
    if (const Status measured = MeasureLookups(); !measured) {
      report_.Note(measured.error().message);
      return 1;
    }
    return report_.Finish();
  }

 private:
  /// Each command applied to the state behind the one before, which is retained, with both digests.
  void Measure(const Change& change) {
    MeasureApply(change);
    MeasureSnapshots(change);
  }

  void MeasureApply(const Change& change) {
    constexpr int kCommands = 10'000;
    std::vector<double> applying;
    ClusterPtr cluster = cluster_;
    for (int i = 0; i < kCommands; ++i) {
      cluster = ApplyTimed(cluster, change.command(i), applying);
    }
    if (change.has_apply_goal) {
      report_.AtMost(change.name + ": apply, median", Median(applying), 10, "us");
    } else {
      report_.Figure(change.name + ": apply, median", Median(applying), "us");
    }
  }

  /// The snapshot for the wire after each: a server that is watched makes one, and then finds less
  /// of the state in the processor's caches.
  void MeasureSnapshots(const Change& change) {
    constexpr int kRounds = 1'000;
    std::vector<double> applying;
    std::vector<double> encoding;
    std::vector<double> packing;
    ClusterPtr cluster = cluster_;
    Rope bytes = wire::EncodeDataShared(cluster->public_state());
    for (int i = 0; i < kRounds; ++i) {
      cluster = ApplyTimed(cluster, change.command(i), applying);
      const Instant applied = clock_.Now();
      bytes = wire::EncodeDataShared(cluster->public_state());
      const Instant encoded = clock_.Now();
      const Rope packed = http::GzipRope(bytes);
      packing.push_back(Micros(clock_.Now() - encoded));
      encoding.push_back(Micros(encoded - applied));
    }
    report_.AtMost(change.name + ": wire snapshot after it, median", Median(encoding), 1000, "us");
    report_.Figure(change.name + ": gzip form after it, median", Median(packing), "us");
    report_.Figure(change.name + ": apply between those, median", Median(applying), "us");
  }

  ClusterPtr ApplyTimed(const ClusterPtr& cluster, const model::Command& command,
                        std::vector<double>& micros) {
    const Instant began = clock_.Now();
    ClusterPtr next = model::Apply(cluster, command, model::EntryContext{}).next;
    digests_ += next->full_digest().value + next->public_digest().value;
    micros.push_back(Micros(clock_.Now() - began));
    return next;
  }

  /// In the state as a client has it, which reads it from the bytes that a server sends.
  Status MeasureLookups() {
    const std::string bytes = wire::EncodeDataShared(cluster_->public_state()).ToString();
    const auto received = client::DecodeVersion(bytes, cluster_->group_id());
    if (!received) return std::unexpected(received.error());
    client::SnapshotCell cell;
    ClusterPtr state = *received;
    (void)cell.Install(state, clock_.Now(), true);
    std::atomic<bool> is_over{false};
    std::atomic<int> changes{0};
    const Instant began = clock_.Now();
    {
      const Thread writer("writer", [&] {
        while (!is_over.load()) {
          const Instant due = began + changes.load() * std::chrono::milliseconds(1);
          (void)PollUntil(clock_, due, std::chrono::microseconds(100),
                          [&] { return clock_.Now() >= due; });
          state = model::Apply(state, model::SetAdminPrivilege{kUser, changes.load() % 2 == 0},
                               model::EntryContext{})
                      .next;
          (void)cell.Install(state, clock_.Now(), true);
          ++changes;
        }
      });
      const std::uint64_t shards = cluster_->public_state().max_shard_id.value();
      MeasureLookup("group by time",
                    [&](std::uint64_t n) { return FindsGroup(cell, n % kGroups); });
      MeasureLookup("owner of a shard",
                    [&](std::uint64_t n) { return FindsOwner(cell, 1 + n % shards); });
      // What data nodes ask for most.
      MeasureLookup("group by time, the newest 1,000",
                    [&](std::uint64_t n) { return FindsGroup(cell, kGroups - 1 - n % 1000); });
      MeasureLookup("owner of a shard, the newest 1,000",
                    [&](std::uint64_t n) { return FindsOwner(cell, shards - n % 1000); });
      std::vector<std::string> names;
      for (int i = 0; i < kUsers; ++i) names.push_back(UserName(i));
      MeasureLookup("user by name", [&](std::uint64_t n) {
        const Metadata now(cell.Load());
        return static_cast<bool>(now.FindUser(names[n % kUsers]));
      });
      // A server's own state has grown command by command, all over its memory.
      client::SnapshotCell grown;
      (void)grown.Install(cluster_, clock_.Now(), true);
      const auto group = Repeat([&](std::uint64_t n) { return FindsGroup(grown, n % kGroups); });
      report_.Figure("on a server: group by time, p50", Median(group.nanos), "ns");
      const auto owner = Repeat([&](std::uint64_t n) { return FindsOwner(grown, 1 + n % shards); });
      report_.Figure("on a server: owner of a shard, p50", Median(owner.nanos), "ns");
      MeasureFloors();
      is_over.store(true);
    }
    report_.Figure("changes meanwhile",
                   changes.load() / std::chrono::duration<double>(clock_.Now() - began).count(),
                   "/s");
    return {};
  }

  /// The n-th group by time.
  static bool FindsGroup(const client::SnapshotCell& cell, std::uint64_t n) {
    const Metadata now(cell.Load());
    const std::int64_t time = static_cast<std::int64_t>(n) * model::kHour + 1;
    return static_cast<bool>(now.FindRetentionPolicy(kDatabase, kPolicy).ShardGroupAt(time));
  }
  static bool FindsOwner(const client::SnapshotCell& cell, std::uint64_t shard) {
    const Metadata now(cell.Load());
    const ShardOwnership found = now.ShardOwner(shard);
    return found && found.shard.owner(0) != 0;
  }

  /// What the machine's memory lets any look-up have, at this moment: neighbours share its caches.
  void MeasureFloors() {
    std::vector<std::int64_t> starts;
    for (int i = 0; i < kGroups; ++i) starts.push_back(i * model::kHour);
    const auto search = [&](std::uint64_t n) {
      const auto time = static_cast<std::int64_t>(n % kGroups) * model::kHour + 1;
      return std::ranges::upper_bound(starts, time) != starts.begin();
    };
    report_.Figure("floor: binary search of " + std::to_string(kGroups) + " numbers, p50",
                   Median(Repeat(search).nanos), "ns");
    // Each load says where the next one is, so that none can begin early.
    constexpr std::size_t kBytes = std::size_t{32} << 20;
    std::vector<std::uint64_t> memory(kBytes / sizeof(std::uint64_t));
    std::uint64_t seed = 1;
    for (std::uint64_t& next : memory) next = Random(seed);
    std::uint64_t place = 0;
    const auto load = [&](std::uint64_t n) {
      place = memory[(place + n) % memory.size()];
      return place <= kRandomMax;
    };
    report_.Figure("floor: one load from 32 MB, p50", Median(Repeat(load).nanos), "ns");
  }

  static constexpr std::uint64_t kRandomMax = (std::uint64_t{1} << 31) - 1;
  static std::uint64_t Random(std::uint64_t& state) {
    state = state * 6'364'136'223'846'793'005U + 1'442'695'040'888'963'407U;
    return state >> 33;
  }

  template <typename LookUp>
  void MeasureLookup(const std::string& name, LookUp look_up) {
    const LookUps done = Repeat(look_up);
    report_.AtMost("look-up, " + name + ": p50 of " + std::to_string(done.nanos.size()),
                   Median(done.nanos), 150, "ns");
    report_.AtMost("look-up, " + name + ": allocations", static_cast<double>(done.allocated), 0,
                   "");
  }

  struct LookUps {
    std::vector<double> nanos;  ///< Each, in samples of a few.
    std::uint64_t allocated = 0;
  };

  /// look_up(random number) must find something.
  template <typename LookUp>
  LookUps Repeat(LookUp look_up) {
    constexpr int kSamples = 50'000;
    constexpr int kPerSample = 10;  // The clock costs as much as one.
    LookUps done;
    done.nanos.reserve(kSamples);
    std::uint64_t found = 0;
    std::uint64_t random = 1;
    const std::uint64_t before = allocations;
    for (int sample = 0; sample < kSamples; ++sample) {
      const Instant began = clock_.Now();
      for (int i = 0; i < kPerSample; ++i) {
        if (look_up(Random(random))) ++found;
      }
      done.nanos.push_back(1000 * Micros(clock_.Now() - began) / kPerSample);
    }
    if (found != std::uint64_t{kSamples} * kPerSample) report_.Note("look-ups found too little");
    done.allocated = allocations - before;
    return done;
  }

  const SystemClock clock_;
  Report report_;
  ClusterPtr cluster_;
  std::uint64_t digests_ = 0;
};

}  // namespace

int RunModelBench(const RunOptions&) { return ModelBench().Run(); }

}  // namespace almanac::bench
