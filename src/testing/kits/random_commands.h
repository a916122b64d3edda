// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Random commands over a small world, so that they meet each other, and the state built again from
// its parts.
//
// Layer: model (test).
#pragma once

#include <cstdint>
#include <memory>
#include <random>
#include <string>

#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::model {

/// Draws commands from few names, ids and times. SetData brings unsorted groups and ids that
/// repeat. From a seed.
class RandomCommands {
 public:
  explicit RandomCommands(std::uint64_t seed) : random_(seed) {}

  [[nodiscard]] Command Next();
  /// One of the times that the commands are about.
  [[nodiscard]] UnixNanos Time();
  [[nodiscard]] ShardId Shard() { return ShardId(Below(40)); }
  [[nodiscard]] std::uint64_t Below(std::uint64_t bound) { return random_() % bound; }

 private:
  [[nodiscard]] std::string Name(const char* prefix, std::uint64_t count);
  [[nodiscard]] std::string DatabaseName() { return Name("db", 3); }
  [[nodiscard]] std::string PolicyName() { return Name("rp", 3); }
  [[nodiscard]] NodeId Node() { return NodeId(1 + Below(8)); }
  [[nodiscard]] std::string Address() { return Name("host", 8); }
  [[nodiscard]] RetentionPolicySpec PolicySpec();
  [[nodiscard]] ShardGroup Group();
  [[nodiscard]] std::shared_ptr<const PublicState> State();
  [[nodiscard]] Command NextShardCommand();
  [[nodiscard]] Command NextRareCommand();

  std::mt19937_64 random_;
};

/// The same content in trees built anew, as a replica has them after loading a snapshot.
[[nodiscard]] std::shared_ptr<const Cluster> Rebuilt(const Cluster& cluster);

}  // namespace almanac::model
