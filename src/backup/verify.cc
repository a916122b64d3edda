// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Verification of a backup directory.
//
// Layer: backup.
#include "backup/verify.h"

#include <map>
#include <tuple>

#include "backup/archive.h"
#include "backup/directory.h"

namespace almanac::backup {

Result<std::vector<VerifiedBackup>> VerifyDirectory(
    const std::string& directory, ShardFileOptions options,
    const std::function<Status(std::string_view, const std::string&)>& check_meta) {
  options.depth = tsm::CheckDepth::kValues;
  const Result<std::vector<std::string>> names = ListManifests(options.files, directory);
  if (!names) return tl::unexpected(names.error());
  if (names->empty()) return tl::unexpected(ExplainMissingManifests(options.files, directory));
  std::vector<VerifiedBackup> backups;
  std::map<std::tuple<std::string, std::string, std::string>, Status> verdicts;
  for (const std::string& name : *names) {
    VerifiedBackup& backup = backups.emplace_back();
    backup.manifest = name;
    const Result<Manifest> manifest = ReadManifest(options.files, directory, name);
    if (!manifest && manifest.error().code == ErrorCode::kInvalid) {
      return tl::unexpected(manifest.error());
    }
    const Status meta = manifest.and_then([&](const Manifest& read) {
      return ReadMetaFile(options.files, directory, read.meta).and_then([&](const auto& bytes) {
        return check_meta(bytes, JoinPath(directory, read.meta.file_name));
      });
    });
    if (!meta) backup.faults.push_back(meta.error().message);
    if (!manifest) continue;
    backup.shards = manifest->files.size();
    backup.doubts = manifest->doubts.size();
    for (const ArchiveEntry& entry : manifest->files) {
      const auto [verdict, is_new] = verdicts.try_emplace(
          {entry.file_name, entry.sha256, ShardPath(entry.database, entry.policy, entry.shard)});
      Status& status = verdict->second;
      if (is_new) {
        NewerArchives none;  // InfluxDB's archive may be an increment.
        status = ReadArchive(
            directory, entry, options,
            [](const tsm::FileName&, std::uint64_t, tsm::Source&) { return Status(); },
            manifest->is_almanacs() ? nullptr : &none);
      }
      if (status) continue;
      if (status.error().code == ErrorCode::kExhausted) return tl::unexpected(status.error());
      backup.faults.push_back(status.error().message);
    }
  }
  return backups;
}

}  // namespace almanac::backup
