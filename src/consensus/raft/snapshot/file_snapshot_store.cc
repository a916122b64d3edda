// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/snapshot/file_snapshot_store.h"

#include <algorithm>
#include <mutex>
#include <set>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limits.h"
#include "base/planted.h"
#include "consensus/raft/snapshot/snapshot_file_reader.h"
#include "consensus/raft/snapshot/snapshot_format.h"
#include "consensus/state_files.h"

namespace almanac::consensus::raft {
namespace {

/// The positions in `directory`, ascending.
Result<std::vector<SnapshotPosition>> ListSnapshots(FileSystem& files,
                                                    const std::string& directory) {
  const auto listed = files.List(directory);
  if (!listed) return std::unexpected(listed.error());
  std::vector<SnapshotPosition> out;
  for (const DirectoryEntry& entry : *listed) {
    if (const auto position = ParseSnapshotName(entry.name)) out.push_back(*position);
  }
  std::ranges::sort(out);
  return out;
}

}  // namespace

/// What store and writers share.
struct FileSnapshotStore::Shared {
  Shared(FileSystem& borrowed, std::string where) : files(borrowed), directory(std::move(where)) {}

  FileSystem& files;
  const std::string directory;
  mutable std::mutex mutex;
  // Guarded by mutex.
  std::optional<SnapshotMeta> newest;
  std::uint64_t newest_bytes = 0;
  std::set<std::string> temporaries;  ///< Of living writers.
  std::uint64_t attempts = 0;

  [[nodiscard]] std::string PathOf(SnapshotPosition position) const {
    return JoinPath(directory, SnapshotName(position));
  }
  void Publish(const SnapshotMeta& meta, std::uint64_t bytes) {
    const std::lock_guard lock(mutex);
    if (newest && newest->index > meta.index) return;
    newest = meta;
    newest_bytes = bytes;
  }
};

class FileSnapshotStore::Writer final : public SnapshotWriter {
 public:
  Writer(std::shared_ptr<Shared> shared, SnapshotMeta meta, std::string temporary,
         std::unique_ptr<File> file)
      : shared_(std::move(shared)),
        meta_(std::move(meta)),
        temporary_(std::move(temporary)),
        file_(std::move(file)) {}
  Writer(const Writer&) = delete;
  Writer& operator=(const Writer&) = delete;

  ~Writer() override {
    file_.reset();
    if (!is_finished_) {
      static_cast<void>(shared_->files.RemoveFile(JoinPath(shared_->directory, temporary_)));
    }
    const std::lock_guard lock(shared_->mutex);
    shared_->temporaries.erase(temporary_);
  }

  [[nodiscard]] Status Begin() {
    const std::string header = EncodeSnapshotHeader(meta_);
    seed_ = SnapshotSeed(header);
    return Put(header);
  }

  [[nodiscard]] Status Append(std::string_view bytes) override {
    CHECK(!is_finished_);
    while (!bytes.empty()) {
      const std::string_view part = bytes.substr(0, limits::kSnapshotChunkBytes - chunk_.size());
      chunk_ += part;
      bytes.remove_prefix(part.size());
      if (chunk_.size() == limits::kSnapshotChunkBytes) {
        if (auto written = PutChunk(); !written) return written;
      }
    }
    return {};
  }

  [[nodiscard]] Status Finish() override {
    CHECK(!is_finished_);
    Status status = chunk_.empty() ? Status{} : PutChunk();
    if (status) status = Put(EncodeSnapshotTrailer(state_bytes_, seed_));
    if (status && !PLANTED(SnapshotNotSynced)) status = file_->Sync();
    const std::string path = shared_->PathOf({meta_.index, meta_.term});
    if (status) {
      status = shared_->files.Rename(JoinPath(shared_->directory, temporary_), path);
    }
    if (!status) return status;
    is_finished_ = true;
    if (auto synced = shared_->files.SyncDirectory(shared_->directory); !synced) return synced;
    shared_->Publish(meta_, state_bytes_);
    return {};
  }

 private:
  [[nodiscard]] Status PutChunk() {
    if (auto written = Put(EncodeChunkHeader(chunk_, number_++, seed_)); !written) return written;
    if (auto written = Put(chunk_); !written) return written;
    state_bytes_ += chunk_.size();
    chunk_.clear();
    return {};
  }
  [[nodiscard]] Status Put(std::string_view bytes) {
    if (has_failed_) return Fail(ErrorCode::kInternal, file_->path() + ": an earlier write failed");
    const Status written = file_->WriteAt(offset_, bytes);
    has_failed_ = !written;
    offset_ += bytes.size();
    return written;
  }

