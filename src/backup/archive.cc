// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Gzip around a shard's tar: written in members of 1 MiB, and read in members of any size.
//
// Layer: backup.
#include "backup/archive.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <libdeflate.h>
#include <zlib.h>

#include "backup/directory.h"
#include "base/check.h"

namespace almanac::backup {
namespace {

constexpr std::size_t kMemberBytes = 1 << 20;
constexpr std::size_t kPackedMemberBytesMax = kMemberBytes + (16 << 10);
constexpr std::size_t kInputBytes = 4 << 20;
/// TSM blocks are compressed already: level 6 takes several times as long, and saves 2 %.
constexpr int kCompressionLevel = 1;
/// GNU tar pads an archive to 10 KiB.
constexpr std::size_t kTrailingBytesMax = 64 << 10;

/// Inflates gzip members, and hashes their compressed bytes. libdeflate is faster, but takes only
/// whole members, so zlib gets those that are larger than ArchiveWriter's.
class GzipSource final : public tsm::Source {
 public:
  explicit GzipSource(tsm::Source& packed) : packed_(packed) {
    CHECK(whole_ != nullptr && inflateInit2(&stream_, 16 + MAX_WBITS) == Z_OK);
  }
  ~GzipSource() override { inflateEnd(&stream_); }
  GzipSource(const GzipSource&) = delete;
  GzipSource& operator=(const GzipSource&) = delete;

  Result<std::size_t> Read(std::span<char> out) override {
    while (plain_.empty()) {
      if (Status filled = Fill(); !filled) return std::unexpected(filled.error());
      if (unread_.empty() && !is_inside_member_) return 0;
      if (unread_.empty()) return Fail(ErrorCode::kCorrupt, "the archive is truncated");
      if (!is_inside_member_ && InflateWholeMember()) continue;
      if (!InflatePiece()) {
        return Fail(ErrorCode::kCorrupt, "the archive is damaged, or is not a gzip file");
      }
    }
    const std::size_t size = plain_.copy(out.data(), out.size());
    plain_.remove_prefix(size);
    return size;
  }

  /// Reads what follows the tar, which checks the last member. Returns the SHA-256.
  Result<std::string> Finish() {
    std::string rest(4096, '\0');
    for (std::size_t total = 0; total <= kTrailingBytesMax;) {
      const Result<std::size_t> size = Read(rest);
      if (!size) return std::unexpected(size.error());
      if (*size == 0) return hash_.Finish();
      if (rest.find_first_not_of('\0') < *size) break;
      total += *size;
    }
    return Fail(ErrorCode::kCorrupt, "the archive continues after its end mark");
  }

 private:
  /// Makes `unread_` as long as a member can be, unless the input ends first.
  Status Fill() {
    if (has_input_ended_ || unread_.size() >= kPackedMemberBytesMax) return {};
    const std::span<char> buffer(input_.get(), kInputBytes);
    std::size_t size = unread_.size();
    std::memmove(buffer.data(), unread_.data(), size);
    while (size < buffer.size() && !has_input_ended_) {
      const Result<std::size_t> read = packed_.Read(buffer.subspan(size));
      if (!read) return std::unexpected(read.error());
      hash_.Add({buffer.data() + size, *read});
      size += *read;
      has_input_ended_ = *read == 0;
    }
    unread_ = buffer.first(size);
    return {};
  }

  bool InflateWholeMember() {
    std::size_t taken = 0;
    std::size_t made = 0;
    if (libdeflate_gzip_decompress_ex(whole_.get(), unread_.data(), unread_.size(), output_.get(),
                                      kMemberBytes, &taken, &made) != LIBDEFLATE_SUCCESS) {
      return false;
    }
    unread_ = unread_.subspan(taken);
    plain_ = {output_.get(), made};
    return true;
  }

  bool InflatePiece() {
    if (!is_inside_member_) inflateReset(&stream_);
    stream_.next_in = reinterpret_cast<Bytef*>(unread_.data());
    stream_.avail_in = static_cast<uInt>(unread_.size());
    stream_.next_out = reinterpret_cast<Bytef*>(output_.get());
    stream_.avail_out = kMemberBytes;
    const int state = inflate(&stream_, Z_NO_FLUSH);
    unread_ = unread_.last(stream_.avail_in);
    plain_ = {output_.get(), kMemberBytes - stream_.avail_out};
    is_inside_member_ = state == Z_OK;
    return state == Z_OK || state == Z_STREAM_END;
  }

