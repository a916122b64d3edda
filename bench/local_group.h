// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Real servers on loopback that a benchmark fills, asks and looks into from outside.
//
// Layer: bench.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"
#include "model/cluster.h"
#include "testing/cluster/meta_server_process.h"

namespace almanac::bench {

/// The database, policy and user that the loads work on.
inline constexpr const char* kDatabase = "db";
inline constexpr const char* kPolicy = "rp";
inline constexpr const char* kUser = "ann";

/// A state of one policy with that many shard groups of an hour, and three shards each.
[[nodiscard]] std::shared_ptr<const model::Cluster> StateWithGroups(int groups);

/// What the system says of a process.
struct ProcessUse {
  double cpu_seconds = 0;
  double resident_mb = 0;
  double resident_peak_mb = 0;
  double written_bytes = 0;  ///< To disks.
};

/// Thread-compatible.
class LocalGroup {
 public:
  /// Formed. `program` is influxd-meta.
  [[nodiscard]] static Result<std::unique_ptr<LocalGroup>> Start(
      const std::string& program, int servers, const testing::MetaSettings& settings);

  /// Replaces the metadata by StateWithGroups(groups) beside the servers' own nodes.
  [[nodiscard]] Status Fill(int groups);
  /// Stops all servers and starts them with one setting changed, and waits for a leader.
  [[nodiscard]] Status RestartWith(const std::string& key, const std::string& value);

  [[nodiscard]] Result<std::size_t> Leader();
  [[nodiscard]] testing::MetaGroup& servers() { return *group_; }
  [[nodiscard]] std::uint16_t port(std::size_t server) {
    return group_->server(server).http_port();
  }

  /// One command, by the leader. An error if it is rejected.
  [[nodiscard]] Status Execute(std::string_view command);
  [[nodiscard]] Result<model::PublicState> State(std::size_t server);
  /// The number of Raft snapshots that it has taken.
  [[nodiscard]] double SnapshotsTaken(std::size_t server);
  [[nodiscard]] ProcessUse Use(std::size_t server);
  /// How often its threads have slept. Takes a millisecond.
  [[nodiscard]] double Wakeups(std::size_t server);
  /// Begins the peak of its memory anew.
  void ForgetPeak(std::size_t server);

 private:
  explicit LocalGroup(std::unique_ptr<testing::MetaGroup> group) : group_(std::move(group)) {}
  std::unique_ptr<testing::MetaGroup> group_;
};

/// The path of a program that is built beside this one.
[[nodiscard]] std::string ProgramBeside(const std::string& name);

}  // namespace almanac::bench
