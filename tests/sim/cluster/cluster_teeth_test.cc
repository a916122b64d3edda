// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shows that the tests catch every planted bug (docs/internals/simulation.md).
//
//   cluster_teeth_test                     all bugs, and the controls without a bug
//   cluster_teeth_test BUG|none [SEED]     all output of one bug's run, or of one seed
//   cluster_teeth_test BUG --tune          the first seed that catches the bug
//
// Layer: tests/sim.
#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdlib>
#include <deque>
#include <filesystem>
#include <functional>
#include <iostream>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <unistd.h>

#include "base/check.h"
#include "base/log.h"
#include "cluster_workload.h"
#include "hunt.h"
#include "planted.h"

namespace almanac::testing::sim {
namespace {

using Kind = Verdict::Kind;
using planted::Bug;
using planted::kSeedBudget;
using Seeds = std::set<std::uint64_t>;

constexpr Bug kNone = {"none", "", 1};
constexpr std::uint64_t kTuningSeeds = 1000;

Seeds SeedsFrom(std::uint64_t first, std::uint64_t count) {
  Seeds seeds;
  while (seeds.size() < count) seeds.insert(first + seeds.size());
  return seeds;
}

/// Stops at the first seed with a violation.
Hunt Simulate(const Bug& bug, const Seeds& seeds) {
  return Hunt([&] {
    planted::SwitchOn(bug.name);
    for (const std::uint64_t seed : seeds) {
      ReportSeed(seed);
      const ClusterResult result = ClusterWorkload(seed).Run();
      for (const std::string& violation : result.violations) ReportViolation(violation);
      if (!result.violations.empty()) return;
    }
  });
}

Verdict RunCase(const Bug& bug, std::string_view test_case) {
  const auto program =
      std::filesystem::read_symlink("/proc/self/exe").replace_filename("planted_cases");
  const std::string filter = "--gtest_filter=" + std::string(test_case);
  const Hunt hunt([&] {
    setenv(planted::kVariable, std::string(bug.name).c_str(), 1);
    execl(program.c_str(), program.c_str(), filter.c_str(), "--gtest_color=no", nullptr);
    _exit(127);
  });
  return hunt.Finish();
}

bool Report(bool ok, std::string_view name, const std::string& text) {
  constexpr std::size_t kShown = 200;
  std::cout << (ok ? "ok    " : "FAIL  ") << name << ": " << (ok ? text.substr(0, kShown) : text)
            << std::endl;
  return ok;
}

/// The bug's test case must pass without the bug and fail with it.
bool CheckCase(const Bug& bug) {
  const std::string name(bug.test_case);
  const Verdict off = RunCase(kNone, name);
  if (off.exit_code != 0 || off.output.find("[       OK ] " + name) == std::string::npos) {
    return Report(false, bug.name, name + " does not pass without the bug\n" + off.output);
  }
  const Verdict on = RunCase(bug, name);
  if (on.exit_code != 1 || on.output.find("[  FAILED  ] " + name) == std::string::npos) {
    return Report(false, bug.name, name + " reports no failure with the bug\n" + on.output);
  }
  return Report(true, bug.name, name + " fails with the bug and passes without it");
}

bool CheckCaught(const Bug& bug, const Verdict& verdict) {
  std::string text = "seed " + std::to_string(verdict.seed) + ": " + verdict.reason;
  if (verdict.kind == Kind::kClean) {
    text = "not caught within " + std::to_string(kSeedBudget) + " seeds; run cluster_teeth_test " +
           std::string(bug.name) + " --tune";
  }
  return Report(verdict.kind == Kind::kCaught, bug.name, text);
}

bool CheckControl(const Verdict& verdict) {
  return Report(verdict.kind == Kind::kClean, "control without a bug",
                "up to seed " + std::to_string(verdict.seed) + ": " + verdict.reason);
}

bool CheckVerdicts() {
  const auto kind = [](const std::function<void()>& child) { return Hunt(child).Finish().kind; };
  const bool ok = kind([] { std::cerr << "a.cc:1: check failed: only text\n"; }) == Kind::kClean &&
                  kind([] { std::raise(SIGKILL); }) == Kind::kBroken &&
                  kind([] { std::abort(); }) == Kind::kBroken &&
                  kind([] { _exit(3); }) == Kind::kBroken &&
                  kind([] { PANIC("deliberate"); }) == Kind::kCaught &&
                  kind([] { ReportViolation("deliberate"); }) == Kind::kCaught;
  return Report(ok, "verdicts", "only a violation or a failed CHECK may count as caught");
}

bool HuntAll() {
  constexpr std::size_t kAtOnce = 2;
  bool ok = CheckVerdicts();
  // A seed proves something only if it passes without the bug.
  Seeds control = SeedsFrom(kNone.first_seed, kSeedBudget);
  std::deque<std::pair<const Bug*, Hunt>> hunts;
  const auto finish_first = [&] {
    const Verdict verdict = hunts.front().second.Finish();
    ok &= CheckCaught(*hunts.front().first, verdict);
    control.insert(verdict.seed);
    hunts.pop_front();
  };
  for (const Bug& bug : planted::Bugs()) {
    if (!bug.test_case.empty()) continue;
    hunts.emplace_back(&bug, Simulate(bug, SeedsFrom(bug.first_seed, kSeedBudget)));
    if (hunts.size() == kAtOnce) finish_first();
  }
  while (!hunts.empty()) finish_first();
  const Hunt without_bug = Simulate(kNone, control);
  for (const Bug& bug : planted::Bugs()) {
    if (!bug.test_case.empty()) ok &= CheckCase(bug);
  }
  return CheckControl(without_bug.Finish()) && ok;
}

bool Tune(const Bug& bug) {
  const Verdict verdict = Simulate(bug, SeedsFrom(1, kTuningSeeds)).Finish();
  if (verdict.kind != Kind::kCaught) return Report(false, bug.name, verdict.reason);
  return Report(true, bug.name,
                "in planted.cc, set first_seed to " + std::to_string(verdict.seed) +
                    ", which finds: " + verdict.reason);
}

bool HuntOne(std::string_view name, const std::string& option) {
  const auto bugs = planted::Bugs();
  const auto found = std::ranges::find(bugs, name, &Bug::name);
  if (found == bugs.end() && name != kNone.name) return Report(false, name, "no such planted bug");
  const Bug& bug = found == bugs.end() ? kNone : *found;
  if (option == "--tune") return Tune(bug);
  if (option.find_first_not_of("0123456789") != std::string::npos) {
    return Report(false, option, "expected a seed or --tune");
  }
  if (option.empty() && !bug.test_case.empty()) return CheckCase(bug);
  const Seeds seeds = option.empty() ? SeedsFrom(bug.first_seed, kSeedBudget)
                                     : Seeds{std::strtoull(option.c_str(), nullptr, 10)};
  const Verdict verdict = Simulate(bug, seeds).Finish();
  std::cout << verdict.output;
  return found == bugs.end() ? CheckControl(verdict) : CheckCaught(bug, verdict);
}

}  // namespace
}  // namespace almanac::testing::sim

int main(int argc, char** argv) {
  namespace sim = almanac::testing::sim;
  almanac::log::Configure({.level = almanac::log::Level::kError});
  const bool ok = argc == 1 ? sim::HuntAll() : sim::HuntOne(argv[1], argc > 2 ? argv[2] : "");
  return ok ? 0 : 1;
}
