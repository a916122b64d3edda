// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The place that holds the files of backups: a directory, or a prefix in a bucket.
//
// Layer: backup. Every error names its file. kNotFound means that the file is absent. kUnavailable
// means that the store itself has failed, and says nothing about the file.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/error.h"
#include "base/os/file_system.h"
#include "tsm/stream.h"

namespace almanac::backup {

/// A store may add this to the name of a file until the file is committed.
inline constexpr std::string_view kPendingEnding = ".pending";
inline constexpr std::string_view kJournalName = "almanac.journal";

struct StoredFile {
  std::string name;
  FileKind kind = FileKind::kFile;
  std::optional<std::uint64_t> size = {};  ///< Set if the store's listings include sizes.
  std::string storage_class = {};          ///< Only in a bucket.
};
/// Sorted by name.
using StoredFiles = std::vector<StoredFile>;
/// Null if `files` has no such name.
[[nodiscard]] const StoredFile* FindStoredFile(const StoredFiles& files, std::string_view name);

/// Reads a file from its start. Thread-compatible.
class StoreReader : public tsm::Source {
 public:
  [[nodiscard]] virtual std::uint64_t size() const = 0;
};

/// Writes a file, which appears only when it is committed. The destructor discards a file that was
/// not committed. Thread-compatible.
class StoreWriter {
 public:
  virtual ~StoreWriter() = default;
  [[nodiscard]] virtual Status Append(std::string_view bytes) = 0;
  /// The file is durable after this call and the next Store::Sync().
  [[nodiscard]] virtual Status Commit() = 0;
};

/// Appends to the journal. A crash can lose all or part of what was appended after the last Sync().
/// Thread-compatible.
class JournalWriter {
 public:
  virtual ~JournalWriter() = default;
  [[nodiscard]] virtual Status Append(std::string_view line) = 0;
  [[nodiscard]] virtual Status Sync() = 0;
};

/// Readers and writers must not outlive their store. Lock() is thread-compatible, and the other
/// calls are thread-safe.
class Store {
 public:
  explicit Store(std::string location) : location_(std::move(location)) {}
  virtual ~Store() = default;

  /// The directory or URL, as the user gave it.
  [[nodiscard]] const std::string& location() const { return location_; }
  [[nodiscard]] std::string PathOf(std::string_view name) const {
    return JoinPath(location_, name);
  }
  /// Whether location() is a directory on this machine.
  [[nodiscard]] virtual bool is_local() const = 0;

  /// kNotFound if the location does not exist.
  [[nodiscard]] Result<StoredFiles> List() { return ListFolder(""); }
  [[nodiscard]] virtual Result<StoredFiles> ListFolder(const std::string& folder) = 0;
  /// Opens a file for reading. It follows a symbolic link.
  [[nodiscard]] virtual Result<std::unique_ptr<StoreReader>> Open(const std::string& name) = 0;
  /// Returns the whole file, or kCorrupt if it has more than `bytes_max` bytes.
  [[nodiscard]] Result<std::string> Read(const std::string& name, std::uint64_t bytes_max);
  /// Whether a file of List() has moved to cold storage, so that a restore cannot count on it.
  [[nodiscard]] virtual Result<bool> IsCold(const StoredFile&) { return false; }

  /// Creates the location if necessary. It never creates a bucket.
  [[nodiscard]] virtual Status Prepare() = 0;
  /// Calls Prepare(), and locks the location until this object is destroyed. Fails with
  /// kUnavailable if another process holds the lock. If the lock is lost, all later changes fail.
  [[nodiscard]] virtual Status Lock() = 0;

  /// `expected_bytes` is an estimate of the file's size, if there is one. A very large file may
  /// fail with kExhausted if it has several times that size.
  [[nodiscard]] virtual Result<std::unique_ptr<StoreWriter>> Create(
      const std::string& name, std::optional<std::uint64_t> expected_bytes) = 0;
  /// Creates or replaces a file, atomically and durably.
  [[nodiscard]] virtual Status Write(const std::string& name, std::string_view bytes) = 0;
  /// Opens the journal for appending after `kept`, which must be a prefix of its current content.
  [[nodiscard]] virtual Result<std::unique_ptr<JournalWriter>> OpenJournal(std::string kept) = 0;
  /// Use it only for small files, because a bucket has to copy the content. After a crash, both
  /// names may exist.
  [[nodiscard]] virtual Status Rename(const std::string& from, const std::string& to) = 0;
  /// Succeeds if the file is absent.
  [[nodiscard]] virtual Status Remove(const std::string& name) = 0;
  /// Makes the commits, renames and removals so far durable.
  [[nodiscard]] virtual Status Sync() = 0;

 private:
  const std::string location_;
};

[[nodiscard]] inline bool IsStoreFailure(const Error& error) {
  return error.code == ErrorCode::kUnavailable;
}

}  // namespace almanac::backup
