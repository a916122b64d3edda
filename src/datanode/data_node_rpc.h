// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a metadata server asks of data nodes on their TCP port (8088): join, leave, list and remove
// shards.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/strong_id.h"
#include "wire/data_node_codec.h"

namespace almanac::datanode {

/// A shard as the data node that holds it describes it.
struct HeldShard {
  NodeId node;                ///< Whose copy it is, by the data node's own word.
  std::string state;          ///< "hot" or "cold".
  std::string last_modified;  ///< RFC 3339.
  std::uint64_t size_bytes = 0;
  std::string error;  ///< Why the rest is missing; usually empty.
  friend bool operator==(const HeldShard&, const HeldShard&) = default;
};

/// Creating a shard writes 6 bytes to its log. One point, or one TSM file, takes more than this.
inline constexpr std::uint64_t kBytesWithoutAPointMax = 18;

/// Whether a copy that is listed with `listed_bytes` holds these files, and no point besides.
[[nodiscard]] constexpr bool IsExactSize(std::uint64_t listed_bytes, std::uint64_t file_bytes) {
  return file_bytes <= listed_bytes && listed_bytes - file_bytes <= kBytesWithoutAPointMax;
}

/// Thread-safe. Each call makes a connection of its own and ends at a deadline that fits what the
/// data node waits for. What the data node answers as an error is kRejected with its text;
/// kUnavailable: it was not reached. Others, kTimeout too, mean that it may or may not have done
/// what was asked.
class DataNodeRpc {
 public:
  virtual ~DataNodeRpc() = default;

  /// Tells the node at `address` who its metadata servers are; it registers itself (or, with
  /// `update`, waits until it is registered), which takes it up to 21 s.
  [[nodiscard]] virtual Result<wire::data_node::NodeInfo> JoinCluster(
      const std::string& address, const wire::data_node::JoinClusterRequest& request) = 0;
  /// The node waits up to 10 s until it is gone from its copy of the metadata, answers, and then
  /// wipes all it has.
  [[nodiscard]] virtual Status LeaveCluster(const std::string& address) = 0;
  [[nodiscard]] virtual Status RemoveShard(const std::string& address, ShardId shard) = 0;
  [[nodiscard]] virtual Result<std::map<ShardId, HeldShard>> ListShards(
      const std::string& address) = 0;
  /// Drops what is queued for a node that is gone.
  [[nodiscard]] virtual Status RemoveHintedHandoff(const std::string& address, NodeId node) = 0;
};

/// The JSON of a ListShards answer. kCorrupt if it is none.
[[nodiscard]] Result<std::map<ShardId, HeldShard>> ParseHeldShards(std::string_view json);

}  // namespace almanac::datanode
