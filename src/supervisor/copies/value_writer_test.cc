// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The connections and the requests with which a merge writes.
#include <chrono>
#include <string>

#include <gtest/gtest.h>

#include "testing/kits/file_copies_test_kit.h"

namespace almanac::supervisor::copies {
namespace {

class MergeWrites : public FileCopiesTest {
 protected:
  MergeWrites() {
    client_clock_ = &nodes_.clock;
    Restart({});
    Fill(d_, Integers("a#!~#v", 0, 1));
    d_.on_write = [this] {
      ++writes_;
      nodes_.clock.Advance(write_time_);
    };
  }

  /// Each field fills half of a request of the smallest size.
  void MergeFields(int fields) {
    ModelValues values;
    for (int i = 0; i < fields; ++i) {
      values.merge(
          Integers("m,s=" + std::string(27'000, 'x') + "#!~#f" + std::to_string(i), 0, 10));
    }
    s_.copy.reset();
    d_.copy.reset();
    Fill(s_, values);
    Fill(d_, Integers("a#!~#v", 0, 1));
    Restart({});
    writes_ = d_.connections = 0;
    const MergeReport report = Merge({.mode = Mode::kAddMissing});
    EXPECT_EQ(report.outcome, Outcome::kDone) << report.reason;
    EXPECT_EQ(d_.copy->Values().size(), values.size() + 1);
  }
  Status WriteNothing() { return kept_.WriteShard("d", shard_.id, {}); }

  const datanode::Client kept_ = datanode::Client(nodes_.clock, nodes_).ForOneOperation();
  Duration write_time_{};
  int writes_ = 0;
};

TEST_F(MergeWrites, ConnectionsDoNotGrowWithFieldsOrRequests) {
  MergeFields(4);
  const int connections = d_.connections;
  MergeFields(40);
  EXPECT_GT(writes_, 4);
  EXPECT_EQ(d_.connections, connections);
}

TEST_F(MergeWrites, RequestsGrowOnlyWhileTheyAreQuick) {
  MergeFields(24);
  EXPECT_EQ(writes_, 4);
  write_time_ = std::chrono::milliseconds(300);
  MergeFields(24);
  EXPECT_EQ(writes_, 12);
}

TEST_F(MergeWrites, AConnectionIsNotReusedAfterAnErrorARestartOrALongPause) {
  const auto expect_connections = [&](int count) {
    EXPECT_TRUE(WriteNothing() && WriteNothing());
    EXPECT_EQ(d_.connections, count);
  };
  expect_connections(1);
  d_.write_error = "engine is closed";
  EXPECT_FALSE(WriteNothing());
  d_.write_error.clear();
  expect_connections(2);
  ++d_.incarnation;
  expect_connections(3);
  nodes_.clock.Advance(std::chrono::minutes(1));
  expect_connections(4);
}

TEST_F(MergeWrites, OtherCallsAndOtherOperationsHaveTheirOwnConnections) {
  EXPECT_TRUE(WriteNothing());
  EXPECT_TRUE(kept_.TypeOfField("d", shard_.id, "a", "v"));
  EXPECT_TRUE(kept_.ListShards("d", datanode::kSilenceMax));
  EXPECT_TRUE(kept_.ListShards("d", datanode::kSilenceMax));
  EXPECT_TRUE(kept_.With({}).WriteShard("d", shard_.id, {}));
  EXPECT_EQ(d_.connections, 5);
}

}  // namespace
}  // namespace almanac::supervisor::copies
