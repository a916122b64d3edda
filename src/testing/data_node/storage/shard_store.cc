// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/storage/shard_store.h"

#include <algorithm>
#include <set>

#include "base/log.h"
#include "base/numbers.h"
#include "testing/data_node/storage/plain_files.h"

namespace almanac::testing {
namespace {

constexpr std::chrono::milliseconds kCompactionInterval{500};
/// A real node needs up to 10 s: its idle check must have begun to wait for the shard.
constexpr std::chrono::seconds kUploadAgeThatLocks{1};
constexpr std::size_t kSeriesRemovedAtOnce = 200;
constexpr std::chrono::milliseconds kSeriesRemovalTime{100};

}  // namespace

void ShardStore::Open() {
  const auto folders = [&](const std::string& path) {
    return NamesIn(files_, settings_.data_directory + path, FileKind::kDirectory);
  };
  // With inmem, a shard writes its list of fields when it opens.
  const bool lacks_space =
      !settings_.has_persistent_index && IsFile(files_, JoinPath(settings_.data_directory, "full"));
  for (const std::string& database : folders("")) {
    for (const std::string& policy : folders("/" + database)) {
      for (const std::string& id : folders(JoinPath("/" + database, policy))) {
        const ShardPlace place{ShardId(ParseUnsigned(id).value_or(0)), database, policy};
        const bool is_shard = IsFile(files_, JoinPath(DirectoryOf(place), StoredShard::kLogFile));
        if (is_shard && lacks_space) unopened_.insert(place.id);
        if (is_shard && !IsDamaged(place)) Load(place);
      }
    }
  }
  if (TakeUnreadMark()) {
    for (auto& [id, shard] : shards_) shard.MissFiles();
  }
  Compact();
}

bool ShardStore::TakeUnreadMark() {
  return files_.RemoveFile(JoinPath(settings_.data_directory, "unread-directory")).has_value();
}

std::string ShardStore::DirectoryOf(const ShardPlace& place) const {
  return JoinPath(settings_.data_directory, place.Path());
}

bool ShardStore::IsDamaged(const ShardPlace& place) const {
  return unopened_.contains(place.id) ||
         IsFile(files_, JoinPath(DirectoryOf(place), "index/0/MANIFEST"));
}

void ShardStore::Load(const ShardPlace& place) {
  if (const std::string& wal = settings_.wal_directory; !wal.empty()) {
    const std::string database = JoinPath(wal, place.database);
    for (const std::string& folder :
         {wal, database, JoinPath(database, place.policy), JoinPath(wal, place.Path())}) {
      if (!MakeWhereMissing(files_, folder)) break;
    }
  }
  shards_.try_emplace(place.id, place, settings_, files_, effects_.clock());
}

void ShardStore::When(std::function<bool()> is_ready, Task task) {
  if (is_ready()) return task();
  waiting_.emplace_back(std::move(is_ready), std::move(task));
}

void ShardStore::WhenUnlocked(Task task) {
  When([this] { return !is_locked_; }, std::move(task));
}

void ShardStore::WhenIdle(Task task) {
  When([this] { return uploads_.empty(); }, std::move(task));
}

void ShardStore::WithShard(ShardId id, ShardTask task) {
  When([this, id] { return !is_locked_ && !uploads_.contains(id); },
       [this, id, task = std::move(task)] {
         const auto found = shards_.find(id);
         task(found == shards_.end() ? nullptr : &found->second);
       });
}

void ShardStore::WhenChangeable(ShardId id, Task task) {
  const Instant now = effects_.clock().Now();
  is_locked_ = is_locked_ || std::ranges::any_of(uploads_, [now](const auto& upload) {
                 return now - upload.second >= kUploadAgeThatLocks;
               });
  WithShard(id, [task = std::move(task)](StoredShard*) { task(); });
}

Status ShardStore::MakeShard(const ShardPlace& place) {
  if (shards_.contains(place.id)) return {};
  if (IsDamaged(place)) return Fail(ErrorCode::kCorrupt, "opening shard previously failed");
  const std::string database = JoinPath(settings_.data_directory, place.database);
  for (const std::string& folder :
       {database, JoinPath(database, place.policy), DirectoryOf(place)}) {
    if (Status made = MakeWhereMissing(files_, folder); !made) return made;
  }
  return AppendToFile(files_, JoinPath(DirectoryOf(place), StoredShard::kLogFile), "")
      .transform([&] { Load(place); });
}

void ShardStore::Create(const ShardPlace& place, Done done) {
  WhenChangeable(place.id, [this, place, done = std::move(done)] {
    const Status made = MakeShard(place);
    if (made) return done({});
    done(Fail(made.error().code,
              "create shard " + std::to_string(place.id.value()) + ": " + made.error().message));
  });
}

void ShardStore::Write(const ShardPlace& place, std::vector<Point> points, Done done) {
  WithShard(place.id,
            [this, place, points = std::move(points), done = std::move(done)](StoredShard* shard) {
              if (shard == nullptr) {
                if (place.database.empty() || place.policy.empty()) return done({});
                return Create(place, [this, place, points, done](const Status& made) {
                  if (made) return Write(place, points, done);
                  done(made);
                });
              }
              const Status written = shard->Write(points);
              if (written) return done({});
              done(Fail(written.error().code, "write shard " + std::to_string(place.id.value()) +
                                                  ": " + written.error().message));
            });
}

void ShardStore::BeginUpload(ShardId id, Done done) {
  WithShard(id, [this, id, done = std::move(done)](const StoredShard* shard) {
    if (shard == nullptr) return done(Fail(ErrorCode::kNotFound, "shard not found"));
    uploads_[id] = effects_.clock().Now();
    done({});
  });
}

bool ShardStore::TakesUpload(ShardId id, std::size_t bytes) {
  if (overflowed_ != ShardId() || IsFile(files_, JoinPath(settings_.data_directory, "full"))) {
    return false;
  }
  const auto size = ParseUnsigned(ContentOf(files_, JoinPath(settings_.data_directory, "size")));
  if (!size) return true;
  std::uint64_t needed = bytes;
  for (const auto& entry : shards_) needed += entry.second.Size();
  if (needed > *size) overflowed_ = id;
  return needed <= *size;
}

Status ShardStore::EndUpload(ShardId id, std::string_view tar) {
  const auto shard = shards_.find(id);
  Status restored = shard == shards_.end() ? Status() : shard->second.Restore(tar);
  if (restored && shard != shards_.end() && TakeUnreadMark()) shard->second.MissFiles();
  uploads_.erase(id);
  if (uploads_.empty()) is_locked_ = false;
  for (auto& [is_ready, task] : std::exchange(waiting_, {})) {
    When(std::move(is_ready), std::move(task));
  }
  return restored;
}

void ShardStore::Remove(ShardId id, Done done, bool with_its_policy) {
  if (!shards_.contains(id)) return done(Fail(ErrorCode::kNotFound, "shard not found"));
  const bool is_disabled = !with_its_policy && uploads_.contains(id);
  WhenChangeable(id, [this, id, is_disabled, done = std::move(done)] {
    if (!is_disabled) return RemoveNow(id, done);
    shards_.erase(id);  // Its files stay.
    done(Fail(ErrorCode::kPrecondition, "shard is disabled"));
  });
}

void ShardStore::RemoveNow(ShardId id, const Done& done) {
  const auto removed = shards_.extract(id);
  if (removed.empty()) return done({});
  if (overflowed_ == id) overflowed_ = ShardId();
  const std::string database = removed.mapped().place().database;
  std::set<std::string> doomed = removed.mapped().index().series();
  RemoveFilesIn(files_, DirectoryOf(removed.mapped().place()));
  for (const auto& entry : shards_) {
    if (entry.second.place().database != database) continue;
    const std::set<std::string>& used = entry.second.index().series();
    std::erase_if(doomed, [&](const std::string& series) { return used.contains(series); });
  }
  if (doomed.size() < kSeriesRemovedAtOnce) return done({});
  const auto rounds = static_cast<int>(doomed.size() / kSeriesRemovedAtOnce);
  effects_.RunAfter(rounds * kSeriesRemovalTime, [this, database, doomed, done] {
    Status saved;
    for (auto& [other, shard] : shards_) {
      if (shard.place().database != database) continue;
      shard.index().Hide(doomed);
      if (saved) saved = shard.index().Save();
    }
    done(saved);
  });
}

void ShardStore::Wipe() {
  shards_.clear();
  RemoveFilesIn(files_, settings_.data_directory);
}

void ShardStore::Compact() {
  effects_.RunAfter(kCompactionInterval, [this] { Compact(); });
  for (auto& [id, shard] : shards_) {
    if (const Status done = uploads_.contains(id) ? Status() : shard.Compact(); !done) {
      log::Warn("compaction failed", {{"error", done.error().message}});
    }
  }
}

}  // namespace almanac::testing
