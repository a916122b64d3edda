// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What shard jobs know about copies on nodes that do not own them. The sweep acts on a copy only if
// it has a record.
//
// Layer: model. Immutable values; changing a record costs O(log records).
#pragma once

#include <cstddef>
#include <string_view>
#include <utility>

#include "model/containers/persistent_map.h"
#include "model/containers/sequence_digest.h"
#include "model/jobs/shard_task.h"

namespace almanac::model {

class Cluster;
struct PrivateState;

/// Further copies get no record, so they are reported instead of swept.
inline constexpr std::size_t kCopyRecordsMax = 200'000;

struct CopyRecordTraits {
  using Summary = SequenceDigest;
  static Summary Of(const CopyRecord& record);
  static void Extend(Summary& run, const Summary& next) { run += next; }
};

struct CopyRecords {
  PersistentMap<std::pair<ShardId, NodeId>, CopyRecord, CopyRecordTraits> by_copy;

  /// Null if there is none.
  [[nodiscard]] const CopyRecord* Find(ShardId shard, NodeId node) const {
    return by_copy.Find(std::pair(shard, node));
  }
  void Set(const CopyRecord& record) { by_copy.Set({record.shard, record.node}, record); }
};

/// The reference lives as long as the argument.
[[nodiscard]] const CopyRecords& CopyRecordsOf(const PrivateState& state);
[[nodiscard]] const CopyRecords& CopyRecordsOf(const Cluster& cluster);

/// "former-owner", "unfinished" or "surplus".
[[nodiscard]] std::string_view Name(CopyOrigin origin);

}  // namespace almanac::model
