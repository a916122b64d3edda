// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/restore/saved_backup.h"

#include <algorithm>
#include <ranges>
#include <set>
#include <utility>

#include "backup/archive.h"
#include "backup/directory.h"
#include "base/text/quantities.h"

namespace almanac::backup {
namespace {

bool IsArchiveOfListedShard(const std::map<ShardId, SavedShard>& shards,
                            const ArchiveEntry& entry) {
  const auto found = shards.find(entry.shard);
  return found != shards.end() && found->second.database->name == entry.database &&
         found->second.policy->name == entry.policy;
}

Result<wire::PortableBackup> ReadSavedMetadata(Store& store, const MetaEntry& meta) {
  return ReadMetaFile(store, meta).and_then([&](const std::string& bytes) {
    return wire::DecodePortableBackup(bytes, store.PathOf(meta.file_name));
  });
}

/// Warns of archives that belong to the manifest's backup but are not listed in it. InfluxDB's
/// manifest has no checksum that would reveal an edit, but the files of one run share a name
/// prefix.
void WarnOfUnlistedArchives(const StoredFiles& entries, const Manifest& manifest,
                            SavedBackup* saved) {
  const std::string& meta = manifest.meta.file_name;
  const std::string prefix = meta.substr(0, meta.rfind('.')) + ".s";
  std::set<std::string> unlisted;
  for (const StoredFile& entry : entries) {
    if (entry.name.starts_with(prefix) && entry.name.ends_with(".tar.gz") &&
        entry.name.find_first_not_of("0123456789", prefix.size()) + 7 == entry.name.size()) {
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

/// Warns of each `.meta` file that has no manifest. InfluxDB writes a backup's `.meta` file first
/// and its manifest last, so an interrupted backup has only the former.
void WarnOfRunsWithoutManifest(const StoredFiles& entries, SavedBackup* saved) {
  for (const StoredFile& entry : entries) {
    if (!entry.name.ends_with(".meta") || entry.name.starts_with('.')) continue;
    const std::string manifest = entry.name.substr(0, entry.name.rfind('.')) + ".manifest";
    if (FindStoredFile(entries, manifest) != nullptr) continue;
    saved->warnings.push_back(manifest +
                              " is missing, so the archives of that backup are left out; " +
                              "points are missing unless the next backup's -since covers them");
  }
}

/// The shards and databases for which one run of `influxd backup` has archives.
struct RunCoverage {
  explicit RunCoverage(const Manifest& manifest) : name(manifest.name) {
    for (const ArchiveEntry& entry : manifest.files) {
      shards.insert(entry.shard);
      databases.insert(entry.database);
    }
  }
  std::string name;
  std::set<ShardId> shards;
  std::set<std::string> databases;
  std::set<ShardId> skipped;  ///< Shards of these databases that only an earlier run has.
};

void WarnOfSkippedShards(const std::vector<RunCoverage>& runs, SavedBackup* saved) {
  for (const RunCoverage& run : runs) {
    if (run.skipped.empty()) continue;
    saved->warnings.push_back(run.name + " has no archive of " +
                              NameShardIds({run.skipped.begin(), run.skipped.end()}) +
                              ", so points written shortly before it may be missing");
  }
}

Status CheckSameServer(const Manifest& earlier, const SavedBackup& saved) {
  const Result<wire::PortableBackup> metadata = ReadSavedMetadata(*saved.store, earlier.meta);
  if (!metadata) return std::unexpected(metadata.error());
  if (metadata->state.cluster_id == saved.metadata.state.cluster_id) return {};
  return Fail(ErrorCode::kPrecondition,
              saved.store->PathOf(earlier.name) + " and " + saved.manifest.name +
                  " are backups of different servers; keep each server's in its own directory");
}

Status AddEarlierArchives(const BackupChoices& choices, ArchiveChoice archive_choice,
                          const std::map<ShardId, SavedShard>& shards, SavedBackup* saved) {
  const auto entries = choices.store->List();
  if (!entries) return std::unexpected(entries.error());
  WarnOfUnlistedArchives(*entries, saved->manifest, saved);
  const bool unites = archive_choice == ArchiveChoice::kUnited;
  std::vector<RunCoverage> later;
  if (unites) {
    later.emplace_back(saved->manifest);
    WarnOfRunsWithoutManifest(*entries, saved);
  }
  bool has_repeated_shard = false;
  for (const std::string& name : choices.manifests | std::views::reverse | std::views::drop(1)) {
    const auto earlier = ReadManifest(*choices.store, name);
    if (!earlier) return std::unexpected(earlier.error());
    if (earlier->is_almanacs()) continue;
    if (unites && !earlier->files.empty()) {
      if (Status same = CheckSameServer(*earlier, *saved); !same) return same;
    }
    WarnOfUnlistedArchives(*entries, *earlier, saved);
    for (const ArchiveEntry& entry : earlier->files) {
      if (!IsArchiveOfListedShard(shards, entry)) continue;
      ShardArchives& archives = saved->archives[entry.shard];
      has_repeated_shard = has_repeated_shard || !archives.empty();
      if (unites || archives.empty()) archives.push_back(entry);
      for (RunCoverage& run : later) {
        if (run.databases.contains(entry.database) && !run.shards.contains(entry.shard) &&
            shards.at(entry.shard).group->is_live()) {
          run.skipped.insert(entry.shard);
        }
      }
    }
    if (unites) later.emplace_back(*earlier);
  }
  WarnOfSkippedShards(later, saved);
  if (has_repeated_shard && !unites) {
    saved->warnings.emplace_back(
        "several backups hold the same shard, and only its newest archive is restored; if that was "
        "made with -since, -start or -end, it lacks points: add -unite");
  }
  return {};
}

/// Adds the archives of the manifest itself.
Status AddListedArchives(const std::map<ShardId, SavedShard>& shards, SavedBackup* saved) {
  std::vector<ShardId> too_new;
  for (const ArchiveEntry& entry : saved->manifest.files) {
    if (IsArchiveOfListedShard(shards, entry)) {
      saved->archives[entry.shard] = {entry};
    } else if (entry.shard > saved->metadata.state.max_shard_id) {
      too_new.push_back(entry.shard);
    } else {
      return Fail(ErrorCode::kCorrupt, saved->store->PathOf(saved->manifest.name) + " lists " +
                                           entry.file_name + " as a shard that " +
                                           saved->manifest.meta.file_name + " does not have");
    }
  }
  if (too_new.empty()) return {};
  saved->warnings.push_back("the restore leaves out " + NameShardIds(too_new) +
                            ", created after the backup's metadata was saved");
  return {};
}

}  // namespace

Result<BackupChoices> FindBackups(const std::shared_ptr<Store>& store, const std::string& chosen) {
  const Result<StoredFiles> files = store->List();
  if (!files) return std::unexpected(files.error());
  std::vector<std::string> names = ManifestsAmong(*files, *store);
  // A manifest whose name has no time, such as a renamed copy, is sorted first so that it is not
  // mistaken for the newest.
  std::ranges::stable_partition(names,
                                [](const std::string& name) { return !TimeInFileName(name); });
  if (const auto found = std::ranges::find(names, chosen); found != names.end()) {
    names.erase(found + 1, names.end());
  } else if (!chosen.empty()) {
    if (FindStoredFile(*files, chosen) == nullptr) {
      return Fail(ErrorCode::kNotFound, store->PathOf(chosen) + " does not exist");
    }
    // ManifestsAmong() left out the named file as a link or a copy. It replaces its original, and
    // the later backups are left out.
    const Result<Manifest> manifest = ReadManifest(*store, chosen);
    if (!manifest) return std::unexpected(manifest.error());
    const std::optional<WallTime> time = TimeInFileName(manifest->meta.file_name);
    std::erase_if(names, [&](const std::string& name) { return TimeInFileName(name) >= time; });
    names.push_back(chosen);
  }
  if (names.empty()) return std::unexpected(ExplainMissingManifests(*files, *store));
  return BackupChoices{store, std::move(names), !chosen.empty()};
}

Result<SavedBackup> ReadSavedBackup(const BackupChoices& choices, ArchiveChoice archive_choice) {
  Store& store = *choices.store;
  auto manifest = ReadManifest(store, choices.manifests.back());
  if (!manifest) return std::unexpected(manifest.error());
  if (manifest->is_almanacs() && archive_choice == ArchiveChoice::kUnited) {
    return Fail(ErrorCode::kPrecondition, "-unite is only for backups of InfluxDB, and " +
                                              store.PathOf(manifest->name) +
                                              " is Almanac's, which is whole by itself");
  }
  auto metadata = ReadSavedMetadata(store, manifest->meta);
  if (!metadata) return std::unexpected(metadata.error());
  SavedBackup saved{choices.store, std::move(*manifest), std::move(*metadata), {}, {}};
  saved.older.assign(choices.manifests.begin(), choices.manifests.end() - 1);
  saved.is_named = choices.is_named;
  const std::map<ShardId, SavedShard> shards = SavedShardsOf(saved.metadata.state);
  Status added = AddListedArchives(shards, &saved);
  if (added && !saved.manifest.is_almanacs()) {
    added = AddEarlierArchives(choices, archive_choice, shards, &saved);
  }
  if (!added) return std::unexpected(added.error());
  return saved;
}

Status SelectSetAside(tsm::ValueType type, SavedBackup* saved) {
  std::map<ShardId, ShardArchives> selected;
  for (const auto& [shard, archives] : saved->archives) {
    for (const ArchiveEntry& part : archives.front().set_aside) {
      if (part.type == type) selected[shard] = {part};
    }
  }
  if (selected.empty()) {
    return Fail(ErrorCode::kNotFound,
                saved->manifest.name + " has set no " + NameOfType(type) + " values aside");
  }
  saved->archives = std::move(selected);
  saved->manifest.doubts.clear();
  return {};
}

Status SelectShard(ShardId shard, SavedBackup* saved, RestoreOptions* options) {
  const auto found = saved->archives.find(shard);
  if (found == saved->archives.end()) {
    std::vector<ShardId> others;
    others.reserve(saved->archives.size());
    for (const auto& entry : saved->archives) others.push_back(entry.first);
    return Fail(ErrorCode::kNotFound,
                saved->manifest.name + " has no archive of " + NameShardIds({shard}) +
                    (others.empty() ? "" : ", only of " + NameShardIds(others)));
  }
  const ArchiveEntry& entry = found->second.front();
  if ((!options->database.empty() && options->database != entry.database) ||
      (!options->policy.empty() && options->policy != entry.policy)) {
    return Fail(ErrorCode::kNotFound,
                NameShardIds({shard}) + " belongs to " + entry.database + "." + entry.policy);
  }
  options->database = entry.database;
  std::erase_if(saved->archives, [shard](const auto& each) { return each.first != shard; });
  saved->only_shard = shard;
  return {};
}

Status CheckSavedArchives(Store& store, const ShardArchives& archives, ShardFileOptions options) {
  const ArchiveEntry& newest = archives.front();
  if (newest.proof == Proof::kNone || newest.proof == Proof::kStream) {
    return CheckArchiveChecksum(store, newest);
  }
  if (newest.sha256.empty()) options.depth = tsm::CheckDepth::kValues;
  NewerArchives seen;
  return ReadArchives(store, archives, options, [](auto&&...) { return Status(); }, &seen);
}

}  // namespace almanac::backup
