// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What shard jobs do to the copies of a shard: list, compare, merge, upload and delete them, and
// check their indexes. A copy is read only from its flushed files, never through its node's index.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <stop_token>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/strong_id.h"
#include "datanode/data_node_rpc.h"
#include "datanode/handoff.h"
#include "model/conditions/observation_commands.h"

namespace almanac::supervisor::copies {

using datanode::HandoffQueues;
using datanode::HeldShard;

/// A shard as the metadata describes it. A copy whose paths or times differ is another shard's.
struct ShardIdentity {
  ShardId id;
  std::string database;
  std::string policy;
  std::int64_t start = 0;  ///< Of its group, in Unix nanoseconds; inclusive.
  std::int64_t end = 0;    ///< Exclusive, and not shortened by a truncation.
  /// The nodes that have owned the shard since its creation. On these, a value outside its times is
  /// a *misdated* one, as from a cut handoff record. It is skipped, and proves no other identity.
  std::vector<std::string> first_owners{};
};

/// Two copies of one shard. Nodes are named by their TCP addresses.
struct Pair {
  ShardIdentity shard;
  std::string source;
  std::string destination;
};

enum class Outcome : std::uint8_t {
  kDone,
  /// The source has no such shard: it was never written, was dropped, or failed to open. Its
  /// contents are unknown, not empty. Nothing was written.
  kSourceUnlisted,
  /// The source responds, but its cache cannot be flushed or its files cannot be streamed, as on a
  /// full disk.
  kSourceUnflushed,
  kDestinationUnflushed,  ///< The same for the destination.
  /// Either node keeps sending only some of its files, as it does without free file descriptors. It
  /// may hold values that no other copy has.
  kPartlyRead,
  /// The destination lacks more than `MergeOptions::missing_max` values, or rejected values with
  /// `partial write`. Only an upload can complete it.
  kNeedsUpload,
  /// A round has stopped, because clients write to the source about as fast as it can merge.
  kOutrun,
  /// Upload: the source has tombstones, which an upload would drop.
  kTombstones,
  /// Upload: the destination received the files, but did not take them in, for an unknown reason.
  kNotAccepted,
  kNoSpace,  ///< The destination cannot store anything, as on a full disk.
  kHung,     ///< Upload: the destination has hung after it. Removing the copy would hang too.
  /// The copies give a field different types. All other values were compared and written, and the
  /// counts leave out the values of that field.
  kTypeConflict,
  kCut,  ///< Upload: the guard cut it, to let the destination's writes continue.
  /// A node was unreachable or stalled, or a stream was cut. Repeating is safe.
  kRetry,
  /// Needs an operator: a damaged file, a copy of another shard, or a value that cannot be sent.
  kRefused,
  kStopped,
};

enum class Mode : std::uint8_t {
  kCompare,     ///< Writes nothing.
  kAddMissing,  ///< Writes the values that the destination lacks.
  kSourceWins,  ///< Also overwrites the values that differ.
  /// Writes what the source has flushed since the task last merged it into this destination,
  /// without a comparison. If some of those flushes were compacted, or writing them takes long, it
  /// compares the new files instead. It only shortens the time in which queries lack points, and
  /// proves nothing. Without an earlier merge or upload, it acts as kAddMissing.
  kTail,
};

/// Limits a merge to a *fill*: it adds the source's values of these times that the destination
/// lacks. It reads excerpts of the files, has no stream confirmed, and so proves nothing.
struct FillRange {
  std::int64_t since = 0;  ///< In Unix nanoseconds, as the other times.
  std::int64_t until = 0;  ///< Inclusive.
  /// If set, the fill also takes the minute before the source's newest value up to `until`, but
  /// nothing before this time.
  std::optional<std::int64_t> earliest{};
  /// Runs with the first and the last time of some values, before they are written. If it returns
  /// a reason, the fill ends with kRetry.
  std::function<std::string(std::int64_t first, std::int64_t last)> announce = nullptr;
  /// If set, the fill leaves out the values for which it returns false.
  std::function<bool(std::string_view measurement, std::int64_t time)> takes = nullptr;
  /// If set, the fill adds no value. It offers each of the source's values that the destination has
  /// differently, as a wire::PointId() and a hash, and replaces those for which this returns true.
  std::function<bool(std::uint64_t point, std::uint64_t value)> replaces = nullptr;
};

struct MergeOptions {
  Mode mode = Mode::kAddMissing;
  /// The result will justify a deletion, so it rests only on full scans of both copies.
  bool is_proof = false;
  /// Beyond this many missing values the merge stops with kNeedsUpload. 0: no limit.
  std::uint64_t missing_max = 0;
  /// Sets `is_explained`. For comparing a fresh upload, as the source, with its original.
  bool explains_missing = false;
  /// Sets `surplus`, which saves a comparison in the other direction.
  bool counts_surplus = false;
  /// The result will only decide whether to continue, and a later merge checks the same values. So
  /// the source's node need not confirm its stream.
  bool is_provisional = false;
  Instant since = Instant::max();  ///< As in datanode::StreamToConfirm.
  /// The source is no owner, and no write is on its way to it. So it is first reopened if its node
  /// may not have loaded all of it.
  bool may_reopen = false;
  /// The source's disk was empty, but its write-ahead logs may have survived, with points that were
  /// deleted since. If its node has read such a log, nothing is written, and missing values are
  /// kRefused.
  bool distrusts_log = false;
  /// The merge is one of the *rounds* that precede a join, so the destination takes no other
  /// writes. It reads only the source's files that are new since the last round, and ends with
  /// kOutrun if clients keep writing about as fast as it does (round_pace.h).
  bool is_round = false;
  bool reads_whole = false;  ///< No file is assumed from an upload or an incremental scan.
  /// From the shard's verdict. If both copies have one of these digests, they are not joined.
  std::span<const model::VerifiedCopy> verified{};
  bool samples_differences = false;  ///< Fills MergeReport::difference_sample.
  std::optional<FillRange> fill{};   ///< If set, the other options do not apply.
};

/// The counts are complete only with kDone and kTypeConflict.
struct MergeReport {
  Outcome outcome = Outcome::kRetry;
  std::string reason{};  ///< For a person; names the node. Empty with kDone.
  /// The destination had no copy, so a merge with values to write created it.
  bool has_created = false;
  /// Values of the source whose key and time the destination's flushed files lack. Writes in
  /// flight are not counted, unless `is_proof` is set and the last recheck still misses them.
  std::uint64_t missing = 0;
  std::uint64_t differing = 0;  ///< The same key and time, with another value.
  std::uint64_t written = 0;    ///< Only a later comparison proves that they arrived.
  /// With `explains_missing`: tombstones seen on the destination cover every missing value.
  bool is_explained = false;
  /// Identifies the source's files, for IsUnchanged(). Empty unless its node has confirmed that
  /// they are the whole copy.
  std::string source_version{};
  /// With `counts_surplus` and kDone: values of the destination that the source lacks. If it is
  /// absent, compare in the other direction.
  std::optional<std::uint64_t> surplus{};
  /// Why a node could not confirm a stream on which the counts rest; empty if each did. Such a
  /// result justifies no deletion, and does not show that replicas are equal.
  std::string unconfirmed{};
  /// With `explains_missing`: the original has files that the task has not sent to the upload.
  bool has_original_changed = false;
  /// The files of the source and of the destination, without their `node`, if whole and confirmed
  /// streams have shown no difference at all. Otherwise it is empty.
  std::vector<model::VerifiedCopy> equal{};
  /// Hashes of the key, the time and the source's value of differing points. It keeps the lowest,
  /// so that two merges choose the same points.
  std::set<std::uint64_t> difference_sample{};
  std::string misdated{};  ///< The caller's copy of Progress::misdated.

