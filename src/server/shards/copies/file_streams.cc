// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/file_streams.h"

#include <algorithm>
#include <optional>

namespace almanac::server::copies {
namespace {

/// Few streams may stay idle, because an open stream keeps its files on the node's disk.
constexpr std::size_t kIdleStreamsMax = 4;

/// Advances the stream to `file`. Returns false if the stream does not contain it.
Result<bool> AdvanceTo(FileStream& stream, const KnownFile& file) {
  for (;;) {
    const auto next = stream.Next();
    if (!next) return tl::unexpected(next.error());
    if (*next == nullptr || (*next)->name > file.name) return false;
    if ((*next)->name == file.name) return (*next)->size == file.tsm_size;
  }
}

}  // namespace

Result<std::unique_ptr<FileStream>> FileStream::Open(const Operation& operation,
                                                     const std::string& node,
                                                     datanode::StreamOptions options) {
  options.flush_patience = operation.shared.tuning.flush_patience;
  auto stream = datanode::ShardStream::Open(operation.client, node, operation.path(), options);
  if (!stream) return tl::unexpected(stream.error());
  return std::make_unique<FileStream>(operation, std::move(*stream), options.since);
}

Result<datanode::ShardFile*> FileStream::Next() {
  if (Status skipped = tsm::Skip(*this, unread_); !skipped) return tl::unexpected(skipped.error());
  auto next = stream_->Next();
  if (!next) return tl::unexpected(next.error());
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
  return throttle.Take(*got, operation_.client.stop()).map([&] { return *got; });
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

Result<std::unique_ptr<FileStream>> FileStreams::At(const KnownFile& file) {
  const std::int64_t since = file.modified.first - 1;
  auto nearest = idle_.end();
  std::uint64_t least = BytesBefore(file, since, {}) + operation_.shared.tuning.listed_bytes();
  for (auto idle = idle_.begin(); idle != idle_.end(); ++idle) {
    if ((*idle)->name() >= file.name || (*idle)->since() > since) continue;
    const std::uint64_t bytes = BytesBefore(file, (*idle)->since(), (*idle)->name());
    if (bytes > least) continue;
    least = bytes;
    nearest = idle;
  }
  if (nearest != idle_.end()) {
    std::unique_ptr<FileStream> stream = std::move(*nearest);
    idle_.erase(nearest);
    // The idle stream may predate the file or have been disconnected. If so, open a new one.
    if (AdvanceTo(*stream, file).value_or(false)) return stream;
  }
  auto stream = FileStream::Open(operation_, node_, {.since = since, .proves_flush = false});
  if (!stream && stream.error().code != ErrorCode::kNotFound) return stream;
  const Result<bool> has_file = stream ? AdvanceTo(**stream, file) : false;
  if (!has_file) return tl::unexpected(has_file.error());
  if (*has_file) return stream;
  was_file_gone_ = true;
  return Fail(ErrorCode::kUnavailable, "the file was replaced while it was being read");
}

void FileStreams::Return(std::unique_ptr<FileStream> stream) {
  if (stream == nullptr) return;
  if (idle_.size() == kIdleStreamsMax) idle_.erase(idle_.begin());
  idle_.push_back(std::move(stream));
}

Status FileStreams::Reserve() {
  auto stream = FileStream::Open(operation_, node_, {.proves_flush = false});
  if (!stream) return tl::unexpected(stream.error());
  Return(std::move(*stream));
  return {};
}

}  // namespace almanac::server::copies
