// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the removal of a data node does to the shards that no other node owns.
//
// Layer: server/api.
#pragma once

#include <cstddef>
#include <map>
#include <string>

#include "model/cluster.h"

namespace almanac::server {

/// Thread-compatible.
class OrphanedShards {
 public:
  /// Finds the live shards that have no owner, or only `leaving`.
  OrphanedShards(const model::Cluster& before, NodeId leaving);

  /// Whether any of them had no owner even before the removal.
  [[nodiscard]] bool has_ownerless() const { return ownerless_ > 0; }
  /// How many were dropped, and how many got another owner without their points. Only a forced
  /// removal does the latter. Empty if there are none.
  [[nodiscard]] std::string Describe(const model::Cluster& after, bool is_forced) const;

 private:
  std::map<ShardId, bool> was_ownerless_;
  std::size_t ownerless_ = 0;
};

}  // namespace almanac::server
