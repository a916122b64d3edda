// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Who gets a place in a table of leases that somebody fills.
//
// Layer: model (test).
#include <cstdint>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "base/limits.h"
#include "model/apply/apply.h"
#include "model/cluster.h"

namespace almanac::model {
namespace {

constexpr std::int64_t kMinuteNanos = 60'000'000'000;

class LeaseLimits : public ::testing::Test {
 protected:
  /// The error, or nothing.
  std::string Acquire(const std::string& name, std::uint64_t owner) {
    EntryContext entry;
    entry.log_index = LogIndex(++index_);
    entry.term = Term(1);
    entry.cluster_time = now_;
    const Applied applied = Apply(cluster_, AcquireLease{name, NodeId(owner), kMinuteNanos}, entry);
    cluster_ = applied.next;
    return applied.outcome.error;
  }
  /// Leases of many nodes, until no more are granted.
  std::size_t Fill() {
    std::size_t granted = 0;
    for (std::size_t i = 0; i < 2 * limits::kLeasesMax; ++i) {
      if (Acquire("z" + std::to_string(i), 1000 + i).empty()) ++granted;
    }
    return granted;
  }
  [[nodiscard]] std::size_t count() const {
    return cluster_->private_state().leases->leases.size();
  }

  std::shared_ptr<const Cluster> cluster_ = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
  std::int64_t now_ = 0;
  std::uint64_t index_ = 0;
};

TEST_F(LeaseLimits, TheContinuousQuerierAlwaysHasAPlace) {
  Fill();
  EXPECT_EQ(Acquire("continuous_querier", 4), "");
  EXPECT_EQ(count(), limits::kLeasesMax);
  EXPECT_EQ(Acquire("continuous_querier", 5), "another node owns the lease");
  EXPECT_EQ(Acquire("more", 5), "too many leases are held");
}

TEST_F(LeaseLimits, WhatHasRunOutMakesRoom) {
  EXPECT_EQ(Acquire("continuous_querier", 4), "");
  const std::size_t granted = Fill();
  EXPECT_EQ(granted, limits::kLeasesMax - 1);
  now_ = 2 * kMinuteNanos;
  EXPECT_EQ(Fill(), granted);
  EXPECT_EQ(Acquire("continuous_querier", 5), "");
  EXPECT_EQ(count(), limits::kLeasesMax);
}

TEST_F(LeaseLimits, OneNodeTakesNoMoreThanItsShare) {
  std::size_t granted = 0;
  while (granted < limits::kLeasesMax && Acquire("z" + std::to_string(granted), 2).empty()) {
    ++granted;
  }
  EXPECT_EQ(granted, 64U);
  EXPECT_EQ(Acquire("z64", 2), "too many leases are held");
  EXPECT_EQ(Acquire("z0", 2), "") << "a renewal";
  EXPECT_EQ(Acquire("continuous_querier", 2), "");
  EXPECT_EQ(Acquire("z64", 3), "");
  now_ = 2 * kMinuteNanos;
  EXPECT_EQ(Acquire("z65", 2), "") << "what has run out is nobody's";
}

}  // namespace
}  // namespace almanac::model
