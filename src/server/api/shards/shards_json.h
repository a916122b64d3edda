// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The JSON of /show-shards, piece by piece.
//
// Layer: server/api.
#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/limits.h"
#include "model/cluster.h"
#include "supervisor/census/inventory.h"

namespace almanac::server {

/// Which shards to list, and with what. Empty filters match everything.
struct ShardSelection {
  WallTime now;
  std::string database = {};
  std::string policy = {};
  std::optional<NodeId> owner = {};
  /// What the data nodes say; null if they were not asked.
  std::shared_ptr<const supervisor::Inventory> held = nullptr;
  /// An owner that listed nothing shows why, instead of the reference's "not found".
  bool with_failures = false;
};

/// Lists, in stored order, every shard whose group is neither deleted nor expired. If there is
/// none: "[]" with a filter, else "null". An owner that is no data node has an empty address.
/// Thread-compatible.
class ShardsJson {
 public:
  static constexpr std::size_t kPieceBytes = 256 * limits::kKiB;

  ShardsJson(std::shared_ptr<const model::Cluster> cluster, ShardSelection listing);

  /// Whole groups until `bytes` are reached; empty after the last piece.
  [[nodiscard]] std::string Next(std::size_t bytes = kPieceBytes);

 private:
  struct Place {
    const model::Database* database;
    const model::RetentionPolicy* policy;
  };

  void FindPolicies();
  void AddGroup(const model::RetentionPolicy& policy, const model::ShardGroup& group,
                std::string& out);
  void AddOwners(const model::Shard& shard, std::string& out) const;
  void AddDetails(ShardId shard, NodeId owner, std::string& out) const;

  const std::shared_ptr<const model::Cluster> cluster_;
  const ShardSelection listing_;
  std::map<NodeId, std::string> addresses_;  ///< As JSON strings.
  std::vector<Place> places_;                ///< Into cluster_.
  std::size_t place_ = 0;
  std::size_t group_ = 0;      ///< The next one of places_[place_].
  std::string policy_fields_;  ///< Of that policy, the same for each of its shards.
  bool has_begun_ = false;
  bool has_shards_ = false;
  bool has_ended_ = false;
};

}  // namespace almanac::server
