// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/storage/stored_shard.h"

#include <algorithm>
#include <sstream>
#include <utility>

#include "base/log.h"
#include "base/numbers.h"
#include "testing/data_node/storage/plain_files.h"

namespace almanac::testing {
namespace {

/// Modification times, which FileSystem does not report. The last entry for a name counts.
constexpr std::string_view kTimesFile = "times";
constexpr std::size_t kTarBlockBytes = 512;
constexpr std::int64_t kSecondNanos = 1'000'000'000;
constexpr std::chrono::seconds kTombstoneLife{1};

void Overlay(const KeyedValues& newer, KeyedValues* out) {
  for (const auto& [key, by_time] : newer) {
    auto& target = (*out)[key];
    for (const auto& [time, value] : by_time) target[time] = value;
  }
}

bool IsSelected(const PointDeletion& deletion, const std::string& key) {
  const Series series = ParseSeries(SplitKey(key).first);
  return series.measurement == deletion.measurement &&
         std::ranges::includes(series.tags, deletion.tags);
}

std::unexpected<Error> NoSpace() { return Fail(ErrorCode::kExhausted, "no space left on device"); }

}  // namespace

bool IsWholeTar(std::string_view bytes) {
  if (bytes.size() % kTarBlockBytes != 0 || !bytes.ends_with(tsm::TarEndMark())) return false;
  tsm::MemorySource source(bytes);
  tsm::TarReader reader(source);
  auto entry = reader.Next();
  while (entry && entry->has_value()) entry = reader.Next();
  return entry.has_value();
}

StoredShard::StoredShard(ShardPlace place, const DataNodeSettings& settings, FileSystem& files,
                         const Clock& clock)
    : place_(std::move(place)),
      directory_(JoinPath(settings.data_directory, place_.Path())),
      full_mark_(JoinPath(settings.data_directory, "full")),
      slow_mark_(JoinPath(settings.data_directory, "slow")),
      cut_mark_(JoinPath(settings.data_directory, "cut-streams")),
      in_flight_mark_(JoinPath(settings.data_directory, "writes-in-flight")),
      files_(files),
      clock_(clock),
      index_(files, directory_, settings.has_persistent_index),
      deleted_at_(clock.Now()) {
  ReadDirectory();
  const std::string entries_logged = ContentOf(files_, JoinPath(directory_, kLogFile));
  cache_ = DecodeLogEntries(entries_logged);
  log_bytes_ = doubled_log_bytes_ = entries_logged.size();
  has_replayed_log_ = log_bytes_ > 0;
  if (cache_.empty()) written_at_ = flushed_.empty() ? clock_.WallNow().unix_nanos : 0;
  if (!index_.is_missing()) return;
  if (const Status built = index_.Add(AllValues()).and_then([&] { return index_.Save(); });
      !built) {
    log::Warn("index not built", {{"error", built.error().message}});
  }
}

void StoredShard::ReadDirectory() {
  std::map<std::string, std::int64_t> times;
  std::istringstream entries(ContentOf(files_, JoinPath(directory_, kTimesFile)));
  for (std::string name; entries >> name;) entries >> times[name];
  written_at_ = std::max(written_at_, times[std::string(kLogFile)]);
  for (const std::string& name : NamesIn(files_, directory_, FileKind::kFile)) {
    if (const auto parsed = tsm::ParseFileName(name)) {
      flushed_[*parsed] = {files_.Stat(PathOf(*parsed)).value_or(FileStatus()).size, times[name]};
    }
  }
}

std::string StoredShard::PathOf(const tsm::FileName& name) const {
  return JoinPath(directory_, tsm::FormatFileName(name));
}

Status StoredShard::CheckSpace() const {
  if (IsFile(files_, full_mark_)) return NoSpace();
  return {};
}

Status StoredShard::Write(const std::vector<Point>& points) {
  Status outcome;
  KeyedValues accepted;
  const std::size_t fields_before = index_.field_count();
  std::size_t dropped = 0;
  for (const Point& point : points) {
    KeyedValues values;
    for (auto& [key, value] : StoredValuesOf(point)) {
      if (SplitKey(key).second != "time") values[key][point.time] = std::move(value);
    }
    if (values.empty()) {
      index_.AddSeries(point.series);
      outcome = Fail(ErrorCode::kRejected, "partial write: invalid field name: time dropped=" +
                                               std::to_string(++dropped));
      continue;
    }
    const Status indexed = index_.Add(values);
    if (indexed) Overlay(values, &accepted);
    if (!indexed) outcome = indexed;
  }
  fields_created_ += index_.field_count() - fields_before;
  // As on a real node, the log keeps a dropped write until the next flush.
  const std::string drop_mark = JoinPath(directory_, "drops-write");
  const bool is_dropped = cache_.empty() && !accepted.empty() && IsFile(files_, drop_mark) &&
                          files_.RemoveFile(drop_mark);
  if (!is_dropped) Overlay(accepted, &cache_);
  is_log_broken_ = is_log_broken_ || !CheckSpace();
  if (is_log_broken_) {
    ++log_errors_;
    return NoSpace();
  }
  points_written_ += points.size() - dropped;
  const std::string entries = EncodeLogEntries(accepted) + "\n";
  log_bytes_ += entries.size();
  ++log_writes_;
  ++writes_;
  written_at_ = clock_.WallNow().unix_nanos;
  return index_.Save()
      .and_then([&] { return SaveTime(kLogFile, written_at_); })
      .and_then([&] { return AppendToFile(files_, JoinPath(directory_, kLogFile), entries); })
      .and_then([&] { return outcome; });
}

Status StoredShard::SaveTime(std::string_view name, std::int64_t time) {
  std::string entry = "\n";
  entry.append(name).append(" ").append(std::to_string(time));
  return AppendToFile(files_, JoinPath(directory_, kTimesFile), entry);
}

Status StoredShard::Put(const tsm::FileName& name, std::string_view bytes) {
  const std::int64_t now = clock_.WallNow().unix_nanos;
  return CheckSpace()
      .and_then([&] { return SaveTime(tsm::FormatFileName(name), now); })
      .and_then([&] { return OverwriteFile(files_, PathOf(name), bytes); })
      .transform([&] { flushed_[name] = {bytes.size(), now}; });
}

Status StoredShard::RewriteLog() {
  const std::string entries = EncodeLogEntries(cache_);
  log_bytes_ = entries.size();
  doubled_log_bytes_ = 0;
  return OverwriteFile(files_, JoinPath(directory_, kLogFile), entries);
}

Status StoredShard::Flush() {
  // A flush closes the log, unless that is empty.
  if (is_log_broken_ && log_bytes_ > 0) return NoSpace();
  doubled_log_bytes_ = 0;
  if (cache_.empty()) return {};
  const std::uint64_t newest = flushed_.empty() ? 0 : flushed_.rbegin()->first.generation;
  const auto file = EncodeShardFile(cache_);
  if (!file) return std::unexpected(file.error());
  if (Status stored = Put({newest + 1, 1, false}, *file); !stored) return stored;
  cache_.clear();
  return RewriteLog();
}

Duration StoredShard::FlushTime() const {
  constexpr std::chrono::seconds kSlowFlushTime{2};
  return !cache_.empty() && IsFile(files_, slow_mark_) ? kSlowFlushTime : Duration::zero();
}

Result<std::string> StoredShard::Backup(std::int64_t since) {
  if (const Status flushed = Flush(); !flushed) return std::unexpected(flushed.error());
  const std::string temporary = std::to_string(++backups_) + ".tmp";
  if (directories_.contains(temporary) ||
      std::ranges::binary_search(NamesIn(files_, directory_, FileKind::kDirectory), temporary)) {
    return Fail(ErrorCode::kExists, "the directory for the backup exists");
  }
  // By name, so that a tombstone file precedes its TSM file.
  std::map<std::string, std::int64_t> chosen;
  for (const auto& [name, file] : flushed_) {
    if (file.modified > since) chosen[tsm::FormatFileName(name)] = file.modified;
  }
  std::string tar;
  std::uint64_t files_left = ParseUnsigned(ContentOf(files_, cut_mark_)).value_or(chosen.size());
  for (const auto& [name, modified] : chosen) {
    if (files_left == 0) break;
    if (name.ends_with(".tsm")) --files_left;
    const std::string bytes = ContentOf(files_, JoinPath(directory_, name));
    const std::int64_t rounded = (modified + kSecondNanos / 2) / kSecondNanos * kSecondNanos;
    tar += tsm::TarHeader(JoinPath(place_.Path(), name), bytes.size(), rounded);
    tar.append(bytes).append(tsm::TarPadding(bytes.size()));
  }
  tar.append(tsm::TarEndMark());
  return tar;
}

Status StoredShard::Restore(std::string_view tar) {
  tsm::MemorySource source(tar);
  tsm::TarReader reader(source);
  std::map<tsm::FileName, std::string> received;
  KeyedValues values;
  for (;;) {
    const auto entry = reader.Next();
    if (!entry && tar.size() % kTarBlockBytes != 0) return std::unexpected(entry.error());
    const std::optional<tsm::TarEntry> file = entry.value_or(std::nullopt);
    if (!file) break;
    auto bytes = reader.ReadAll(tar.size());
    if (!bytes) return std::unexpected(bytes.error());
    if (!file->path.starts_with(place_.Path() + "/") || !file->path.ends_with("tsm")) continue;
    if (!file->is_file) {
      const std::string relative = file->path.substr(place_.Path().size() + 1);
      directories_.insert(relative.substr(0, relative.find('/')));
      continue;
    }
    const auto name = tsm::ParseFileName(file->path);
    if (!name) continue;
    // A real node reads only the index here, so it accepts damaged blocks.
    if (const Status read = DecodeShardFile(*bytes, {}, &values); !read) {
      log::Warn("damaged file received", {{"error", read.error().message}});
    }
    received[*name] = std::move(*bytes);
  }
  for (const auto& [name, bytes] : received) {
    if (Status stored = Put(name, bytes); !stored) return stored;
  }
  // A gateway writes tombstones, and has them loaded by an empty upload.
  for (const auto& [name, file] : flushed_) {
    const tsm::FileName tombstone{name.generation, name.sequence, true};
    const std::string bytes = ContentOf(files_, PathOf(tombstone));
    const auto known = flushed_.find(tombstone);
    if (bytes.size() == (known == flushed_.end() ? 0 : known->second.size)) continue;
    deleted_at_ = clock_.Now();
    const Status saved = SaveTime(tsm::FormatFileName(tombstone), clock_.WallNow().unix_nanos);
    if (!saved) return saved;
  }
  return index_.Add(values).and_then([&] { return index_.Save(); }).transform([&] {
    ReadDirectory();
    log_writes_ = 0;
    doubled_log_bytes_ = log_bytes_;
    has_replayed_log_ = log_bytes_ > 0;
    backups_ = 0;
    directories_.clear();
  });
}

tsm::Tombstones StoredShard::TombstonesOf(tsm::FileName name) const {
  name.is_tombstone = true;
  if (!flushed_.contains(name)) return {};
  return tsm::Tombstones::Parse(ContentOf(files_, PathOf(name))).value_or(tsm::Tombstones());
}

Status StoredShard::Read(const tsm::FileName& name, KeyedValues* out) const {
  if (name.is_tombstone) return {};
  return DecodeShardFile(ContentOf(files_, PathOf(name)), TombstonesOf(name), out);
}

Status StoredShard::Delete(const PointDeletion& deletion) {
  deleted_at_ = clock_.Now();
  for (const auto& [name, file] : std::map(flushed_)) {
    KeyedValues values;
    if (Status read = Read(name, &values); !read) return read;
    const tsm::Tombstones before = TombstonesOf(name);
    tsm::Tombstones after = before;
    for (const auto& [key, by_time] : values) {
      const tsm::TimeRange held{by_time.begin()->first, by_time.rbegin()->first};
      if (IsSelected(deletion, key) && deletion.times.Overlaps(held))
        after.Add(key, deletion.times);
    }
    if (after == before) continue;
    if (Status put = Put({name.generation, name.sequence, true}, after.Encode()); !put) return put;
  }
  for (auto& [key, by_time] : cache_) {
    if (!IsSelected(deletion, key)) continue;
    std::erase_if(by_time, [&](const auto& at) { return deletion.times.Contains(at.first); });
  }
  std::erase_if(cache_, [](const auto& entry) { return entry.second.empty(); });
  written_at_ = clock_.WallNow().unix_nanos;
  return SaveTime(kLogFile, written_at_).and_then([&] { return RewriteLog(); });
}

std::vector<tsm::FileName> StoredShard::PlanCompaction() const {
  std::vector<tsm::FileName> plan;
  if (clock_.Now() - deleted_at_ < kTombstoneLife) return plan;
  const bool has_tombstones =
      std::ranges::any_of(flushed_, [](const auto& file) { return file.first.is_tombstone; });
  for (const auto& [name, file] : flushed_) {
    if (!has_tombstones && !plan.empty() && plan.back().sequence != name.sequence) plan.clear();
    plan.push_back(name);
    if (!has_tombstones && plan.size() == (name.sequence == 1 ? 8U : 4U)) return plan;
  }
  if (!has_tombstones) plan.clear();
  return plan;
}

Status StoredShard::Compact() {
  const std::vector<tsm::FileName> plan = PlanCompaction();
  if (plan.empty() || IsFile(files_, JoinPath(directory_, "do_not_compact"))) return {};
  KeyedValues values;
  for (const tsm::FileName& name : plan) {
    if (Status read = Read(name, &values); !read) return read;
  }
  const auto file = EncodeShardFile(values);
  if (!file) return std::unexpected(file.error());
  const tsm::FileName merged{plan.back().generation, plan.back().sequence + 1, false};
  if (Status stored = file->empty() ? Status() : Put(merged, *file); !stored) return stored;
  for (const tsm::FileName& name : plan) {
    if (Status removed = files_.RemoveFile(PathOf(name)); !removed) return removed;
    flushed_.erase(name);
  }
  written_at_ = clock_.WallNow().unix_nanos;
  return {};
}

KeyedValues StoredShard::AllValues() const {
  KeyedValues values;
  for (const auto& [name, file] : flushed_) {
    if (const Status read = Read(name, &values); !read) {
      log::Warn("file not read", {{"error", read.error().message}});
    }
  }
  Overlay(cache_, &values);
  return values;
}

KeyedValues StoredShard::Query() const {
  KeyedValues values = AllValues();
  std::erase_if(values, [&](const auto& entry) { return !index_.Shows(entry.first); });
  return values;
}

std::uint64_t StoredShard::Size() const {
  std::uint64_t size = log_bytes_ + doubled_log_bytes_;
  for (const auto& [name, file] : flushed_) size += file.size;
  return size;
}

std::uint64_t StoredShard::writes_in_flight() const {
  return ParseUnsigned(ContentOf(files_, in_flight_mark_)).value_or(0);
}

std::uint64_t StoredShard::file_count() const {
  return static_cast<std::uint64_t>(
      std::ranges::count_if(flushed_, [](const auto& file) { return !file.first.is_tombstone; }));
}

WallTime StoredShard::LastModified() const {
  std::int64_t last = written_at_;
  for (const auto& [name, file] : flushed_) last = std::max(last, file.modified);
  return WallTime{last};
}

}  // namespace almanac::testing
