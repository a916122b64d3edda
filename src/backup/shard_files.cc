// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Holds, checks and cuts the TSM files of a tar stream, one at a time.
//
// Layer: backup.
#include "backup/shard_files.h"

#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "datanode/point_encoder.h"
#include "tsm/file_writer.h"

namespace almanac::backup {
namespace {

/// A generous limit: a data node begins a new TSM file at 2 GB.
constexpr std::uint64_t kTsmFileBytesMax = std::uint64_t{8} << 30;

/// Writes what remains of `original` to `cut`, which stays empty if nothing does.
Status Cut(const HeldFile& original, const tsm::Tombstones& deleted,
           const ShardFileOptions& options, HeldFile* cut) {
  Result<std::unique_ptr<File>> index_spool = nullptr;
  if (original.is_on_disk()) index_spool = OpenScratch(options);
  if (!index_spool) return tl::unexpected(index_spool.error());
  tsm::FileWriter writer(cut->sink(), index_spool->get());
  return cut->Begin(original.size())
      .and_then([&] { return original.OpenAsTsm(); })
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

Result<tsm::FileSummary> HoldChecked(const tsm::FileName& name, std::uint64_t size,
                                     tsm::Source& content, const ShardFileOptions& options,
                                     HeldFile* held) {
  const std::string label = tsm::FormatFileName(name);
  if (size > kTsmFileBytesMax) return Fail(ErrorCode::kCorrupt, label + " exceeds 8 GiB");
  Result<tsm::FileSummary> summary =
      held->Begin(size)
          .and_then([&] { return tsm::Copy(content, size, held->sink()); })
          .and_then([&] { return held->OpenAsTsm(); })
          .and_then([&](tsm::FileReader reader) { return tsm::Check(reader, options.depth); });
  if (!summary) return Annotate(summary.error(), label);
  return summary;
}

Status VisitRemainder(const tsm::FileName& name, const HeldFile& original,
                      const tsm::FileSummary& summary, const tsm::Tombstones& deleted,
                      const ShardFileOptions& options, const FileVisitor& visit) {
  if (summary.blocks == 0 || !options.keep.Overlaps(summary.times)) return {};
  if (deleted.empty() && options.keep.Contains(summary.times)) {
    return visit(name, original.size(), *original.ReadFrom(0));
  }
  HeldFile cut(options);
  if (Status done = Cut(original, deleted, options, &cut); !done) {
    return Annotate(done.error(), tsm::FormatFileName(name));
  }
  return cut.size() == 0 ? Status() : visit(name, cut.size(), *cut.ReadFrom(0));
}

}  // namespace

std::string ShardPath(std::string_view database, std::string_view policy, ShardId shard) {
  return std::string(database) + "/" + std::string(policy) + "/" + std::to_string(shard.value()) +
         "/";
}

Status CleanFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content,
                 const tsm::Tombstones& deleted, const ShardFileOptions& options,
                 const FileVisitor& visit) {
  HeldFile original(options);
  return HoldChecked(name, size, content, options, &original).and_then([&](const auto& summary) {
    return VisitRemainder(name, original, summary, deleted, options, visit);
  });
}

Status NewerArchives::AddRetypedKeys(tsm::FileReader& file, tsm::Tombstones* deleted) {
  for (bool is_key_known = false;;) {
    const Result<const tsm::Block*> next = file.Next();
    if (!next) return tl::unexpected(next.error());
    if (*next == nullptr) return {};
    const tsm::Block& block = **next;
    is_key_known = is_key_known && !block.starts_key;
    if (is_key_known || deleted->Covers(block.key, block.times)) continue;
    is_key_known = true;
    const auto parts = datanode::KeyParts::Of(block.key);
    FieldTypes::key_type field(parts.Measurement(), parts.field);
    if (const auto newer = types_.find(field); newer == types_.end()) {
      current_types_[std::move(field)] = block.type;
    } else if (newer->second != block.type) {
      deleted->Add(block.key, {});
    }
  }
}

void NewerArchives::AddDeletes(const tsm::FileName& file, tsm::Tombstones* deleted) const {
  for (auto next = tombstones_.lower_bound(file); next != tombstones_.end(); ++next) {
    deleted->Add(next->second);
  }
}

std::optional<tsm::FileName> NewerArchives::FindMissing() const {
  for (const auto& [file, deleted] : tombstones_) {
    if (!Has(file)) return file;
  }
  return std::nullopt;
}

void NewerArchives::Add(std::set<tsm::FileName> files,
                        std::map<tsm::FileName, tsm::Tombstones> tombstones) {
  types_.merge(std::exchange(current_types_, {}));
  files_.merge(files);
  tombstones_.merge(tombstones);
  for (const auto& [file, deleted] : tombstones) tombstones_[file].Add(deleted);
}

Status ReadShardFiles(tsm::Source& tar, const std::string& shard_path,
                      const ShardFileOptions& options, const FileVisitor& visit,
                      NewerArchives* newer) {
  tsm::TarReader reader(tar);
  tsm::FileName last;
  std::set<tsm::FileName> files;
  std::map<tsm::FileName, tsm::Tombstones> tombstones;  // Without `newer`, only the unused ones.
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
    const bool follows_tombstone = !name.is_tombstone && file == last && tombstones.contains(file);
    if (follows_tombstone ? files.contains(file) : file <= last) {
      return Fail(ErrorCode::kCorrupt, "its files are out of order");
    }
    if (newer == nullptr && !follows_tombstone && !tombstones.empty()) break;
    last = file;
    if (name.is_tombstone) {
      auto read = reader.ReadAll(tsm::kTombstoneBytesMax).and_then([](const std::string& bytes) {
        return tsm::Tombstones::Parse(bytes);
      });
      if (!read) return Annotate(read.error(), tsm::FormatFileName(name));
      tombstones[file] = std::move(*read);
      continue;
    }
    files.insert(file);
    if (newer != nullptr && newer->Has(file)) continue;
    tsm::Tombstones deleted = follows_tombstone ? tombstones[file] : tsm::Tombstones();
    if (newer == nullptr) tombstones.clear();
    HeldFile original(options);
    const auto summary = HoldChecked(file, entry->size, reader, options, &original);
    if (!summary) return tl::unexpected(summary.error());
    Status cleaned;
    if (newer != nullptr) {
      newer->AddDeletes(file, &deleted);
      cleaned = original.OpenAsTsm().and_then(
          [&](tsm::FileReader blocks) { return newer->AddRetypedKeys(blocks, &deleted); });
    }
    if (cleaned) cleaned = VisitRemainder(file, original, *summary, deleted, options, visit);
    if (!cleaned) return cleaned;
  }
  if (newer != nullptr) {
    newer->Add(std::move(files), std::move(tombstones));
  } else if (!tombstones.empty()) {
    return Fail(ErrorCode::kCorrupt,
                "it has a tombstone without its TSM file; if it was made with -since, restore it "
                "together with the earlier backups, with -unite");
  }
  return {};
}

}  // namespace almanac::backup
