// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the files that a data node has streamed are its whole copy of a shard.
//
// Layer: datanode. Blocking: for worker threads. A node hides its own I/O errors. After one, it
// ends a stream early with a valid end mark, or it opens a shard without the files. So a stream
// counts as the whole copy only if an independent figure of the node agrees with it (decision
// 0043).
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "datanode/node_figures.h"
#include "datanode/shard_stream.h"

namespace almanac::datanode {

/// What a node's figures say about a stream. Only a Witness can declare a stream whole.
class Testimony {
 public:
  enum class Kind : std::uint8_t {
    /// The copy is changing, and the node does not show its statistics. The stream may be whole.
    kUnconfirmed,
    /// The node has other files than it sent. It has cut the stream, or its files have changed
    /// since. Read the copy again; if this persists, the node has a fault.
    kContradicted,
    kWhole,
  };

  Testimony() = default;

  [[nodiscard]] bool is_whole() const { return kind_ == Kind::kWhole; }
  [[nodiscard]] bool is_contradicted() const { return kind_ == Kind::kContradicted; }
  /// For an operator: it names the node, and the likely cause or the setting. Empty if whole.
  [[nodiscard]] const std::string& reason() const { return reason_; }

 private:
  friend class Witness;
  Testimony(Kind kind, std::string reason) : kind_(kind), reason_(std::move(reason)) {}

  Kind kind_ = Kind::kUnconfirmed;
  std::string reason_ = "the node has not confirmed the stream";
};

/// A stream that a Witness is to confirm.
struct StreamClaim {
  FileTally files{};  ///< Of the whole copy, including any that the caller has read earlier.
  /// The stream must hold the writes that the node had accepted by this time. A listing that was
  /// requested later can confirm it, so many streams that give one time share one listing.
  Instant since = NodeFigures::kNow;
  /// The copy is known to have had points, or is about to be deleted. If it has no file, it is
  /// reopened first, because the node may have failed to read its directory.
  bool expects_files = false;
  /// From Witness::ReadCounters(), for a long stream.
  std::optional<ShardCounters> counters{};
};

/// Errors, besides those of Client:
///   kNotFound      the node does not list the shard
///   kPrecondition  the node lists the copy with an error, or has failed to reopen it
///   kUnavailable   also: the copy must be reopened, but a delete is running
/// Thread-safe.
class Witness {
 public:
  /// `probe` outlives it.
  Witness(const HandoffProbe& probe, NodeDirectory directory)
      : figures_(probe, std::move(directory)) {}

  /// Call it before a request that flushes the copy, as every stream does. A copy that has opened
  /// without its files would flush over the first of them, so this reopens such a copy. It succeeds
  /// if the node has no copy.
  [[nodiscard]] Status GuardFlush(const Client& client, const std::string& address, ShardId shard);
  /// The node's count of the copy's files; nothing if it does not show its statistics. A copy that
  /// takes writes changes during a long stream, so call this as soon as such a stream is open.
  [[nodiscard]] std::optional<ShardCounters> ReadCounters(const Client& client,
                                                          const std::string& address,
                                                          ShardId shard);
  /// Call it right after the stream's end. Open the stream without StreamOptions::confirms_end,
  /// because that request would flush new files.
  [[nodiscard]] Result<Testimony> Confirm(const Client& client, const std::string& address,
                                          ShardId shard, const StreamClaim& claim);

  [[nodiscard]] NodeFigures& figures() { return figures_; }

 private:
  struct Copy;

  /// Compares the stream with the listing, and then with the statistics.
  [[nodiscard]] Result<Testimony> Compare(const Copy& copy, const StreamClaim& claim);
  [[nodiscard]] Result<Testimony> CompareWithoutStatistics(const Copy& copy, const FileTally& files,
                                                           const HeldShard& listed,
                                                           const std::string& why_hidden);
  /// For a copy whose stream and figures agree that it has no file.
  [[nodiscard]] Result<Testimony> ConfirmEmpty(const Copy& copy);
  [[nodiscard]] Result<HeldShard> Listed(const Copy& copy, Instant since);
  /// At most once for each start of the node. `statistics` are those of its running process.
  [[nodiscard]] Status Reopen(const Copy& copy, const NodeStatistics& statistics);

  NodeFigures figures_;
  std::mutex mutex_;  ///< Guards the rest.
  /// By node: how it listed the copies that statistics then showed to be safe to flush. A copy that
  /// opens without its files is listed differently.
  std::map<std::string, NodeFigures::Listing> flushable_;
  /// The node, the shard and the node's start time of each reopening that has not succeeded.
  std::set<std::tuple<std::string, ShardId, std::int64_t>> attempted_;
};

}  // namespace almanac::datanode