  std::shared_ptr<Shared> shared_;
  const SnapshotMeta meta_;
  const std::string temporary_;
  std::unique_ptr<File> file_;
  std::uint32_t seed_ = 0;
  std::uint64_t offset_ = 0;
  std::uint64_t number_ = 0;
  std::uint64_t state_bytes_ = 0;
  std::string chunk_;
  bool has_failed_ = false;
  bool is_finished_ = false;
};

FileSnapshotStore::FileSnapshotStore(std::shared_ptr<Shared> shared) : shared_(std::move(shared)) {}

Result<std::unique_ptr<FileSnapshotStore>> FileSnapshotStore::Load(FileSystem& files,
                                                                   std::string directory) {
  std::unique_ptr<FileSnapshotStore> store(
      new FileSnapshotStore(std::make_shared<Shared>(files, std::move(directory))));
  Shared& shared = *store->shared_;
  const auto positions = ListSnapshots(files, shared.directory);
  if (!positions) return std::unexpected(positions.error());
  if (!positions->empty()) {
    const SnapshotPosition newest = positions->back();
    auto reader = store->Open(newest.index, newest.term);
    if (!reader) return std::unexpected(reader.error());
    auto chunk = (*reader)->Next();
    while (chunk && !chunk->empty()) chunk = (*reader)->Next();
    if (!chunk) return std::unexpected(chunk.error());
    // A snapshot whose name is not durable yet must not be answered for.
    if (auto synced = files.SyncDirectory(shared.directory); !synced) {
      return std::unexpected(synced.error());
    }
    shared.Publish((*reader)->meta(), (*reader)->size());
  }
  store->Prune(positions->size());  // Temporaries only.
  return store;
}

std::optional<SnapshotMeta> FileSnapshotStore::newest() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->newest;
}

std::uint64_t FileSnapshotStore::newest_bytes() const {
  const std::lock_guard lock(shared_->mutex);
  return shared_->newest_bytes;
}

Result<std::unique_ptr<SnapshotWriter>> FileSnapshotStore::Create(const SnapshotMeta& meta) {
  std::string temporary;
  {
    const std::lock_guard lock(shared_->mutex);
    temporary = SnapshotTemporaryName({meta.index, meta.term}, ++shared_->attempts);
    shared_->temporaries.insert(temporary);
  }
  const std::string path = JoinPath(shared_->directory, temporary);
  auto file = shared_->files.Open(path, OpenMode::kCreate);
  if (!file) {
    const std::lock_guard lock(shared_->mutex);
    shared_->temporaries.erase(temporary);
    return std::unexpected(file.error());
  }
  auto writer = std::make_unique<Writer>(shared_, meta, temporary, std::move(*file));
  if (auto begun = writer->Begin(); !begun) return std::unexpected(begun.error());
  return writer;
}

Result<std::unique_ptr<SnapshotReader>> FileSnapshotStore::Open(LogIndex index, Term term) {
  const std::string path = shared_->PathOf({index, term});
  auto reader = SnapshotFileReader::Open(shared_->files, path);
  if (!reader) return std::unexpected(reader.error());
  const SnapshotMeta& meta = (*reader)->meta();
  if (meta.index != index || meta.term != term) {
    return Fail(ErrorCode::kCorrupt,
                path + ": it is the snapshot of another entry; " + std::string(kRejoinAdvice));
  }
  return std::move(*reader);
}

void FileSnapshotStore::Prune(std::size_t keep) {
  const auto listed = shared_->files.List(shared_->directory);
  if (!listed) return;  // The next call, or the next start, does it.
  std::vector<SnapshotPosition> positions;
  std::vector<std::string> names;
  {
    const std::lock_guard lock(shared_->mutex);
    for (const DirectoryEntry& entry : *listed) {
      if (const auto position = ParseSnapshotName(entry.name)) positions.push_back(*position);
      if (IsSnapshotTemporary(entry.name) && !shared_->temporaries.contains(entry.name)) {
        names.push_back(entry.name);
      }
    }
  }
  std::ranges::sort(positions);
  for (std::size_t i = 0; i + keep < positions.size(); ++i) {
    names.push_back(SnapshotName(positions[i]));
  }
  for (const std::string& name : names) {
    static_cast<void>(shared_->files.RemoveFile(JoinPath(shared_->directory, name)));
  }
}

}  // namespace almanac::consensus::raft
