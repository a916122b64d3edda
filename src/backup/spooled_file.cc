// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/spooled_file.h"

#include <algorithm>
#include <atomic>
#include <utility>

namespace almanac::backup {

Result<std::unique_ptr<File>> OpenScratch(const ShardFileOptions& options) {
  static std::atomic<std::uint64_t> counter{0};
  for (int attempt = 0;; ++attempt) {
    const std::string path =
        JoinPath(options.scratch_directory, ".almanac-scratch-" + std::to_string(counter++));
    Result<std::unique_ptr<File>> file = options.files.Open(path, OpenMode::kCreate);
    if (!file && file.error().code == ErrorCode::kExists && attempt < 1000) continue;
    if (!file && file.error().code == ErrorCode::kNotFound)
      file.error().code = ErrorCode::kExhausted;
    if (!file) return file;
    if (Status removed = options.files.RemoveFile(path); !removed) {
      return std::unexpected(removed.error());
    }
    return file;
  }
}

Status SpooledFile::Begin(std::uint64_t size) {
  if (size > options_.memory_bytes_max) return MoveToDisk();
  memory_.reserve(size);
  return {};
}

Status SpooledFile::Append(std::string_view bytes) {
  if (disk_ == nullptr && size_ + bytes.size() > options_.memory_bytes_max) {
    if (Status moved = MoveToDisk(); !moved) return moved;
  }
  const std::uint64_t offset = std::exchange(size_, size_ + bytes.size());
  if (disk_ != nullptr) return disk_->WriteAt(offset, bytes);
  memory_ += bytes;
  return {};
}

tsm::Sink SpooledFile::sink() {
  return [this](std::string_view bytes) { return Append(bytes); };
}

Result<tsm::FileReader> SpooledFile::OpenAsTsm() const {
  return disk_ != nullptr ? tsm::FileReader::Open(*disk_) : tsm::FileReader::Open(memory_);
}

std::unique_ptr<tsm::Source> SpooledFile::ReadFrom(std::uint64_t offset) const {
  if (disk_ != nullptr) return std::make_unique<tsm::FileSource>(*disk_, offset);
  return std::make_unique<tsm::MemorySource>(std::string_view(memory_).substr(offset));
}

Result<std::uint64_t> SpooledFile::ReadIndexOffset(std::uint64_t begin, std::uint64_t size) const {
  std::string footer(std::min<std::uint64_t>(size, tsm::kFooterBytes), '\0');
  return tsm::ReadExactly(*ReadFrom(begin + size - footer.size()), footer).and_then([&] {
    return tsm::ParseFooter(footer, size);
  });
}

Status SpooledFile::MoveToDisk() {
  Result<std::unique_ptr<File>> file = OpenScratch(options_);
  if (!file) return std::unexpected(file.error());
  disk_ = std::move(*file);
  return disk_->WriteAt(0, std::exchange(memory_, {}));
}

}  // namespace almanac::backup
