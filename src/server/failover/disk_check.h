// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds the servers whose log writes are much slower than another server's. A data node waits for
// each change to reach the server that it polls, so that server's disk delays every new shard
// group.
//
// Layer: server/failover. Pure: time is an argument.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"

namespace almanac::server {

/// How long a server's recent log writes took.
struct WriteTimes {
  Duration fastest{};
  Duration median{};
  friend bool operator==(const WriteTimes&, const WriteTimes&) = default;
};

/// Derives WriteTimes from running totals. Thread-compatible.
class RecentWrites {
 public:
  static constexpr std::size_t kSamples = 5;
  /// Without any write for this long, the speed of the disk is unknown.
  static constexpr Duration kIdleMax = std::chrono::minutes(10);

  /// The mean of the writes since the last call is one sample. Returns nullopt without kSamples.
  [[nodiscard]] std::optional<WriteTimes> Next(std::uint64_t count, Duration sum, Instant now);

 private:
  std::uint64_t count_ = 0;
  Duration sum_{};
  Instant written_at_{};
  std::deque<Duration> samples_;
};

struct ServerWrites {
  std::string address;
  WriteTimes times;
  Instant reported_at;
};

/// Thread-compatible.
class DiskCheck {
 public:
  /// A server is slow if even its fastest write took this long, and kSlowFactor times as long as
  /// the median write of another server.
  static constexpr Duration kSlowWrite = std::chrono::milliseconds(200);
  static constexpr int kSlowFactor = 5;
  /// Servers report at different times, so a common slowdown first looks like a difference. Both
  /// servers must confirm it in reports that are newer than the suspicion by this much.
  static constexpr Duration kConfirmAfter = std::chrono::seconds(3);

  /// Returns the median write of each slow server.
  [[nodiscard]] std::map<std::string, Duration> Next(const std::vector<ServerWrites>& servers,
                                                     Instant now);

 private:
  std::map<std::string, Instant> suspected_since_;
};

}  // namespace almanac::server
