// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/faulty_file_system.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace almanac::testing {
namespace {

constexpr std::uint64_t kSector = 512;

std::pair<std::string, std::string> SplitPath(const std::string& path) {
  const std::size_t slash = path.rfind('/');
  if (slash == std::string::npos) return {"", path};
  return {path.substr(0, slash), path.substr(slash + 1)};
}

Error MakeError(ErrorCode code, std::string_view operation, const std::string& path,
                std::string_view text) {
  return Error{code, path + ": " + std::string(operation) + ": " + std::string(text)};
}

}  // namespace

struct FaultyFileSystem::Inode {
  FileKind kind = FileKind::kFile;
  std::string current;
  std::string durable;
  std::set<std::uint64_t> dirty;  ///< Sectors whose current bytes are not known to be durable.

  void Write(std::uint64_t offset, std::string_view bytes) {
    if (bytes.empty()) return;
    if (current.size() < offset + bytes.size()) current.resize(offset + bytes.size(), '\0');
    current.replace(offset, bytes.size(), bytes);
    for (std::uint64_t s = offset / kSector; s <= (offset + bytes.size() - 1) / kSector; ++s) {
      dirty.insert(s);
    }
  }
  void SaveSector(std::uint64_t sector) {
    const std::uint64_t begin = sector * kSector;
    const std::uint64_t end =
        std::min<std::uint64_t>({begin + kSector, current.size(), durable.size()});
    if (begin < end) durable.replace(begin, end - begin, current, begin, end - begin);
  }
  void Save() {
    durable.resize(current.size(), '\0');
    for (const std::uint64_t sector : dirty) SaveSector(sector);
    dirty.clear();
  }
};

struct FaultyFileSystem::Directory {
  std::map<std::string, std::shared_ptr<Inode>> current;
  std::map<std::string, std::shared_ptr<Inode>> durable;
  std::vector<NameChange> pending;

  static void Apply(std::map<std::string, std::shared_ptr<Inode>>& names,
                    const NameChange& change) {
    for (const auto& [name, inode] : change) {
      if (inode == nullptr) {
        names.erase(name);
      } else {
        names[name] = inode;
      }
    }
  }
  void Change(NameChange change) {
    Apply(current, change);
    pending.push_back(std::move(change));
  }
  void Save(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) Apply(durable, pending[i]);
    pending.erase(pending.begin(), pending.begin() + static_cast<std::ptrdiff_t>(count));
  }
};

class FaultyFileSystem::OpenFile final : public File {
 public:
  OpenFile(FaultyFileSystem& files, std::string path, std::shared_ptr<Inode> inode, OpenMode mode)
      : files_(files),
        path_(std::move(path)),
        inode_(std::move(inode)),
        mode_(mode),
        boot_(files.boot_) {}

  [[nodiscard]] const std::string& path() const override { return path_; }

  [[nodiscard]] Result<std::size_t> ReadAt(std::uint64_t offset, std::span<char> out) override {
    const std::lock_guard lock(files_.mutex_);
    if (auto error = Step(Kind::kRead, "read")) return std::unexpected(*error);
    if (offset >= inode_->current.size()) return std::size_t{0};
    return inode_->current.copy(out.data(), out.size(), offset);
  }

  [[nodiscard]] Status WriteAt(std::uint64_t offset, std::string_view bytes) override {
    if (mode_ == OpenMode::kBlocks) CheckBlocks(offset, bytes);
    const std::lock_guard lock(files_.mutex_);
    const bool grows = offset + bytes.size() > inode_->current.size();
    const auto error = Step(grows ? Kind::kGrow : Kind::kWrite, "write");
    if (!error) {
      inode_->Write(offset, bytes);
      files_.WriteBackLocked(*inode_);
      return {};
    }
    // What fails on the way has written a part, except on a machine that is dead already.
    const bool happens_now = files_.fault_happened_ && files_.operations_ == files_.fail_at_;
    if (happens_now) inode_->Write(offset, bytes.substr(0, PartOf(bytes.size())));
    files_.WriteBackLocked(*inode_);
    return std::unexpected(*error);
  }

  [[nodiscard]] Status Sync() override {
    const std::lock_guard lock(files_.mutex_);
    if (auto error = Step(Kind::kSync, "fdatasync")) {
      if (error->code == ErrorCode::kUnavailable) return std::unexpected(*error);
      // The kernel drops the pages that it could not write and calls them clean: what is read
      // back looks right, and no later sync makes it durable.
      inode_->dirty.clear();
      return std::unexpected(*error);
    }
    inode_->Save();
    return {};
  }

