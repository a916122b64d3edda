// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs seeds of the job simulation (testing/sim/job_scenario.h). ALMANAC_FIRST_SEED and
// ALMANAC_SEEDS select them; a single seed prints its trace. No seed begins after ALMANAC_SECONDS.
#include <chrono>
#include <cstdlib>
#include <iostream>
#include <map>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/log.h"
#include "testing/sim/job_scenario.h"

namespace almanac::testing::sim {
namespace {

/// So many seeds reach every kind of job, and each step of a move with each fault.
constexpr std::uint64_t kSeedsForCoverage = 5000;

std::uint64_t Setting(const char* name, std::uint64_t fallback) {
  const char* value = std::getenv(name);  // NOLINT(concurrency-mt-unsafe): one thread.
  return value != nullptr ? std::stoull(value) : fallback;
}

void ExpectFullCoverage(const std::set<std::string>& coverage) {
  const auto expect = [&](const std::string& item) {
    EXPECT_TRUE(coverage.contains(item)) << item;
  };
  for (const std::string job :
       {"move", "rebalance", "drain", "heal", "repair", "compare", "copy", "remove", "sweep"})
    expect("job " + job);
  for (const std::string task :
       {"move", "add", "drop", "repair", "compare", "retire", "erase", "refill"})
    expect("task " + task);
  for (const std::string step : {"clear", "copy", "join", "catch-up", "retire"}) {
    for (const char* fault : {"cancel", "new-leader", "clock-jump"})
      expect(fault + (" job " + step));
    for (const char* fault : {"restart", "lost-log", "new-disk", "old-disk", "removal"}) {
      for (const char* role : {" source ", " destination ", " other "})
        expect(fault + (role + step));
    }
  }
}

TEST(JobFaults, NoJobActsOnEvidenceFromAnotherDisk) {
  log::SetSink([](log::Level, std::string_view) {}, log::Level::kError);
  const std::uint64_t first = Setting("ALMANAC_FIRST_SEED", 1);
  const std::uint64_t seeds = Setting("ALMANAC_SEEDS", 40);
  const SystemClock clock;
  const Deadline deadline = clock.Now() + std::chrono::seconds(Setting("ALMANAC_SECONDS", 86'400));
  std::map<std::string, std::vector<std::string>> found;
  std::set<std::string> coverage;
  std::uint64_t count = 0;
  for (; count < seeds && clock.Now() < deadline; ++count) {
    ScenarioResult result =
        RunJobScenario(first + count, model::kSupportedLevel, seeds == 1 ? &std::cout : nullptr);
    coverage.merge(result.coverage);
    for (const auto& [kind, where] : result.violations) {
      found[kind].push_back("seed " + std::to_string(first + count) + ", " + where);
    }
  }
  std::cout << "Ran " << count << " seeds from " << first << ".\n";
  for (const auto& [kind, cases] : found) {
    ADD_FAILURE() << kind << ": " << cases.size() << " times; first " << cases.front() << "; last "
                  << cases.back();
  }
  if (count >= kSeedsForCoverage) ExpectFullCoverage(coverage);
}

}  // namespace
}  // namespace almanac::testing::sim