  tsm::Source& packed_;
  const std::unique_ptr<char[]> input_ = std::make_unique_for_overwrite<char[]>(kInputBytes);
  const std::unique_ptr<char[]> output_ = std::make_unique_for_overwrite<char[]>(kMemberBytes);
  std::span<char> unread_{input_.get(), std::size_t{0}};
  std::string_view plain_;
  const std::unique_ptr<libdeflate_decompressor, decltype(&libdeflate_free_decompressor)> whole_{
      libdeflate_alloc_decompressor(), libdeflate_free_decompressor};
  z_stream stream_{};
  Sha256 hash_;
  bool has_input_ended_ = false;
  bool is_inside_member_ = false;
};

bool IsWholeGzip(std::string_view bytes) {
  tsm::MemorySource packed(bytes);
  GzipSource plain(packed);
  std::string piece(kTrailingBytesMax, '\0');
  Result<std::size_t> size = 1;
  while (size && *size > 0) size = plain.Read(piece);
  return size.has_value();
}

/// Adds the archive's path to `error`. If the file's start shows that a copy has converted it, as a
/// transfer in text mode does, the error says that instead of reporting damage.
std::unexpected<Error> ArchiveError(Store& store, const std::string& name, Error error) {
  if (IsStoreFailure(error)) return std::unexpected(std::move(error));
  std::string start;
  if (const auto file = store.Open(name)) {
    start.resize(std::min<std::uint64_t>((*file)->size(), kMemberBytes));
    if (!tsm::ReadExactly(**file, start)) start.clear();
  }
  const std::string conversion = DescribeConversion(start);
  if (error.code == ErrorCode::kCorrupt && !conversion.empty() && !IsWholeGzip(start)) {
    error.message = conversion;
  }
  return Annotate(error, store.PathOf(name));
}

}  // namespace

Status ReadArchive(tsm::Source& gzip, const ArchiveEntry& entry, const ShardFileOptions& options,
                   const FileVisitor& visit, NewerArchives* newer) {
  GzipSource tar(gzip);
  const std::string shard_path = ShardPath(entry.database, entry.policy, entry.shard);
  if (Status read = ReadShardFiles(tar, shard_path, options, visit, newer); !read) return read;
  const Result<std::string> sha256 = tar.Finish();
  if (!sha256) return std::unexpected(sha256.error());
  if (!entry.sha256.empty() && *sha256 != entry.sha256) {
    return Fail(ErrorCode::kCorrupt, "the archive's SHA-256 differs from the manifest's");
  }
  return {};
}

Status ReadArchive(Store& store, const ArchiveEntry& entry, const ShardFileOptions& options,
                   const FileVisitor& visit, NewerArchives* newer) {
  const Result<std::unique_ptr<StoreReader>> file = store.Open(entry.file_name);
  if (!file) return std::unexpected(file.error());
  Status visited;
  const auto remember = [&](const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
    visited = visit(name, size, content);
    return visited;
  };
  Status read = ReadArchive(**file, entry, options, remember, newer);
  if (!read && visited) return ArchiveError(store, entry.file_name, read.error());
  return read;
}

Status ReadArchives(Store& store, const ShardArchives& archives, const ShardFileOptions& options,
                    const FileVisitor& visit, NewerArchives* seen) {
  if (archives.size() == 1) return ReadArchive(store, archives.front(), options, visit);
  for (const ArchiveEntry& entry : archives) {
    if (Status read = ReadArchive(store, entry, options, visit, seen); !read) return read;
  }
  const std::optional<tsm::FileName> missing = seen->FindMissing();
  if (!missing) return {};
  return Fail(ErrorCode::kCorrupt,
              "no archive of shard " + std::to_string(archives.front().shard.value()) + " in " +
                  store.location() + " has " + tsm::FormatFileName(*missing) +
                  ", although one has its tombstone; a backup is missing or its -since was too "
                  "late, so add a backup with an earlier -since");
}

Status CheckArchiveChecksum(Store& store, const ArchiveEntry& entry) {
  const Result<std::unique_ptr<StoreReader>> file = store.Open(entry.file_name);
  if (!file) return std::unexpected(file.error());
  Sha256 hash;
  const Status read = tsm::Copy(**file, (*file)->size(), [&](std::string_view bytes) {
    hash.Add(bytes);
    return Status();
  });
  if (!read) return ArchiveError(store, entry.file_name, read.error());
  if (hash.Finish() == entry.sha256) return {};
  return ArchiveError(store, entry.file_name,
                      {ErrorCode::kCorrupt, "the archive's SHA-256 differs from the manifest's"});
}

struct ArchiveWriter::Compressor {
  std::unique_ptr<libdeflate_compressor, decltype(&libdeflate_free_compressor)> state{
      libdeflate_alloc_compressor(kCompressionLevel), libdeflate_free_compressor};
};

ArchiveWriter::ArchiveWriter(tsm::Sink sink, ArchiveEntry* entry)
    : sink_(std::move(sink)), entry_(*entry), compressor_(std::make_unique<Compressor>()) {
  CHECK(compressor_->state != nullptr);
  entry_.tar_bytes = entry_.tsm_bytes = entry_.file_bytes = 0;
}

ArchiveWriter::~ArchiveWriter() = default;

Status ArchiveWriter::Add(const tsm::FileName& name, std::uint64_t size, tsm::Source& content) {
  const std::string path =
      ShardPath(entry_.database, entry_.policy, entry_.shard) + tsm::FormatFileName(name);
  entry_.tsm_bytes += size;
  return Write(tsm::TarHeader(path, size, entry_.copied_at.unix_nanos))
      .and_then([&] {
        return tsm::Copy(content, size, [this](std::string_view bytes) { return Write(bytes); });
      })
      .and_then([&] { return Write(tsm::TarPadding(size)); });
}

Status ArchiveWriter::Finish() {
  Status status = Write(tsm::TarEndMark()).and_then([this] { return WriteMember(); });
  if (status) entry_.sha256 = hash_.Finish();
  return status;
}

Status ArchiveWriter::Write(std::string_view bytes) {
  entry_.tar_bytes += bytes.size();
  while (!bytes.empty()) {
    if (plain_.size() == kMemberBytes) {
      if (Status written = WriteMember(); !written) return written;
    }
    const std::string_view piece = bytes.substr(0, kMemberBytes - plain_.size());
    plain_ += piece;
    bytes.remove_prefix(piece.size());
  }
  return {};
}

Status ArchiveWriter::WriteMember() {
  libdeflate_compressor* const state = compressor_->state.get();
  packed_.resize(libdeflate_gzip_compress_bound(state, plain_.size()));
  const std::string_view member(
      packed_.data(), libdeflate_gzip_compress(state, plain_.data(), plain_.size(), packed_.data(),
                                               packed_.size()));
  CHECK(!member.empty());
  plain_.clear();
  hash_.Add(member);
  entry_.file_bytes += member.size();
  return sink_(member);
}

}  // namespace almanac::backup
