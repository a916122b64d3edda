// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/file_walk.h"

#include <algorithm>
#include <utility>

#include "datanode/point_encoder.h"
#include "tsm/tombstones.h"

namespace almanac::server::copies {
namespace {

Status Discard(tsm::Source& source, std::uint64_t size, std::span<char> scratch) {
  while (size > 0) {
    const std::span<char> piece = scratch.first(std::min<std::uint64_t>(size, scratch.size()));
    if (Status read = tsm::ReadExactly(source, piece); !read) return read;
    size -= piece.size();
  }
  return {};
}

}  // namespace

Result<const tsm::Column*> VisitedBlock::Values() const {
  if (const Status decoded = tsm::Decode(block, &scratch); !decoded) {
    return tl::unexpected(decoded.error());
  }
  if (!deleted.empty()) scratch.Remove(deleted);
  return &scratch;
}

FileWalk::FileWalk(const Operation& operation, std::string node, datanode::StreamOptions options)
    : operation_(operation), node_(std::move(node)), options_(std::move(options)) {}

Result<std::unique_ptr<FileWalk>> FileWalk::Open(const Operation& operation,
                                                 const std::string& node, std::int64_t since,
                                                 bool proves_flush) {
  const auto is_listed = [&operation, node] {
    return operation.shared.listings
        .Find(operation.client, node, operation.shard.id, datanode::kSilenceMax)
        .map([](const std::optional<HeldShard>& listed) { return listed.has_value(); });
  };
  datanode::StreamOptions options{since, proves_flush, operation.shared.tuning.flush_patience,
                                  is_listed};
  auto stream = datanode::ShardStream::Open(operation.client, node, operation.path(), options);
  if (!stream) return tl::unexpected(stream.error());
  options.proves_flush = false;
  auto walk = std::make_unique<FileWalk>(operation, node, std::move(options));
  walk->main_ = std::move(*stream);
  return walk;
}

tsm::FunctionSource FileWalk::Metered(datanode::ShardStream& stream) const {
  return tsm::FunctionSource([this, &stream](std::span<char> out) -> Result<std::size_t> {
    datanode::Throttle& throttle = operation_.shared.read_bytes;
    if (const std::uint64_t rate = throttle.units_per_second(); rate != 0) {
      out = out.first(std::min<std::uint64_t>(out.size(), rate / 8 + 1));
    }
    const auto got = stream.Read(out);
    if (!got) return got;
    operation_.progress.bytes_read += *got;
    return throttle.Take(*got, operation_.client.stop()).map([&] { return *got; });
  });
}

Result<const datanode::ShardFile*> FileWalk::Next() {
  buffer_.reset();
  kept_ = {};
  auto next = main_->Next();
  if (!next) return tl::unexpected(next.error());
  std::optional<datanode::ShardFile>& file = *next;
  if (!file) return nullptr;
  file_ = std::move(*file);
  ++files_;
  if (!file_.tombstones.empty()) {
    operation_.shared.notes.AddTombstones({node_, operation_.shard.id}, file_.tombstones);
  }
  return &file_;
}

Result<KnownFile> FileWalk::Read(bool keeps, const tsm::Sink& relay) {
  const Tuning& tuning = operation_.shared.tuning;
  const std::size_t chunk = tuning.chunk_bytes;
  std::uint64_t kept_from = file_.size;
  if (keeps) {
    auto taken = operation_.shared.memory.Take(
        std::min<std::uint64_t>(file_.size, tuning.file_bytes_max), tuning.file_bytes_assured);
    if (!taken) return tl::unexpected(taken.error());
    buffer_ = std::move(*taken);
    const std::uint64_t excess =
        file_.size - std::min<std::uint64_t>(file_.size, buffer_->bytes().size());
    kept_from = (excess + chunk - 1) / chunk * chunk;
    kept_ = {buffer_->bytes().data(), file_.size - kept_from};
  }
  if (kept_from > 0) chunk_.resize(std::min<std::uint64_t>(chunk, file_.size));

  tsm::FunctionSource source = Metered(*main_);
  DigestBuilder content;
  content.Add(file_.tombstones);
  for (std::uint64_t at = 0; at < file_.size; at += chunk) {
    const std::span<char> piece(
        at < kept_from ? chunk_.data() : buffer_->bytes().data() + (at - kept_from),
        std::min<std::uint64_t>(chunk, file_.size - at));
    Status step = tsm::ReadExactly(source, piece);
    const std::string_view bytes(piece.data(), piece.size());
    if (step && relay) step = relay(bytes);
    if (!step) return tl::unexpected(step.error());
    content.Add(bytes);
  }
  return KnownFile{file_.name, file_.size + file_.tombstones.size(), file_.modified_ns,
                   content.Finish()};
}

Status FileWalk::CatchUp(std::unique_ptr<datanode::ShardStream>& stream) {
  if (stream == nullptr) {
    auto opened =
        datanode::ShardStream::Open(operation_.client, node_, operation_.path(), options_);
    if (!opened && opened.error().code != ErrorCode::kNotFound) {
      return tl::unexpected(opened.error());
    }
    if (opened) stream = std::move(*opened);
  }
  while (stream != nullptr) {
    const auto next = stream->Next();
    if (!next) return tl::unexpected(next.error());
    const std::optional<datanode::ShardFile>& other = *next;
    if (!other || other->name > file_.name) break;
    if (other->name == file_.name) {
      if (other->size != file_.size || other->modified_ns != file_.modified_ns) break;
      return {};
    }
    tsm::FunctionSource source = Metered(*stream);
    if (Status skipped = Discard(source, other->size, chunk_); !skipped) return skipped;
  }
  was_disturbed_ = true;
  return Fail(ErrorCode::kUnavailable, "the file was replaced while it was being read");
}

Status FileWalk::VisitStreamed(const BlockVisitor& visitor) {
  const auto index_offset =
      tsm::ParseFooter(kept_.substr(kept_.size() - tsm::kFooterBytes), file_.size);
  if (!index_offset) return tl::unexpected(index_offset.error());
  if (Status ready = CatchUp(for_blocks_); !ready) return ready;
  tsm::FunctionSource blocks = Metered(*for_blocks_);

  const std::uint64_t index_bytes = file_.size - *index_offset;
  if (index_bytes <= kept_.size()) {
    tsm::MemorySource index(kept_.substr(kept_.size() - index_bytes));
    return VisitBlocks(tsm::FileReader::Open(blocks, index, file_.size, *index_offset), visitor);
  }
  buffer_.reset();
  kept_ = {};
  if (Status ready = CatchUp(for_index_); !ready) return ready;
  tsm::FunctionSource index = Metered(*for_index_);
  if (Status skipped = Discard(index, *index_offset, chunk_); !skipped) return skipped;
  return VisitBlocks(tsm::FileReader::Open(blocks, index, file_.size, *index_offset), visitor);
}

Status FileWalk::VisitBlocks(Result<tsm::FileReader> reader, const BlockVisitor& visitor) {
  if (!reader) return tl::unexpected(reader.error());
  const auto tombstones = file_.tombstones.empty()
                              ? tsm::Tombstones()
                              : tsm::Tombstones::Parse(file_.tombstones, kParsedTombstoneBytesMax);
  if (!tombstones) return tl::unexpected(tombstones.error());
  const ShardIdentity& shard = operation_.shard;
  std::span<const tsm::TimeRange> deleted;
  for (;;) {
    if (operation_.client.stop().stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
    const auto next = reader->Next();
    if (!next) return tl::unexpected(next.error());
    if (*next == nullptr) return {};
    const tsm::Block& block = **next;
    if (block.starts_key) deleted = tombstones->Of(block.key);
    const VisitedBlock visited{block, files_, deleted, scratch_};
    if (block.times.first < shard.start || block.times.last >= shard.end) {
      const auto values = visited.Values();
      if (!values) return tl::unexpected(values.error());
      const std::vector<std::int64_t>& times = (*values)->times;
      if (!times.empty() && (times.front() < shard.start || times.back() >= shard.end)) {
        return Fail(ErrorCode::kInvalid, datanode::DescribeKey(block.key) +
                                             " has points outside the time of the shard group, "
                                             "so this is a copy of another shard");
      }
    }
    if (Status done = visitor(visited); !done) return done;
  }
}

Status FileWalk::Visit(const BlockVisitor& visitor) {
  const Status visited = kept_.size() == file_.size
                             ? VisitBlocks(tsm::FileReader::Open(kept_), visitor)
                             : VisitStreamed(visitor);
  if (visited) return {};
  return Annotate(visited.error(), operation_.path().Directory() + tsm::FormatFileName(file_.name) +
                                       " on data node " + node_);
}

}  // namespace almanac::server::copies
