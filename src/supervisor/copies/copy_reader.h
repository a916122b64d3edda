// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Scans of one copy of a shard: each flushes the copy and streams its files.
//
// Layer: supervisor/copies. Blocking: for worker threads. A large copy is not streamed again while
// its listing is unchanged, and an incremental scan leaves out the old files that it does not need.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "supervisor/copies/file_streams.h"
#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

enum class ScanDepth : std::uint8_t {
  kAny,    ///< An incremental scan will do. It can miss that a small old file has gone.
  kWhole,  ///< All files were streamed, now or since the copy last changed.
  kFresh,  ///< All files are streamed now, which also reveals damage on the node's disk.
};

using FileVisitor = std::function<Status(const KnownFile&)>;

/// Errors are those of FileWalk. Thread-compatible.
class CopyReader {
 public:
  CopyReader(const Operation& operation, std::string node);
  CopyReader(const CopyReader&) = delete;
  CopyReader& operator=(const CopyReader&) = delete;

  /// Call it before the first stream of an operation; see datanode::Witness::EnsureSafeToFlush().
  [[nodiscard]] Status EnsureSafeToFlush() const;
  /// From now on, Scan() has the node confirm its result. The arguments are as in
  /// datanode::StreamToConfirm.
  void RequireWitness(Instant since, bool may_wait) {
    if (!claim_) claim_ = {.since = since, .may_wait = may_wait};
  }
  /// The files that the node streams after a flush. Those that `is_needed` selects are streamed, if
  /// it is set. They hold all that the node had accepted only if confirmation() says so.
  /// kUnknownOutcome, besides the errors of the witness: the node keeps cutting its streams.
  [[nodiscard]] Result<KnownFiles> Scan(ScanDepth depth, const FileFilter& is_needed = nullptr);
  /// The Scan() to use when streams() has found a file gone. It streams only what has changed. If
  /// the previous scan was whole, the result still rests on a stream of each file.
  [[nodiscard]] Result<KnownFiles> ScanAfterCompaction(const FileFilter& is_needed = nullptr);
  /// Streams the files with one request, where Scan() needs three. Returns them only if they have
  /// that digest. The copy then has those files, but it may have more.
  [[nodiscard]] Result<std::optional<KnownFiles>> Recognize(Digest expected);
  /// For the last Scan(). It is never a contradiction.
  [[nodiscard]] const datanode::StreamConfirmation& confirmation() const { return confirmation_; }
  /// VersionOf() the last Scan(), for a deletion. Empty unless those files are the whole copy.
  [[nodiscard]] std::string WholeVersion() const {
    return confirmation_.is_whole() ? VersionOf(last_.files) : "";
  }
  /// Whether the last Scan() rests on a stream of every file, which the node has confirmed.
  [[nodiscard]] bool is_whole() const { return last_.is_whole && confirmation_.is_whole(); }

  /// Says where a file's bytes go. With a null sink, the file is left out.
  using Relay = std::function<Result<tsm::Sink>(const datanode::ShardFile&)>;
  /// One full scan, which is not repeated. It visits each file right after relaying it.
  [[nodiscard]] Result<KnownFiles> Stream(const Relay& relay, const FileVisitor& visitor);

  /// Visits the files that flushes have written since `mark`, and returns the next mark. It stops
  /// and returns nothing if one of them is missing, as after a compaction.
  [[nodiscard]] Result<std::optional<TailMark>> VisitFlushes(TailMark mark,
                                                             const FileVisitor& visitor);
  /// Describes the files of the last scan as sent.
  [[nodiscard]] Delivery AsDelivery() const {
    return {MarkAfter(last_.files), FilePrefix(last_.files, last_.files.size()), last_.known_until,
            scanned_at_};
  }

  /// Opens a stream, and learns from its first file whether the copy is large.
  [[nodiscard]] Status Peek();

  /// Saves the first scan of a large copy that is listed with the size of the `uploaded` files.
  /// A proof still reads them. `sent` says when the last bytes of each were about to be sent.
  void Assume(KnownFiles uploaded, const std::map<tsm::FileName, Instant>& sent);

  [[nodiscard]] FileStreams& streams() { return streams_; }
  [[nodiscard]] const CopyKey& key() const { return key_; }
  [[nodiscard]] const std::string& node() const { return key_.first; }

 private:
  /// The mark that follows `files`.
  [[nodiscard]] TailMark MarkAfter(const KnownFiles& files) const;
  /// Updates `last_`, and leaves out files of at least `threshold` bytes; 0 leaves out none. False
  /// if the files do not add up.
  [[nodiscard]] Result<bool> ScanOnce(ScanDepth depth, std::uint64_t threshold,
                                      const FileFilter& is_needed);
  /// The Scan() for Operation::excerpt. Unless `is_whole`, it streams only the files that are
  /// new since the last one, and keeps the others, although a compaction may have replaced them.
  [[nodiscard]] Result<KnownFiles> ScanExcerpts(bool is_whole);
  /// Asks the witness about `last_`, unless that still has every file that it has confirmed.
  [[nodiscard]] Result<datanode::StreamConfirmation> Confirm();
  /// Nothing for a small copy, and if the node does not respond in time.
  [[nodiscard]] std::optional<HeldShard> Listing() const;
  /// The files that arrive. Lone tombstones go to the files of `skipped`. Nothing if one has no
  /// file there.
  [[nodiscard]] Result<std::optional<KnownFiles>> Walk(SkippedFiles& skipped, const Relay& relay,
                                                       const FileVisitor& visitor,
                                                       datanode::StreamOptions options = {});
  /// `listing` is from before the scan.
  void Remember(KnownFiles files, bool is_whole, std::optional<HeldShard> listing);
  [[nodiscard]] std::unexpected<Error> KeepsChanging() const;

  const Operation& operation_;
  const CopyKey key_;
  LastScan last_;
  Instant scanned_at_;  ///< When the last scan began.
  FileStreams streams_;
  std::optional<datanode::StreamToConfirm> claim_;  ///< Nothing: no witness is required.
  datanode::StreamConfirmation confirmation_;
  bool counts_files_first_ = false;  ///< Each stream sets `claim_->counters` as soon as it is open.
  /// The files to which `confirmation_` applies; nothing before the witness was first asked.
  std::optional<std::set<std::pair<tsm::FileName, Digest>>> witnessed_;
};

}  // namespace almanac::supervisor::copies