  [[nodiscard]] Status Reserve(std::uint64_t size) override {
    const std::lock_guard lock(files_.mutex_);
    const bool grows = size > inode_->current.size();
    const auto error = Step(grows ? Kind::kGrow : Kind::kWrite, "reserve");
    return error ? Status(std::unexpected(*error)) : Status{};
  }

  [[nodiscard]] Status WriteZeroes(std::uint64_t begin, std::uint64_t end) override {
    return WriteAt(begin, std::string(end - begin, '\0'));
  }

  [[nodiscard]] Status Truncate(std::uint64_t size) override {
    const std::lock_guard lock(files_.mutex_);
    if (auto error = Step(Kind::kWrite, "truncate")) return std::unexpected(*error);
    inode_->current.resize(size, '\0');
    inode_->dirty.insert(size / kSector);
    return {};
  }

  [[nodiscard]] Result<std::uint64_t> Size() const override {
    const std::lock_guard lock(files_.mutex_);
    if (auto error = Step(Kind::kRead, "stat")) return std::unexpected(*error);
    return std::uint64_t{inode_->current.size()};
  }

 private:
  [[nodiscard]] std::optional<Error> Step(Kind kind, std::string_view operation) const {
    if (boot_ != files_.boot_) {
      return MakeError(ErrorCode::kUnavailable, operation, path_, "opened before a power cut");
    }
    return files_.StepLocked(kind, operation, path_);
  }
  /// What a real disk refuses.
  static void CheckBlocks(std::uint64_t offset, std::string_view bytes) {
    CHECK(offset % kBlockBytes == 0 && bytes.size() % kBlockBytes == 0, "not whole blocks");
    CHECK(reinterpret_cast<std::uintptr_t>(bytes.data()) % kBlockBytes == 0, "not aligned");
  }
  [[nodiscard]] std::size_t PartOf(std::size_t size) const {
    return static_cast<std::size_t>(files_.random_.Below(size + 1));
  }

  FaultyFileSystem& files_;
  std::string path_;
  std::shared_ptr<Inode> inode_;
  OpenMode mode_;
  std::uint64_t boot_;
};

class FaultyFileSystem::HeldLock final : public FileLock {
 public:
  HeldLock(FaultyFileSystem& files, std::string path, std::shared_ptr<Inode> inode)
      : files_(files), path_(std::move(path)), inode_(std::move(inode)), boot_(files.boot_) {}
  ~HeldLock() override {
    const std::lock_guard lock(files_.mutex_);
    if (boot_ == files_.boot_) files_.locked_.erase(path_);
  }
  HeldLock(const HeldLock&) = delete;
  HeldLock& operator=(const HeldLock&) = delete;
  [[nodiscard]] Result<bool> IsReplaced() const override {
    const std::lock_guard lock(files_.mutex_);
    const auto there = files_.FindFileLocked(path_);
    return there && *there != inode_;
  }

 private:
  FaultyFileSystem& files_;
  std::string path_;
  std::shared_ptr<Inode> inode_;
  std::uint64_t boot_;
};

FaultyFileSystem::FaultyFileSystem(std::uint64_t seed) : random_(seed) {
  directories_[""];  // The root: what stands before the first slash.
}
FaultyFileSystem::~FaultyFileSystem() = default;

std::optional<Error> FaultyFileSystem::StepLocked(Kind kind, std::string_view operation,
                                                  const std::string& path) {
  ++operations_;
  if (power_is_off_) return MakeError(ErrorCode::kUnavailable, operation, path, "no power");
  if (operations_ == fail_at_) {
    fault_happened_ = true;
    switch (fault_) {
      case Fault::kPowerCut:
        power_is_off_ = true;
        return MakeError(ErrorCode::kUnavailable, operation, path, "no power");
      case Fault::kDiskFull:
        return MakeError(ErrorCode::kExhausted, operation, path, "no space left on device");
      case Fault::kBroken:
        return MakeError(ErrorCode::kInternal, operation, path, "input/output error");
    }
  }
  if (full_ && kind == Kind::kGrow) {
    return MakeError(ErrorCode::kExhausted, operation, path, "no space left on device");
  }
  return std::nullopt;
}

Result<FaultyFileSystem::Directory*> FaultyFileSystem::DirectoryOfLocked(const std::string& path) {
  const auto found = directories_.find(SplitPath(path).first);
  if (found != directories_.end()) return &found->second;
  return Fail(ErrorCode::kNotFound, path + ": no such directory");
}

std::shared_ptr<FaultyFileSystem::Inode> FaultyFileSystem::FindLocked(const std::string& path) {
  const auto directory = DirectoryOfLocked(path);
  if (!directory) return nullptr;
  const auto found = (*directory)->current.find(SplitPath(path).second);
  return found == (*directory)->current.end() ? nullptr : found->second;
}

