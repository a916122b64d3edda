// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The server's JSON answers as values.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"

namespace almanac::ctl {

/// A node of GET /show-cluster, or of what /join answers.
struct ShownNode {
  std::uint64_t id = 0;
  std::string address;  ///< The HTTP address.
  std::string tcp_address;
  std::string version;
};

struct ShownCluster {
  std::vector<ShownNode> data;
  std::vector<ShownNode> meta;
};

/// A member of the Raft group, as GET /debug/state lists it.
struct ShownMember {
  std::uint64_t raft_id = 0;
  std::string http_address;
  std::string raft_address;
  bool is_voter = false;
};

struct ShownState {
  bool is_member = false;  ///< Belongs to a group.
  std::string leader;      ///< Its Raft address; empty: it knows none.
  std::uint64_t term = 0;
  std::uint64_t index = 0;    ///< Of the metadata.
  std::uint64_t applied = 0;  ///< The last entry of the log that it has carried out.
  std::vector<ShownMember> members;
};

/// GET /health, without its reasons.
struct ShownHealth {
  std::string verdict;
  bool is_ready = false;
};

/// A lease of GET /leases; `owner`: a data node's id.
struct ShownLease {
  std::string name;
  std::uint64_t owner = 0;
  std::uint64_t token = 0;
  std::string expiration;
  bool is_held = false;
  std::string address{};  ///< Of the owner, if that is a data node.
};

/// GET /status of a meta node, or of a data node at its TCP port.
struct ShownStatus {
  std::string node_type;                    ///< "meta" or "data".
  std::string leader;                       ///< Of a meta node; empty: it has none.
  std::vector<std::string> meta_addresses;  ///< Of a data node; empty: it is in no cluster.
  std::vector<std::string> peers;           ///< Of a meta node: its cluster's Raft addresses.
};

/// An owner of a shard; all behind the address is empty unless GET /show-shards is verbose.
struct ShownOwner {
  std::uint64_t id = 0;
  std::string tcp_address;
  std::string state;
  std::string last_modified;
  std::int64_t size_bytes = 0;
  std::string error;
};

/// A shard of GET /show-shards. Times are RFC 3339, year 1 where there is none.
struct ShownShard {
  std::uint64_t id = 0;
  std::string database;
  std::string retention_policy;
  std::uint64_t replica_n = 0;
  std::uint64_t shard_group_id = 0;
  std::string start_time;
  std::string end_time;
  std::string expire_time;
  std::string truncated_at;
  std::vector<ShownOwner> owners;
};

/// GET /dry-run.
struct ShownPreview {
  std::string refusal;
  bool has_shard = false;
  std::string database;
  std::string policy;
  std::vector<std::string> owners;
  std::size_t owned = 0;
  std::size_t merged = 0;
  std::size_t last_copy_count = 0;
  std::vector<std::uint64_t> last_copies;  ///< The first of them.
  std::size_t doubtful_count = 0;
  std::size_t conflicting_count = 0;
  bool has_delivered = false;  ///< False if the server does not say.
  std::string keeps_files_because;
  std::string warning;
  std::optional<std::size_t> groups;  ///< Those that truncate-shards cuts, if the server says.
};
[[nodiscard]] Result<ShownPreview> ParsePreview(std::string_view body);

/// The text of {"error": ".."}; empty for any other body.
[[nodiscard]] std::string ErrorTextOf(std::string_view body);
/// The start of the first line, as ` ("text")` to append to a message; empty for an empty body.
[[nodiscard]] std::string QuotedStart(std::string_view body);
/// What /join and /add-data answer.
[[nodiscard]] Result<ShownNode> ParseNode(std::string_view body);
[[nodiscard]] Result<ShownCluster> ParseCluster(std::string_view body);
[[nodiscard]] Result<ShownStatus> ParseStatus(std::string_view body);
[[nodiscard]] Result<std::vector<ShownShard>> ParseShards(std::string_view body);
/// "warnings" of what the admin service answers to /remove-meta.
[[nodiscard]] Result<std::vector<std::string>> ParseWarnings(std::string_view body);
[[nodiscard]] Result<std::vector<ShownLease>> ParseLeases(std::string_view body);
/// kInvalid unless it says how the server is.
[[nodiscard]] Result<ShownHealth> ParseHealth(std::string_view body);
[[nodiscard]] Result<ShownState> ParseState(std::string_view body);

}  // namespace almanac::ctl