  /// Each value of the source was in the destination's flushed files.
  [[nodiscard]] bool IsSettled() const {
    return outcome == Outcome::kDone && missing == 0 && written == 0 && unconfirmed.empty();
  }
};

struct UploadOptions {
  /// Leave out the files that have tombstones instead of stopping with kTombstones.
  bool omits_tombstoned = false;
  /// Shards that the destination owns in current and future groups. They are created first,
  /// because a node that creates a shard during an upload stops all its writes.
  std::vector<ShardIdentity> upcoming{};
  /// The digest that the source probably has, if its blocks have passed their checksums. The upload
  /// then checks them only if the digest differs, which takes a second stream.
  std::optional<std::uint64_t> checked_digest{};
};

struct UploadReport {
  Outcome outcome = Outcome::kRetry;
  std::string reason{};
  std::uint64_t bytes = 0;
  /// It failed before it created or changed a copy on the destination.
  bool is_destination_untouched = false;
};

enum class IndexMode : std::uint8_t {
  kCheck,   ///< Writes nothing.
  kRepair,  ///< Adds the series of the files to the index, if it may lack any.
  /// As kRepair, but also for an inmem index, whose losses no count shows.
  kRepairAfterDeletion,
};

struct IndexReport {
  Outcome outcome = Outcome::kRetry;
  std::string reason{};
  /// The index lacks at least this many series that have values in the files, after any repair.
  std::uint64_t unindexed = 0;
  std::uint64_t repaired = 0;  ///< How many series it lacked before the repair, as far as known.
};

struct TaskMemory;

/// Counters that an operation increases while it runs. Thread-safe. Use one for all operations of a
/// task and end it with the task, because it also keeps the indexes that they have read.
struct Progress {
  std::atomic<std::uint64_t> bytes_read{0};
  std::atomic<std::uint64_t> bytes_uploaded{0};
  std::atomic<std::uint64_t> values_written{0};
  /// True while the operation repeats a read, because the node has replaced files.
  std::atomic<bool> reads_again{false};
  /// Names the last misdated value that was skipped; see ShardIdentity::first_owners.
  std::atomic<std::shared_ptr<const std::string>> misdated{};
  std::shared_ptr<TaskMemory> memory{};  ///< For the implementation.
  /// If set, a merge calls this before each write, and ends with kRetry if it returns a reason. A
  /// long merge can outlast the restart of a node on another disk.
  std::function<std::string()> why_not_write = nullptr;
};

/// Thread-safe. Every wait has a deadline, also on a frozen node, and every call returns within a
/// second after `stop` is triggered. Calls share the nodes' listings, whose cost grows with the
/// shards.
class ShardCopies {
 public:
  virtual ~ShardCopies() = default;

