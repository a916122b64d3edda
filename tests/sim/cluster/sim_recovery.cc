// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What an operator does when the quorum is lost for good: `influxd-meta recover` on the disk of a
// simulated server, at times cut off by a power failure and run again.
//
// Layer: tests/sim.
#include "offline/recover.h"
#include "sim_server.h"

namespace almanac::testing::sim {
namespace {

/// More operations on the disk than it takes.
constexpr std::uint64_t kCutWithin = 150;

/// Types -y.
class Determined final : public apps::Operator {
 public:
  void Tell(const std::string&) override {}
  [[nodiscard]] std::optional<bool> Confirm(const std::string&) override { return true; }
};

}  // namespace

void SimServer::Recover() {
  const auto held = state();
  cluster_.history.ExpectRecovery(held == nullptr ? MetaIndex() : held->index());
  Crash(Loss::kNothing);
  disk().SetFull(false);
  SeededRandom random(cluster_.world.random().Next());
  Determined caller;
  const auto run = [&] {
    return apps::Recover(kDirectory, {disk(), clock_, random, caller, kSegmentBytes});
  };
  if (random.Chance(0.5)) {
    disk().FailAt(disk().operations() + 1 + random.Below(kCutWithin), Fault::kPowerCut);
    (void)run();
    if (disk().fault_happened()) ++cluster_.world.coverage()["interrupted recovery"];
    disk().Reboot(Loss::kTorn);
  }
  const Status recovered = run();
  disk().Reboot(Loss::kNothing);
  if (!recovered) {
    cluster_.world.Violation(name_ + " can't be recovered: " + recovered.error().message);
  }
}

}  // namespace almanac::testing::sim
