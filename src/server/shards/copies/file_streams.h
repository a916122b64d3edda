// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Streams of a copy's files. A node cannot seek: it sends all files that are newer than a time, in
// the order of their names.
//
// Layer: server/shards. Blocking: for worker threads. Errors are those of datanode::ShardStream.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "datanode/shard_stream.h"
#include "server/shards/copies/operation.h"

namespace almanac::server::copies {

/// Counts and throttles what it reads or skips. As a Source it yields the current file.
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

 private:
  const Operation& operation_;
  const std::unique_ptr<datanode::ShardStream> stream_;
  const std::int64_t since_;
  datanode::ShardFile file_;
  std::uint64_t unread_ = 0;
};

/// Opens streams at files that a pass has seen, and reuses those that stand shortly before them.
/// Thread-compatible.
class FileStreams {
 public:
  /// `files` are those of the copy's last pass, and outlive it.
  FileStreams(const Operation& operation, const std::string& node, const KnownFiles& files)
      : operation_(operation), node_(node), files_(files) {}

  /// A stream that stands at the first byte of `file`.
  [[nodiscard]] Result<std::unique_ptr<FileStream>> At(const KnownFile& file);
  /// Offers a stream for a later file.
  void Return(std::unique_ptr<FileStream> stream);
  /// Opens a stream of all files now, so that no compaction can take them from later calls of At().
  [[nodiscard]] Status Reserve();
  void CloseIdle() { idle_.clear(); }

  /// Whether At() has failed since the last call because the file was gone.
  [[nodiscard]] bool TakeDisturbed() { return std::exchange(was_disturbed_, false); }
  [[nodiscard]] const Operation& operation() const { return operation_; }
  [[nodiscard]] const std::string& node() const { return node_; }

 private:
  /// The bytes that a stream for `since` sends between the files `after` and `file`.
  [[nodiscard]] std::uint64_t BytesBefore(const KnownFile& file, std::int64_t since,
                                          const tsm::FileName& after) const;

  const Operation& operation_;
  const std::string& node_;
  const KnownFiles& files_;
  std::vector<std::unique_ptr<FileStream>> idle_;
  bool was_disturbed_ = false;
};

}  // namespace almanac::server::copies
