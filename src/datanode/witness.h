// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the files that a data node has streamed are its whole copy of a shard.
//
// Layer: datanode. Blocking: for worker threads. A node does not report its own I/O errors. After
// one, it can end a stream early with a valid end mark, or open a shard without its files. A stream
// therefore counts as the whole copy only if a second source agrees with it: the size that the node
// lists for the shard, or the file counters in its statistics. The class that makes this check is
// called the witness (decision 0043).
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "datanode/node_report_cache.h"
#include "datanode/shard_stream.h"

namespace almanac::datanode {

/// The result of checking a stream against the node's listing and statistics. Only a Witness can
/// create one that declares the stream whole.
class StreamConfirmation {
 public:
  enum class Kind : std::uint8_t {
    /// The stream may be whole, but that cannot be checked: the copy is changing, and the node's
    /// statistics are unavailable.
    kUnconfirmed,
    /// The node has different files from those that it sent. Either it ended the stream early, or
    /// its files have changed since. Read the copy again; if this persists, the node has a fault.
    kContradicted,
    kWhole,
  };

  StreamConfirmation() = default;

  [[nodiscard]] bool is_whole() const { return kind_ == Kind::kWhole; }
  [[nodiscard]] bool is_contradicted() const { return kind_ == Kind::kContradicted; }
  /// Returns a message for the operator, which names the node and the likely cause or the setting
  /// to change. It is empty if the stream is whole.
  [[nodiscard]] const std::string& reason() const { return reason_; }

 private:
  friend class Witness;
  StreamConfirmation(Kind kind, std::string reason) : kind_(kind), reason_(std::move(reason)) {}

  Kind kind_ = Kind::kUnconfirmed;
  std::string reason_ = "the node has not confirmed the stream";
};

/// Describes a received stream for Witness::Confirm().
struct StreamToConfirm {
  FileTally files{};  ///< All files of the copy, including any that the caller read earlier.
  /// The stream must hold the writes that the node had accepted by this time. Any listing that was
  /// requested later can confirm it, so streams that use the same time share one listing.
  Instant since = NodeReportCache::kNow;
  /// Set this if the copy is known to have had points, or is about to be deleted. If the stream has
  /// no file, the copy is then reopened first, because the node may have failed to read its
  /// directory.
  bool expects_files = false;
  /// For a long stream, the result of Witness::ReadCounters() from just after it was opened.
  std::optional<ShardCounters> counters{};
};

/// Checks that streams are complete. Besides the errors of Client, its methods return these:
///   kNotFound      the node does not list the shard
///   kPrecondition  the node lists the copy with an error, or has failed to reopen it
///   kUnavailable   also: the copy must be reopened, but a delete is running
/// Thread-safe.
class Witness {
 public:
  /// `probe` must outlive this object.
  Witness(const HandoffProbe& probe, NodeDirectory directory)
      : reports_(probe, std::move(directory)) {}

  /// Call this before any request that flushes the copy, which every stream does. If the node
  /// opened the copy without loading its files, a flush would overwrite the first of them, so this
  /// reopens such a copy. It succeeds if the node has no copy.
  [[nodiscard]] Status EnsureSafeToFlush(const Client& client, const std::string& address,
                                         ShardId shard);
  /// Returns the node's counters of the copy's files, or nothing if its statistics are unavailable.
  /// A copy that takes writes changes during a long stream, so call this as soon as such a stream
  /// is open.
  [[nodiscard]] std::optional<ShardCounters> ReadCounters(const Client& client,
                                                          const std::string& address,
                                                          ShardId shard);
  /// Checks whether the stream had all files of the copy. Call it right after the stream ends. Open
  /// the stream without StreamOptions::confirms_end, whose extra request would flush new files.
  [[nodiscard]] Result<StreamConfirmation> Confirm(const Client& client, const std::string& address,
                                                   ShardId shard, const StreamToConfirm& claim);

  [[nodiscard]] NodeReportCache& reports() { return reports_; }

 private:
  struct Copy;

  /// Compares the stream with the listing, and then with the statistics.
  [[nodiscard]] Result<StreamConfirmation> Compare(const Copy& copy, const StreamToConfirm& claim);
  [[nodiscard]] Result<StreamConfirmation> CompareWithoutStatistics(const Copy& copy,
                                                                    const FileTally& files,
                                                                    const HeldShard& listed,
                                                                    const std::string& why_hidden);
  /// Handles a copy for which the stream and the node's reports agree that it has no file. It
  /// reopens the copy unless that was already done, and compares again.
  [[nodiscard]] Result<StreamConfirmation> ConfirmEmpty(const Copy& copy);
  [[nodiscard]] Result<HeldShard> Listed(const Copy& copy, Instant since);
  /// Makes the node load the copy's files again. After a failure, it does not try again until the
  /// node restarts. `statistics` must come from the node's current process.
  [[nodiscard]] Status Reopen(const Copy& copy, const NodeStatistics& statistics);

  NodeReportCache reports_;
  std::mutex mutex_;  ///< Guards the rest.
  /// For each node, the listing entries of the copies that its statistics showed to be safe to
  /// flush. A copy stays safe while its entry is unchanged, because opening it without its files
  /// changes the entry.
  std::map<std::string, NodeReportCache::Listing> flushable_;
  /// The node, the shard and the node's start time of each reopening that has not succeeded.
  std::set<std::tuple<std::string, ShardId, std::int64_t>> attempted_;
};

}  // namespace almanac::datanode
