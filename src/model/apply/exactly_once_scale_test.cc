// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a command with an id costs while 65,536 clients are remembered, compared with its cost while
// 64 are. Only a copy or a scan of everything can fail.
//
// Layer: model (test).
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "base/limits.h"
#include "model/apply/apply.h"
#include "model/cluster.h"
#include "testing/processor_time.h"

namespace almanac::model {
namespace {

using ClusterPtr = std::shared_ptr<const Cluster>;

class ExactlyOnceScale : public testing::Test {
 protected:
  static constexpr std::uint64_t kClients = limits::kClientsMax;

  ExactlyOnceScale() {
    Run(CreateUser{"ann", "hash", false}, 0, 0);
    const ClusterPtr without_clients = cluster_;
    bound_ = 100 * Measure("next of 64 clients", [&](std::uint64_t i) {
               Run(SetAdminPrivilege{"ann", true}, i % 64, 1 + i / 64);
             });
    cluster_ = without_clients;
    for (std::uint64_t i = 0; i < kClients; ++i) Run(SetAdminPrivilege{"ann", false}, i, 1);
  }

  /// Sequence 0: without an id.
  void Run(const Command& command, std::uint64_t client, std::uint64_t sequence) {
    EntryContext entry;
    entry.cluster_time = time_++;
    if (sequence > 0) {
      entry.command_id = CommandId{{1}, sequence, sequence};
      for (std::size_t i = 0; i < 8; ++i) {
        entry.command_id->client[15 - i] =
            static_cast<std::uint8_t>((client * 0x9E3779B97F4A7C15ULL) >> (8 * i));
      }
    }
    cluster_ = Apply(cluster_, command, entry).next;
    digests_ += cluster_->full_digest().value;
  }

  /// Microseconds of a command, both digests included, while the version before it is retained.
  double Measure(const char* what, const std::function<void(std::uint64_t)>& run_one) {
    constexpr int kRounds = 5000;
    const double total = ProcessorMicroseconds([&] {
      for (std::uint64_t i = 0; i < kRounds; ++i) {
        const ClusterPtr retained = cluster_;
        run_one(i);
      }
    });
    std::printf("%-28s mean %6.2f us\n", what, total / kRounds);
    return total / kRounds;
  }

  ClusterPtr cluster_ = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
  std::int64_t time_ = 1;
  std::uint64_t digests_ = 0;
  double bound_ = 0;  ///< Microseconds.
};

TEST_F(ExactlyOnceScale, ACommandCostsMicrosecondsWithAllClientsKnown) {
  ASSERT_EQ(cluster_->private_state().sessions.size(), kClients);
  const SetAdminPrivilege command{"ann", true};
  const double plain = Measure("without an id", [&](std::uint64_t) { Run(command, 0, 0); });
  const double next = Measure("next of a known client",
                              [&](std::uint64_t i) { Run(command, i * 7919 % kClients, 2); });
  const double retry =
      Measure("retry", [&](std::uint64_t i) { Run(command, i * 7919 % kClients, 2); });
  const double refused =
      Measure("new client, refused", [&](std::uint64_t i) { Run(command, kClients + i, 1); });
  EXPECT_EQ(cluster_->private_state().sessions.size(), kClients);
  time_ += std::chrono::nanoseconds(limits::kClientKeptMin).count();
  const double fresh =
      Measure("new client, another goes", [&](std::uint64_t i) { Run(command, kClients + i, 1); });
  const double window = Measure("64 unanswered", [&](std::uint64_t i) {
    EntryContext entry;
    entry.cluster_time = time_;
    entry.command_id = CommandId{{7}, i + 1, 1};
    cluster_ = Apply(cluster_, command, entry).next;
    digests_ += cluster_->full_digest().value;
  });
  for (const double cost : {plain, next, retry, refused, fresh, window}) {
    EXPECT_LT(cost, bound_);
  }
  EXPECT_NE(digests_, 0U);
}

/// An hour without a command: the next ones pay for a few sessions each, none for all.
TEST_F(ExactlyOnceScale, ThatAllEndAtOnceStallsNobody) {
  time_ += std::chrono::nanoseconds(limits::kClientIdleMax).count();
  const SetAdminPrivilege command{"ann", true};
  const double cost =
      Measure("while 65,536 sessions end", [&](std::uint64_t) { Run(command, 0, 0); });
  EXPECT_LT(cost, bound_);
  EXPECT_GT(cluster_->private_state().sessions.size(), 0U);
  while (!cluster_->private_state().sessions.empty()) Run(command, 0, 0);
}

}  // namespace
}  // namespace almanac::model
