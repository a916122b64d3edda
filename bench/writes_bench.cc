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
#include <iterator>
#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "base/clock.h"
#include "bench/benchmarks.h"
#include "bench/disk_rate.h"
#include "bench/http_load.h"
#include "bench/loads.h"
#include "bench/local_group.h"
#include "bench/report.h"
#include "testing/temporary_directory.h"

namespace almanac::bench {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr unsigned kServers = 3;
constexpr double kSnapshotsMin = 2;
/// New groups are of an hour each: two and a half million of them are all that time has room for.
constexpr seconds kWindowMax{60};
constexpr double kRateGoal = 30'000;
constexpr double kPingShareGoal = 0.40;
constexpr double kFlatGoal = 0.80;
/// Bytes of log behind which a snapshot is taken, by connections: two and more in a window, at the
/// rates that these reach.
const std::map<unsigned, std::string> kSnapshotLogBytes = {
    {1, "65536"}, {16, "262144"}, {256, "2097152"}};

/// With one connection, disk and load are measured in turn: the disk's speed changes by half within
/// seconds.
constexpr std::size_t kRoundsInTurn = 3;
constexpr seconds kRound{1};
/// With the most connections the sizes are compared, so they are measured in turn, there and back:
/// the machine's speed changes by more than their goal allows.
constexpr unsigned kMostConnections = 256;
constexpr int kPasses = 2;

/// A share of `whole` as a percentage.
double Percent(double part, double whole) { return whole > 0 ? 100 * part / whole : 0; }

struct Floors {
  DiskRates disk;  ///< Of three writers.
  double pings = 0;
};

struct Case {
  std::string load;
  int groups = 0;  ///< At its start.
  unsigned connections = 0;

  [[nodiscard]] std::string name() const {
    return load + ", " + std::to_string(groups) + " groups, " + std::to_string(connections) +
           (connections == 1 ? " connection" : " connections");
  }
};

/// One window.
struct Row {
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

/// The commands of all windows by the time of all.
double RateOf(const std::vector<Row>& rows) {
  double made = 0;
  double taken = 0;
  for (const Row& row : rows) {
    made += static_cast<double>(row.result.counted);
    taken += row.result.seconds;
  }
  return made / taken;
}

double MeanPings(const std::vector<Row>& rows) {
  double pings = 0;
  for (const Row& row : rows) pings += row.floors.pings;
  return pings / static_cast<double>(rows.size());
}

/// In percent: the commands of all windows, those with snapshots and stalls too, beside what a
/// writer would have synced in them at the rate just before each.
double ShareOfDisk(const std::vector<Row>& rows, double DiskRates::* rate) {
  double made = 0;
  double synced = 0;
  for (const Row& row : rows) {
    made += static_cast<double>(row.result.counted);
    synced += row.floors.disk.*rate * row.result.seconds;
  }
  return Percent(made, synced);
}

class WritesBench {
 public:
  explicit WritesBench(const RunOptions& options)
      : options_(options),
        report_("writes: POST /execute over HTTP, 3 servers on loopback, fsync and digests on") {}

  Status Run() {
    const auto one = MeasureDiskRates(directory_.path(), 1, seconds(2), clock_);
    if (!one) return std::unexpected(one.error());
    report_.Figure("floor: fdatasync/s, one writer", one->in_place, "/s");
    for (const auto& [connections, log_bytes] : kSnapshotLogBytes) {
      for (const std::string load : {"admin", "groups"}) {
        if (options_.connections != 0 && options_.connections != static_cast<int>(connections))
          continue;
        if (!options_.loads.empty() && options_.loads != load) continue;
        if (Status done = MeasureSizes(load, connections); !done) return done;
      }
    }
    return {};
  }
  [[nodiscard]] int Finish() { return report_.Finish(); }

 private:
  [[nodiscard]] std::vector<int> Sizes(unsigned connections) const {
    const char* usual = connections == kMostConnections ? "0,1000,10000,100000" : "0,100000";
    std::vector<int> sizes;
    std::istringstream list(options_.groups.empty() ? usual : options_.groups);
    for (std::string size; std::getline(list, size, ',');) sizes.push_back(std::stoi(size));
    return sizes;
  }

  Status MeasureSizes(const std::string& load, unsigned connections) {
    std::printf("  %-7s %7s %6s %9s %8s %8s %9s %9s %6s %9s %9s\n", "load", "groups", "conns",
                "writes/s", "p50 ms", "p99 ms", "leader us", "follow us", "snaps", "disk/s x3",
                "ping/s");
    std::vector<int> sizes = Sizes(connections);
    std::map<int, std::vector<Row>> rows_of_size;
    for (int pass = 0; pass < (connections == kMostConnections ? kPasses : 1); ++pass) {
      for (const int groups : sizes) {
        const Case what{load, groups, connections};
        const auto rows = MeasureCase(what);
        if (!rows) return std::unexpected(rows.error());
        if (const double snapshots = SnapshotsIn(*rows);
            connections > 1 && snapshots < kSnapshotsMin) {
          report_.AtLeast(what.name() + ": snapshots in the window", snapshots, kSnapshotsMin, "");
        }
        std::ranges::copy(*rows, std::back_inserter(rows_of_size[groups]));
      }
      std::ranges::reverse(sizes);
    }
    for (const auto& [groups, rows] : rows_of_size) Judge({load, groups, connections}, rows);
    if (connections == kMostConnections) JudgeFlatness(load, rows_of_size);
    return {};
  }

