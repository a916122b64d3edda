// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/shard_writer.h"

#include <utility>

#include "backup/field_types.h"

namespace almanac::backup {

struct ShardWriter::Part {
  ArchiveEntry entry;
  std::string pending_path;  ///< Empty after the renaming.
  std::unique_ptr<File> file;
  std::uint64_t size = 0;
  ArchiveWriter writer{[this](std::string_view bytes) {
                         return file->WriteAt(std::exchange(size, size + bytes.size()), bytes);
                       },
                       &entry};
};

ShardWriter::ShardWriter(FileSystem& files, std::string directory, std::string stamp,
                         ArchiveEntry blank)
    : files_(files),
      directory_(std::move(directory)),
      stamp_(std::move(stamp)),
      blank_(std::move(blank)) {}

ShardWriter::~ShardWriter() {
  for (const auto& [type, part] : parts_) {
    // If this fails, the next run deletes the file.
    if (!part->pending_path.empty()) static_cast<void>(files_.RemoveFile(part->pending_path));
  }
}

Result<ShardWriter::Part*> ShardWriter::Open(std::optional<tsm::ValueType> type) {
  if (const auto open = parts_.find(type); open != parts_.end()) return open->second.get();
  ArchiveEntry entry = blank_;
  entry.type = type;
  entry.file_name = stamp_ + ".s" + std::to_string(entry.shard.value()) +
                    (type ? "." + NameOfType(*type) : "") + ".tar.gz";
  const std::string path = JoinPath(directory_, entry.file_name + std::string(kPendingEnding));
  return files_.Open(path, OpenMode::kCreate).map([&](std::unique_ptr<File> file) {
    std::unique_ptr<Part> part(new Part{std::move(entry), path, std::move(file)});
    return (parts_[type] = std::move(part)).get();
  });
}

Status ShardWriter::Add(std::optional<tsm::ValueType> set_aside, const tsm::FileName& name,
                        std::uint64_t size, tsm::Source& content) {
  return Open(set_aside).and_then(
      [&](Part* part) { return part->writer.Add(name, size, content); });
}

Result<ArchiveEntry> ShardWriter::Finish() {
  const Result<Part*> main = Open(std::nullopt);
  if (!main) return tl::unexpected(main.error());
  for (const auto& [type, part] : parts_) {
    Status status = part->writer.Finish();
    if (status) status = part->file->Sync();
    if (status)
      status = files_.Rename(part->pending_path, JoinPath(directory_, part->entry.file_name));
    if (!status) return tl::unexpected(status.error());
    part->pending_path.clear();
    if (type) (*main)->entry.set_aside.push_back(part->entry);
  }
  return (*main)->entry;
}

}  // namespace almanac::backup
