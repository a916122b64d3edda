// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the files of one stream in bounded memory: hashes them, and visits their blocks.
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "datanode/shard_stream.h"
#include "server/shards/copies/operation.h"
#include "tsm/file_reader.h"

namespace almanac::server::copies {

/// About 250,000 keys. Beyond that, an operation waits until the node has compacted the file.
inline constexpr std::size_t kParsedTombstoneBytesMax = 48 << 20;

/// A block whose CRC is right and whose times lie in the shard's group. Valid during its visit.
struct VisitedBlock {
  const tsm::Block& block;
  std::size_t file = 0;  ///< Counts the files of the stream from 1.
  std::span<const tsm::TimeRange> deleted;
  tsm::Column& scratch;

  /// The values that are not deleted.
  [[nodiscard]] Result<const tsm::Column*> Values() const;
};

using BlockVisitor = std::function<Status(const VisitedBlock&)>;

/// Errors are those of datanode::ShardStream, and kInvalid for times outside the group.
/// Thread-compatible.
class FileWalk {
 public:
  [[nodiscard]] static Result<std::unique_ptr<FileWalk>> Open(const Operation& operation,
                                                              const std::string& node,
                                                              std::int64_t since,
                                                              bool proves_flush);
  FileWalk(const Operation& operation, std::string node, datanode::StreamOptions options);

  /// The next file, or null at the end.
  [[nodiscard]] Result<const datanode::ShardFile*> Next();
  /// Reads the current file. `relay`, if set, gets its bytes. With `keeps`, Visit() may follow.
  [[nodiscard]] Result<KnownFile> Read(bool keeps, const tsm::Sink& relay = nullptr);
  /// Checks the file that was read, and visits its blocks.
  [[nodiscard]] Status Visit(const BlockVisitor& visitor);

  /// A compaction has replaced a file that Visit() had to stream again. Another walk may succeed.
  [[nodiscard]] bool was_disturbed() const { return was_disturbed_; }
  [[nodiscard]] bool has_lone_tombstone() const { return main_->has_lone_tombstone(); }

 private:
  /// Counts and throttles what is read from `stream`.
  [[nodiscard]] tsm::FunctionSource Metered(datanode::ShardStream& stream) const;
  /// Moves another stream, which it opens if necessary, to the start of the current file.
  [[nodiscard]] Status CatchUp(std::unique_ptr<datanode::ShardStream>& stream);
  [[nodiscard]] Status VisitStreamed(const BlockVisitor& visitor);
  [[nodiscard]] Status VisitBlocks(Result<tsm::FileReader> reader, const BlockVisitor& visitor);

  const Operation& operation_;
  const std::string node_;
  const datanode::StreamOptions options_;
  std::unique_ptr<datanode::ShardStream> main_;
  std::unique_ptr<datanode::ShardStream> for_blocks_;
  std::unique_ptr<datanode::ShardStream> for_index_;
  datanode::ShardFile file_;
  std::size_t files_ = 0;
  std::unique_ptr<MemoryBudget::Buffer> buffer_;
  std::string_view kept_;  ///< The end of the current file, in buffer_.
  std::vector<char> chunk_;
  tsm::Column scratch_;
  bool was_disturbed_ = false;
};

}  // namespace almanac::server::copies
