// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands over HTTP against three servers, beside what the disk and the HTTP server alone can do
// in the same run.
//
// Layer: bench.
#include <algorithm>
#include <cstdio>
#include <iostream>
#include <map>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include "base/clock.h"
#include "bench/benchmarks.h"
#include "bench/disk_rate.h"
#include "bench/http_load.h"
#include "bench/loads.h"
#include "bench/local_group.h"
#include "bench/relay_rate.h"
#include "bench/report.h"
#include "testing/temporary_directory.h"

namespace almanac::bench {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr unsigned kServers = 3;
constexpr double kSnapshotsMin = 2;
constexpr seconds kWindowMax{120};
constexpr double kRateGoal = 30'000;
constexpr double kPingShareGoal = 0.40;
constexpr double kDiskShareGoal = 0.75;
constexpr double kFlatGoal = 0.80;
/// Bytes of log behind which a snapshot is taken, by connections: two and more in a window, at the
/// rates that these reach.
const std::map<unsigned, std::string> kSnapshotLogBytes = {
    {1, "65536"}, {16, "262144"}, {256, "2097152"}};

/// With one connection, disk and load are measured in turn, and the median counts: the disk's speed
/// changes by half within seconds.
constexpr int kRoundsInTurn = 7;

/// A share of `whole` as a percentage.
double Percent(double part, double whole) { return whole > 0 ? 100 * part / whole : 0; }

struct Floors {
  DiskRates disk;  ///< Of three writers; the goal was found beside files that grow.
  double pings = 0;
  double relayed = 0;  ///< With one connection only.
};

struct Row {
  std::string load;
  int groups = 0;
  unsigned connections = 0;
  HttpLoadResult result;
  double leader_us = 0;  ///< Processor time per request.
  double follower_us = 0;
  double snapshots = 0;  ///< In the window, on the leader.
  Floors floors;         ///< Just before.
};

double SnapshotsIn(const std::vector<Row>& rows) {
  double snapshots = 0;
  for (const Row& row : rows) snapshots += row.snapshots;
  return snapshots;
}

class WritesBench {
 public:
  explicit WritesBench(const RunOptions& options)
      : options_(options),
        report_("writes: POST /execute over HTTP, 3 servers on loopback, fsync and digests on") {}

  Status Run() {
    const auto one = MeasureDiskRates(directory_.path(), 1, seconds(2), clock_);
    if (!one) return tl::unexpected(one.error());
    report_.Figure("floor: fdatasync/s, one writer", one->in_place, "/s");
    std::istringstream sizes(options_.groups.empty() ? "0,1000,10000,100000" : options_.groups);
    for (std::string size; std::getline(sizes, size, ',');) {
      if (Status done = MeasureSize(std::stoi(size)); !done) return done;
    }
    JudgeFlatness();
    return {};
  }
  [[nodiscard]] int Finish() { return report_.Finish(); }

 private:
  Status MeasureSize(int groups) {
    auto group = LocalGroup::Start(ProgramBeside("influxd-meta"), kServers, {});
    if (!group) return tl::unexpected(group.error());
    if (Status filled = (*group)->Fill(groups); !filled) return filled;
    next_group_ = static_cast<std::uint64_t>(groups);
    report_.Note(std::to_string(groups) + " shard groups");
    std::printf("  %-7s %6s %9s %8s %8s %9s %9s %6s %9s %9s\n", "load", "conns", "writes/s",
                "p50 ms", "p99 ms", "leader us", "follow us", "snaps", "disk/s x3", "ping/s");
    for (const auto& [connections, log_bytes] : kSnapshotLogBytes) {
      if (options_.connections != 0 && static_cast<unsigned>(options_.connections) != connections) {
        continue;
      }
      if (Status up = (*group)->RestartWith("snapshot-log-bytes", log_bytes); !up) return up;
      const int rounds = connections == 1 ? kRoundsInTurn : 1;
      std::map<std::string, std::vector<Row>> rows;
      for (int round = 0; round < rounds; ++round) {
        const auto floors = MeasureFloors(**group, connections);
        if (!floors) return tl::unexpected(floors.error());
        for (const std::string load : {"admin", "groups"}) {
          if (!options_.loads.empty() && options_.loads != load) continue;
          // The last window goes on until those of this load have their snapshots.
          const double lacking = round + 1 < rounds ? 0 : kSnapshotsMin - SnapshotsIn(rows[load]);
          auto row = Measure(**group, load, groups, connections, lacking);
          if (!row) return tl::unexpected(row.error());
          row->floors = *floors;
          Print(*row);
          rows[load].push_back(std::move(*row));
        }
      }
      for (const auto& [load, measured] : rows) Judge(measured);
    }
    return {};
  }

