// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/known_file.h"

#include <algorithm>
#include <utility>

#include "tsm/copy_digest.h"

namespace almanac::supervisor::copies {
namespace {

/// The estimated overhead of one deleted key: a map node with its string and vector.
constexpr std::size_t kBytesPerDeletedKey = 128;

std::unexpected<Error> TooManyDeletes() {
  return Fail(ErrorCode::kExhausted,
              "its tombstones do not fit the memory that is free; retry after a compaction");
}

}  // namespace

Result<std::shared_ptr<TombstoneFile>> TombstoneFile::Keep(std::string file, MemoryBudget& budget) {
  auto deletions = std::make_shared<TombstoneFile>();
  if (!budget.Add(deletions->charge_, file.size(), Need::kEssential)) return TooManyDeletes();
  deletions->file_ = std::move(file);
  return deletions;
}

Result<const tsm::Tombstones*> TombstoneFile::Parsed(MemoryBudget& budget) {
  if (parsed_) return &*parsed_;
  auto tombstones = tsm::Tombstones::Parse(file_, kParsedTombstoneBytesMax);
  if (!tombstones) return std::unexpected(tombstones.error());
  std::size_t bytes = 0;
  for (const auto& [key, ranges] : tombstones->ranges()) {
    bytes += kBytesPerDeletedKey + key.size() + ranges.capacity() * sizeof(tsm::TimeRange);
  }
  if (!budget.Add(charge_, bytes, Need::kEssential)) return TooManyDeletes();
  return &parsed_.emplace(std::move(*tombstones));
}

void KnownFile::SetDeletions(std::shared_ptr<TombstoneFile> tombstones) {
  deletions = std::move(tombstones);
  const std::string_view file = deletions != nullptr ? deletions->file() : std::string_view();
  tombstone_size = file.size();
  content = tsm::ContentDigest(tsm_digest, file);
}

std::uint64_t TotalBytes(const KnownFiles& files) {
  std::uint64_t bytes = 0;
  for (const KnownFile& file : files) bytes += file.size();
  return bytes;
}

const KnownFile* FindFile(const KnownFiles& files, const tsm::FileName& name) {
  const auto found = std::ranges::lower_bound(files, name, {}, &KnownFile::name);
  return found != files.end() && found->name == name ? &*found : nullptr;
}

Digest DigestOfFiles(const KnownFiles& files) {
  tsm::CopyDigest digest;
  for (const KnownFile& file : files) digest.Add(file.content);
  return digest.Finish();
}

std::set<Digest> ContentsOf(const KnownFiles& files) {
  std::set<Digest> contents;
  for (const KnownFile& file : files) contents.insert(file.content);
  return contents;
}

std::string VersionOf(const KnownFiles& files) {
  return std::to_string(files.size()) + "-" + std::to_string(DigestOfFiles(files).value);
}

}  // namespace almanac::supervisor::copies
