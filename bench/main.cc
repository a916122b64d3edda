// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// almanac-bench: canonical workloads, each with its figures on standard output.
#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <iostream>
#include <string>
#include <vector>

#include "base/go/go_flags.h"
#include "bench/benchmarks.h"

namespace {

struct Named {
  const char* name;
  int (*run)(const almanac::bench::RunOptions&);
};

constexpr Named kBenchmarks[] = {
    {"model", almanac::bench::RunModelBench},       {"memory", almanac::bench::RunMemoryBench},
    {"idle", almanac::bench::RunIdleBench},         {"restart", almanac::bench::RunRestartBench},
    {"watchers", almanac::bench::RunWatchersBench}, {"failover", almanac::bench::RunFailoverBench},
    {"writes", almanac::bench::RunWritesBench},     {"deltas", almanac::bench::RunDeltasBench},
    {"planner", almanac::bench::RunPlannerBench},
};

constexpr const char* kUsage =
    "usage: almanac-bench model|planner|memory|idle|restart|watchers|deltas|failover|writes\n"
    "                     [-seconds N] [-kills N] [-groups N,N...]\n"
    "                     [-connections N] [-load admin|groups]\n";

int Run(const Named& benchmark, const std::vector<std::string>& arguments) {
  almanac::bench::RunOptions options;
  std::string seconds = std::to_string(options.seconds);
  std::string kills = std::to_string(options.kills);
  std::string connections = "0";
  almanac::GoFlags flags;
  flags.String("seconds", &seconds)
      .String("kills", &kills)
      .String("groups", &options.groups)
      .String("connections", &connections)
      .String("load", &options.loads);
  std::size_t at = 0;
  if (!flags.Parse(arguments, &at) || at != arguments.size()) {
    std::cerr << kUsage;
    return 2;
  }
  options.seconds = std::max(1, std::atoi(seconds.c_str()));
  options.connections = std::atoi(connections.c_str());
  options.kills = std::max(1, std::atoi(kills.c_str()));
  return benchmark.run(options);
}

}  // namespace

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  const std::vector<std::string> arguments(argv + std::min(argc, 2), argv + argc);
  const std::string name = argc > 1 ? argv[1] : "";
  if (name == "window") return almanac::bench::RunWriteWindow(arguments);
  for (const Named& benchmark : kBenchmarks) {
    if (name == benchmark.name) return Run(benchmark, arguments);
  }
  std::cerr << kUsage;
  return 2;
}