  Result<Floors> MeasureFloors(LocalGroup& group, unsigned connections) {
    Floors floors;
    const auto disk = MeasureDiskRates(directory_.path(), kServers, seconds(1), clock_);
    if (!disk) return tl::unexpected(disk.error());
    floors.disk = *disk;
    const auto leader = group.Leader();
    if (!leader) return tl::unexpected(leader.error());
    static const std::string ping = "GET /ping HTTP/1.1\r\nHost: bench\r\n\r\n";
    HttpLoadPlan plan;
    plan.port = group.port(*leader);
    plan.connections = connections;
    plan.warm_up = milliseconds(300);
    plan.window = milliseconds(1500);
    plan.request = [](std::uint64_t) -> std::string_view { return ping; };
    const auto pings = RunHttpLoad(plan, clock_);
    if (!pings) return tl::unexpected(pings.error());
    floors.pings = pings->per_second;
    if (connections != 1) return floors;
    const auto relayed = MeasureRelayRate(directory_.path(), seconds(1), clock_);
    if (!relayed) return tl::unexpected(relayed.error());
    floors.relayed = *relayed;
    return floors;
  }

  Result<Row> Measure(LocalGroup& group, const std::string& load, int groups, unsigned connections,
                      double snapshots_min) {
    const auto leader = group.Leader();
    if (!leader) return tl::unexpected(leader.error());
    const auto before = group.State(*leader);
    if (!before) return tl::unexpected(before.error());
    NewGroups new_groups(next_group_);
    std::vector<double> cpu(kServers);
    double snapshots = 0;
    const auto sample = [&](double sign) {
      for (unsigned i = 0; i < kServers; ++i) cpu[i] += sign * group.Use(i).cpu_seconds;
      snapshots += sign * group.SnapshotsTaken(*leader);
    };
    HttpLoadPlan plan;
    plan.port = group.port(*leader);
    plan.connections = connections;
    plan.warm_up = milliseconds(700);
    plan.window = connections == 1 ? seconds(1) : seconds(options_.seconds);
    plan.request = [&](std::uint64_t n) {
      return load == "admin" ? toggles_.Next(n) : new_groups.Next();
    };
    plan.on_begin = [&] { sample(-1); };
    // A snapshot of many groups is due only when the log has grown by twice its size.
    const Instant latest = clock_.Now() + kWindowMax;
    plan.goes_on = [&] {
      return snapshots_min > 0 && clock_.Now() < latest &&
             group.SnapshotsTaken(*leader) + snapshots < snapshots_min;
    };
    plan.on_end = [&] { sample(1); };
    const auto result = RunHttpLoad(plan, clock_);
    if (!result) return tl::unexpected(result.error());
    if (Status right = Check(group, *leader, *before, load, *result); !right) {
      return tl::unexpected(right.error());
    }
    Row row{load, groups, connections, *result, 0, 0, snapshots, {}};
    const auto count = static_cast<double>(std::max<std::uint64_t>(result->counted, 1));
    for (unsigned i = 0; i < kServers; ++i) {
      const double us = cpu[i] * 1e6 / count;
      if (i == *leader) {
        row.leader_us = us;
      } else {
        row.follower_us += us / (kServers - 1);
      }
    }
    return row;
  }

