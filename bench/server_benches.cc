// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What servers cost that do nothing, that start, and that hold much: idle, restart, memory.
//
// Layer: bench.
#include <algorithm>
#include <functional>
#include <iostream>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/go/go_time.h"
#include "base/os/await.h"
#include "bench/benchmarks.h"
#include "bench/http_load.h"
#include "bench/loads.h"
#include "bench/local_group.h"
#include "bench/raw_connection.h"
#include "bench/report.h"
#include "model/commands.h"
#include "wire/command_codec.h"

namespace almanac::bench {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::size_t kServers = 3;
constexpr int kGroups = 100'000;
constexpr seconds kPatience{60};
const testing::MetaSettings kNoSnapshots = {{"snapshot-log-bytes", "1073741824"}};

double Seconds(Duration d) { return std::chrono::duration<double>(d).count(); }

/// Toggles through the leader at 256 connections.
Result<HttpLoadResult> Load(
    LocalGroup& group, Duration window, const Clock& clock,
    const std::function<bool()>& goes_on = [] { return false; }) {
  const auto leader = group.Leader();
  if (!leader) return std::unexpected(leader.error());
  const AdminToggles toggles;
  HttpLoadPlan plan;
  plan.port = group.port(*leader);
  plan.connections = 256;
  plan.window = window;
  plan.request = [&](std::uint64_t n, std::uint32_t) { return toggles.Next(n); };
  plan.goes_on = goes_on;
  return RunHttpLoad(plan, clock);
}

int Finished(const Status& done, Report& report) {
  if (done) return report.Finish();
  std::cerr << "almanac-bench: " << done.error().message << '\n';
  return 1;
}

Status Idle(const RunOptions& options, const Clock& clock, Report& report) {
  auto group = LocalGroup::Start(ProgramBeside("influxd-meta"), kServers, {});
  if (!group) return std::unexpected(group.error());
  if (Status filled = (*group)->Fill(1'000); !filled) return filled;
  // Until what filling has set off is over.
  const Instant settled = clock.Now() + seconds(2);
  (void)PollUntil(clock, settled + seconds(1), milliseconds(100),
                  [&] { return clock.Now() >= settled; });
  double cpu = 0;
  double wakeups = 0;
  double written = 0;
  const auto sample = [&](double sign) {
    for (std::size_t i = 0; i < kServers; ++i) {
      const ProcessUse use = (*group)->Use(i);
      cpu += sign * use.cpu_seconds;
      wakeups += sign * (*group)->Wakeups(i);
      written += sign * use.written_bytes;
    }
  };
  sample(-1);
  const Instant began = clock.Now();
  const Instant over = began + seconds(2 * options.seconds);
  (void)PollUntil(clock, over + seconds(1), milliseconds(100), [&] { return clock.Now() >= over; });
  sample(1);
  const double window = Seconds(clock.Now() - began);
  report.Figure("3 idle servers together: wake-ups", wakeups / window, "/s");
  report.AtMost("3 idle servers together: processor", 100 * cpu / window, 1, "% of a core");
  report.AtMost("3 idle servers together: bytes written to disk", written, 0, "bytes");
  return {};
}

/// Waits until a command is acknowledged by somebody.
Status AwaitWrite(LocalGroup& group, const Clock& clock) {
  const std::string write =
      ExecuteRequest(wire::EncodeCommand(model::SetAdminPrivilege{kUser, true}));
  const bool written = PollUntil(clock, clock.Now() + kPatience, milliseconds(2), [&] {
    for (std::size_t i = 0; i < group.servers().size(); ++i) {
      RawConnection connection(group.port(i), milliseconds(100));
      const auto answer = connection.Ask(write, seconds(10));
      if (answer && answer->status == 200) return true;
    }
    return false;
  });
  if (!written) return Fail(ErrorCode::kTimeout, "no command was acknowledged after the restart");
  return {};
}

/// When the newest leader was elected, by its own log.
Result<WallTime> ElectedAt(LocalGroup& group) {
  constexpr std::string_view kElected = "became leader at term";
  std::optional<WallTime> newest;
  for (std::size_t i = 0; i < group.servers().size(); ++i) {
    const std::string log = group.servers().server(i).LogTail();
    const std::size_t at = log.rfind(kElected);
    if (at == std::string::npos) continue;
    const std::size_t time = log.rfind("ts=", at) + 3;
    const auto elected =
        ParseGoTime(std::string_view(log).substr(time, log.find(' ', time) - time));
    if (!elected || !*elected) return Fail(ErrorCode::kCorrupt, "a log line without a time");
    if (!newest || (*elected)->unix_nanos > newest->unix_nanos) newest = **elected;
  }
  if (!newest) return Fail(ErrorCode::kNotFound, "no log says who was elected");
  return *newest;
}

Status Restart(const Clock& clock, Report& report) {
  auto started = LocalGroup::Start(ProgramBeside("influxd-meta"), kServers, kNoSnapshots);
  if (!started) return std::unexpected(started.error());
  LocalGroup& group = **started;
  if (Status filled = group.Fill(kGroups); !filled) return filled;
  std::uint64_t entries = 0;
  for (int i = 0; i < 60 && entries < 100'000; ++i) {
    const auto load = Load(group, seconds(2), clock);
    if (!load) return std::unexpected(load.error());
    entries += load->all;
  }
  for (std::size_t i = 0; i < kServers; ++i) group.servers().server(i).Kill();
  const auto seconds_since = [](WallTime from, WallTime to) {
    return static_cast<double>(to.unix_nanos - from.unix_nanos) / 1e9;
  };
  const WallTime began = clock.WallNow();
  for (std::size_t i = 0; i < kServers; ++i) group.servers().server(i).Start();
  if (Status serving = AwaitWrite(group, clock); !serving) return serving;
  const WallTime served = clock.WallNow();
  const auto elected = ElectedAt(group);
  if (!elected) return std::unexpected(elected.error());
  report.Note(std::to_string(entries) + " entries behind the snapshot, " + std::to_string(kGroups) +
              " groups");
  report.Figure("from the start to the election", seconds_since(began, *elected), "s");
  report.AtMost("from the election to the first acknowledged command",
                seconds_since(*elected, served), 2, "s");
  for (std::size_t i = 0; i < kServers; ++i) {
    report.Figure("server " + std::to_string(i) + ": memory at its peak",
                  group.Use(i).resident_peak_mb, "MB");
  }
  return {};
}

Status Memory(const RunOptions& options, const Clock& clock, Report& report) {
  auto started =
      LocalGroup::Start(ProgramBeside("influxd-meta"), 1, {{"snapshot-log-bytes", "2097152"}});
  if (!started) return std::unexpected(started.error());
  LocalGroup& group = **started;
  if (Status filled = group.Fill(kGroups); !filled) return filled;
  report.Figure("100,000 groups: peak while one command brings them all",
                group.Use(0).resident_peak_mb, "MB");
  if (Status up = group.RestartWith("snapshot-log-bytes", "2097152"); !up) return up;
  const double before = group.SnapshotsTaken(0);
  const Instant latest = clock.Now() + kPatience;
  const auto load = Load(group, seconds(options.seconds), clock, [&] {
    return clock.Now() < latest && group.SnapshotsTaken(0) - before < 2;
  });
  if (!load) return std::unexpected(load.error());
  for (const char* const encoding : {"", "Accept-Encoding: gzip\r\n"}) {
    RawConnection reader(group.port(0), kPatience);
    const std::string request =
        "GET /?index=0 HTTP/1.1\r\nHost: bench\r\n" + std::string(encoding) + "\r\n";
    if (!reader.Ask(request, kPatience)) return Fail(ErrorCode::kUnavailable, "no snapshot");
  }
  report.Note(std::to_string(load->all) + " commands, " +
              std::to_string(static_cast<int>(group.SnapshotsTaken(0) - before)) +
              " snapshots, both wire forms");
  report.AtMost("100,000 groups: memory", group.Use(0).resident_mb, 100, "MB");
  report.AtMost("100,000 groups: memory at its peak since the start", group.Use(0).resident_peak_mb,
                200, "MB");
  return {};
}

}  // namespace

int RunIdleBench(const RunOptions& options) {
  Report report("idle: three servers of 1,000 groups whom nobody asks");
  return Finished(Idle(options, SystemClock(), report), report);
}

int RunRestartBench(const RunOptions&) {
  Report report("restart: three killed servers of 100,000 groups and 100,000 log entries");
  return Finished(Restart(SystemClock(), report), report);
}

int RunMemoryBench(const RunOptions& options) {
  Report report("memory: one server of 100,000 groups");
  return Finished(Memory(options, SystemClock(), report), report);
}

}  // namespace almanac::bench
