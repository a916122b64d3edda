// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "bench/engine_bench.h"

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <sstream>

#include <sys/utsname.h>
#include <unistd.h>

#include "base/go/go_flags.h"
#include "base/os/posix_file_system.h"
#include "bench/child_process.h"
#include "bench/disk_rate.h"
#include "bench/workload.h"
#include "testing/temporary_directory.h"

namespace almanac::bench {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr unsigned kMembers = 3;
constexpr seconds kStepTimeout{60};
/// The goals: of what each of three writers gets, at 1 in flight; commits per such write at 256.
/// They were found beside writers that let their files grow; ours goes without that, and its own
/// floor is shown as well.
constexpr double kShareGoal = 0.80;
constexpr double kBatchGoal = 60;

struct Options {
  std::string directory;
  std::string seconds = "5";
  std::string state_machine = "none";
};

struct Row {
  unsigned in_flight = 0;
  double commits_per_second = 0;
  double p50_us = 0;
  double p99_us = 0;
  double cpu_us = 0;
  DiskRates disk;  ///< Of three writers, before and after.
};

using Members = std::vector<std::unique_ptr<ChildProcess>>;

Result<std::string> AskEach(Members& members, const std::string& line) {
  for (const auto& member : members) {
    auto answer = member->Ask(line, kStepTimeout);
    if (!answer) return answer;
  }
  return std::string();
}

Result<Members> StartMembers(const std::string& program, const std::string& directory,
                             const Options& options) {
  Members members;
  std::string peers = "peers";
  for (unsigned id = 1; id <= kMembers; ++id) {
    auto started = ChildProcess::Start({program, "engine-member", options.state_machine});
    if (!started) return tl::unexpected(started.error());
    members.push_back(std::move(*started));
    const auto port = members.back()->Ask("port", kStepTimeout);
    if (!port) return tl::unexpected(port.error());
    peers += " " + std::to_string(id) + "=127.0.0.1:" + *port;
    const std::string own = directory + "/" + std::to_string(id);
    PosixFileSystem files;
    if (Status made = files.MakeDirectory(own); !made) return tl::unexpected(made.error());
    const auto answer = members.back()->Ask(
        "start " + std::to_string(id) + " " + own + (id == 1 ? " 1" : " 0"), kStepTimeout);
    if (!answer) return tl::unexpected(answer.error());
  }
  if (const auto told = AskEach(members, peers); !told) return tl::unexpected(told.error());
  for (const char* step : {"lead", "add 2", "add 3"}) {
    const auto answer = members.front()->Ask(step, kStepTimeout);
    if (!answer) return tl::unexpected(answer.error());
  }
  return members;
}

Result<Row> Measure(Members& members, unsigned in_flight, const std::string& directory,
                    Duration span, const Clock& clock) {
  const auto before = MeasureDiskRates(directory, kMembers, span / 4, clock);
  if (!before) return tl::unexpected(before.error());
  const auto millis = std::chrono::duration_cast<milliseconds>(span).count();
  const auto answer = members.front()->Ask(
      "run " + std::to_string(in_flight) + " " + std::to_string(millis), span * 2 + kStepTimeout);
  if (!answer) return tl::unexpected(answer.error());
  const auto after = MeasureDiskRates(directory, kMembers, span / 4, clock);
  if (!after) return tl::unexpected(after.error());
  std::istringstream words(*answer);
  double commits = 0;
  double took = 0;
  Row row;
  words >> commits >> took >> row.p50_us >> row.p99_us >> row.cpu_us;
  row.in_flight = in_flight;
  row.commits_per_second = commits / took;
  row.cpu_us /= commits;
  row.disk = {(before->growing + after->growing) / 2, (before->in_place + after->in_place) / 2};
  return row;
}

void Print(const Row& row) {
  std::printf("%9u %11.0f %9.3f %9.3f %12.2f %11.0f %11.0f\n", row.in_flight,
              row.commits_per_second, row.p50_us / 1000, row.p99_us / 1000, row.cpu_us,
              row.disk.growing, row.disk.in_place);
  std::fflush(stdout);
}

void PrintGoals(const Row& one, const Row& many) {
  const double share = one.commits_per_second / one.disk.growing;
  const double batch = many.commits_per_second / many.disk.growing;
  std::printf(
      "1 in flight: %.0f %% of what each of three writers gets (goal %.0f %%): %s; in place %.0f "
      "%%\n",
      100 * share, 100 * kShareGoal, share >= kShareGoal ? "met" : "MISSED",
      100 * one.commits_per_second / one.disk.in_place);
  std::printf("256 in flight: %.0f commits per such fdatasync (goal %.0f): %s; in place %.0f\n",
              batch, kBatchGoal, batch >= kBatchGoal ? "met" : "MISSED",
              many.commits_per_second / many.disk.in_place);
}

Status Run(const std::string& program, const Options& options) {
  const SystemClock clock;
  const Duration span = seconds(std::max(1L, std::strtol(options.seconds.c_str(), nullptr, 10)));
  std::unique_ptr<testing::TemporaryDirectory> temporary;
  std::string directory = options.directory;
  if (directory.empty()) {
    temporary = std::make_unique<testing::TemporaryDirectory>();
    directory = temporary->path();
  }
  utsname system{};
  ::uname(&system);
  std::printf("engine: 3 processes on loopback, %zu-byte commands, state machine %s, %s\n",
              kCommandBytes, options.state_machine.c_str(), directory.c_str());
  std::printf("machine: %s %s, %ld cores\n", system.sysname, system.release,
              ::sysconf(_SC_NPROCESSORS_ONLN));
  const auto alone = MeasureDiskRates(directory, 1, span / 4, clock);
  if (!alone) return tl::unexpected(alone.error());
  std::printf("disk: one writer alone gets %.0f fdatasync/s in a file that grows, %.0f in place\n",
              alone->growing, alone->in_place);
  auto members = StartMembers(program, directory, options);
  if (!members) return tl::unexpected(members.error());
  std::printf(
      "in flight   commits/s    p50 ms    p99 ms  leader us/c  growing x3 in place x3"
      "  (fdatasync/s)\n");
  std::vector<Row> rows;
  for (const unsigned in_flight : {1U, 16U, 256U}) {
    const auto row = Measure(*members, in_flight, directory, span, clock);
    if (!row) return tl::unexpected(row.error());
    Print(*row);
    rows.push_back(*row);
  }
  PrintGoals(rows.front(), rows.back());
  return {};
}

}  // namespace

int RunEngineBench(const std::string& program, const std::vector<std::string>& arguments) {
  Options options;
  GoFlags flags;
  flags.String("dir", &options.directory)
      .String("seconds", &options.seconds)
      .String("state-machine", &options.state_machine);
  std::size_t at = 0;
  const Status parsed = flags.Parse(arguments, &at);
  if (!parsed || at != arguments.size()) {
    std::cerr << (parsed ? "unexpected argument" : parsed.error().message) << '\n'
              << "usage: almanac-bench engine [-dir D] [-seconds N] [-state-machine none|store]\n";
    return 2;
  }
  const Status done = Run(program, options);
  if (done) return 0;
  std::cerr << "almanac-bench: " << done.error().message << '\n';
  return 1;
}

}  // namespace almanac::bench
