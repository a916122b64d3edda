// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads and writes a shard's archive: gzip, in one or more members, of a tar of TSM files.
//
// Layer: backup. The classes are thread-compatible.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "backup/manifest.h"
#include "backup/shard_files.h"
#include "backup/store/store.h"
#include "base/error.h"
#include "base/sha256.h"

namespace almanac::backup {

/// Visits the TSM files of an archive as ReadShardFiles does. The SHA-256 and gzip's checksum are
/// known only at the end, so use nothing that was visited until this has succeeded. Errors name
/// the archive, except those of `visit`.
[[nodiscard]] Status ReadArchive(Store& store, const ArchiveEntry& entry,
                                 const ShardFileOptions& options, const FileVisitor& visit,
                                 NewerArchives* newer = nullptr);
/// The same for the bytes of an archive. Errors do not name it.
[[nodiscard]] Status ReadArchive(tsm::Source& gzip, const ArchiveEntry& entry,
                                 const ShardFileOptions& options, const FileVisitor& visit,
                                 NewerArchives* newer = nullptr);
/// Visits each TSM file of a shard's archives once, from the newest archive that has it, in no
/// particular order. kCorrupt also if a tombstone's TSM file is in none of them, which means that a
/// backup is missing. If there are several archives, it records them in `*seen`.
[[nodiscard]] Status ReadArchives(Store& store, const ShardArchives& archives,
                                  const ShardFileOptions& options, const FileVisitor& visit,
                                  NewerArchives* seen);
/// Compares the archive with its SHA-256, without unpacking it.
[[nodiscard]] Status CheckArchiveChecksum(Store& store, const ArchiveEntry& entry);

/// Compresses TSM files into a sink, in members of 1 MiB.
class ArchiveWriter {
 public:
  /// `entry` gives the paths, and receives the sizes and the SHA-256. It outlives the writer.
  ArchiveWriter(tsm::Sink sink, ArchiveEntry* entry);
  ~ArchiveWriter();

  [[nodiscard]] Status Add(const tsm::FileName& name, std::uint64_t size, tsm::Source& content);
  [[nodiscard]] Status Finish();

 private:
  struct Compressor;
  [[nodiscard]] Status Write(std::string_view bytes);
  [[nodiscard]] Status WriteMember();

  tsm::Sink sink_;
  ArchiveEntry& entry_;
  std::unique_ptr<Compressor> compressor_;
  Sha256 hash_;
  std::string plain_;
  std::string packed_;
};

}  // namespace almanac::backup
