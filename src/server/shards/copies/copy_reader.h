// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passes over one copy of a shard: each flushes the copy and streams its files.
//
// Layer: server/shards. Blocking: for worker threads. A large copy is not streamed again while its
// listing is unchanged, and a short pass leaves out the old files that it does not need.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "server/shards/copies/file_streams.h"
#include "server/shards/copies/operation.h"

namespace almanac::server::copies {

enum class Evidence : std::uint8_t {
  kAny,    ///< A short pass will do. It can miss that a small old file has gone.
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

  /// The files that hold all that the node had accepted before the call. Those that `is_needed`
  /// selects are streamed, if it is set.
  [[nodiscard]] Result<KnownFiles> Scan(Evidence evidence, const FileFilter& is_needed = nullptr);

  /// Says where a file's bytes go. With a null sink, the file is left out.
  using Relay = std::function<Result<tsm::Sink>(const datanode::ShardFile&)>;
  /// One whole pass, which is not repeated. It visits each file right after relaying it.
  [[nodiscard]] Result<KnownFiles> Stream(const Relay& relay, const FileVisitor& visitor);

  /// Visits the files that flushes have written since `mark`, and returns the next mark.
  [[nodiscard]] Result<TailMark> VisitFlushes(TailMark mark, const FileVisitor& visitor);
  /// The mark that follows `files`.
  [[nodiscard]] TailMark MarkAfter(const KnownFiles& files) const;

  /// The size of the copy's first file, which is normally its largest. 0 if it has none.
  [[nodiscard]] Result<std::uint64_t> Peek();

  /// Saves the first pass over a large copy that is listed with the size of the `uploaded` files.
  /// A proof still reads them. `sent` says when the last bytes of each were about to be sent.
  void Assume(KnownFiles uploaded, const std::map<tsm::FileName, Instant>& sent);

  [[nodiscard]] FileStreams& streams() { return streams_; }
  [[nodiscard]] const CopyKey& key() const { return key_; }
  [[nodiscard]] const std::string& node() const { return key_.first; }

 private:
  /// Nothing for a small copy, and if the node does not respond in time.
  [[nodiscard]] std::optional<HeldShard> Listing() const;
  /// The files that arrive. Lone tombstones go to the files of `omission`. Nothing if one has no
  /// file there.
  [[nodiscard]] Result<std::optional<KnownFiles>> Walk(Omission& omission, const Relay& relay,
                                                       const FileVisitor& visitor);
  /// `listing` is from before the pass.
  void Remember(KnownFiles files, bool is_whole, std::optional<HeldShard> listing);
  [[nodiscard]] tl::unexpected<Error> KeepsChanging() const;

  const Operation& operation_;
  const CopyKey key_;
  LastPass last_;
  FileStreams streams_;
};

}  // namespace almanac::server::copies
