// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Iterates over one TSM file by key and time. It follows the file's index, and fetches and decodes
// a block only when the caller needs its values.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "supervisor/copies/file_streams.h"
#include "supervisor/copies/value_slice.h"
#include "tsm/index_reader.h"

namespace almanac::supervisor::copies {

/// The cursor only moves forward, and skips deleted values. Errors name the file. They are those of
/// FileStreams and of the TSM reader, and kInvalid for a value outside the time range of the shard
/// group. Thread-compatible.
class FileCursor {
 public:
  /// Returns a cursor at the first key. If the file has tombstones, `file.deletions` must be set.
  [[nodiscard]] static Result<std::unique_ptr<FileCursor>> Open(FileStreams& streams,
                                                                const KnownFile& file,
                                                                FileNumber number = 0);
  FileCursor(FileStreams& streams, KnownFile file, FileNumber number);

  [[nodiscard]] bool has_key() const { return has_key_; }
  [[nodiscard]] ColumnName name() const { return {index_->key(), index_->type()}; }
  [[nodiscard]] FileNumber number() const { return number_; }
  [[nodiscard]] Status NextKey();
  /// Moves to the first column that is not before `wanted`.
  [[nodiscard]] Status Seek(const ColumnName& wanted);

  // The following functions work within the current key.
  [[nodiscard]] std::span<const tsm::IndexEntry> entries() const { return index_->entries(); }
  [[nodiscard]] bool has_values() const { return has_decoded() || next_ < earliest_.size(); }
  /// Returns a lower bound for the times of the remaining values. Requires has_values().
  [[nodiscard]] std::int64_t first_time() const;
  /// Returns the last time of the decoded values or, if none are left, of the next block. Requires
  /// has_values().
  [[nodiscard]] std::int64_t step_end() const;
  [[nodiscard]] Status SkipBefore(std::int64_t time);
  /// Consumes and returns the values up to the time `last`. They are valid until the next call.
  [[nodiscard]] Result<ValueSlice> Take(std::int64_t last);

  /// Returns the next block's index entry if that block alone determines the values up to its end:
  /// the key has no tombstones, no other block overlaps it, and it lies within the shard group.
  /// Otherwise returns null.
  [[nodiscard]] const tsm::IndexEntry* self_contained_entry() const;
  /// Returns the next block, with its checksum verified. DropBlock() advances past it.
  [[nodiscard]] Result<const tsm::Block*> PeekBlock();
  void DropBlock();
  /// Verifies the checksums of the key's remaining blocks.
  [[nodiscard]] Status CheckBlocks();

 private:
  [[nodiscard]] bool has_decoded() const { return taken_ < decoded_.size(); }
  [[nodiscard]] const tsm::IndexEntry& next_entry() const { return index_->entries()[next_]; }
  [[nodiscard]] Status OpenIndex();
  [[nodiscard]] Status OpenBlocks();
  [[nodiscard]] Status ChargeStream();
  [[nodiscard]] Status SkipBlock();
  [[nodiscard]] Status DecodeBlock();
  void RemoveMisdated();
  [[nodiscard]] std::unexpected<Error> AnnotateWithFile(const Error& error) const;

  FileStreams& streams_;
  const KnownFile file_;
  const FileNumber number_;
  const tsm::TimeRange group_;
  const tsm::Tombstones* tombstones_ = nullptr;
  MemoryBudget::Charge charge_;

  std::unique_ptr<tsm::Source> packed_index_;
  std::unique_ptr<FileStream> index_stream_;
  std::unique_ptr<tsm::IndexReader> index_;
  std::unique_ptr<FileStream> block_stream_;
  std::unique_ptr<tsm::SectionReader> blocks_;

  bool has_key_ = false;
  std::span<const tsm::TimeRange> deleted_;
  /// For each entry of the key, the earliest time in it and the entries that follow it.
  std::vector<std::int64_t> earliest_;
  std::size_t next_ = 0;
  tsm::Block block_;
  bool has_block_ = false;
  tsm::Column decoded_;
  std::size_t taken_ = 0;
  tsm::Column scratch_;
};

/// Calls `visitor` with a cursor at each key of the file.
[[nodiscard]] Status VisitKeys(FileStreams& streams, const KnownFile& file,
                               const std::function<Status(FileCursor&)>& visitor);

}  // namespace almanac::supervisor::copies
