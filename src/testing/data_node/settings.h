// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one fake data node is told at its start, and what a test may tell it to get wrong.
//
// Layer: testing. Plain values.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/strong_id.h"

namespace almanac::testing {

struct DataNodeSettings {
  std::string meta_directory;  ///< Of client.json.
  std::string data_directory;
  /// If it is set, each shard has an empty directory there, which a gateway syncs for a delete.
  std::string wal_directory;
  std::string tcp_address;  ///< As others reach it: host:port.
  std::string http_address;
  std::string version = "1.8.11-c1.2.0";
  /// 0: it never does.
  Duration announce_interval = std::chrono::seconds(3);
  Duration retention_interval = std::chrono::minutes(30);
  Duration continuous_query_interval = std::chrono::seconds(1);
  /// The index is tsi1, not inmem.
  bool has_persistent_index = false;
  bool has_handoff = true;
  Duration handoff_interval = std::chrono::seconds(1);
  /// If set, a delivered queue remains until the next purge, as on a real node. If the node
  /// restarts first, the queue remains until a write has passed through it.
  std::optional<Duration> handoff_purge_interval;
  /// A queue drops a write that would make it larger than this.
  std::uint64_t handoff_bytes_max = std::uint64_t{10} << 30;
  /// The room for all queues. A write beyond it is lost, and counts as written but not as dropped.
  std::uint64_t handoff_volume_bytes = std::uint64_t{1} << 50;
  /// If not 0, each attempt delivers about this many bytes. The purge takes a queue for empty
  /// between two deliveries, and removes it as soon as an attempt fails.
  std::uint64_t handoff_bytes_per_attempt = 0;
  /// With `requires_authentication`, /debug/vars needs an admin.
  bool guards_debug_vars = false;
  /// /write and /query need a user.
  bool requires_authentication = false;
  /// Not only while there is a continuous query.
  bool always_takes_leases = false;
  /// A statement that deletes points never ends on this node, as in a real node's deadlock.
  bool hangs_in_deletes = false;
  /// Keeps asking for the database _internal.
  bool stores_monitoring = false;
  /// https: the metadata servers speak TLS.
  std::string meta_scheme = "http";
  /// Of the metadata servers' internal tokens; empty: it shows none.
  std::string internal_secret;
};

/// Answers given instead of its own.
struct DataNodeScript {
  std::optional<std::string> join_error;
  std::optional<std::string> leave_error;
  std::optional<std::string> copy_error;
  std::optional<std::string> remove_error;
  std::optional<std::string> handoff_error;
  std::optional<std::string> list_error;
  /// nodeStatus, whatever is true.
  std::optional<std::string> status;
  /// Copies come from nowhere, and what isn't there can be removed.
  bool is_obliging = false;
  /// Listed besides the shards that it holds: JSON of each.
  std::map<ShardId, std::string> listed;
};

}  // namespace almanac::testing
