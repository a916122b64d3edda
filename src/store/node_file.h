// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// node.json: who this node is, and whether it belongs to a group (contracts 14).
//
// Layer: store. docs/internals/storage_format.md has an example.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/file_system.h"
#include "base/strong_id.h"
#include "model/cluster.h"

namespace almanac::store {

enum class NodeState {
  kNew,      ///< Belongs to no group, and never did.
  kJoining,  ///< Enlisted, not a voter yet.
  kMember,   ///< Must not start without its Raft state.
  kRemoved,  ///< The tombstone: keeps the raft id that was used up.
};

/// "new", "joining", "member", "removed".
[[nodiscard]] std::string_view Name(NodeState state);

struct NodeIdentity {
  NodeState state = NodeState::kNew;
  NodeId node_id;  ///< Of the meta node in the metadata; 0 until it is known.
  RaftId raft_id;
  model::GroupId group{};
  std::string http;
  std::string raft;
  /// Of a tombstone: when its Raft state is deleted, this node is one that was never in a group.
  bool is_new_once_wiped = false;
  friend bool operator==(const NodeIdentity&, const NodeIdentity&) = default;
};

/// The file in one meta directory, and beside it node.json.sum with its checksum: a node that takes
/// itself for another one could vote twice, and JSON of fixed keys has no place for a checksum.
///
/// Thread-compatible. Borrows the file system.
class NodeFile {
 public:
  static constexpr std::string_view kName = "node.json";
  static constexpr std::string_view kSumName = "node.json.sum";

  NodeFile(FileSystem& files, std::string directory)
      : files_(files), directory_(std::move(directory)) {}

  /// Nothing if there is no file. kCorrupt if it is not what was written, kPrecondition if a newer
  /// version wrote it. {"ID":N}, as older programs leave it, is a new node with that id.
  [[nodiscard]] Result<std::optional<NodeIdentity>> Load() const;

  /// Durable when it returns. Keys that are not ours stay as they are. A file that Load() refuses
  /// is not overwritten. After an error the file is the old one or the new one.
  [[nodiscard]] Status Save(const NodeIdentity& identity);

 private:
  /// What the file holds; kNotFound if there is none.
  [[nodiscard]] Result<std::string> Read(std::string_view name) const;
  /// What node.json holds, once its checksum was found right.
  [[nodiscard]] Result<std::string> ReadChecked() const;
  /// kCorrupt where there is no node.json, but there was one.
  [[nodiscard]] Status CheckNeverThere() const;
  [[nodiscard]] std::unexpected<Error> Corrupt(const std::string& what) const;

  FileSystem& files_;
  std::string directory_;
};

}  // namespace almanac::store
