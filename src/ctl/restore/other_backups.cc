// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/other_backups.h"

#include <algorithm>

#include "backup/directory.h"
#include "backup/field_types.h"
#include "backup/history.h"
#include "base/text/shell_word.h"
#include "model/expiry.h"

namespace almanac::ctl {
namespace {

std::string NameShardSet(const std::set<ShardId>& shards) {
  return backup::NameShardIds({shards.begin(), shards.end()});
}

/// Selecting one shard leaves the newer values of the others alone.
std::string AdviseOlderBackup(const backup::SavedBackup& saved, const std::string& name,
                              const std::set<ShardId>& shards) {
  return std::string("; to get its points, repeat the command ") +
         (shards.size() == 1 ? "with " : "for each of these shards, as with ") + "-shard " +
         std::to_string(shards.begin()->value()) + " " + ShellWord(saved.store->PathOf(name));
}

/// The shards of the database that have set aside values, but none of `type`.
std::set<ShardId> ShardsWithOtherTypesAside(const backup::Manifest& manifest,
                                            const std::string& database, tsm::ValueType type) {
  std::set<ShardId> shards;
  for (const backup::ArchiveEntry& entry : manifest.files) {
    const auto has_type = [type](const backup::ArchiveEntry& part) { return part.type == type; };
    if (entry.database == database && !entry.set_aside.empty() &&
        std::ranges::none_of(entry.set_aside, has_type)) {
      shards.insert(entry.shard);
    }
  }
  return shards;
}

std::string FormatRestore(const Invocation& invocation, const CommandFlags& flags,
                          const std::string& selection, const std::string& path) {
  return invocation.RunHere("restore " + selection + " -db " + ShellWord(flags.database) +
                            " -newdb " + ShellWord(flags.new_database) +
                            (flags.data_tls ? " -data-tls " : " ") + ShellWord(path));
}

/// Empty if no older backup has set aside values of the database.
std::string FindBackupWithTwoTypes(const backup::SavedBackup& saved, const std::string& database) {
  std::string found;
  // After a failure, the error merely lacks this advice.
  static_cast<void>(
      backup::VisitManifests(*saved.store, saved.older, [&](const backup::Manifest& manifest) {
        for (const backup::ArchiveEntry& entry : manifest.files) {
          if (entry.database == database && !entry.set_aside.empty()) found = manifest.name;
        }
        return !found.empty();
      }));
  return found;
}

/// The shards of the selection that `older` has saved, and that were dropped before `saved` was
/// made. Those that have expired meanwhile do not count.
Result<std::set<ShardId>> FindDroppedShards(const backup::SavedBackup& saved,
                                            const backup::Manifest& older,
                                            const backup::RestoreOptions& options) {
  const model::PublicState& state = saved.metadata.state;
  const auto listed = backup::SavedShardsOf(state);
  std::set<ShardId> dropped;
  for (const backup::ArchiveEntry& entry : older.files) {
    const bool is_selected = state.databases.Find(entry.database) != nullptr &&
                             (options.database.empty() || options.database == entry.database) &&
                             (options.policy.empty() || options.policy == entry.policy);
    if (is_selected && entry.tsm_bytes > 0 && !listed.contains(entry.shard))
      dropped.insert(entry.shard);
  }
  if (dropped.empty()) return dropped;
  const auto read =
      backup::ReadSavedBackup({saved.store, {older.name}}, backup::ArchiveChoice::kNewest);
  if (!read) return std::unexpected(read.error());
  const WallTime made = backup::TimeInFileName(saved.manifest.meta.file_name).value_or(WallTime());
  for (const auto& [shard, place] : backup::SavedShardsOf(read->metadata.state)) {
    if (model::CountsAsExpired(model::ExpiryOf(*place.policy, *place.group), made))
      dropped.erase(shard);
  }
  return dropped;
}

}  // namespace

std::string NameBackupBeforeDrop(const backup::SavedBackup& saved,
                                 const backup::RestoreOptions& options) {
  if (saved.is_named || saved.only_shard != ShardId() || !saved.manifest.is_almanacs()) return "";
  std::string warning;
  int visits = 0;
  Status read;
  const Status visited =
      backup::VisitManifests(*saved.store, saved.older, [&](const backup::Manifest& older) {
        const auto dropped = FindDroppedShards(saved, older, options);
        if (!dropped) {
          read = std::unexpected(dropped.error());
        } else if (!dropped->empty()) {
          warning =
              "the older backup " + older.name + " holds " + NameShardSet(*dropped) +
              ", dropped before the newest; if the newest was made after the loss, restore from " +
              ShellWord(saved.store->PathOf(older.name));
        }
        return !read || !warning.empty() || ++visits == kOlderBackupsComparedMax;
      });
  if (read) read = visited;
  return read ? warning
              : "cannot tell whether an older backup holds dropped shards: " + read.error().message;
}

std::vector<std::string> NameBetterBackups(const backup::SavedBackup& saved,
                                           const std::set<ShardId>& selected) {
  std::vector<std::string> warnings;
  std::set<ShardId> outdated;
  for (const auto& [shard, archives] : saved.archives) {
    if (selected.contains(shard) && backup::WasLost(saved.manifest, shard) &&
        backup::IsInherited(saved.manifest, archives.front())) {
      outdated.insert(shard);
    }
  }
  if (!outdated.empty()) {
    warnings.push_back(
        "the backup has an earlier backup's values of " + NameShardSet(outdated) +
        "; if it could not read a shard, those lack the corrections and deletes since then");
  }
  const auto better =
      backup::FindBackupsWithoutDoubt(*saved.store, saved.older, saved.manifest, selected);
  if (!better) warnings.push_back("cannot read the older backups: " + better.error().message);
  for (const auto& [name, shards] : better.value_or(backup::ShardsByBackup())) {
    warnings.push_back("the last backup without that doubt about " + NameShardSet(shards) + " is " +
                       name + AdviseOlderBackup(saved, name, shards));
  }
  for (const auto& [name, all] : saved.manifest.earlier_points) {
    std::set<ShardId> shards = all;
    std::erase_if(shards, [&](ShardId shard) { return !selected.contains(shard); });
    if (shards.empty() || !std::ranges::contains(saved.older, name)) continue;
    warnings.push_back("the points that " + NameShardSet(shards) + " had before a loss are in " +
                       name + AdviseOlderBackup(saved, name, shards));
  }
  return warnings;
}

CommandResult SelectSetAsideValues(Invocation& invocation, const CommandFlags& flags,
                                   tsm::ValueType type, backup::SavedBackup* saved) {
  const std::string name = backup::NameOfType(type);
  const std::set<ShardId> others = ShardsWithOtherTypesAside(saved->manifest, flags.database, type);
  std::string advice;
  if (!others.empty()) {
    advice = "in " + NameShardSet(others) + " the backup has set aside other types, so any " +
             name + " values are in the main archive; restore one shard at a time: " +
             FormatRestore(invocation, flags, "-shard " + std::to_string(others.begin()->value()),
                           saved->store->PathOf(saved->manifest.name));
  }
  const Status found = backup::SelectSetAside(type, saved);
  if (found) {
    if (!advice.empty()) invocation.Warn(advice);
    return {};
  }
  const std::string older = advice.empty() ? FindBackupWithTwoTypes(*saved, flags.database) : "";
  if (!older.empty()) {
    advice = "the last backup in which a field has several types is " + older + "; run: " +
             FormatRestore(invocation, flags, "-set-aside " + name, saved->store->PathOf(older));
  }
  return std::unexpected(
      CommandError{false, found.error().message + "; nothing was restored", advice});
}

}  // namespace almanac::ctl
