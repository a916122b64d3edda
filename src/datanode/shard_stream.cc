// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/shard_stream.h"

#include <utility>

#include "datanode/backup_response.h"

namespace almanac::datanode {
namespace {

/// Compressed. About a million keys.
constexpr std::uint64_t kTombstoneFileBytesMax = 16 << 20;

}  // namespace

struct ShardStream::State {
  Client client;
  std::string address;
  ShardPath shard;
  StreamOptions options;
  std::unique_ptr<BackupResponse> response;
  tsm::TarReader tar{*response};
  std::optional<tsm::FileName> previous{};
  bool has_lone_tombstone = false;
  FileTally tally{};

  [[nodiscard]] Status ConfirmEnd() const {
    if (!options.confirms_end) return {};
    StreamOptions again = options;
    again.since = kSinceNever;
    again.proves_flush = false;
    const auto confirmation = RequestBackupAfterFlush(client, address, shard.id, again);
    if (confirmation) return (*confirmation)->Discard();
    if (confirmation.error().code != ErrorCode::kNotFound) {
      return std::unexpected(confirmation.error());
    }
    return Fail(ErrorCode::kUnavailable,
                NameShardOnNode(shard.id, address) + " was removed while it was being read");
  }

  [[nodiscard]] Status NoteLoneTombstone(ShardFile file) {
    has_lone_tombstone = true;
    return options.on_lone_tombstone ? options.on_lone_tombstone(std::move(file)) : Status();
  }

  /// Nothing for an entry that holds no values.
  [[nodiscard]] Result<std::optional<tsm::FileName>> NameOf(const tsm::TarEntry& entry) const {
    const std::string subject = NameShardOnNode(shard.id, address);
    if (!entry.path.starts_with(shard.Directory())) {
      return Fail(ErrorCode::kInvalid,
                  subject + " is not a copy of " + shard.Directory() + ": it holds " + entry.path);
    }
    if (!entry.is_file) return std::nullopt;
    // A compaction renames a file that it replaces while the node prepares the stream.
    if (entry.path.ends_with(".tsm.tmp")) {
      return Fail(ErrorCode::kUnavailable, subject + " was compacted while it was being read");
    }
    const auto name = tsm::ParseFileName(entry.path);
    if (name ? !name->is_tombstone && previous >= name : entry.path.ends_with(".tsm")) {
      return Fail(ErrorCode::kCorrupt, subject + " has the unexpected file " + entry.path);
    }
    return name;
  }
};

ShardStream::ShardStream(std::unique_ptr<State> state) : state_(std::move(state)) {}
ShardStream::~ShardStream() = default;

Result<std::unique_ptr<ShardStream>> ShardStream::Open(const Client& client,
                                                       const std::string& address,
                                                       const ShardPath& shard,
                                                       const StreamOptions& options) {
  auto response = RequestBackupAfterFlush(client, address, shard.id, options);
  if (!response) return std::unexpected(response.error());
  std::unique_ptr<State> state(new State{client, address, shard, options, std::move(*response)});
  return std::unique_ptr<ShardStream>(new ShardStream(std::move(state)));
}

Result<std::optional<ShardFile>> ShardStream::Next() {
  // A tombstone file directly precedes its TSM file.
  std::optional<ShardFile> marked;
  for (;;) {
    const auto next = state_->tar.Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<tsm::TarEntry>& entry = *next;
    if (!entry) {
      const Status noted = marked ? state_->NoteLoneTombstone(std::move(*marked)) : Status();
      return noted.and_then([&] { return state_->ConfirmEnd(); }).transform([] {
        return std::optional<ShardFile>();
      });
    }
    const auto parsed = state_->NameOf(*entry);
    if (!parsed) return std::unexpected(parsed.error());
    const std::optional<tsm::FileName>& name = *parsed;
    if (!name) continue;
    ShardFile file{{name->generation, name->sequence, false}, entry->size, entry->modified_ns, {}};
    if (marked && marked->name == file.name) {
      file.tombstones = std::move(marked->tombstones);
    } else if (marked) {
      const Status noted = state_->NoteLoneTombstone(std::move(*marked));
      if (!noted) return std::unexpected(noted.error());
    }
    if (!name->is_tombstone) {
      state_->previous = name;
      state_->tally.Add(file.size, file.tombstones.size());
      return file;
    }
    auto bytes = state_->tar.ReadAll(kTombstoneFileBytesMax);
    if (!bytes) return Annotate(bytes.error(), entry->path + " on data node " + state_->address);
    file.tombstones = std::move(*bytes);
    marked = std::move(file);
  }
}

Result<std::size_t> ShardStream::Read(std::span<char> out) { return state_->tar.Read(out); }

bool ShardStream::has_lone_tombstone() const { return state_->has_lone_tombstone; }

const FileTally& ShardStream::tally() const { return state_->tally; }

}  // namespace almanac::datanode