  /// Whether the node's cached metadata contains `database`. An error: it did not respond.
  [[nodiscard]] virtual Result<bool> KnowsDatabase(const std::string& node,
                                                   const std::string& database,
                                                   std::stop_token stop) = 0;
  /// Flushes and compares both copies, in bounded memory, and writes to the destination as the mode
  /// says. A destination without a copy counts as empty. Comparing a copy with itself, without
  /// `is_proof`, only checks its files and its identity.
  [[nodiscard]] virtual MergeReport Merge(const Pair& pair, const MergeOptions& options,
                                          Progress& progress, std::stop_token stop) = 0;

  /// Relays the source's files to the destination, which must have no copy, or the empty one of
  /// a probe. Unless the outcome is kDone or kHung, the caller removes a copy that it has touched.
  /// The caller runs one upload or removal at a time on a node.
  [[nodiscard]] virtual UploadReport Upload(const Pair& pair, const UploadOptions& options,
                                            Progress& progress, std::stop_token stop) = 0;

  /// Whether the copy, with its cache, still holds no value beyond those of `version`, which a
  /// merge with `is_proof` returned.
  [[nodiscard]] virtual Result<bool> IsUnchanged(const std::string& node,
                                                 const ShardIdentity& shard,
                                                 const std::string& version,
                                                 std::stop_token stop) = 0;

  /// Flushes the copy, and compares the number of series in its files with that in its index. A
  /// repair writes no value. An inmem index covers the whole database, so it is not compared.
  [[nodiscard]] virtual IndexReport CheckIndex(const std::string& node, const ShardIdentity& shard,
                                               IndexMode mode, Progress& progress,
                                               std::stop_token stop) = 0;

  /// A *probe* proves that the node has no copy, not even one that it does not list. This first
  /// half creates the shard, which opens any files on the disk.
  /// - kInvalid: the node has a copy that failed to open.
  /// - kExists: it has an open copy, which this call has not changed.
  /// - kPrecondition: its disk is full.
  /// After any error but the first two, the node may list a copy that this call has opened.
  [[nodiscard]] virtual Status BeginProbe(const std::string& node, const ShardIdentity& shard,
                                          std::stop_token stop) = 0;
  /// Succeeds if that copy is empty, and leaves it for Upload(). `listed` is its entry, or null, in
  /// a listing that the same process was asked for after BeginProbe() had returned.
  [[nodiscard]] virtual Status EndProbe(const std::string& node, ShardId shard,
                                        const datanode::HeldShard* listed) = 0;

  /// Deletes the copy. Succeeds if the node has none.
  [[nodiscard]] virtual Status Remove(const std::string& node, ShardId shard,
                                      std::stop_token stop) = 0;
};

}  // namespace almanac::supervisor::copies
