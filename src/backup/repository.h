// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A store that one run has locked and changes: its journal, commits and pruning.
//
// Layer: backup. A finished file never changes, and a backup exists once its manifest does. The
// journal lists the archives of runs that have not got that far, so that the next run reuses them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backup/manifest.h"
#include "backup/shard_writer.h"
#include "backup/store/store.h"
#include "base/clock.h"
#include "base/error.h"
#include "datanode/witness.h"

namespace almanac::backup {

/// Lists the store. A location that does not exist yet has no files.
[[nodiscard]] Result<StoredFiles> ListIfExists(Store& store);

// In the next three functions, `files` is the listing of `store`.

/// The first time from `now` on that names no `.meta` file: "20261224T081400Z".
[[nodiscard]] Result<std::string> FreeStamp(const StoredFiles& files, const Store& store,
                                            WallTime now);

/// The newest backup, if any. kPrecondition unless it is Almanac's, of that cluster and of that
/// selection.
[[nodiscard]] Result<std::optional<Manifest>> ReadPrevious(const StoredFiles& files, Store& store,
                                                           std::uint64_t cluster_id,
                                                           const Selection& selection);

/// Adds those archives of the manifest whose files exist and have their recorded sizes. An archive
/// in cold storage loses its `copies`, so that its shard is copied again. It is still added,
/// because it shows that the shard had points, and may be their last copy.
[[nodiscard]] Status AddPresentArchives(const StoredFiles& files, Store& store,
                                        const Manifest& manifest,
                                        std::map<ShardId, ArchiveEntry>* archives);

struct Pruned {
  std::vector<std::string> manifests;
  std::uint64_t files = 0;        ///< Besides the manifests.
  ShardsByBackup earlier_points;  ///< The backups that were kept for the points of lost shards.
};

/// WriteArchive is thread-safe; the other calls are thread-compatible.
class Repository {
 public:
  /// Creates the location if necessary. kUnavailable if another run holds it.
  [[nodiscard]] static Result<std::unique_ptr<Repository>> Lock(std::shared_ptr<Store> store);

  [[nodiscard]] Store& store() const { return *store_; }

  /// Starts a backup: checks the store as ReadPrevious does, cleans up after interrupted runs,
  /// and writes the `.meta` file, which wraps `metadata_bytes` of metadata.
  [[nodiscard]] Status Begin(std::uint64_t cluster_id, const Selection& selection,
                             std::string_view meta_file, std::uint64_t metadata_bytes,
                             WallTime now);
  /// Gives the backup newer metadata, before Commit.
  [[nodiscard]] Status ReplaceMeta(std::string_view meta_file, std::uint64_t metadata_bytes);
  /// The archives of the newest backup, and those of interrupted runs, that are present.
  [[nodiscard]] const std::map<ShardId, ArchiveEntry>& previous() const { return previous_; }
  [[nodiscard]] const std::map<ShardId, ArchiveEntry>& resumed() const { return resumed_; }
  /// The names of the finished backups at Begin, oldest first, and the newest without its `files`.
  [[nodiscard]] const std::vector<std::string>& backups() const { return backups_; }
  [[nodiscard]] const Manifest& previous_head() const { return previous_head_; }

  /// Makes the archive that `fill` writes durable, and completes `*entry`. `fill` returns the
  /// weakest confirmation of its streams, which must not be a contradiction. An archive that is not
  /// confirmed, is uncompared, or has set values aside, loses its `copies`, so that no later backup
  /// reuses it.
  [[nodiscard]] Status WriteArchive(
      ArchiveEntry* entry,
      const std::function<Result<datanode::StreamConfirmation>(ShardWriter&)>& fill);
  /// Adds to `*manifest` what Begin was given, and writes it.
  [[nodiscard]] Status Commit(Manifest* manifest);

  /// Keeps the newest `count` backups, at least one, and the newest without doubts that cannot have
  /// missed a loss. If those have no confirmed archive of a shard, it also keeps the newest with
  /// one. It keeps those that the newest names in `earlier_points`. Deletes nothing if a manifest
  /// is unreadable or is not Almanac's, or if an archive that replaces a pruned one is damaged.
  [[nodiscard]] Result<Pruned> Prune(std::size_t count);

 private:
  explicit Repository(std::shared_ptr<Store> store) : store_(std::move(store)) {}

  /// Reads `records_`, and returns the journal's whole lines.
  [[nodiscard]] Result<std::string> ReadJournal();
  [[nodiscard]] Status AppendToJournal(const Manifest& record);
  /// Deletes the files of the journal's runs, except `needed`.
  [[nodiscard]] Status SweepJournal(const std::set<std::string>& needed);
  /// If `newest` was written by a run in the journal, deletes the journal and its unneeded files.
  /// If it was written by a later run, deletes only the journal.
  [[nodiscard]] Status CloseJournal(const Manifest& newest);

  const std::shared_ptr<Store> store_;
  Manifest head_;  ///< This run's manifest, without files.
  std::string stamp_;
  std::vector<std::string> backups_;
  Manifest previous_head_;
  std::map<ShardId, ArchiveEntry> previous_;
  std::map<ShardId, ArchiveEntry> resumed_;
  /// Each line of the journal is a manifest with one archive, or with none at the start of a run.
  std::vector<Manifest> records_;
  std::mutex mutex_;
  std::unique_ptr<JournalWriter> journal_;  ///< Guarded by mutex_.
  std::map<ShardId, unsigned> written_;     ///< The archives of this run. Guarded by mutex_.
};

}  // namespace almanac::backup
