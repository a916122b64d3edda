// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Verification of the backups in a store.
//
// Layer: backup.
#include "backup/verify.h"

#include <algorithm>
#include <iterator>
#include <map>

#include "backup/archive.h"
#include "backup/directory.h"
#include "base/os/checksum_file.h"

namespace almanac::backup {
namespace {

constexpr std::size_t kFaultsNamedMax = 1000;

/// The result for each archive that was checked, keyed by its name, SHA-256 and shard.
using ArchiveVerdicts = std::map<std::string, Status>;

Status VerifyArchives(Store& store, const ShardFileOptions& options, const Manifest& manifest,
                      ArchiveVerdicts* verdicts, std::vector<std::string>* faults) {
  const auto ignore = [](const tsm::FileName&, std::uint64_t, tsm::Source&) { return Status(); };
  std::uint64_t unnamed = 0;
  std::vector<const ArchiveEntry*> parts;
  for (const ArchiveEntry& entry : manifest.files) {
    std::ranges::copy(PartsOf(entry), std::back_inserter(parts));
  }
  for (const ArchiveEntry* part : parts) {
    const ArchiveEntry& entry = *part;
    const std::string key = entry.file_name + "/" + entry.sha256 + "/" +
                            ShardPath(entry.database, entry.policy, entry.shard);
    const auto known = verdicts->find(key);
    // Passing `none` allows a tombstone without its TSM file, as in InfluxDB's backups with -since.
    // Only Almanac's backups share archives, so only their results are cached.
    NewerArchives none;
    Status status =
        known != verdicts->end()
            ? known->second
            : ReadArchive(store, entry, options, ignore, manifest.is_almanacs() ? nullptr : &none);
    if (manifest.is_almanacs() && (status || status.error().code != ErrorCode::kNotFound)) {
      verdicts->emplace(key, status);
    }
    if (status) continue;
    if (status.error().code == ErrorCode::kExhausted || IsStoreFailure(status.error()))
      return status;
    if (faults->size() < kFaultsNamedMax) {
      faults->push_back(status.error().message);
    } else {
      ++unnamed;
    }
  }
  if (unnamed > 0)
    faults->push_back(std::to_string(unnamed) + " more files are damaged or missing");
  return {};
}

Result<std::vector<VerifiedBackup>> VerifyMetadataBackups(Store& store,
                                                          const StoredFiles& entries) {
  std::vector<VerifiedBackup> backups;
  for (const StoredFile& entry : entries) {
    if (!entry.name.ends_with(".meta") || entry.name.starts_with('.') ||
        FindStoredFile(entries, entry.name + std::string(kChecksumEnding)) == nullptr) {
      continue;
    }
    const Status intact =
        store.Read(entry.name, kMetaFileBytesMax).and_then([&](const std::string& bytes) {
          return CheckStoredChecksum(store, entry.name, bytes);
        });
    if (!intact && IsStoreFailure(intact.error())) return std::unexpected(intact.error());
    backups.emplace_back().manifest = entry.name;
    if (!intact) backups.back().faults.push_back(intact.error().message);
  }
  return backups;
}

}  // namespace

Result<std::vector<VerifiedBackup>> VerifyStore(
    Store& store, ShardFileOptions options,
    const std::function<Status(std::string_view, const std::string&)>& check_meta) {
  options.depth = tsm::CheckDepth::kValues;
  const Result<StoredFiles> entries = store.List();
  if (!entries) return std::unexpected(entries.error());
  const std::vector<std::string> names = ManifestsAmong(*entries, store);
  Result<std::vector<VerifiedBackup>> backups = VerifyMetadataBackups(store, *entries);
  if (!backups) return backups;
  const auto is_archive = [](const StoredFile& entry) { return entry.name.ends_with(".tar.gz"); };
  if (names.empty() && (backups->empty() || std::ranges::any_of(*entries, is_archive))) {
    return std::unexpected(ExplainMissingManifests(*entries, store));
  }
  ArchiveVerdicts verdicts;
  for (const std::string& name : names) {
    VerifiedBackup& backup = backups->emplace_back();
    backup.manifest = name;
    const Result<Manifest> manifest = ReadManifest(store, name);
    if (!manifest && manifest.error().code == ErrorCode::kInvalid) {
      return std::unexpected(manifest.error());
    }
    const Status meta = manifest.and_then([&](const Manifest& read) {
      return ReadMetaFile(store, read.meta).and_then([&](const auto& bytes) {
        return check_meta(bytes, store.PathOf(read.meta.file_name));
      });
    });
    if (!meta && IsStoreFailure(meta.error())) return std::unexpected(meta.error());
    if (!meta) backup.faults.push_back(meta.error().message);
    backup.has_damaged_manifest = !manifest;
    if (!manifest) continue;
    backup.is_almanacs = manifest->is_almanacs();
    backup.caveats = DescribeCaveats(*manifest);
    backup.shards = manifest->files.size();
    backup.doubts = manifest->doubts.size();
    backup.may_miss_loss = manifest->may_miss_loss;
    const Status checked = VerifyArchives(store, options, *manifest, &verdicts, &backup.faults);
    if (!checked) return std::unexpected(checked.error());
  }
  return backups;
}

}  // namespace almanac::backup
