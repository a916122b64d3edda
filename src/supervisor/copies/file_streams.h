// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Streams a copy's files from its data node. The protocol cannot request a single file or an
// offset: the node sends all files that were modified after a given time, in the order of their
// names.
//
// Layer: supervisor/copies. Blocking: for worker threads. Errors are those of
// datanode::ShardStream.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "datanode/shard_stream.h"
#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

/// Counts and throttles the bytes that it reads or skips. Read() returns the current file's bytes.
class FileStream final : public tsm::Source {
 public:
  /// Sets the options that depend on the operation.
  [[nodiscard]] static Result<std::unique_ptr<FileStream>> Open(const Operation& operation,
                                                                const std::string& node,
                                                                datanode::StreamOptions options);
  FileStream(const Operation& operation, std::unique_ptr<datanode::ShardStream> stream,
             std::int64_t since)
      : operation_(operation), stream_(std::move(stream)), since_(since) {}

  /// The next file, or null at the end.
  [[nodiscard]] Result<datanode::ShardFile*> Next();
  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override;

  [[nodiscard]] const tsm::FileName& name() const { return file_.name; }
  [[nodiscard]] std::int64_t since() const { return since_; }
  /// Whether nothing of the current file has been read yet.
  [[nodiscard]] bool is_at_first_byte() const { return unread_ > 0 && unread_ == file_.size; }
  [[nodiscard]] std::uint64_t file_size() const { return file_.size; }
  /// Set for a stream that was opened in advance. It was opened for files up to this time.
  [[nodiscard]] std::optional<std::int64_t> held_until() const { return held_until_; }
  void set_held_until(std::int64_t time) { held_until_ = time; }

 private:
  const Operation& operation_;
  const std::unique_ptr<datanode::ShardStream> stream_;
  const std::int64_t since_;
  datanode::ShardFile file_;
  std::uint64_t unread_ = 0;
  std::optional<std::int64_t> held_until_;
};

/// Opens a stream at any file that a scan has found. It reuses an idle stream if that has few bytes
/// to skip before the file. Thread-compatible.
class FileStreams {
 public:
  /// `files` is the result of the copy's last scan, and must outlive this object.
  FileStreams(const Operation& operation, const std::string& node, const KnownFiles& files)
      : operation_(operation), node_(node), files_(files) {}

  /// Returns a stream that is positioned at the first byte of `file`.
  [[nodiscard]] Result<std::unique_ptr<FileStream>> At(const KnownFile& file);
  /// Keeps the stream, so that At() can reuse it for a later file.
  void Return(std::unique_ptr<FileStream> stream);
  /// Opens streams of all files now. An open stream keeps its files on the node's disk, so At() can
  /// still read them after a compaction.
  [[nodiscard]] Status Reserve();
  /// Opens now the streams that cursors on `files` will need, for the same reason. It begins with
  /// the newest file, which the node will replace first. Fails as At() does.
  [[nodiscard]] Status Hold(std::span<const KnownFile> files);
  /// Call it before those cursors are opened, because they charge the memory for their streams.
  void EndHold();
  void CloseIdle();

  /// Returns whether At() has failed because its file was gone, and clears that flag.
  [[nodiscard]] bool TakeFileGoneFlag() { return std::exchange(was_file_gone_, false); }
  /// The file that was last found to be gone.
  [[nodiscard]] const tsm::FileName& gone_file() const { return gone_file_; }
  [[nodiscard]] const Operation& operation() const { return operation_; }
  [[nodiscard]] const std::string& node() const { return node_; }

 private:
  /// Takes the idle stream with the fewest bytes to skip before `file`, and advances it to the
  /// file. It skips at most `skipped_max`; without that limit, it takes only a held stream. Null if
  /// none has the file.
  [[nodiscard]] std::unique_ptr<FileStream> TakeIdle(const KnownFile& file,
                                                     std::optional<std::uint64_t> skipped_max);
  void Keep(std::unique_ptr<FileStream> stream, std::int64_t until);
  using Distant = std::pair<FileStream*, const KnownFile*>;
  [[nodiscard]] Status HoldOne(const KnownFile& file, std::vector<Distant>& distant);
  [[nodiscard]] Status Reach(FileStream& stream, const KnownFile& file);
  [[nodiscard]] std::unexpected<Error> Gone(const KnownFile& file);
  /// The bytes that a stream for `since` sends between the files `after` and `file`.
  [[nodiscard]] std::uint64_t BytesBefore(const KnownFile& file, std::int64_t since,
                                          const tsm::FileName& after) const;

  const Operation& operation_;
  const std::string& node_;
  const KnownFiles& files_;
  std::vector<std::unique_ptr<FileStream>> idle_;
  std::size_t held_streams_ = 0;  ///< So many more streams may stay idle.
  std::set<tsm::FileName> held_files_;
  MemoryBudget::Charge held_charge_;
  bool was_file_gone_ = false;
  tsm::FileName gone_file_;
};

}  // namespace almanac::supervisor::copies