Result<std::shared_ptr<FaultyFileSystem::Inode>> FaultyFileSystem::FindFileLocked(
    const std::string& path) {
  auto inode = FindLocked(path);
  if (inode == nullptr) return Fail(ErrorCode::kNotFound, path + ": open: no such file");
  if (inode->kind == FileKind::kFile) return inode;
  return Fail(ErrorCode::kPrecondition,
              path + ": open: " +
                  (inode->kind == FileKind::kLink ? "it is a symbolic link" : "it is not a file"));
}

Result<std::unique_ptr<File>> FaultyFileSystem::Open(const std::string& path, OpenMode mode) {
  const std::lock_guard lock(mutex_);
  const Kind kind = mode == OpenMode::kCreate ? Kind::kGrow : Kind::kRead;
  if (auto error = StepLocked(kind, "open", path)) return std::unexpected(*error);
  if (mode == OpenMode::kCreate) {
    auto directory = DirectoryOfLocked(path);
    if (!directory) return std::unexpected(directory.error());
    if (FindLocked(path) != nullptr) {
      return Fail(ErrorCode::kExists, path + ": open: it exists");
    }
    (*directory)->Change({{SplitPath(path).second, std::make_shared<Inode>()}});
  }
  auto inode = FindFileLocked(path);
  if (!inode) return std::unexpected(inode.error());
  return std::make_unique<OpenFile>(*this, path, *inode, mode);
}

Status FaultyFileSystem::Rename(const std::string& from, const std::string& to) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kName, "rename", from)) return std::unexpected(*error);
  CHECK(SplitPath(from).first == SplitPath(to).first, "renames stay inside a directory");
  auto inode = FindLocked(from);
  if (inode == nullptr) return Fail(ErrorCode::kNotFound, from + ": rename: no such file");
  (*DirectoryOfLocked(from))
      ->Change({{SplitPath(from).second, nullptr}, {SplitPath(to).second, inode}});
  return {};
}

Status FaultyFileSystem::RemoveFile(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kName, "remove", path)) return std::unexpected(*error);
  const auto inode = FindLocked(path);
  if (inode == nullptr) return Fail(ErrorCode::kNotFound, path + ": remove: no such file");
  if (inode->kind == FileKind::kDirectory) {
    return Fail(ErrorCode::kPrecondition, path + ": remove: is a directory");
  }
  (*DirectoryOfLocked(path))->Change({{SplitPath(path).second, nullptr}});
  return {};
}

Result<std::vector<DirectoryEntry>> FaultyFileSystem::List(const std::string& directory) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kRead, "list", directory)) return std::unexpected(*error);
  const auto found = directories_.find(directory);
  if (found == directories_.end()) {
    return Fail(ErrorCode::kNotFound, directory + ": list: no such directory");
  }
  std::vector<DirectoryEntry> out;
  for (const auto& [name, inode] : found->second.current) out.push_back({name, inode->kind});
  for (const auto& [path, inside] : directories_) {
    const auto [parent, name] = SplitPath(path);
    if (!path.empty() && parent == directory) out.push_back({name, FileKind::kDirectory});
  }
  std::ranges::sort(out, {}, &DirectoryEntry::name);
  return out;
}

Status FaultyFileSystem::MakeDirectory(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kGrow, "mkdir", path)) return std::unexpected(*error);
  if (directories_.contains(path) || FindLocked(path) != nullptr) {
    return Fail(ErrorCode::kExists, path + ": mkdir: it exists");
  }
  directories_[path];
  return {};
}

Status FaultyFileSystem::RestrictDirectory(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kName, "chmod", path)) return std::unexpected(*error);
  return {};
}

Status FaultyFileSystem::SyncDirectory(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kSync, "fsync", path)) return std::unexpected(*error);
  const auto found = directories_.find(path == "/" ? "" : path);
  if (found == directories_.end()) return Fail(ErrorCode::kNotFound, path + ": no such directory");
  found->second.Save(found->second.pending.size());
  return {};
}

Result<FileStatus> FaultyFileSystem::Stat(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kRead, "stat", path)) return std::unexpected(*error);
  if (const auto inode = FindLocked(path)) {
    return FileStatus{inode->kind, inode->current.size(), 0600, true};
  }
  if (directories_.contains(path)) return FileStatus{FileKind::kDirectory, 0, 0700, true};
  return FileStatus{};
}

