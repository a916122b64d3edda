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
/// New groups are of an hour each: two and a half million of them are all that time has room for.
constexpr seconds kWindowMax{60};
constexpr double kRateGoal = 30'000;
constexpr double kPingShareGoal = 0.40;
constexpr double kDiskShareGoal = 0.75;
constexpr double kFlatGoal = 0.80;
/// Bytes of log behind which a snapshot is taken, by connections: two and more in a window, at the
/// rates that these reach.
const std::map<unsigned, std::string> kSnapshotLogBytes = {
    {1, "65536"}, {16, "262144"}, {256, "2097152"}};

/// With one connection, disk and load are measured in turn: the disk's speed changes by half within
/// seconds. Longer rounds follow these while snapshots are lacking.
constexpr std::size_t kRoundsInTurn = 7;
constexpr seconds kRound{1};
constexpr seconds kExtraRound{5};
constexpr seconds kCaseTimeMax{400};

/// A share of `whole` as a percentage.
double Percent(double part, double whole) { return whole > 0 ? 100 * part / whole : 0; }

struct Floors {
  DiskRates disk;  ///< Of three writers; the goal was found beside files that grow.
  double pings = 0;
  double relayed = 0;  ///< In the short rounds of one connection only.
};

struct Case {
  std::string load;
  int groups = 0;  ///< At its start.
  unsigned connections = 0;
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

double BareShareOfDisk(const std::vector<Row>& rows) {
  double relayed = 0;
  double synced = 0;
  for (const Row& row : rows) {
    relayed += row.floors.relayed;
    if (row.floors.relayed > 0) synced += row.floors.disk.growing;
  }
  return Percent(relayed, synced);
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
    report_.Note(std::to_string(groups) + " shard groups");
    std::printf("  %-7s %6s %9s %8s %8s %9s %9s %6s %9s %9s\n", "load", "conns", "writes/s",
                "p50 ms", "p99 ms", "leader us", "follow us", "snaps", "disk/s x3", "ping/s");
    for (const auto& [connections, log_bytes] : kSnapshotLogBytes) {
      for (const std::string load : {"admin", "groups"}) {
        if (options_.connections != 0 && options_.connections != static_cast<int>(connections))
          continue;
        if (!options_.loads.empty() && options_.loads != load) continue;
        if (Status done = MeasureCase({load, groups, connections}, log_bytes); !done) return done;
      }
    }
    return {};
  }

  /// On servers of its own: a load of new groups leaves the next one a state of another size.
  Status MeasureCase(const Case& what, const std::string& log_bytes) {
    auto group = LocalGroup::Start(ProgramBeside("influxd-meta"), kServers, {});
    if (!group) return tl::unexpected(group.error());
    if (Status filled = (*group)->Fill(what.groups); !filled) return filled;
    if (Status up = (*group)->RestartWith("snapshot-log-bytes", log_bytes); !up) return up;
    const auto pings = MeasurePings(**group, what.connections);
    if (!pings) return tl::unexpected(pings.error());
    NewGroups new_groups(static_cast<std::uint64_t>(what.groups));
    const Deadline latest = clock_.Now() + kCaseTimeMax;
    std::vector<Row> rows;
    do {
      const bool is_extra = rows.size() >= kRoundsInTurn;
      const auto floors = MeasureFloors(*pings, /*relays=*/what.connections == 1 && !is_extra);
      if (!floors) return tl::unexpected(floors.error());
      HttpLoadPlan plan;
      plan.window = what.connections > 1 ? seconds(options_.seconds)
                    : is_extra           ? kExtraRound
                                         : kRound;
      plan.request = [&](std::uint64_t n) {
        return what.load == "admin" ? toggles_.Next(n) : new_groups.Next();
      };
      auto row = Measure(**group, what, std::move(plan));
      if (!row) return tl::unexpected(row.error());
      row->floors = *floors;
      Print(what, *row);
      rows.push_back(std::move(*row));
    } while (what.connections == 1 && clock_.Now() < latest &&
             (rows.size() < kRoundsInTurn || SnapshotsIn(rows) < kSnapshotsMin));
    Judge(what, rows);
    return {};
  }

