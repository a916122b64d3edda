// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The sub-commands of almanac-bench that measure whole servers, and the state in one process. Each
// prints its figures and returns the exit status; docs/internals/benchmarks.md says what they mean.
//
// Layer: bench.
#pragma once

#include <string>
#include <vector>

namespace almanac::bench {

/// What a run may be told; each benchmark takes what it has a use for.
struct RunOptions {
  std::string groups;   ///< Shard groups, "0,1000": these sizes only.
  int connections = 0;  ///< 1, 16 or 256: so many only.
  std::string loads;    ///< "admin" or "groups": this load only.
  int seconds = 4;      ///< Of a measured window.
  int kills = 30;
};

[[nodiscard]] int RunWritesBench(const RunOptions& options);
[[nodiscard]] int RunWatchersBench(const RunOptions& options);
[[nodiscard]] int RunDeltasBench(const RunOptions& options);
[[nodiscard]] int RunFailoverBench(const RunOptions& options);
[[nodiscard]] int RunModelBench(const RunOptions& options);
[[nodiscard]] int RunPlannerBench(const RunOptions& options);
[[nodiscard]] int RunRestartBench(const RunOptions& options);
[[nodiscard]] int RunIdleBench(const RunOptions& options);
[[nodiscard]] int RunMemoryBench(const RunOptions& options);
/// One window of writes to a running server, for bench/compare. `arguments`: "meta" or "etcd", the
/// port, the connections and the milliseconds. Prints the acknowledged writes and their seconds.
[[nodiscard]] int RunWriteWindow(const std::vector<std::string>& arguments);

}  // namespace almanac::bench