  /// On servers of its own: a load of new groups leaves the next one a state of another size.
  Result<std::vector<Row>> MeasureCase(const Case& what) {
    auto group = LocalGroup::Start(ProgramBeside("influxd-meta"), kServers, {});
    if (!group) return std::unexpected(group.error());
    Status up = (*group)->Fill(what.groups);
    if (up)
      up = (*group)->RestartWith("snapshot-log-bytes", kSnapshotLogBytes.at(what.connections));
    if (!up) return std::unexpected(up.error());
    const auto pings = MeasurePings(**group, what.connections);
    if (!pings) return std::unexpected(pings.error());
    NewGroups new_groups(static_cast<std::uint64_t>(what.groups));
    std::vector<Row> rows;
    do {
      const auto disk = MeasureDiskRates(directory_.path(), kServers, seconds(1), clock_);
      if (!disk) return std::unexpected(disk.error());
      HttpLoadPlan plan;
      plan.window = what.connections > 1 ? seconds(options_.seconds) : kRound;
      plan.warm_up = milliseconds(700);
      plan.request = [&](std::uint64_t n, std::uint32_t) {
        return what.load == "admin" ? toggles_.Next(n) : new_groups.Next();
      };
      auto row = Measure(**group, what, std::move(plan));
      if (!row) return std::unexpected(row.error());
      row->floors = Floors{*disk, *pings};
      Print(what, *row);
      rows.push_back(std::move(*row));
    } while (what.connections == 1 && rows.size() < kRoundsInTurn);
    return rows;
  }

  Result<double> MeasurePings(LocalGroup& group, unsigned connections) {
    const auto leader = group.Leader();
    if (!leader) return std::unexpected(leader.error());
    static const std::string ping = "GET /ping HTTP/1.1\r\nHost: bench\r\n\r\n";
    HttpLoadPlan plan;
    plan.port = group.port(*leader);
    plan.connections = connections;
    plan.warm_up = milliseconds(300);
    plan.window = milliseconds(1500);
    plan.request = [](std::uint64_t, std::uint32_t) -> std::string_view { return ping; };
    const auto pings = RunHttpLoad(plan, clock_);
    if (!pings) return std::unexpected(pings.error());
    return pings->per_second;
  }

  /// `plan` has the requests, the warm-up and the window.
  Result<Row> Measure(LocalGroup& group, const Case& what, HttpLoadPlan plan) {
    const auto leader = group.Leader();
    if (!leader) return std::unexpected(leader.error());
    const auto before = group.State(*leader);
    if (!before) return std::unexpected(before.error());
    std::vector<double> cpu(kServers);
    double snapshots = 0;
    const auto sample = [&](double sign) {
      for (unsigned i = 0; i < kServers; ++i) cpu[i] += sign * group.Use(i).cpu_seconds;
      snapshots += sign * group.SnapshotsTaken(*leader);
    };
    plan.port = group.port(*leader);
    plan.connections = what.connections;
    plan.on_begin = [&] { sample(-1); };
    // A snapshot of many groups is due only when the log has grown by twice its size.
    const Instant latest = clock_.Now() + kWindowMax;
    plan.goes_on = [&] {
      return what.connections > 1 && clock_.Now() < latest &&
             group.SnapshotsTaken(*leader) + snapshots < kSnapshotsMin;
    };
    plan.on_end = [&] { sample(1); };
    const auto result = RunHttpLoad(plan, clock_);
    if (!result) return std::unexpected(result.error());
    if (Status right = Check(group, *leader, *before, what.load, *result); !right) {
      return std::unexpected(right.error());
    }
    Row row{*result, 0, 0, snapshots, {}};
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
    if (!after) return std::unexpected(after.error());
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
    return {};
  }

  static void Print(const Case& what, const Row& row) {
    std::printf("  %-7s %7d %6u %9.0f %8.3f %8.3f %9.1f %9.1f %6.0f %9.0f %9.0f\n",
                what.load.c_str(), what.groups, what.connections, row.result.per_second,
                row.result.p50_ms, row.result.p99_ms, row.leader_us, row.follower_us, row.snapshots,
                row.floors.disk.growing, row.floors.pings);
    std::fflush(stdout);
  }

  void Judge(const Case& what, const std::vector<Row>& rows) {
    const std::string name = what.name();
    if (what.connections == 1) {
      report_.Figure(name + ": writes/s", RateOf(rows), "/s");
      report_.Figure(name + ": share of fdatasync/s of each of 3 writers",
                     ShareOfDisk(rows, &DiskRates::growing), "%");
      report_.Figure(name + ": the same beside preallocated files",
                     ShareOfDisk(rows, &DiskRates::in_place), "%");
    } else if (what.connections == kMostConnections && what.load == "admin") {
      report_.AtLeast(name + ": writes/s", RateOf(rows),
                      std::min(kRateGoal, kPingShareGoal * MeanPings(rows)), "/s");
    } else {
      report_.Figure(name + ": writes/s", RateOf(rows), "/s");
    }
  }

  void JudgeFlatness(const std::string& load, const std::map<int, std::vector<Row>>& rows_of_size) {
    std::vector<double> rates;
    for (const auto& [groups, rows] : rows_of_size) rates.push_back(RateOf(rows));
    if (rates.size() < 2) return;
    const auto [low, high] = std::ranges::minmax(rates);
    report_.AtLeast(load + ", 256 connections: slowest size beside the fastest", Percent(low, high),
                    100 * kFlatGoal, "%");
  }

  const RunOptions options_;
  const SystemClock clock_;
  const testing::TemporaryDirectory directory_;
  const AdminToggles toggles_;
  Report report_;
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