  Result<double> MeasurePings(LocalGroup& group, unsigned connections) {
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
    return pings->per_second;
  }

  Result<Floors> MeasureFloors(double pings, bool relays) {
    const auto relayed = relays ? MeasureRelayRate(directory_.path(), seconds(1), clock_) : 0.0;
    if (!relayed) return tl::unexpected(relayed.error());
    const auto disk = MeasureDiskRates(directory_.path(), kServers, seconds(1), clock_);
    if (!disk) return tl::unexpected(disk.error());
    return Floors{*disk, pings, *relayed};
  }

  /// `plan` has the requests and the window.
  Result<Row> Measure(LocalGroup& group, const Case& what, HttpLoadPlan plan) {
    const auto leader = group.Leader();
    if (!leader) return tl::unexpected(leader.error());
    const auto before = group.State(*leader);
    if (!before) return tl::unexpected(before.error());
    std::vector<double> cpu(kServers);
    double snapshots = 0;
    const auto sample = [&](double sign) {
      for (unsigned i = 0; i < kServers; ++i) cpu[i] += sign * group.Use(i).cpu_seconds;
      snapshots += sign * group.SnapshotsTaken(*leader);
    };
    plan.port = group.port(*leader);
    plan.connections = what.connections;
    plan.warm_up = milliseconds(700);
    plan.on_begin = [&] { sample(-1); };
    // A snapshot of many groups is due only when the log has grown by twice its size.
    const Instant latest = clock_.Now() + kWindowMax;
    plan.goes_on = [&] {
      return what.connections > 1 && clock_.Now() < latest &&
             group.SnapshotsTaken(*leader) + snapshots < kSnapshotsMin;
    };
    plan.on_end = [&] { sample(1); };
    const auto result = RunHttpLoad(plan, clock_);
    if (!result) return tl::unexpected(result.error());
    if (Status right = Check(group, *leader, *before, what.load, *result); !right) {
      return tl::unexpected(right.error());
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
    return {};
  }

  static void Print(const Case& what, const Row& row) {
    std::printf("  %-7s %6u %9.0f %8.3f %8.3f %9.1f %9.1f %6.0f %9.0f %9.0f\n", what.load.c_str(),
                what.connections, row.result.per_second, row.result.p50_ms, row.result.p99_ms,
                row.leader_us, row.follower_us, row.snapshots, row.floors.disk.growing,
                row.floors.pings);
    std::fflush(stdout);
  }

  void Judge(const Case& what, const std::vector<Row>& rows) {
    const std::string name = what.load + ", " + std::to_string(what.groups) + " groups, " +
                             std::to_string(what.connections) +
                             (what.connections == 1 ? " connection" : " connections");
    if (what.connections == 1) {
      report_.AtLeast(name + ": share of fdatasync/s of each of 3 writers",
                      ShareOfDisk(rows, &DiskRates::growing), 100 * kDiskShareGoal, "%");
      report_.Figure(name + ": the same beside preallocated files",
                     ShareOfDisk(rows, &DiskRates::in_place), "%");
      report_.Figure(name + ": the same share of three bare processes that pass on and write",
                     BareShareOfDisk(rows), "%");
    } else if (what.connections == 256) {
      const Row& row = rows.front();
      report_.AtLeast(name + ": writes/s", row.result.per_second,
                      std::min(kRateGoal, kPingShareGoal * row.floors.pings), "/s");
      at_most_connections_[what.load].push_back(row.result.per_second);
    }
    if (const double snapshots = SnapshotsIn(rows); snapshots < kSnapshotsMin) {
      report_.Note(name + ": fewer than two snapshots in the window (" +
                   std::to_string(static_cast<int>(snapshots)) + ")");
    }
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
