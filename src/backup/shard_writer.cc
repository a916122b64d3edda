// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/shard_writer.h"

#include <utility>

#include "backup/field_types.h"

namespace almanac::backup {

struct ShardWriter::Part {
  ArchiveEntry entry;
  std::unique_ptr<StoreWriter> file;
  ArchiveWriter writer{[this](std::string_view bytes) { return file->Append(bytes); }, &entry};
};

ShardWriter::ShardWriter(Store& store, std::string stem, ArchiveEntry entry_template)
    : store_(store), stem_(std::move(stem)), entry_template_(std::move(entry_template)) {}

ShardWriter::~ShardWriter() = default;

Result<ShardWriter::Part*> ShardWriter::Open(std::optional<tsm::ValueType> type) {
  if (const auto open = parts_.find(type); open != parts_.end()) return open->second.get();
  ArchiveEntry entry = entry_template_;
  entry.type = type;
  entry.file_name = stem_ + (type ? "." + NameOfType(*type) : "") + ".tar.gz";
  return store_.Create(entry.file_name, expected_bytes_)
      .transform([&](std::unique_ptr<StoreWriter> file) {
        std::unique_ptr<Part> part(new Part{std::move(entry), std::move(file)});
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
  if (!main) return std::unexpected(main.error());
  for (const auto& [type, part] : parts_) {
    Status status = part->writer.Finish();
    if (status) status = part->file->Commit();
    if (!status) return std::unexpected(status.error());
    if (type) (*main)->entry.set_aside.push_back(part->entry);
  }
  return (*main)->entry;
}

}  // namespace almanac::backup
