// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The hash of how a shard's owners list it. A verdict holds while this hash is unchanged.
//
// Layer: datanode. Pure. Verdicts store the hash, so the computation must not change.
#pragma once

#include <cstdint>

#include "base/digest.h"
#include "base/strong_id.h"
#include "datanode/data_node_rpc.h"

namespace almanac::datanode {

/// Changes with each write, flush, delete and compaction of the copy.
[[nodiscard]] inline std::uint64_t ListedVersion(const HeldShard& held) {
  return DigestBuilder()
      .Add(held.size_bytes)
      .Add(held.last_modified)
      .Add(held.error)
      .Finish()
      .value;
}

class ListingHash {
 public:
  /// Adds the next owner, in the metadata's order. `version` is its ListedVersion(), or 0 if it
  /// does not list the shard.
  void Add(NodeId owner, std::uint64_t version) { builder_.Add(owner.value()).Add(version); }
  [[nodiscard]] std::uint64_t Finish() const { return builder_.Finish().value; }

 private:
  DigestBuilder builder_;
};

}  // namespace almanac::datanode
