// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The load generator of bench/compare_bench.py.
//
// Layer: bench.
#include <chrono>
#include <iostream>
#include <string>
#include <vector>

#include "base/clock.h"
#include "bench/benchmarks.h"
#include "bench/etcd_put.h"
#include "bench/http_load.h"
#include "bench/loads.h"

namespace almanac::bench {

int RunWriteWindow(const std::vector<std::string>& arguments) {
  if (arguments.size() != 4) {
    std::cerr << "usage: almanac-bench window meta|etcd PORT CONNECTIONS MILLISECONDS\n";
    return 2;
  }
  const SystemClock clock;
  const AdminToggles toggles;
  std::string put;
  Instant began;
  HttpLoadPlan plan;
  plan.port = static_cast<std::uint16_t>(std::stoi(arguments[1]));
  plan.connections = static_cast<unsigned>(std::stoi(arguments[2]));
  plan.window = std::chrono::milliseconds(std::stoi(arguments[3]));
  const bool is_etcd = arguments[0] == "etcd";
  if (is_etcd) plan.status_of = GrpcStatusOf;
  plan.request = [&](std::uint64_t n, std::uint32_t earlier) -> std::string_view {
    if (n == 0) began = clock.Now();
    if (!is_etcd) return toggles.Next(n);
    put = EtcdPutRequest(n % 2 == 0, earlier);
    return put;
  };
  const auto result = RunHttpLoad(plan, clock);
  if (!result || result->failures > 0) {
    std::cerr << "almanac-bench: " << (result ? "a write failed" : result.error().message) << '\n';
    return 1;
  }
  // Until the last response: a slow server acknowledges most of its writes after the window.
  std::cout << result->all << ' ' << std::chrono::duration<double>(clock.Now() - began).count()
            << '\n';
  return 0;
}

}  // namespace almanac::bench
