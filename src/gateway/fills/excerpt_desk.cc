// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/fills/excerpt_desk.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "base/os/disk_space.h"
#include "gateway/deletes/shard_files.h"
#include "tsm/excerpt.h"

namespace almanac::gateway {
namespace {

using wire::data_node::BackupShardRequest;
using Pieces = tsm::Generator<std::string>;

constexpr std::size_t kStreamPieceBytes = 128 << 10;
constexpr int kSnapshotAttemptsMax = 20;
/// A node rounds the times of its files to the nearest second.
constexpr std::int64_t kHalfSecondNanos = 500'000'000;

/// An open file outlasts a compaction.
struct HeldFile {
  std::string name;
  std::int64_t modified = 0;
  std::unique_ptr<File> tsm{};
  std::string tombstones{};
};

/// kNotFound: a compaction has interfered.
Result<std::vector<HeldFile>> TrySnapshot(FileSystem& files, const std::string& directory,
                                          std::int64_t since) {
  const ShardFiles shard(files, directory);
  const auto names = shard.List();
  if (!names) return std::unexpected(names.error());
  std::vector<HeldFile> held;
  for (const tsm::FileName& name : *names) {
    if (name.is_tombstone) continue;
    const tsm::FileName marks{name.generation, name.sequence, /*is_tombstone=*/true};
    const Result<WallTime> modified = ModificationTime(JoinPath(directory, FormatFileName(name)));
    if (!modified) return std::unexpected(modified.error());
    const bool is_new = modified->unix_nanos > since;
    if (names->contains(marks)) {
      const Result<WallTime> marked = ModificationTime(JoinPath(directory, FormatFileName(marks)));
      if (!marked) return std::unexpected(marked.error());
      if (!is_new && marked->unix_nanos <= since) continue;
      auto bytes = shard.ReadTombstones(name);
      if (!bytes) return std::unexpected(bytes.error());
      held.push_back({FormatFileName(marks), marked->unix_nanos, nullptr, std::move(*bytes)});
    }
    if (!is_new) continue;
    auto opened = files.Open(JoinPath(directory, FormatFileName(name)), OpenMode::kRead);
    if (!opened) return std::unexpected(opened.error());
    held.push_back({FormatFileName(name), modified->unix_nanos, std::move(*opened)});
  }
  // A node removes a file before its tombstones, so this shows that none of those is missing.
  if (shard.List() != names) return Fail(ErrorCode::kNotFound, "the files keep changing");
  return held;
}

Pieces StreamExcerpts(FileSystem& files, const std::string root, const BackupShardRequest request) {
  const wire::data_node::ExcerptRequest asked =
      request.excerpt.value_or(wire::data_node::ExcerptRequest());
  const std::optional<std::string> path = ShardPathOf(asked.database, asked.policy, request.shard);
  const std::string directory = JoinPath(root, path.value_or(""));
  if (!path || !root.starts_with('/') || !files.List(directory)) {
    co_yield Fail(ErrorCode::kNotFound, "cannot read " + directory);
    co_return;
  }
  co_yield tsm::TarHeader(*path + "/excerpt", 0);
  const std::int64_t since = request.since.value_or(tsm::TimeRange().first);
  auto held = TrySnapshot(files, directory, since);
  for (int attempts = 1;
       !held && held.error().code == ErrorCode::kNotFound && attempts < kSnapshotAttemptsMax;
       ++attempts) {
    held = TrySnapshot(files, directory, since);
  }
  if (!held) {
    co_yield std::unexpected(held.error());
    co_return;
  }
  std::string piece;
  for (HeldFile& file : *held) {
    const std::string name = *path + "/" + file.name;
    const std::int64_t modified = file.modified + kHalfSecondNanos;
    if (!file.tsm) {
      piece += tsm::TarHeader(name, file.tombstones.size(), modified) + file.tombstones;
      piece += tsm::TarPadding(file.tombstones.size());
      continue;
    }
    const Result<tsm::Excerpt> excerpt = tsm::Excerpt::Plan(*file.tsm, {asked.first, asked.last});
    if (!excerpt) {
      co_yield Annotate(excerpt.error(), name);
      co_return;
    }
    piece += tsm::TarHeader(name, excerpt->size(), modified);
    for (const Result<std::string_view>& bytes : excerpt->Pieces()) {
      if (!bytes) {
        co_yield Annotate(bytes.error(), name);
        co_return;
      }
      piece += *bytes;
      if (piece.size() >= kStreamPieceBytes) co_yield std::exchange(piece, {});
    }
    piece += tsm::TarPadding(excerpt->size());
    file.tsm.reset();
    // The reader of a shard with many large indexes must see some progress.
    co_yield std::exchange(piece, {});
  }
  co_yield piece + std::string(tsm::TarEndMark());
}

struct ExcerptStream {
  Pieces pieces;
  std::optional<std::ranges::iterator_t<Pieces>> at{};

  /// Skips empty pieces, because one of those marks the end.
  Result<std::string> Next() {
    for (;;) {
      if (!at) {
        at = pieces.begin();
      } else if (*at != pieces.end()) {
        ++*at;
      }
      if (*at == pieces.end()) return "";
      if (Result<std::string> piece = **at; piece != "") return piece;
    }
  }
};

}  // namespace

PieceReader ExcerptDesk::Open(const BackupShardRequest& request) {
  // Closing a large file that a compaction has removed would stall the loop.
  const std::shared_ptr<ExcerptStream> stream(
      new ExcerptStream{StreamExcerpts(files_, directory_, request)}, [this](ExcerptStream* ended) {
        static_cast<void>(workers_.Submit([last = std::shared_ptr<ExcerptStream>(ended)] {}));
      });
  return [this, stream](const PieceTaker& take) {
    const auto pass = [this, take](Result<std::string> piece) {
      loop_.Post([take, piece = std::move(piece)] mutable { take(std::move(piece)); });
    };
    if (!workers_.Submit([stream, pass] { pass(stream->Next()); }))
      pass(Fail(ErrorCode::kExhausted, "too many excerpts are being read"));
  };
}

}  // namespace almanac::gateway
