// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Decides whether the files that a data node has streamed are its whole copy of a shard.
//
// Layer: datanode. Blocking: for worker threads. A node does not report its own I/O errors. After
// one, it can end a stream early with a valid end-of-archive marker, or open a shard without its
// files. A stream therefore counts as the whole copy only if a second source agrees with it: the
// size that the node lists for the shard, or the file counters in its statistics. The class that
// makes this check is called the witness (decision 0043).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <utility>

#include "datanode/copy_signs.h"
#include "datanode/node_observer.h"
#include "datanode/shard_stream.h"
#include "datanode/upload_gate.h"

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
  Instant since = kNow;
  /// Set this if the copy is known to have had points. A stream without a file is then confirmed
  /// only if the node's statistics are available.
  bool expects_files = false;
  /// For a long stream, the result of Witness::ReadCounters() from just after it was opened.
  std::optional<ShardCounters> counters{};
  /// If true, the witness waits for NodeObserver::PauseBefore() before it reads the statistics. A
  /// flush or a compaction during that wait makes the result kContradicted.
  bool may_wait = false;
};

/// Checks that streams are complete. Besides the errors of Client, its methods return these:
///   kNotFound      the node does not list the shard
///   kPrecondition  the node has not opened all of the copy, or has failed to reopen it
///   kUnavailable   also: the copy must be reopened, but a delete is running
/// Thread-safe.
class Witness {
 public:
  using Histories = std::function<FileHistory(const std::string& address, ShardId)>;

  /// `nodes` must outlive this object. `histories` must be thread-safe.
  Witness(NodeObserver& nodes, Histories histories)
      : nodes_(nodes), histories_(std::move(histories)) {}

  /// Call this before any request that flushes the copy, which every stream does. It fails if the
  /// node has opened the copy without its files, because a flush would overwrite the first of them.
  /// It succeeds if the node has no copy.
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

  /// Makes the node load the copy again if it may not have loaded all of it. Writes to the copy
  /// fail meanwhile, so the node must not own the shard, and no write may be in flight. The
  /// decision uses statistics that were requested after `since`. After a failed reopening, the
  /// witness does not try again until the node restarts.
  [[nodiscard]] Status ReopenIfInDoubt(const Client& client, const std::string& address,
                                       ShardId shard, Instant since);

  /// Returns any statistics of the node's present incarnation that have the shard, or else
  /// statistics from after `since`.
  [[nodiscard]] Result<std::shared_ptr<const NodeStatistics>> ReadStatisticsWithShard(
      const Client& client, const std::string& address, ShardId shard, Instant since);

  /// Like NodeObserver::List() and Read(), but these wait for this process's running uploads to the
  /// node, and block new uploads during the call.
  [[nodiscard]] Result<std::shared_ptr<const HeldShards>> List(const Client& client,
                                                               const std::string& address,
                                                               Instant since);
  [[nodiscard]] Result<std::shared_ptr<const NodeStatistics>> Read(const Client& client,
                                                                   const std::string& address,
                                                                   Instant since);

  [[nodiscard]] NodeObserver& nodes() { return nodes_; }
  [[nodiscard]] UploadGate& uploads() { return uploads_; }

 private:
  struct Copy;

  /// Compares the stream with the listing, and then with the statistics.
  [[nodiscard]] Result<StreamConfirmation> Compare(const Copy& copy, const StreamToConfirm& claim);
  [[nodiscard]] Result<StreamConfirmation> CompareWithoutStatistics(const Copy& copy,
                                                                    const FileTally& files,
                                                                    const HeldShard& listed,
                                                                    const std::string& why_hidden);
  [[nodiscard]] Result<HeldShard> FindInListing(const Copy& copy, Instant since);
  /// `statistics` must come from the node's current process.
  [[nodiscard]] Status Reopen(const Copy& copy, const NodeStatistics& statistics);
  /// Returns a null lease if the observer has the report cached.
  [[nodiscard]] Result<UploadGate::Lease> BlockUploadsFor(NodeObserver::Report report,
                                                          const Client& client,
                                                          const std::string& address,
                                                          Instant since);

  NodeObserver& nodes_;
  const Histories histories_;
  UploadGate uploads_;

  std::mutex mutex_;
  /// The node, the shard and the node's start time of each reopening that has not succeeded.
  /// Guarded by mutex_.
  std::set<std::tuple<std::string, ShardId, std::int64_t>> attempted_;
};

}  // namespace almanac::datanode