Result<std::unique_ptr<FileLock>> FaultyFileSystem::Lock(const std::string& path) {
  const std::lock_guard lock(mutex_);
  if (auto error = StepLocked(Kind::kName, "lock", path)) return std::unexpected(*error);
  auto directory = DirectoryOfLocked(path);
  if (!directory) return std::unexpected(directory.error());
  if (FindLocked(path) == nullptr) {
    (*directory)->Change({{SplitPath(path).second, std::make_shared<Inode>()}});
  }
  auto inode = FindFileLocked(path);
  if (!inode) return std::unexpected(inode.error());
  if (!locked_.insert(path).second) {
    return Fail(ErrorCode::kUnavailable, path + " is locked by process 1");
  }
  return std::make_unique<HeldLock>(*this, path, std::move(*inode));
}

std::uint64_t FaultyFileSystem::operations() const {
  const std::lock_guard lock(mutex_);
  return operations_;
}

void FaultyFileSystem::FailAt(std::uint64_t n, Fault fault) {
  const std::lock_guard lock(mutex_);
  fail_at_ = n;
  fault_ = fault;
  fault_happened_ = false;
}

bool FaultyFileSystem::fault_happened() const {
  const std::lock_guard lock(mutex_);
  return fault_happened_;
}

void FaultyFileSystem::SetWriteBack(double probability) {
  const std::lock_guard lock(mutex_);
  write_back_ = probability;
}

void FaultyFileSystem::WriteBackLocked(Inode& inode) {
  if (write_back_ <= 0 || power_is_off_) return;
  for (auto it = inode.dirty.begin(); it != inode.dirty.end();) {
    if (!random_.Chance(write_back_)) {
      ++it;
      continue;
    }
    const std::uint64_t end = std::min<std::uint64_t>((*it + 1) * kSector, inode.current.size());
    if (inode.durable.size() < end) inode.durable.resize(end, '\0');
    inode.SaveSector(*it);
    it = inode.dirty.erase(it);
  }
}

void FaultyFileSystem::SetFull(bool full) {
  const std::lock_guard lock(mutex_);
  full_ = full;
}

void FaultyFileSystem::LosePowerLocked(Inode& inode, Loss loss) {
  if (loss == Loss::kTorn) {
    if (random_.Chance(0.5)) inode.durable.resize(inode.current.size(), '\0');
    for (const std::uint64_t sector : inode.dirty) {
      if (random_.Chance(0.5)) inode.SaveSector(sector);
    }
  }
  inode.dirty.clear();
  inode.current = inode.durable;
}

void FaultyFileSystem::LosePowerLocked(Directory& directory, Loss loss) {
  directory.Save(loss == Loss::kTorn
                     ? static_cast<std::size_t>(random_.Below(directory.pending.size() + 1))
                     : 0);
  directory.pending.clear();
  directory.current = directory.durable;
  for (auto& [name, inode] : directory.current) LosePowerLocked(*inode, loss);
}

void FaultyFileSystem::Reboot(Loss loss) {
  const std::lock_guard lock(mutex_);
  if (loss != Loss::kNothing) {
    for (auto& [path, directory] : directories_) LosePowerLocked(directory, loss);
  }
  ++boot_;
  locked_.clear();
  power_is_off_ = false;
  fail_at_ = 0;
  fault_happened_ = false;
}

std::string FaultyFileSystem::Contents(const std::string& path) const {
  const std::lock_guard lock(mutex_);
  const auto [directory, name] = SplitPath(path);
  const auto inode = directories_.at(directory).current.at(name);
  return inode->current;
}

void FaultyFileSystem::SetContents(const std::string& path, std::string bytes) {
  const std::lock_guard lock(mutex_);
  auto inode = FindLocked(path);
  if (inode == nullptr) {
    inode = std::make_shared<Inode>();
    PutLocked(path, inode);
  }
  inode->current = bytes;
  inode->durable = std::move(bytes);
  inode->dirty.clear();
}

void FaultyFileSystem::FlipBit(const std::string& path, std::uint64_t bit) {
  const std::lock_guard lock(mutex_);
  const auto inode = FindLocked(path);
  CHECK(inode != nullptr, path);
  for (std::string* bytes : {&inode->current, &inode->durable}) {
    char& byte = bytes->at(bit / 8);
    byte = static_cast<char>(static_cast<unsigned char>(byte) ^ (1U << (bit % 8)));
  }
}

void FaultyFileSystem::PutObstacle(const std::string& path, FileKind kind) {
  const std::lock_guard lock(mutex_);
  auto inode = std::make_shared<Inode>();
  inode->kind = kind;
  PutLocked(path, inode);
}

void FaultyFileSystem::PutLocked(const std::string& path, const std::shared_ptr<Inode>& inode) {
  const auto [directory, name] = SplitPath(path);
  directories_[directory].current[name] = inode;
  directories_[directory].durable[name] = inode;
}

}  // namespace almanac::testing
