// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Files in memory that forget what was not synced, fill up, fail on demand and rot.
//
// Layer: testing.
//
// What is kept apart, as a disk and its journal keep it apart:
//   * of a file, what a reader sees now and what survives a power cut, by sectors of 512 bytes;
//   * of a directory, the names as they are now and as they would be found after a cut. Changes of
//     names survive in their order: a prefix of them, never a later one without an earlier one.
// Directories themselves are durable at once.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/file_system.h"
#include "base/random.h"

namespace almanac::testing {

/// What happens at an operation chosen with FailAt.
enum class Fault {
  kPowerCut,  ///< It and everything after it fails, until Reboot().
  kDiskFull,  ///< It fails with kExhausted; a write leaves its first part behind.
  kBroken,    ///< It fails with kInternal, as a bad disk does. A failed sync loses what it was to
              ///< save.
};

/// What becomes of everything that was not synced.
enum class Loss {
  kNothing,  ///< The process ended, the machine goes on: nothing lost, nothing more durable.
  kAll,
  kTorn,  ///< Sectors survive by chance, each for itself; so does a prefix of the changed names.
};

/// Thread-safe. The same seed and the same calls give the same losses.
class FaultyFileSystem final : public FileSystem {
 public:
  explicit FaultyFileSystem(std::uint64_t seed = 1);
  ~FaultyFileSystem() override;

  // FileSystem.
  [[nodiscard]] Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;
  [[nodiscard]] Status Rename(const std::string& from, const std::string& to) override;
  [[nodiscard]] Status RemoveFile(const std::string& path) override;
  [[nodiscard]] Result<std::vector<DirectoryEntry>> List(const std::string& directory) override;
  [[nodiscard]] Status MakeDirectory(const std::string& path) override;
  [[nodiscard]] Status RestrictDirectory(const std::string& path) override;
  [[nodiscard]] Status SyncDirectory(const std::string& path) override;
  [[nodiscard]] Result<FileStatus> Stat(const std::string& path) override;
  [[nodiscard]] Result<std::unique_ptr<FileLock>> Lock(const std::string& path) override;

  // Faults.
  /// Operations so far: every call of this interface and of its files, reads included.
  [[nodiscard]] std::uint64_t operations() const;
  /// Lets `fault` happen once, at operation number `n` (the first ever is 1).
  void FailAt(std::uint64_t n, Fault fault);
  /// Whether a fault asked for has happened.
  [[nodiscard]] bool fault_happened() const;
  /// After each write, every sector of the file that is not durable yet becomes so with this
  /// probability, as a system writes back when it likes. 0 at first.
  void SetWriteBack(double probability);
  /// While full, nothing can grow and nothing new is created; writing inside a file goes on.
  void SetFull(bool full);
  /// The machine starts again (also without a power cut before): open files and locks are dead,
  /// pending faults are forgotten, what was not synced is lost as `loss` says.
  void Reboot(Loss loss);

  // The disk as seen from outside: durable and current content at once. The file must exist.
  [[nodiscard]] std::string Contents(const std::string& path) const;
  void SetContents(const std::string& path, std::string bytes);  ///< Creates it where needed.
  void FlipBit(const std::string& path, std::uint64_t bit);
  /// A symbolic link, a pipe and other things that are in the way.
  void PutObstacle(const std::string& path, FileKind kind);

 private:
  struct Inode;
  struct Directory;
  class OpenFile;
  class HeldLock;
  enum class Kind { kRead, kWrite, kGrow, kSync, kName };
  using NameChange = std::map<std::string, std::shared_ptr<Inode>>;  // Null: removed.

  /// Counts an operation and says how it fails, if it does.
  [[nodiscard]] std::optional<Error> StepLocked(Kind kind, std::string_view operation,
                                                const std::string& path);
  [[nodiscard]] Result<Directory*> DirectoryOfLocked(const std::string& path);
  [[nodiscard]] std::shared_ptr<Inode> FindLocked(const std::string& path);
  /// kPrecondition for links and whatever else is no file.
  [[nodiscard]] Result<std::shared_ptr<Inode>> FindFileLocked(const std::string& path);
  void PutLocked(const std::string& path, const std::shared_ptr<Inode>& inode);
  void WriteBackLocked(Inode& inode);
  void LosePowerLocked(Inode& inode, Loss loss);
  void LosePowerLocked(Directory& directory, Loss loss);

  mutable std::mutex mutex_;
  SeededRandom random_;
  std::map<std::string, Directory> directories_;
  std::set<std::string> locked_;
  std::uint64_t operations_ = 0;
  std::uint64_t boot_ = 0;  ///< Handles of an earlier boot are dead.
  std::uint64_t fail_at_ = 0;
  Fault fault_ = Fault::kBroken;
  bool fault_happened_ = false;
  bool power_is_off_ = false;
  bool full_ = false;
  double write_back_ = 0;
};

}  // namespace almanac::testing
