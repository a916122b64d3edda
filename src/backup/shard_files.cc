// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Stores, checks and filters the TSM files of a tar stream, one at a time.
//
// Layer: backup.
#include "backup/shard_files.h"

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/sha256.h"
#include "base/text/lists.h"
#include "tsm/file_writer.h"

namespace almanac::backup {
namespace {

/// A generous limit: a data node begins a new TSM file at 2 GB.
constexpr std::uint64_t kTsmFileBytesMax = std::uint64_t{8} << 30;

/// Builds a new file from `original` with `rewrite`, which must finish the writer and return the
/// new size. Visits the new file unless it is empty.
Status VisitRewritten(
    const SpooledFile& original, const ShardFileOptions& options,
    const std::function<Result<std::uint64_t>(tsm::FileReader&, tsm::FileWriter&)>& rewrite,
    const SpooledFileVisitor& visit) {
  Result<std::unique_ptr<File>> index_spool = nullptr;
  if (original.is_on_disk()) index_spool = OpenScratch(options);
  if (!index_spool) return std::unexpected(index_spool.error());
  SpooledFile cut(options);
  tsm::FileWriter writer(cut.sink(), index_spool->get());
  return cut.Begin(original.size())
      .and_then([&] { return original.OpenAsTsm(); })
      .and_then([&](tsm::FileReader reader) { return rewrite(reader, writer); })
      .and_then([&](std::uint64_t size) { return size == 0 ? Status() : visit(cut); });
}

/// Returns the name of a TSM or tombstone file, or nothing for a tar entry that should be skipped.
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

Result<tsm::FileSummary> SpoolAndCheck(const tsm::FileName& name, std::uint64_t size,
                                       tsm::Source& content, const ShardFileOptions& options,
                                       SpooledFile* held) {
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

Status VisitKeptValues(const tsm::FileName& name, const SpooledFile& original,
                       const tsm::FileSummary& summary, const tsm::Tombstones& deleted,
                       const ShardFileOptions& options, const SpooledFileVisitor& visit) {
  if (summary.blocks == 0 || !options.keep.Overlaps(summary.times)) return {};
  if (deleted.empty() && options.keep.Contains(summary.times)) return visit(original);
  const auto cut = [&](tsm::FileReader& reader, tsm::FileWriter& writer) -> Result<std::uint64_t> {
    Result<std::uint64_t> size = tsm::Rewrite(reader, deleted, options.keep, writer);
    if (!size) return Annotate(size.error(), tsm::FormatFileName(name));
    return size;
  };
  return VisitRewritten(original, options, cut, visit);
}

/// Records the file's fields in `*types`, and fails if a field has two types.
Status CheckTypes(const SpooledFile& file, FieldTypes* types) {
  return types->Add(file).and_then([&](const std::set<tsm::ValueType>& conflicting) -> Status {
    if (conflicting.empty()) return {};
    const TypeConflict conflict = types->Conflicts().front();
    return Fail(ErrorCode::kCorrupt, conflict.field + " has " + NameOfType(conflict.kept) +
                                         " and " + FormatList(conflict.others, " and ") +
                                         " values, so a data node would refuse the shard");
  });
}

/// Removes the deleted values from the TSM files of one archive, and checks their field types.
struct ArchiveCleaner {
  const ShardFileOptions& options;
  const FileVisitor& visit;
  NewerArchives* newer;
  FieldTypes types = newer != nullptr ? newer->types() : FieldTypes();

  Status Clean(const tsm::FileName& name, std::uint64_t size, tsm::Source& content,
               tsm::Tombstones deleted) {
    const SpooledFileVisitor check_and_visit = [&](const SpooledFile& clean) {
      return CheckTypes(clean, &types).and_then([&] {
        return visit(name, clean.size(), *clean.ReadFrom(0));
      });
    };
    if (newer == nullptr)
      return CheckAndFilterFile(name, size, content, deleted, options, check_and_visit);
    if (newer->Has(name)) return newer->AddFile(name, size, content);
    SpooledFile original(options);
    const auto summary = SpoolAndCheck(name, size, content, options, &original);
    if (!summary) return std::unexpected(summary.error());
    newer->AddDeletes(name, &deleted);
    return newer->AddFile(name, size, *original.ReadFrom(0))
        .and_then([&] { return newer->AddRetypedKeys(original, &deleted); })
        .and_then([&] {
          return VisitKeptValues(name, original, *summary, deleted, options, check_and_visit);
        });
  }
};

}  // namespace

std::string ShardPath(std::string_view database, std::string_view policy, ShardId shard) {
  return std::string(database) + "/" + std::string(policy) + "/" + std::to_string(shard.value()) +
         "/";
}

Status CheckAndFilterFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content,
                          const tsm::Tombstones& deleted, const ShardFileOptions& options,
                          const SpooledFileVisitor& visit) {
  SpooledFile original(options);
  return SpoolAndCheck(name, size, content, options, &original).and_then([&](const auto& summary) {
    return VisitKeptValues(name, original, summary, deleted, options, visit);
  });
}

Status SplitByType(const SpooledFile& file, FieldTypes* types, const ShardFileOptions& options,
                   const PartVisitor& visit) {
  const Result<std::set<tsm::ValueType>> conflicting = types->Add(file);
  if (!conflicting) return std::unexpected(conflicting.error());
  if (conflicting->empty()) return visit(std::nullopt, file);
  const auto visit_part = [&](std::optional<tsm::ValueType> part) {
    const auto copy = [&](tsm::FileReader& from, tsm::FileWriter& to) -> Result<std::uint64_t> {
      while (true) {
        const Result<const tsm::Block*> next = from.Next();
        if (!next) return std::unexpected(next.error());
        if (*next == nullptr) return to.Finish();
        const tsm::Block& block = **next;
        if (types->HasConflictingType(block.key, block.type) ? part != block.type
                                                             : part.has_value())
          continue;
        if (Status added = to.Add(block); !added) return std::unexpected(added.error());
      }
    };
    return VisitRewritten(file, options, copy, std::bind_front(visit, part));
  };
  for (const tsm::ValueType type : *conflicting) {
    if (Status visited = visit_part(type); !visited) return visited;
  }
  return visit_part(std::nullopt);
}

Status NewerArchives::AddRetypedKeys(const SpooledFile& file, tsm::Tombstones* deleted) const {
  return ForEachKey(file, [&](const tsm::IndexReader& index) {
    if (types_.HasConflictingType(index.key(), index.type())) deleted->Add(index.key(), {});
  });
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

Status NewerArchives::AddFile(const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
  Sha256 hash;
  const auto add = [&hash](std::string_view bytes) {
    hash.Add(bytes);
    return Status();
  };
  return tsm::Copy(content, size, add).transform([&] {
    const std::string sha256 = hash.Finish();
    SeenFile& seen = files_.try_emplace(name, SeenFile{sha256, {age_, age_}}).first->second;
    if (seen.sha256 == sha256) seen.ages.greatest = age_;
  });
}

void NewerArchives::EndArchive(std::map<tsm::FileName, tsm::Tombstones> tombstones,
                               FieldTypes types) {
  ++age_;
  types_ = std::move(types);
  tombstones_.merge(tombstones);
  for (const auto& [file, deleted] : tombstones) tombstones_[file].Add(deleted);
}

Status ReadShardFiles(tsm::Source& tar, const std::string& shard_path,
                      const ShardFileOptions& options, const FileVisitor& visit,
                      NewerArchives* newer) {
  tsm::TarReader reader(tar);
  ArchiveCleaner cleaner{options, visit, newer};
  tsm::FileName last;
  std::set<tsm::FileName> files;
  // If `newer` is null, this keeps only the tombstones whose TSM file has not been read yet.
  std::map<tsm::FileName, tsm::Tombstones> tombstones;
  while (true) {
    const Result<std::optional<tsm::TarEntry>> next = reader.Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<tsm::TarEntry>& entry = *next;
    if (!entry) break;
    const Result<std::optional<tsm::FileName>> found = NameInShard(*entry, shard_path);
    if (!found) return std::unexpected(found.error());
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
    tsm::Tombstones deleted = follows_tombstone ? tombstones[file] : tsm::Tombstones();
    if (newer == nullptr) tombstones.clear();
    Status cleaned = cleaner.Clean(file, entry->size, reader, std::move(deleted));
    if (!cleaned) return cleaned;
  }
  if (newer != nullptr) {
    newer->EndArchive(std::move(tombstones), std::move(cleaner.types));
  } else if (!tombstones.empty()) {
    return Fail(ErrorCode::kCorrupt,
                "it has a tombstone without its TSM file; if it was made with -since, restore it "
                "together with the earlier backups, with -unite");
  }
  return {};
}

}  // namespace almanac::backup
