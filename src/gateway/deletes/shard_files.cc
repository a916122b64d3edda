// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/deletes/shard_files.h"

#include <algorithm>

#include "base/os/disk_space.h"
#include "datanode/point_encoder.h"

namespace almanac::gateway {
namespace {

/// A shard that fails to reopen stays closed until its node restarts.
constexpr std::uint64_t kReopeningBytes = std::uint64_t{4} << 20U;
/// The start of a tombstone file of version 4, which may have any number of gzip members.
constexpr std::string_view kTombstonesHead("\0\0\x15\x04", 4);

tsm::FileName TombstonesOf(tsm::FileName file) {
  file.is_tombstone = true;
  return file;
}

Status UnlessMissing(const Status& status) {
  return status || status.error().code == ErrorCode::kNotFound ? Status() : status;
}

}  // namespace

std::optional<std::string> ShardPathOf(const std::string& database, const std::string& policy,
                                       ShardId shard) {
  for (const std::string& name : {database, policy}) {
    if (name.empty() || name == ".." || name.contains('/') || name.contains('\0'))
      return std::nullopt;
  }
  return database + "/" + policy + "/" + std::to_string(shard.value());
}

Result<std::set<tsm::FileName>> ShardFiles::List() const {
  return files_.List(directory_).transform([](const std::vector<DirectoryEntry>& entries) {
    std::set<tsm::FileName> names;
    for (const DirectoryEntry& entry : entries) {
      if (const auto name = tsm::ParseFileName(entry.name)) names.insert(*name);
    }
    return names;
  });
}

Result<std::string> ShardFiles::ReadTombstones(tsm::FileName file) const {
  auto bytes = ReadFile(files_, JoinPath(directory_, FormatFileName(TombstonesOf(file))),
                        tsm::kTombstoneBytesMax);
  return bytes || bytes.error().code != ErrorCode::kNotFound ? bytes : std::string();
}

Status ShardFiles::ReadIndex(const tsm::FileName& file, const Selection& selection,
                             const std::function<void(const tsm::IndexReader&)>& visit) const {
  const auto opened = files_.Open(JoinPath(directory_, FormatFileName(file)), OpenMode::kRead);
  if (!opened) return std::unexpected(opened.error());
  for (const Result<const tsm::IndexReader*>& index : tsm::KeysOf(**opened)) {
    if (!index) return Annotate(index.error(), (*opened)->path());
    if (selection.IsBefore((*index)->key())) break;
    visit(**index);
  }
  return {};
}

Result<bool> ShardFiles::HasMisorderedSeries(const Selection& selection) const {
  const auto names = List();
  if (!names) return std::unexpected(names.error());
  bool is_found = false;
  for (const tsm::FileName& name : *names) {
    if (name.is_tombstone || is_found) continue;
    std::string previous;
    std::string greatest_selected;
    const Status read = ReadIndex(name, selection, [&](const tsm::IndexReader& index) {
      const std::string_view series = datanode::KeyParts::Of(index.key()).series;
      if (series == previous) return;
      const bool is_selected = selection.Selects(series);
      is_found = is_found || series < greatest_selected || (is_selected && series < previous);
      previous = series;
      if (is_selected) greatest_selected = series;
    });
    // The file that has replaced it may have such series.
    if (!read)
      return read.error().code == ErrorCode::kNotFound ? HasMisorderedSeries(selection)
                                                       : std::unexpected(read.error());
  }
  return is_found;
}

Status ShardFiles::Scan(const tsm::FileName& file, const Selection& selection,
                        const KeyVisitor& visit) const {
  const auto deleted = ReadTombstones(file).and_then(
      [](const std::string& bytes) { return tsm::Tombstones::Parse(bytes); });
  if (!deleted) return std::unexpected(deleted.error());
  std::string series;
  bool is_selected = false;
  std::vector<tsm::TimeRange> blocks;
  return ReadIndex(file, selection, [&](const tsm::IndexReader& index) {
    if (const std::string_view next = datanode::KeyParts::Of(index.key()).series; next != series) {
      series = next;
      is_selected = selection.Selects(series);
    }
    if (!is_selected) return;
    // A block's points can only be at the times that no tombstone covers.
    blocks.clear();
    for (const tsm::IndexEntry& entry : index.entries()) {
      tsm::TimeRange rest = entry.times;
      bool has_rest = true;
      for (const tsm::TimeRange gone : deleted->Of(index.key())) {
        if (!has_rest || !gone.Overlaps(rest)) continue;
        if (rest.first < gone.first) blocks.push_back({rest.first, gone.first - 1});
        has_rest = gone.last < rest.last;
        if (has_rest) rest.first = gone.last + 1;
      }
      if (has_rest) blocks.push_back(rest);
    }
    if (!blocks.empty()) visit(index.key(), blocks);
  });
}

Result<std::optional<FileErasure>> ShardFiles::Plan(const tsm::FileName& file,
                                                    const Selection& selection,
                                                    tsm::TimeRange times,
                                                    std::set<std::string>* kept) const {
  FileErasure erasure{file};
  const Status scanned = Scan(file, selection, [&](std::string_view key, const auto& blocks) {
    if (std::ranges::all_of(blocks, [&](auto block) { return times.Contains(block); }))
      return erasure.whole_keys.Add(key, {});
    kept->emplace(datanode::KeyParts::Of(key).series);
    if (std::ranges::any_of(blocks, [&](auto block) { return times.Overlaps(block); }))
      erasure.parts.Add(key, times);
  });
  if (!scanned) return std::unexpected(scanned.error());
  if (erasure.parts.empty() && erasure.whole_keys.empty()) return std::nullopt;
  return erasure;
}

Status ShardFiles::Write(const FileErasure& erasure) const {
  Result<std::string> bytes = ReadTombstones(erasure.file);
  if (bytes && !bytes->starts_with(kTombstonesHead)) {
    bytes = tsm::Tombstones::Parse(*bytes).transform([](const tsm::Tombstones& older) {
      return older.empty() ? std::string(kTombstonesHead) : older.Encode();
    });
  }
  if (!bytes) return std::unexpected(bytes.error());
  for (const tsm::Tombstones* added : {&erasure.parts, &erasure.whole_keys}) {
    if (!added->empty()) *bytes += added->Encode().substr(kTombstonesHead.size());
  }
  const std::string name = FormatFileName(TombstonesOf(erasure.file));
  Status written = ReplaceFile(files_, directory_, name, *bytes);
  // While that file exists, the node's own deletes fail.
  if (!written) static_cast<void>(files_.RemoveFile(JoinPath(directory_, TemporaryName(name))));
  return written;
}

Status ShardFiles::RemoveOrphans() const {
  const auto entries = files_.List(directory_);
  if (!entries) return std::unexpected(entries.error());
  Status removed;
  bool has_removed = false;
  for (const DirectoryEntry& entry : *entries) {
    auto name = tsm::ParseFileName(entry.name);
    if (!removed || !name || !std::exchange(name->is_tombstone, false)) continue;
    if (std::ranges::contains(*entries, FormatFileName(*name), &DirectoryEntry::name)) continue;
    removed = UnlessMissing(files_.RemoveFile(JoinPath(directory_, entry.name)));
    has_removed = true;
  }
  return removed && has_removed ? files_.SyncDirectory(directory_) : removed;
}

Status ShardFiles::TestWriting() const {
  const auto directory = files_.Stat(directory_ + "/.");
  if (!directory) return std::unexpected(directory.error());
  if (!directory->owned_by_self)
    return Fail(ErrorCode::kDenied, directory_ + " belongs to another user than the gateway's");
  if (const auto space = MeasureDisk(directory_); space && space->free < kReopeningBytes)
    return Fail(ErrorCode::kExhausted, "the disk of " + directory_ + " is full");
  // No TSM file has the generation 0, and the node removes such a name when it opens the shard.
  const std::string path = JoinPath(directory_, TemporaryName(tsm::FormatFileName({0, 0, true})));
  return UnlessMissing(files_.RemoveFile(path))
      .and_then([&] { return files_.Open(path, OpenMode::kCreate); })
      .and_then([&](const auto&) { return UnlessMissing(files_.RemoveFile(path)); });
}

}  // namespace almanac::gateway
