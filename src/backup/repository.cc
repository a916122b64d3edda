// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The order of writes and deletions in a store.
//
// Layer: backup.
#include "backup/repository.h"

#include <algorithm>
#include <utility>

#include "backup/directory.h"
#include "backup/retention.h"
#include "base/check.h"
#include "base/go/go_time.h"
#include "base/numbers.h"
#include "base/os/real_path.h"

namespace almanac::backup {
namespace {

/// A pruned manifest keeps this name until its files are gone, so that a later prune can finish.
constexpr std::string_view kPrunedEnding = ".manifest.pruned";
constexpr std::int64_t kSecondNs = 1'000'000'000;
constexpr int kStampAttemptsMax = 3600;

std::string StampOf(std::string_view file_name) {
  return std::string(file_name.substr(0, file_name.find('.')));
}

void AddNamesOf(const ArchiveEntry& entry, std::set<std::string>* names) {
  for (const ArchiveEntry* part : PartsOf(entry)) names->insert(part->file_name);
}

void AddNamesOf(const Manifest& manifest, std::set<std::string>* names) {
  names->insert(manifest.meta.file_name);
  for (const ArchiveEntry& entry : manifest.files) AddNamesOf(entry, names);
}

Result<Manifest> ReadOwnManifest(Store& store, const std::string& name) {
  Result<Manifest> manifest = ReadManifest(store, name);
  if (!manifest || manifest->is_almanacs()) return manifest;
  return Fail(ErrorCode::kPrecondition,
              store.PathOf(name) + " was written by another program; use another directory");
}

/// A needed file may be a link to an unneeded one, as after a deduplication.
void KeepLinkTargets(const Store& store, const StoredFiles& entries,
                     const std::set<std::string>& unneeded, std::set<std::string>* needed) {
  std::set<std::string> targets;
  for (const StoredFile& entry : entries) {
    if (entry.kind != FileKind::kLink || !needed->contains(entry.name)) continue;
    if (auto target = FollowLink(store.PathOf(entry.name))) targets.insert(*target);
  }
  if (targets.empty()) return;
  for (const std::string& name : unneeded) {
    if (targets.contains(FollowLink(store.PathOf(name)).value_or(""))) needed->insert(name);
  }
}

bool IsPresent(const StoredFiles& files, Store& store, const ArchiveEntry& entry) {
  return std::ranges::all_of(PartsOf(entry), [&](const ArchiveEntry* part) {
    const StoredFile* const listed = FindStoredFile(files, part->file_name);
    if (listed == nullptr) return false;
    if (listed->size) return listed->size == part->file_bytes;
    const auto file = store.Open(part->file_name);
    return file && (*file)->size() == part->file_bytes;
  });
}

}  // namespace

Result<StoredFiles> ListIfExists(Store& store) {
  Result<StoredFiles> files = store.List();
  return !files && files.error().code == ErrorCode::kNotFound ? StoredFiles() : std::move(files);
}

Result<std::string> FreeStamp(const StoredFiles& files, const Store& store, WallTime now) {
  for (int i = 0; i < kStampAttemptsMax; ++i) {
    std::string stamp = FormatGoTimeAfter({now.unix_nanos / kSecondNs * kSecondNs}, i * kSecondNs);
    std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
    if (FindStoredFile(files, stamp + ".meta") == nullptr) return stamp;
  }
  return Fail(ErrorCode::kExists,
              store.location() + " has a backup for each second of the next hour");
}

Result<std::optional<Manifest>> ReadPrevious(const StoredFiles& files, Store& store,
                                             std::uint64_t cluster_id, const Selection& selection) {
  const std::vector<std::string> names = ManifestsAmong(files, store);
  if (names.empty()) return std::nullopt;
  Result<Manifest> newest = ReadOwnManifest(store, names.back());
  if (!newest) return std::unexpected(newest.error());
  const auto refuse = [&](const std::string& cause) {
    return Fail(ErrorCode::kPrecondition,
                store.PathOf(names.back()) + " " + cause + "; use another directory");
  };
  if (!TimeInFileName(newest->name))
    return refuse("was renamed, so new backups would sort before it");
  if (newest->cluster_id != cluster_id) return refuse("is a backup of another cluster");
  if (newest->selection != selection) {
    const std::string flags = Describe(newest->selection);
    return refuse("is a backup of " + (flags.empty() ? "all databases" : flags));
  }
  return std::move(*newest);
}

Status AddPresentArchives(const StoredFiles& files, Store& store, const Manifest& manifest,
                          std::map<ShardId, ArchiveEntry>* archives) {
  for (ArchiveEntry entry : manifest.files) {
    if (!IsPresent(files, store, entry)) continue;
    // An archive that has set values aside is never reused, so only the main file matters.
    const Result<bool> is_cold = store.IsCold(*FindStoredFile(files, entry.file_name));
    if (!is_cold) return std::unexpected(is_cold.error());
    // An empty shard without a copy raises no doubt, so its cold archive would stay unnoticed.
    if (*is_cold && entry.tsm_bytes == 0) continue;
    if (*is_cold) entry.copies.clear();
    (*archives)[entry.shard] = entry;
  }
  return {};
}

Result<std::unique_ptr<Repository>> Repository::Lock(std::shared_ptr<Store> store) {
  if (Status locked = store->Lock(); !locked) return std::unexpected(locked.error());
  return std::unique_ptr<Repository>(new Repository(std::move(store)));
}

Result<std::string> Repository::ReadJournal() {
  Result<std::string> text = store_->Read(std::string(kJournalName), 8 * kManifestBytesMax);
  if (!text) return text.error().code == ErrorCode::kNotFound ? std::string() : text;
  records_.clear();
  std::size_t begin = 0;
  for (std::size_t end = 0; (end = text->find('\n', begin)) != text->npos; begin = end + 1) {
    // A crash can tear any line. Its archive is then copied again.
    Result<Manifest> record = ParseManifest(text->substr(begin, end + 1 - begin), "");
    if (record && record->is_almanacs()) records_.push_back(std::move(*record));
  }
  text->resize(begin);
  return text;
}

Status Repository::AppendToJournal(const Manifest& record) {
  const std::string line = EncodeManifest(record);
  const std::lock_guard lock(mutex_);
  return journal_->Append(line);
}

Status Repository::SweepJournal(const std::set<std::string>& needed) {
  if (records_.empty()) return {};
  // A run has two versions of its .meta file if it has replaced it.
  std::map<std::string, std::map<std::string, MetaEntry>> runs;
  for (const Manifest& record : records_) {
    runs[StampOf(record.meta.file_name)][record.meta.sha256] = record.meta;
  }
  const Result<StoredFiles> entries = store_->List();
  if (!entries) return std::unexpected(entries.error());
  for (const StoredFile& entry : *entries) {
    const auto run = runs.find(StampOf(entry.name));
    if (run == runs.end() || needed.contains(entry.name)) continue;
    const bool is_archive =
        entry.name.starts_with(run->first + ".s") &&
        (entry.name.ends_with(".tar.gz") || entry.name.ends_with(kPendingEnding));
    // The checksum must match: if the run ended before it wrote its .meta file, a later backup with
    // -strategy only-meta may have used that name.
    const bool is_meta = std::ranges::any_of(run->second, [&](const auto& version) {
      return entry.name == version.second.file_name && ReadMetaFile(*store_, version.second);
    });
    const bool is_temporary = entry.name == TemporaryName(run->first + ".meta") ||
                              entry.name == TemporaryName(run->first + ".manifest");
    if (!is_archive && !is_meta && !is_temporary) continue;
    if (Status removed = store_->Remove(entry.name); !removed) return removed;
  }
  return {};
}

Status Repository::CloseJournal(const Manifest& newest) {
  const bool has_newest = std::ranges::contains(records_, newest.meta, &Manifest::meta);
  // A copy of the files can have kept an outdated journal. Finished backups may need the archives
  // of its runs, so it is deleted without a sweep.
  const bool is_outdated =
      !has_newest && !records_.empty() &&
      StampOf(records_.front().meta.file_name) < StampOf(newest.meta.file_name);
  if (!has_newest && !is_outdated) return {};
  if (is_outdated) records_.clear();
  std::set<std::string> needed;
  AddNamesOf(newest, &needed);
  Status status = SweepJournal(needed)
                      .and_then([this] { return store_->Remove(std::string(kJournalName)); })
                      .and_then([this] { return store_->Sync(); });
  records_.clear();
  return status;
}

Status Repository::Begin(std::uint64_t cluster_id, const Selection& selection,
                         std::string_view meta_file, std::uint64_t metadata_bytes, WallTime now) {
  const Result<StoredFiles> files = store_->List();
  if (!files) return std::unexpected(files.error());
  auto read = ReadPrevious(*files, *store_, cluster_id, selection);
  if (!read) return std::unexpected(read.error());
  Manifest newest = std::move(*read).value_or(Manifest());
  Result<std::string> lines = ReadJournal();
  if (!lines) return std::unexpected(lines.error());
  if (Status closed = CloseJournal(newest); !closed) return closed;
  if (records_.empty()) lines->clear();
  std::set<std::string> needed;
  AddNamesOf(newest, &needed);
  if (Status added = AddPresentArchives(*files, *store_, newest, &previous_); !added) return added;
  // Names must keep their order when the clock steps back, and no two runs may share one.
  const auto follow = [&now](const std::string& name) {
    const WallTime time = TimeInFileName(name).value_or(WallTime());
    now = std::max(now, WallTime{ClampedSum(time.unix_nanos, kSecondNs)});
  };
  follow(newest.name);
  backups_ = ManifestsAmong(*files, *store_);
  newest.files = std::vector<ArchiveEntry>();
  previous_head_ = std::move(newest);
  for (const Manifest& record : records_) {
    if (record.files.empty()) follow(record.meta.file_name);
    if (record.cluster_id != cluster_id || record.selection != selection) continue;
    if (Status added = AddPresentArchives(*files, *store_, record, &resumed_); !added) return added;
  }
  for (const auto& [shard, entry] : resumed_) AddNamesOf(entry, &needed);
  const Result<std::string> stamp =
      SweepJournal(needed).and_then([&] { return FreeStamp(*files, *store_, now); });
  if (!stamp) return std::unexpected(stamp.error());
  stamp_ = *stamp;
  head_.name = stamp_ + std::string(kManifestEnding);
  head_.cluster_id = cluster_id;
  head_.selection = selection;
  auto journal = store_->OpenJournal(std::move(*lines));
  if (!journal) return std::unexpected(journal.error());
  journal_ = std::move(*journal);
  return ReplaceMeta(meta_file, metadata_bytes);
}

Status Repository::ReplaceMeta(std::string_view meta_file, std::uint64_t metadata_bytes) {
  head_.meta = {stamp_ + ".meta", metadata_bytes, Sha256::Of(meta_file)};
  records_.push_back(head_);
  return AppendToJournal(head_).and_then([this] { return journal_->Sync(); }).and_then([&] {
    return store_->Write(head_.meta.file_name, meta_file);
  });
}

Status Repository::WriteArchive(
    ArchiveEntry* entry,
    const std::function<Result<datanode::StreamConfirmation>(ShardWriter&)>& fill) {
  std::string stem = stamp_ + ".s" + std::to_string(entry->shard.value());
  {
    // The journal describes the earlier archive, so that file must not be replaced.
    const std::lock_guard lock(mutex_);
    if (const unsigned earlier = written_[entry->shard]) stem += "." + std::to_string(earlier + 1);
  }
  ShardWriter writer(*store_, std::move(stem),
                     {entry->database, entry->policy, entry->shard, "", 0, entry->copied_at});
  const Result<datanode::StreamConfirmation> confirmation = fill(writer);
  if (!confirmation) return std::unexpected(confirmation.error());
  CHECK(!confirmation->is_contradicted());
  Result<ArchiveEntry> written = writer.Finish();
  if (!written) return std::unexpected(written.error());
  {
    const std::lock_guard lock(mutex_);
    ++written_[entry->shard];
  }
  written->proof = confirmation->is_whole() ? Proof::kStream : Proof::kNone;
  for (ArchiveEntry& part : written->set_aside) part.proof = written->proof;
  written->is_uncompared = entry->is_uncompared;
  if (confirmation->is_whole() && written->set_aside.empty() && !written->is_uncompared) {
    written->copies = entry->copies;
  }
  *entry = std::move(*written);
  Manifest record = head_;
  record.files = {*entry};
  return AppendToJournal(record);
}

Status Repository::Commit(Manifest* manifest) {
  manifest->name = head_.name;
  manifest->meta = head_.meta;
  manifest->cluster_id = head_.cluster_id;
  manifest->selection = head_.selection;
  std::ranges::sort(manifest->files, {}, &ArchiveEntry::shard);
  const std::string text = EncodeManifest(*manifest);
  if (text.size() > kManifestBytesMax) {
    return Fail(
        ErrorCode::kExhausted,
        "the manifest exceeds 128 MiB; back up each database to its own directory, with -db");
  }
  return store_->Sync().and_then([&] { return store_->Write(manifest->name, text); }).and_then([&] {
    return CloseJournal(*manifest);
  });
}

Result<Pruned> Repository::Prune(std::size_t count) {
  const Result<StoredFiles> entries = store_->List();
  if (!entries) return std::unexpected(entries.error());
  const std::vector<std::string> names = ManifestsAmong(*entries, *store_);
  Pruned pruned;
  std::set<std::string> needed;
  std::set<std::string> unneeded;
  std::vector<std::string> leftovers;
  Retention retention(count);
  std::map<std::string, ShardId> archives;  // Of the pruned backups.
  for (auto entry = entries->rbegin(); entry != entries->rend(); ++entry) {
    const bool is_leftover = entry->name == StampOf(entry->name) + std::string(kPrunedEnding);
    if (!is_leftover && !std::ranges::binary_search(names, entry->name)) continue;
    const Result<Manifest> manifest = ReadOwnManifest(*store_, entry->name);
    if (!manifest) return std::unexpected(manifest.error());
    bool is_kept = false;
    if (is_leftover) {
      leftovers.push_back(entry->name);
    } else {
      if (StampOf(entry->name) != StampOf(manifest->meta.file_name)) {
        return Fail(ErrorCode::kPrecondition,
                    store_->PathOf(entry->name) +
                        " was renamed or copied, so its age is unknown; move it away");
      }
      is_kept = retention.Keeps(*manifest);
      if (!is_kept) pruned.manifests.push_back(entry->name);
      for (const ArchiveEntry& archive : manifest->files) {
        if (is_kept || needed.contains(archive.file_name)) continue;
        archives[archive.file_name] = archive.shard;
      }
    }
    AddNamesOf(*manifest, is_kept ? &needed : &unneeded);
  }
  KeepLinkTargets(*store_, *entries, unneeded, &needed);
  const auto read = [this](const std::string& name) { return ReadManifest(*store_, name); };
  const std::string& newest = retention.newest();
  pruned.earlier_points = retention.earlier_points();
  std::set<ShardId> replaced;
  for (const auto& [name, shard] : archives) {
    if (!needed.contains(name)) replaced.insert(shard);
  }
  Status status = ReadJournal().and_then(
      [&](auto&&) { return retention.CheckReplacements(*store_, replaced); });
  if (status && !newest.empty() && !records_.empty()) {
    status = read(newest).and_then([this](const Manifest& kept) { return CloseJournal(kept); });
  }
  for (const std::string& name : pruned.manifests) {
    leftovers.push_back(name + ".pruned");
    if (status) status = store_->Rename(name, leftovers.back());
  }
  if (status) status = store_->Sync();
  for (const std::string& name : unneeded) {
    if (!status || needed.contains(name)) continue;
    status = store_->Remove(name);
    ++pruned.files;
  }
  if (status) status = store_->Sync();
  for (const std::string& name : leftovers) {
    if (status) status = store_->Remove(name);
  }
  return status.transform([&] { return pruned; });
}

}  // namespace almanac::backup
