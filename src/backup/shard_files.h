// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Turns a shard's tar stream, from a data node or an archive, into checked TSM files without
// tombstones.
//
// Layer: backup. A TSM file's index is at its end, so each file is stored until it has been
// checked: in memory if it is small, and otherwise in an unlinked temporary file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "backup/field_types.h"
#include "backup/spooled_file.h"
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

/// Returns "<database>/<policy>/<id>/", the prefix of every path in a shard's tar.
[[nodiscard]] std::string ShardPath(std::string_view database, std::string_view policy,
                                    ShardId shard);

using SpooledFileVisitor = std::function<Status(const SpooledFile& file)>;

/// Reads one TSM file of `size` bytes from `content` and checks it. Removes the values that
/// `deleted` covers or that lie outside `options.keep`, and visits the result unless it is empty.
[[nodiscard]] Status CheckAndFilterFile(const tsm::FileName& name, std::uint64_t size,
                                        tsm::Source& content, const tsm::Tombstones& deleted,
                                        const ShardFileOptions& options,
                                        const SpooledFileVisitor& visit);

/// Receives one part of a split file. The type is unset for the main part, and otherwise is the
/// conflicting type that all values of the part have.
using PartVisitor = std::function<Status(std::optional<tsm::ValueType>, const SpooledFile& part)>;

/// Records the file's fields in `*types`, and splits the file into a main part and one part for
/// each conflicting type. Visits each part that has values, as a TSM file.
[[nodiscard]] Status SplitByType(const SpooledFile& file, FieldTypes* types,
                                 const ShardFileOptions& options, const PartVisitor& visit);

/// The newest and the oldest archive that contain a file with the same content. An archive's age is
/// its position when counting back from the shard's newest archive, which has age 0.
struct ArchiveAges {
  std::size_t least = 0;
  std::size_t greatest = 0;
};

/// The files, tombstones and field types of the archives read so far, while a shard's archives are
/// read from newest to oldest. They also apply to the older archives: one made with `-since` has
/// only the files that changed, and can have a tombstone whose TSM file is in an older archive.
class NewerArchives {
 public:
  /// Returns whether a newer archive has a file of this name, which then replaces the older file.
  [[nodiscard]] bool Has(const tsm::FileName& file) const { return files_.contains(file); }
  /// Adds to `*deleted` the newer archives' deletions from `file`. This includes tombstones of
  /// later TSM files, which may have been compacted from `file`. That is safe, because a point
  /// written after the delete is in an even later file.
  void AddDeletes(const tsm::FileName& file, tsm::Tombstones* deleted) const;
  /// Adds to `*deleted` the keys of `file` whose field has a different type in a newer archive. A
  /// field can change its type only after all of its values were deleted. If the old values were
  /// restored, a node would show them and hide the new ones.
  [[nodiscard]] Status AddRetypedKeys(const SpooledFile& file, tsm::Tombstones* deleted) const;
  /// Returns the first TSM file for which a tombstone was seen, but which is in no archive.
  [[nodiscard]] std::optional<tsm::FileName> FindMissing() const;
  [[nodiscard]] ArchiveAges AgesOf(const tsm::FileName& file) const { return files_.at(file).ages; }
  [[nodiscard]] const FieldTypes& types() const { return types_; }

  /// Records a file of the archive that is being read. It reads `size` bytes of `content`.
  [[nodiscard]] Status AddFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content);
  /// Finishes the current archive. `types` must include the field types of the newer archives.
  void EndArchive(std::map<tsm::FileName, tsm::Tombstones> tombstones, FieldTypes types);

 private:
  struct SeenFile {
    std::string sha256;
    ArchiveAges ages;
  };

  std::size_t age_ = 0;  ///< The age of the archive that is being read.
  FieldTypes types_;
  std::map<tsm::FileName, SeenFile> files_;
  std::map<tsm::FileName, tsm::Tombstones> tombstones_;  ///< By the name of the TSM file.
};

/// Reads `tar` up to its end mark, and visits each TSM file that has values left, in rising order
/// of names. Other kinds of file are skipped. kCorrupt for damage, for a field with two types, and
/// for a path outside `shard_path`. An error of `visit` is returned unchanged.
///
/// If `newer` is set, `tar` is read as the next older archive of the shard, and is then recorded in
/// `*newer`. Otherwise a tombstone without its TSM file is a kCorrupt error.
[[nodiscard]] Status ReadShardFiles(tsm::Source& tar, const std::string& shard_path,
                                    const ShardFileOptions& options, const FileVisitor& visit,
                                    NewerArchives* newer = nullptr);

}  // namespace almanac::backup
