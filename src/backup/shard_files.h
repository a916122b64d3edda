// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns a shard's tar stream, from a data node or an archive, into checked TSM files without
// tombstones.
//
// Layer: backup. A file's index comes last, so each file is held until it has been checked: in
// memory if it is small, and otherwise in a temporary file that has no name.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "backup/field_types.h"
#include "backup/held_file.h"
#include "base/error.h"
#include "base/strong_id.h"
#include "tsm/file_reader.h"
#include "tsm/stream.h"
#include "tsm/tar.h"
#include "tsm/tombstones.h"

namespace almanac::backup {

/// Receives a file of `size` bytes, to be read from `content` during the call.
using FileVisitor =
    std::function<Status(const tsm::FileName& name, std::uint64_t size, tsm::Source& content)>;

/// "<database>/<policy>/<id>/", with which every path in a shard's tar begins.
[[nodiscard]] std::string ShardPath(std::string_view database, std::string_view policy,
                                    ShardId shard);

using HeldVisitor = std::function<Status(const HeldFile& file)>;

/// Reads one TSM file of `size` bytes from `content`, checks it, and applies `deleted` and
/// `options.keep`. Visits it unless no value is left.
[[nodiscard]] Status CleanFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content,
                               const tsm::Tombstones& deleted, const ShardFileOptions& options,
                               const HeldVisitor& visit);

/// Receives the values that fit the shard without a type, and foreign values with theirs.
using PartVisitor = std::function<Status(std::optional<tsm::ValueType>, const HeldFile& part)>;

/// Adds the file's keys to `*types`, and visits each part of it that has values, as a TSM file.
[[nodiscard]] Status SplitByType(const HeldFile& file, FieldTypes* types,
                                 const ShardFileOptions& options, const PartVisitor& visit);

/// The archives of a shard that have one file unchanged. The newest archive has the age 0.
struct ArchiveAges {
  std::size_t least = 0;
  std::size_t greatest = 0;
};

/// What the newer archives of a shard mean for its older ones. An archive made with `-since` has
/// only the files that changed, and can have a tombstone without its TSM file.
class NewerArchives {
 public:
  /// A newer archive has a file of that name, which replaces this one.
  [[nodiscard]] bool Has(const tsm::FileName& file) const { return files_.contains(file); }
  /// Adds to `*deleted` what the newer archives delete from `file`. The tombstones of files with
  /// greater names count too: such a file may be a compaction of this one, and a write after the
  /// delete would be in a file with a still greater name.
  void AddDeletes(const tsm::FileName& file, tsm::Tombstones* deleted) const;
  /// Adds to `*deleted` the keys of `file` whose field has another type in a newer archive. A
  /// field changes its type only after all its values were deleted, and a node would hide the new
  /// ones behind the old.
  [[nodiscard]] Status AddRetypedKeys(const HeldFile& file, tsm::Tombstones* deleted) const;
  /// The first file that has a tombstone and is in none of the archives.
  [[nodiscard]] std::optional<tsm::FileName> FindMissing() const;
  [[nodiscard]] ArchiveAges AgesOf(const tsm::FileName& file) const { return files_.at(file).ages; }
  [[nodiscard]] const FieldTypes& types() const { return types_; }

  /// Records a file of the archive that is being read. It reads `size` bytes of `content`.
  [[nodiscard]] Status AddFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content);
  /// Ends an archive. `types` include those of the newer ones.
  void EndArchive(std::map<tsm::FileName, tsm::Tombstones> tombstones, FieldTypes types);

 private:
  struct SeenFile {
    std::string sha256;
    ArchiveAges ages;
  };

  std::size_t age_ = 0;  ///< Of the archive that is being read.
  FieldTypes types_;
  std::map<tsm::FileName, SeenFile> files_;
  std::map<tsm::FileName, tsm::Tombstones> tombstones_;  ///< By the name of the TSM file.
};

/// Reads `tar` up to its end mark, and visits each TSM file that has values left, in rising order
/// of names. Other kinds of file are skipped. kCorrupt for damage, for a field with two types, and
/// for a path outside `shard_path`. An error of `visit` is returned unchanged.
///
/// With `newer`, it reads `tar` as the next older archive, and adds it to them. Without, a
/// tombstone that lacks its file is kCorrupt.
[[nodiscard]] Status ReadShardFiles(tsm::Source& tar, const std::string& shard_path,
                                    const ShardFileOptions& options, const FileVisitor& visit,
                                    NewerArchives* newer = nullptr);

}  // namespace almanac::backup
