// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Holds, checks and cuts the TSM files of a tar stream, one at a time.
//
// Layer: backup.
#include "backup/shard_files.h"

#include <atomic>
#include <memory>
#include <optional>
#include <utility>

#include "tsm/file_writer.h"

namespace almanac::backup {
namespace {

/// A node starts another file at 2 GB.
constexpr std::uint64_t kTsmFileBytesMax = std::uint64_t{8} << 30;

/// One TSM file, in memory or on disk.
class HeldFile {
 public:
  explicit HeldFile(const ShardFileOptions& options) : options_(options) {}

  /// `size` is what is expected; a rewritten file can turn out larger.
  Status Begin(std::uint64_t size) {
    if (size > options_.memory_bytes_max) return MoveToDisk();
    memory_.reserve(size);
    return {};
  }

  [[nodiscard]] tsm::Sink sink() {
    return [this](std::string_view bytes) -> Status {
      if (disk_ == nullptr && size_ + bytes.size() > options_.memory_bytes_max) {
        if (Status moved = MoveToDisk(); !moved) return moved;
      }
      const std::uint64_t offset = std::exchange(size_, size_ + bytes.size());
      if (disk_ != nullptr) return disk_->WriteAt(offset, bytes);
      memory_ += bytes;
      return {};
    };
  }

  [[nodiscard]] Result<tsm::FileReader> Open() const {
    return disk_ != nullptr ? tsm::FileReader::Open(*disk_) : tsm::FileReader::Open(memory_);
  }

  [[nodiscard]] Status Visit(const tsm::FileName& name, const FileVisitor& visit) const {
    if (disk_ != nullptr) {
      tsm::FileSource content(*disk_);
      return visit(name, size_, content);
    }
    tsm::MemorySource content(memory_);
    return visit(name, size_, content);
  }

  [[nodiscard]] bool is_on_disk() const { return disk_ != nullptr; }
  [[nodiscard]] std::uint64_t size() const { return size_; }

 private:
  Status MoveToDisk() {
    Result<std::unique_ptr<File>> file = OpenScratch(options_);
    if (!file) return tl::unexpected(file.error());
    disk_ = std::move(*file);
    return disk_->WriteAt(0, memory_);
  }

  const ShardFileOptions& options_;
  std::uint64_t size_ = 0;
  std::string memory_;
  std::unique_ptr<File> disk_;
};

/// Writes what remains of `original` to `cut`, which stays empty if nothing does.
Status Cut(const HeldFile& original, const tsm::Tombstones& deleted,
           const ShardFileOptions& options, HeldFile* cut) {
  Result<std::unique_ptr<File>> index_spool = nullptr;
  if (original.is_on_disk()) index_spool = OpenScratch(options);
  if (!index_spool) return tl::unexpected(index_spool.error());
  tsm::FileWriter writer(cut->sink(), index_spool->get());
  return cut->Begin(original.size())
      .and_then([&] { return original.Open(); })
      .and_then([&](tsm::FileReader reader) {
        return tsm::Rewrite(reader, deleted, options.keep, writer);
      })
      .map([](std::uint64_t) {});
}

/// The name of a TSM or tombstone file; nothing for an entry to skip.
Result<std::optional<tsm::FileName>> NameInShard(const tsm::TarEntry& entry,
                                                 const std::string& shard_path) {
  if (!entry.is_file) return std::nullopt;
  if (!entry.path.starts_with(shard_path)) {
    return Fail(ErrorCode::kCorrupt, "it has a file outside " + shard_path);
  }
  const std::optional<tsm::FileName> name = tsm::ParseFileName(entry.path);
  if (!name && (entry.path.ends_with(".tsm") || entry.path.ends_with(".tombstone"))) {
    return Fail(ErrorCode::kCorrupt, "it has a TSM file with an invalid name");
  }
  return name;
}

}  // namespace

Result<std::unique_ptr<File>> OpenScratch(const ShardFileOptions& options) {
  static std::atomic<std::uint64_t> counter{0};
  for (int attempt = 0;; ++attempt) {
    const std::string path =
        JoinPath(options.scratch_directory, ".almanac-scratch-" + std::to_string(counter++));
    Result<std::unique_ptr<File>> file = options.files.Open(path, OpenMode::kCreate);
    if (!file && file.error().code == ErrorCode::kExists && attempt < 1000) continue;
    if (!file) return file;
    if (Status removed = options.files.RemoveFile(path); !removed) {
      return tl::unexpected(removed.error());
    }
    return file;
  }
}

std::string ShardPath(std::string_view database, std::string_view policy, ShardId shard) {
  return std::string(database) + "/" + std::string(policy) + "/" + std::to_string(shard.value()) +
         "/";
}

Status CleanFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content,
                 const tsm::Tombstones& deleted, const ShardFileOptions& options,
                 const FileVisitor& visit) {
  const std::string label = tsm::FormatFileName(name);
  if (size > kTsmFileBytesMax) return Fail(ErrorCode::kCorrupt, label + " exceeds 8 GiB");
  HeldFile original(options);
  const Result<tsm::FileSummary> summary =
      original.Begin(size)
          .and_then([&] { return tsm::Copy(content, size, original.sink()); })
          .and_then([&] { return original.Open(); })
          .and_then([&](tsm::FileReader reader) { return tsm::Check(reader, options.depth); });
  if (!summary) return Annotate(summary.error(), label);
  if (summary->blocks == 0 || !options.keep.Overlaps(summary->times)) return {};
  if (deleted.empty() && options.keep.Contains(summary->times)) return original.Visit(name, visit);
  HeldFile cut(options);
  if (Status done = Cut(original, deleted, options, &cut); !done) {
    return Annotate(done.error(), label);
  }
  return cut.size() == 0 ? Status() : cut.Visit(name, visit);
}

Status ReadShardFiles(tsm::Source& tar, const std::string& shard_path,
                      const ShardFileOptions& options, const FileVisitor& visit) {
  tsm::TarReader reader(tar);
  tsm::FileName last;
  bool has_tombstone = false;  // For the file `last`, which must come next.
  Result<tsm::Tombstones> tombstones;
  while (true) {
    const Result<std::optional<tsm::TarEntry>> next = reader.Next();
    if (!next) return tl::unexpected(next.error());
    const std::optional<tsm::TarEntry>& entry = *next;
    if (!entry) break;
    const Result<std::optional<tsm::FileName>> found = NameInShard(*entry, shard_path);
    if (!found) return tl::unexpected(found.error());
    if (!found->has_value()) continue;
    const tsm::FileName name = found->value_or(tsm::FileName());
    const tsm::FileName file{name.generation, name.sequence, false};
    if (has_tombstone ? name != last : file <= last) {
      return Fail(ErrorCode::kCorrupt, "its files are out of order, or one is missing");
    }
    last = file;
    has_tombstone = name.is_tombstone;
    if (has_tombstone) {
      tombstones = reader.ReadAll(tsm::kTombstoneBytesMax).and_then([](const std::string& bytes) {
        return tsm::Tombstones::Parse(bytes);
      });
      if (!tombstones) return Annotate(tombstones.error(), tsm::FormatFileName(name));
      continue;
    }
    Status cleaned = CleanFile(file, entry->size, reader, *tombstones, options, visit);
    if (!cleaned) return cleaned;
    tombstones = tsm::Tombstones();
  }
  if (has_tombstone) return Fail(ErrorCode::kCorrupt, "it has a tombstone without its TSM file");
  return {};
}

}  // namespace almanac::backup
