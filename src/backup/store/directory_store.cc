// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/store/directory_store.h"

#include <algorithm>
#include <utility>

#include "base/os/real_path.h"

namespace almanac::backup {
namespace {

constexpr std::string_view kDirectoryLockName = "almanac.lock";

bool IsLink(FileSystem& files, const std::string& path) {
  const Result<FileStatus> status = files.Stat(path);
  return status && status->kind == FileKind::kLink;
}

/// Returns a path that opens `directory` even if it is a symbolic link, which FileSystem does not
/// follow by itself.
std::string PathThroughSymlink(FileSystem& files, const std::string& directory) {
  return IsLink(files, directory) ? directory + "/." : directory;
}

Status MakeDirectories(FileSystem& files, const std::string& directory) {
  const std::size_t slash = directory.rfind('/', directory.find_last_not_of('/'));
  const std::string parent =
      slash == std::string::npos ? "." : directory.substr(0, std::max<std::size_t>(slash, 1));
  Status made = files.MakeDirectory(directory);
  if (!made && made.error().code == ErrorCode::kNotFound && parent.size() < directory.size()) {
    made = MakeDirectories(files, parent).and_then([&] { return files.MakeDirectory(directory); });
  }
  // A failure is ignored, because the parent may be unreadable. The later sync of the directory
  // itself must then be enough.
  if (made) static_cast<void>(files.SyncDirectory(PathThroughSymlink(files, parent)));
  return !made && made.error().code == ErrorCode::kExists ? Status() : made;
}

class LocalReader final : public StoreReader {
 public:
  LocalReader(std::unique_ptr<File> file, std::uint64_t size)
      : file_(std::move(file)), size_(size) {}
  Result<std::size_t> Read(std::span<char> out) override { return source_.Read(out); }
  [[nodiscard]] std::uint64_t size() const override { return size_; }

 private:
  const std::unique_ptr<File> file_;
  const std::uint64_t size_;
  tsm::FileSource source_{*file_};
};

class LocalWriter final : public StoreWriter {
 public:
  LocalWriter(FileSystem& files, std::unique_ptr<File> pending, std::string path)
      : files_(files), pending_(std::move(pending)), path_(std::move(path)) {}
  ~LocalWriter() override {
    // If this fails, the next run deletes the file.
    if (!is_committed_) static_cast<void>(files_.RemoveFile(pending_->path()));
  }
  LocalWriter(const LocalWriter&) = delete;
  LocalWriter& operator=(const LocalWriter&) = delete;

  Status Append(std::string_view bytes) override {
    return pending_->WriteAt(std::exchange(size_, size_ + bytes.size()), bytes);
  }
  Status Commit() override {
    Status renamed =
        pending_->Sync().and_then([this] { return files_.Rename(pending_->path(), path_); });
    is_committed_ = renamed.has_value();
    return renamed;
  }

 private:
  FileSystem& files_;
  const std::unique_ptr<File> pending_;
  const std::string path_;
  std::uint64_t size_ = 0;
  bool is_committed_ = false;
};

class LocalJournal final : public JournalWriter {
 public:
  LocalJournal(std::unique_ptr<File> file, std::uint64_t size)
      : file_(std::move(file)), size_(size) {}
  Status Append(std::string_view line) override {
    return file_->WriteAt(std::exchange(size_, size_ + line.size()), line);
  }
  Status Sync() override { return file_->Sync(); }

 private:
  const std::unique_ptr<File> file_;
  std::uint64_t size_;
};

class DirectoryStore final : public Store {
 public:
  DirectoryStore(FileSystem& files, std::string directory)
      : Store(std::move(directory)), files_(files) {}

  [[nodiscard]] bool is_local() const override { return true; }

  Result<StoredFiles> ListFolder(const std::string& folder) override {
    auto entries = files_.List(folder.empty() ? Directory() : PathOf(folder));
    if (!entries) return std::unexpected(entries.error());
    StoredFiles listed;
    listed.reserve(entries->size());
    for (DirectoryEntry& entry : *entries) listed.push_back({std::move(entry.name), entry.kind});
    return listed;
  }

  Result<std::unique_ptr<StoreReader>> Open(const std::string& name) override {
    Result<std::string> path = PathOf(name);
    if (IsLink(files_, *path)) path = FollowLink(*path);
    if (!path) return std::unexpected(path.error());
    Result<std::unique_ptr<File>> file = files_.Open(*path, OpenMode::kRead);
    if (!file) return std::unexpected(file.error());
    const Result<std::uint64_t> size = (*file)->Size();
    if (!size) return std::unexpected(size.error());
    return std::make_unique<LocalReader>(std::move(*file), *size);
  }

  Status Prepare() override { return MakeDirectories(files_, location()); }

  Status Lock() override {
    if (Status made = Prepare(); !made) return made;
    // If the directory was copied as symbolic links, the lock and the journal are still those of
    // the original, and must not be used.
    for (const std::string_view name : {kDirectoryLockName, kJournalName}) {
      if (!IsLink(files_, PathOf(name))) continue;
      if (Status removed = files_.RemoveFile(PathOf(name)); !removed) return removed;
    }
    Result<std::unique_ptr<FileLock>> lock = files_.Lock(PathOf(kDirectoryLockName));
    if (!lock && lock.error().code == ErrorCode::kUnavailable) {
      return Annotate(lock.error(), "another backup uses the directory");
    }
    if (!lock) return std::unexpected(lock.error());
    lock_ = std::move(*lock);
    return {};
  }

  Result<std::unique_ptr<StoreWriter>> Create(const std::string& name,
                                              std::optional<std::uint64_t>) override {
    auto file = files_.Open(PathOf(name + std::string(kPendingEnding)), OpenMode::kCreate);
    if (!file) return std::unexpected(file.error());
    return std::make_unique<LocalWriter>(files_, std::move(*file), PathOf(name));
  }

  Status Write(const std::string& name, std::string_view bytes) override {
    return ReplaceFile(files_, Directory(), name, bytes);
  }

  Result<std::unique_ptr<JournalWriter>> OpenJournal(std::string kept) override {
    auto file = files_.Open(PathOf(kJournalName), OpenMode::kCreate);
    if (!file && file.error().code == ErrorCode::kExists) {
      file = files_.Open(PathOf(kJournalName), OpenMode::kReadWrite);
    }
    if (!file) return std::unexpected(file.error());
    return std::make_unique<LocalJournal>(std::move(*file), kept.size());
  }

  Status Rename(const std::string& from, const std::string& to) override {
    return files_.Rename(PathOf(from), PathOf(to));
  }

  Status Remove(const std::string& name) override {
    Status removed = files_.RemoveFile(PathOf(name));
    return !removed && removed.error().code == ErrorCode::kNotFound ? Status() : removed;
  }

  Status Sync() override { return files_.SyncDirectory(Directory()); }

 private:
  [[nodiscard]] std::string Directory() const { return PathThroughSymlink(files_, location()); }

  FileSystem& files_;
  std::unique_ptr<FileLock> lock_;
};

}  // namespace

std::shared_ptr<Store> OpenDirectory(FileSystem& files, std::string directory) {
  return std::make_shared<DirectoryStore>(files, std::move(directory));
}

}  // namespace almanac::backup
