// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/file_streams.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <optional>

namespace almanac::supervisor::copies {
namespace {

/// Few streams may stay idle, because an open stream keeps its files on the node's disk.
constexpr std::size_t kIdleStreamsMax = 4;
/// Hold() leaves the files beyond this limit to At(). They are the oldest, and change least often.
constexpr std::size_t kHeldStreamsMax = 64;
/// A cursor reads the blocks of a file, and also its index if that is not in memory.
constexpr int kStreamsPerCursorMax = 2;

/// Advances the stream to `file`. Returns false if the stream does not contain it, or if `ends_at`
/// selects an earlier file.
Result<bool> AdvanceTo(FileStream& stream, const KnownFile& file,
                       const std::function<bool(const datanode::ShardFile&)>& ends_at = nullptr) {
  if (stream.name() == file.name) return stream.file_size() == file.tsm_size;
  for (;;) {
    const auto next = stream.Next();
    if (!next) return std::unexpected(next.error());
    if (*next == nullptr || (*next)->name > file.name) return false;
    if ((*next)->name == file.name) return (*next)->size == file.tsm_size;
    if (ends_at && ends_at(**next)) return false;
  }
}

}  // namespace

Result<std::unique_ptr<FileStream>> FileStream::Open(const Operation& operation,
                                                     const std::string& node,
                                                     datanode::StreamOptions options) {
  options.flush_patience = operation.shared.tuning.flush_patience;
  if (const std::optional<tsm::TimeRange> times = operation.excerpt)
    options.excerpt = {operation.shard.database, operation.shard.policy, times->first, times->last};
  auto stream = datanode::ShardStream::Open(operation.client, node, operation.path(), options);
  if (!stream) return std::unexpected(stream.error());
  return std::make_unique<FileStream>(operation, std::move(*stream), options.since);
}

Result<datanode::ShardFile*> FileStream::Next() {
  if (Status skipped = tsm::Skip(*this, unread_); !skipped) return std::unexpected(skipped.error());
  auto next = stream_->Next();
  if (!next) return std::unexpected(next.error());
  std::optional<datanode::ShardFile>& file = *next;
  if (!file) return nullptr;
  file_ = std::move(*file);
  unread_ = file_.size;
  return &file_;
}

Result<std::size_t> FileStream::Read(std::span<char> out) {
  datanode::Throttle& throttle = operation_.shared.read_bytes;
  if (const std::uint64_t rate = throttle.units_per_second(); rate != 0) {
    out = out.first(std::min<std::uint64_t>(out.size(), rate / 8 + 1));
  }
  auto got = stream_->Read(out);
  if (!got) return got;
  unread_ -= *got;
  operation_.progress.bytes_read += *got;
  return throttle.Take(*got, operation_.client.stop()).transform([&] { return *got; });
}

std::uint64_t FileStreams::BytesBefore(const KnownFile& file, std::int64_t since,
                                       const tsm::FileName& after) const {
  std::uint64_t bytes = 0;
  for (const KnownFile& other : files_) {
    const bool is_between = after < other.name && other.name < file.name;
    if (is_between && other.modified.last > since) bytes += other.tsm_size;
  }
  return bytes;
}

std::unique_ptr<FileStream> FileStreams::TakeIdle(const KnownFile& file,
                                                  std::optional<std::uint64_t> skipped_max) {
  constexpr std::uint64_t kUseless = std::numeric_limits<std::uint64_t>::max();
  const auto cost_of = [&](const std::unique_ptr<FileStream>& idle) {
    if (idle->name() == file.name && idle->is_at_first_byte()) return std::uint64_t{0};
    const std::optional<std::int64_t> until = idle->held_until();
    const bool may_have = until ? file.modified.last <= *until : skipped_max.has_value();
    if (!may_have || idle->name() >= file.name || idle->since() >= file.modified.first) {
      return kUseless;
    }
    // A stream that waits at an earlier file is held for that one, so it is the last resort.
    if (idle->is_at_first_byte()) return kUseless - 1;
    return BytesBefore(file, idle->since(), idle->name()) + 1;
  };
  for (;;) {
    // The files that a scan has yet to return count as nothing, so prefer the stream that is
    // furthest.
    const auto nearest = std::ranges::min_element(idle_, [&](const auto& one, const auto& other) {
      return std::pair(cost_of(one), other->name()) < std::pair(cost_of(other), one->name());
    });
    if (nearest == idle_.end() || cost_of(*nearest) > skipped_max.value_or(kUseless - 1)) {
      return nullptr;
    }
    std::unique_ptr<FileStream> stream = std::move(*nearest);
    idle_.erase(nearest);
    // The idle stream may predate the file or have been disconnected.
    if (AdvanceTo(*stream, file).value_or(false)) return stream;
  }
}

std::unexpected<Error> FileStreams::Gone(const KnownFile& file) {
  was_file_gone_ = true;
  gone_file_ = file.name;
  return Fail(ErrorCode::kUnavailable, "the file was replaced while it was being read");
}

Result<std::unique_ptr<FileStream>> FileStreams::At(const KnownFile& file) {
  const std::int64_t since = file.modified.first - 1;
  const std::uint64_t cost = BytesBefore(file, since, {}) + operation_.shared.tuning.listed_bytes();
  if (auto idle = TakeIdle(file, cost)) return idle;
  auto stream = FileStream::Open(operation_, node_, {.since = since, .proves_flush = false});
  if (!stream && stream.error().code != ErrorCode::kNotFound) return stream;
  const Result<bool> has_file = stream ? AdvanceTo(**stream, file) : false;
  if (!has_file) return std::unexpected(has_file.error());
  if (*has_file) return stream;
  // Only a stream that was opened before the compaction still has the file.
  if (auto held = TakeIdle(file, std::nullopt)) return held;
  return Gone(file);
}

void FileStreams::Return(std::unique_ptr<FileStream> stream) {
  if (stream == nullptr) return;
  if (idle_.size() >= kIdleStreamsMax + held_streams_) {
    const auto oldest = std::ranges::find_if_not(idle_, &FileStream::is_at_first_byte);
    idle_.erase(oldest == idle_.end() ? idle_.begin() : oldest);
  }
  idle_.push_back(std::move(stream));
}

void FileStreams::Keep(std::unique_ptr<FileStream> stream, std::int64_t until) {
  stream->set_held_until(until);
  ++held_streams_;
  idle_.push_back(std::move(stream));
}

Status FileStreams::Reserve() {
  for (int streams = 0; streams < kStreamsPerCursorMax; ++streams) {
    auto stream = FileStream::Open(operation_, node_, {.proves_flush = false});
    if (!stream) return std::unexpected(stream.error());
    Keep(std::move(*stream), std::numeric_limits<std::int64_t>::max());
  }
  return {};
}

Status FileStreams::HoldOne(const KnownFile& file, std::vector<Distant>& distant) {
  const Tuning& tuning = operation_.shared.tuning;
  if (held_streams_ >= kHeldStreamsMax ||
      !operation_.shared.memory.Add(held_charge_, tuning.stream_bytes(), Need::kBatch)) {
    return {};
  }
  const std::int64_t since = file.modified.first - 1;
  auto stream = FileStream::Open(operation_, node_, {.since = since, .proves_flush = false});
  if (!stream && stream.error().code == ErrorCode::kNotFound) return Gone(file);
  if (!stream) return std::unexpected(stream.error());
  FileStream& held = **stream;
  Keep(std::move(*stream), std::ranges::max(files_, {}, &KnownFile::modified).modified.last);
  if (BytesBefore(file, since, {}) < tuning.large_bytes) return Reach(held, file);
  distant.emplace_back(&held, &file);
  return {};
}

Status FileStreams::Reach(FileStream& stream, const KnownFile& file) {
  // Each stream would have to skip a large new file, which may also have replaced older ones.
  const auto is_unforeseen = [this](const datanode::ShardFile& earlier) {
    return earlier.size >= operation_.shared.tuning.large_bytes &&
           FindFile(files_, earlier.name) == nullptr;
  };
  return AdvanceTo(stream, file, is_unforeseen).and_then([&](bool has_file) {
    return has_file ? Status() : Gone(file);
  });
}

Status FileStreams::Hold(std::span<const KnownFile> files) {
  const auto form_of = [](const KnownFile& file) {
    return file.kept != nullptr ? file.kept->form : KeptBytes::Form::kNothing;
  };
  // Only a file's header shows that it still exists. A long way to it must not delay other streams.
  std::vector<Distant> distant;
  Status step;
  for (std::size_t i = files.size(); step && i-- > 0;) {
    const KnownFile& file = files[i];
    if (form_of(file) == KeptBytes::Form::kWhole || !held_files_.insert(file.name).second) continue;
    // The files of one generation follow each other in key order, so they share a block stream.
    const bool continues = i > 0 && files[i - 1].name.generation == file.name.generation &&
                           form_of(files[i - 1]) != KeptBytes::Form::kWhole;
    if (!continues) step = HoldOne(file, distant);
    if (step && form_of(file) == KeptBytes::Form::kNothing) step = HoldOne(file, distant);
  }
  for (const auto& [stream, file] : distant) {
    if (step) step = Reach(*stream, *file);
  }
  return step;
}

void FileStreams::EndHold() {
  held_files_.clear();
  held_charge_.Release();
}

void FileStreams::CloseIdle() {
  idle_.clear();
  held_streams_ = 0;
  EndHold();
}

}  // namespace almanac::supervisor::copies