  /// What was acknowledged is there: a benchmark of commands that do nothing is none.
  Status Check(LocalGroup& group, std::size_t leader, const model::PublicState& before,
               const std::string& load, const HttpLoadResult& result) {
    const auto after = group.State(leader);
    if (!after) return tl::unexpected(after.error());
    if (result.failures > 0) {
      return Fail(ErrorCode::kUnavailable,
                  std::to_string(result.failures) + " requests were not answered with 200");
    }
    const auto made = load == "admin"
                          ? after->index.value() - before.index.value()
                          : after->max_shard_group_id.value() - before.max_shard_group_id.value();
    if (made < result.all) {
      return Fail(ErrorCode::kInternal,
                  std::to_string(result.all) + " acknowledged, " + std::to_string(made) + " made");
    }
    if (load == "groups") next_group_ += made;
    return {};
  }

  static void Print(const Row& row) {
    std::printf("  %-7s %6u %9.0f %8.3f %8.3f %9.1f %9.1f %6.0f %9.0f %9.0f\n", row.load.c_str(),
                row.connections, row.result.per_second, row.result.p50_ms, row.result.p99_ms,
                row.leader_us, row.follower_us, row.snapshots, row.floors.disk.growing,
                row.floors.pings);
    std::fflush(stdout);
  }

  /// The rounds of one load with as many connections.
  void Judge(const std::vector<Row>& rows) {
    const Row& row = rows.front();
    const std::string what = row.load + ", " + std::to_string(row.groups) + " groups, " +
                             std::to_string(row.connections) +
                             (row.connections == 1 ? " connection" : " connections");
    if (row.connections == 1) {
      report_.AtLeast(what + ": share of fdatasync/s of each of 3 writers, median",
                      MedianShare(rows, &DiskRates::growing), 100 * kDiskShareGoal, "%");
      report_.Figure(what + ": the same beside preallocated files",
                     MedianShare(rows, &DiskRates::in_place), "%");
      report_.Figure(what + ": the same share of three bare processes that pass on and write",
                     MedianShare(rows, &DiskRates::growing, /*is_bare=*/true), "%");
    } else if (row.connections == 256) {
      report_.AtLeast(what + ": writes/s", row.result.per_second,
                      std::min(kRateGoal, kPingShareGoal * row.floors.pings), "/s");
      at_most_connections_[row.load].push_back(row.result.per_second);
    }
    if (const double snapshots = SnapshotsIn(rows); snapshots < kSnapshotsMin) {
      report_.Note(what + ": fewer than two snapshots in the window (" +
                   std::to_string(static_cast<int>(snapshots)) + ")");
    }
  }

  /// `is_bare`: of what is relayed, not of our servers.
  static double MedianShare(const std::vector<Row>& rows, double DiskRates::* rate,
                            bool is_bare = false) {
    std::vector<double> shares;
    for (const Row& row : rows) {
      const double made = is_bare ? row.floors.relayed : row.result.per_second;
      shares.push_back(Percent(made, row.floors.disk.*rate));
    }
    std::ranges::sort(shares);
    return shares[shares.size() / 2];
  }

  void JudgeFlatness() {
    for (const auto& [load, rates] : at_most_connections_) {
      if (rates.size() < 2) continue;
      const auto [low, high] = std::ranges::minmax(rates);
      report_.AtLeast(load + ", 256 connections: slowest size beside the fastest",
                      Percent(low, high), 100 * kFlatGoal, "%");
    }
  }

  const RunOptions options_;
  const SystemClock clock_;
  const testing::TemporaryDirectory directory_;
  const AdminToggles toggles_;
  Report report_;
  std::uint64_t next_group_ = 0;
  std::map<std::string, std::vector<double>> at_most_connections_;
};

}  // namespace

int RunWritesBench(const RunOptions& options) {
  WritesBench bench(options);
  if (const Status done = bench.Run(); !done) {
    std::cerr << "almanac-bench: " << done.error().message << '\n';
    return 1;
  }
  return bench.Finish();
}

}  // namespace almanac::bench
