// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/saved_backup.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "backup/archive.h"
#include "backup/directory.h"
#include "backup/sha256.h"
#include "base/text/quantities.h"

namespace almanac::backup {
namespace {

/// The directory within an archive, for each shard of the metadata.
std::map<ShardId, std::string> SavedShardPaths(const model::PublicState& state) {
  std::map<ShardId, std::string> paths;
  state.databases.ForEach([&](const model::Database& database) {
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        for (const model::Shard& shard : group->shards) {
          paths[shard.id] = ShardPath(database.name, policy.name, shard.id);
        }
      });
    });
  });
  return paths;
}

bool IsArchiveOfListedShard(const std::map<ShardId, std::string>& paths,
                            const ArchiveEntry& entry) {
  const auto found = paths.find(entry.shard);
  return found != paths.end() &&
         found->second == ShardPath(entry.database, entry.policy, entry.shard);
}

/// InfluxDB's manifest has no checksum, but the files of one run share the start of their names.
void WarnOfUnlistedArchives(const std::vector<DirectoryEntry>& entries, const Manifest& manifest,
                            SavedBackup* saved) {
  const std::string& meta = manifest.meta.file_name;
  const std::string prefix = meta.substr(0, meta.rfind('.')) + ".s";
  std::set<std::string> unlisted;
  for (const DirectoryEntry& entry : entries) {
    if (entry.name.starts_with(prefix) && entry.name.ends_with(".tar.gz")) {
      unlisted.insert(entry.name);
    }
  }
  for (const ArchiveEntry& entry : manifest.files) unlisted.erase(entry.file_name);
  if (unlisted.empty()) return;
  saved->warnings.push_back(
      manifest.name + " does not list " + FormatCount(unlisted.size(), "archive") +
      " of its backup, such as " + *unlisted.begin() +
      "; an unlisted archive is not restored, so check whether the manifest was edited");
}

Status AddEarlierArchives(FileSystem& files, const BackupChoices& choices,
                          const std::map<ShardId, std::string>& paths, SavedBackup* saved) {
  const auto entries = files.List(ThroughLink(files, choices.directory));
  if (!entries) return tl::unexpected(entries.error());
  WarnOfUnlistedArchives(*entries, saved->manifest, saved);
  bool has_repeated_shard = false;
  for (const std::string& name : choices.manifests | std::views::reverse | std::views::drop(1)) {
    const auto earlier = ReadManifest(files, choices.directory, name);
    if (!earlier) return tl::unexpected(earlier.error());
    if (earlier->is_almanacs()) continue;
    WarnOfUnlistedArchives(*entries, *earlier, saved);
    for (const ArchiveEntry& entry : earlier->files) {
      if (!IsArchiveOfListedShard(paths, entry)) continue;
      has_repeated_shard |= !saved->archives.try_emplace(entry.shard, entry).second;
    }
  }
  if (has_repeated_shard) {
    saved->warnings.emplace_back(
        "several backups hold the same shard, and only its newest archive is restored; if that was "
        "made with -since, -start or -end, it lacks points");
  }
  return {};
}

}  // namespace

Result<BackupChoices> FindBackups(FileSystem& files, const std::string& path) {
  BackupChoices choices{path, {}};
  std::string chosen;
  if (path.ends_with(kManifestEnding)) {
    const std::size_t slash = path.rfind('/');
    choices.directory = slash == std::string::npos ? "." : path.substr(0, std::max(slash, 1UL));
    chosen = path.substr(slash + 1);
  }
  auto names = ListManifests(files, choices.directory);
  if (!names) return tl::unexpected(names.error());
  // A manifest that is not named by its time, such as a copy, must not pass for the newest.
  std::ranges::stable_partition(*names, [](const std::string& name) {
    constexpr std::size_t kDateDigits = 8;
    return name.find_first_not_of("0123456789") != kDateDigits || name[kDateDigits] != 'T';
  });
  if (!chosen.empty()) {
    const auto found = std::ranges::find(*names, chosen);
    if (found == names->end()) return Fail(ErrorCode::kNotFound, path + " does not exist");
    names->erase(found + 1, names->end());
  }
  if (names->empty()) {
    return Fail(ErrorCode::kNotFound, path + " has no .manifest file, so it is not a backup of " +
                                          "points in the portable format");
  }
  choices.manifests = std::move(*names);
  return choices;
}

Result<SavedBackup> ReadSavedBackup(FileSystem& files, const BackupChoices& choices) {
  const std::string& directory = choices.directory;
  auto manifest = ReadManifest(files, directory, choices.manifests.back());
  if (!manifest) return tl::unexpected(manifest.error());
  const auto bytes = ReadMetaFile(files, directory, manifest->meta);
  if (!bytes) return tl::unexpected(bytes.error());
  auto metadata = wire::DecodeBackup(*bytes, JoinPath(directory, manifest->meta.file_name));
  if (!metadata) return tl::unexpected(metadata.error());
  SavedBackup saved{directory, std::move(*manifest), std::move(*metadata), {}, {}};
  const std::map<ShardId, std::string> paths = SavedShardPaths(saved.metadata.state);
  for (const ArchiveEntry& entry : saved.manifest.files) {
    if (IsArchiveOfListedShard(paths, entry)) {
      saved.archives.emplace(entry.shard, entry);
    } else if (entry.shard > saved.metadata.state.max_shard_id) {
      saved.warnings.push_back(entry.file_name + " is not restored, because its shard was " +
                               "created after the metadata was saved");
    } else {
      return Fail(ErrorCode::kCorrupt, JoinPath(directory, saved.manifest.name) + " lists " +
                                           entry.file_name + " as a shard that " +
                                           saved.manifest.meta.file_name + " does not have");
    }
  }
  if (!saved.manifest.is_almanacs()) {
    const Status added = AddEarlierArchives(files, choices, paths, &saved);
    if (!added) return tl::unexpected(added.error());
  }
  return saved;
}

Status CheckSavedArchive(const std::string& directory, const ArchiveEntry& entry,
                         ShardFileOptions options) {
  if (entry.sha256.empty()) {
    options.depth = tsm::CheckDepth::kValues;
    return ReadArchive(directory, entry, options, [](auto&&...) { return Status(); });
  }
  const std::string path = JoinPath(directory, entry.file_name);
  const auto file = options.files.Open(path, OpenMode::kRead);
  if (!file) return tl::unexpected(file.error());
  const auto size = (*file)->Size();
  if (!size) return tl::unexpected(size.error());
  Sha256 hash;
  tsm::FileSource source(**file);
  const Status read = tsm::Copy(source, *size, [&](std::string_view bytes) {
    hash.Add(bytes);
    return Status();
  });
  if (!read) return Annotate(read.error(), path);
  if (hash.Finish() == entry.sha256) return {};
  return Fail(ErrorCode::kCorrupt, path + " is damaged: its SHA-256 is not that of the manifest");
}

}  // namespace almanac::backup
