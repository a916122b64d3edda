// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/shard_stream.h"

#include <algorithm>
#include <cstring>
#include <utility>
#include <vector>

#include "datanode/throttle.h"

namespace almanac::datanode {
namespace {

/// A node that skips its cache first sleeps for 1.057 s, so a quicker response includes the cache.
constexpr std::chrono::seconds kQuickResponse{1};
constexpr std::chrono::milliseconds kFlushRetryPause{250};
constexpr std::int64_t kSinceNever = std::numeric_limits<std::int64_t>::max();
/// Reads of at least this size bypass the buffer.
constexpr std::size_t kResponseBufferBytes = 16 * 1024;
/// Compressed. About a million keys.
constexpr std::uint64_t kTombstoneFileBytesMax = 16 << 20;

std::string ShardOn(ShardId shard, const std::string& address) {
  return "shard " + std::to_string(shard.value()) + " on data node " + address;
}

/// The bytes of one response. Its end is an error, because a tar ends with a mark of its own.
class BackupResponse final : public tsm::Source {
 public:
  /// Null if the node closes the connection without a byte.
  static Result<std::unique_ptr<BackupResponse>> Request(const Client& client,
                                                         const std::string& address, ShardId shard,
                                                         std::int64_t since) {
    namespace dn = wire::data_node;
    const Instant began = client.clock().Now();
    auto connection = client.Send(
        address, dn::kHeaderByte + dn::EncodeRequest(dn::BackupShardRequest{shard, since}));
    if (!connection) return tl::unexpected(connection.error());
    auto response = std::make_unique<BackupResponse>();
    response->connection_ = std::move(*connection);
    response->subject_ = ShardOn(shard, address);
    const auto got = response->connection_->ReadSome(response->buffer_, kSilenceMax);
    if (!got) return tl::unexpected(got.error());
    if (*got == 0) return nullptr;
    response->unread_ = {response->buffer_.data(), *got};
    response->is_quick_ = client.clock().Now() - began < kQuickResponse;
    return response;
  }

  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override {
    if (unread_.empty()) {
      const bool is_direct = out.size() >= buffer_.size();
      auto got = connection_->ReadSome(is_direct ? out : std::span(buffer_), kSilenceMax);
      if (got == 0U) return Fail(ErrorCode::kUnavailable, "the stream of " + subject_ + " was cut");
      if (!got || is_direct) return got;
      unread_ = {buffer_.data(), *got};
    }
    const std::size_t count = unread_.copy(out.data(), out.size());
    unread_.remove_prefix(count);
    return count;
  }

  /// Reads a response without files, so that the node logs no broken connection.
  [[nodiscard]] Status Discard() {
    tsm::TarReader tar(*this);
    for (;;) {
      const auto entry = tar.Next();
      if (!entry) return tl::unexpected(entry.error());
      if (!entry->has_value()) return {};
    }
  }

  [[nodiscard]] bool is_quick() const { return is_quick_; }

 private:
  std::unique_ptr<Connection> connection_;
  std::string subject_;
  std::vector<char> buffer_ = std::vector<char>(kResponseBufferBytes);
  std::string_view unread_;
  bool is_quick_ = false;
};

Status RequireListed(const Client& client, const std::string& address, ShardId shard,
                     const StreamOptions& options) {
  const Result<bool> is_listed =
      options.is_listed ? options.is_listed()
                        : client.ListShards(address, kSilenceMax).map([shard](const auto& listing) {
                            return listing.contains(shard);
                          });
  if (!is_listed) return tl::unexpected(is_listed.error());
  if (*is_listed) return {};
  return Fail(ErrorCode::kNotFound,
              "data node " + address + " does not list shard " + std::to_string(shard.value()));
}

/// With `proves_flush`, the response is the second of two quick ones in a row. The first is not
/// enough, because it may only have repeated an earlier flush that failed.
Result<std::unique_ptr<BackupResponse>> RequestFlushed(const Client& client,
                                                       const std::string& address, ShardId shard,
                                                       const StreamOptions& options) {
  const Deadline deadline = client.clock().Now() + options.flush_patience;
  for (bool is_prepared = !options.proves_flush;;) {
    auto response =
        BackupResponse::Request(client, address, shard, is_prepared ? options.since : kSinceNever);
    if (!response) return response;
    const bool is_good = *response && (!options.proves_flush || (*response)->is_quick());
    if (is_good && is_prepared) return response;
    Status step;
    if (!*response) {
      step = RequireListed(client, address, shard, options);
    } else if (!is_prepared) {
      step = (*response)->Discard();
    }
    if (step && !is_good && client.clock().Now() >= deadline) {
      step = Fail(ErrorCode::kPrecondition, "cannot flush " + ShardOn(shard, address) +
                                                "; check its free disk space and its log");
    }
    if (step && !*response) {
      step = PauseUnlessStopped(client.clock(), kFlushRetryPause, client.stop());
    }
    if (!step) return tl::unexpected(step.error());
    is_prepared = is_good || !options.proves_flush;
  }
}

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

  [[nodiscard]] Status ConfirmEnd() const {
    StreamOptions again = options;
    again.since = kSinceNever;
    again.proves_flush = false;
    const auto confirmation = RequestFlushed(client, address, shard.id, again);
    if (confirmation) return (*confirmation)->Discard();
    if (confirmation.error().code != ErrorCode::kNotFound) {
      return tl::unexpected(confirmation.error());
    }
    return Fail(ErrorCode::kUnavailable,
                ShardOn(shard.id, address) + " was removed while it was being read");
  }

  /// Nothing for an entry that holds no values.
  [[nodiscard]] Result<std::optional<tsm::FileName>> NameOf(const tsm::TarEntry& entry) const {
    const std::string subject = ShardOn(shard.id, address);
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
  auto response = RequestFlushed(client, address, shard.id, options);
  if (!response) return tl::unexpected(response.error());
  std::unique_ptr<State> state(new State{client, address, shard, options, std::move(*response)});
  return std::unique_ptr<ShardStream>(new ShardStream(std::move(state)));
}

Result<std::optional<ShardFile>> ShardStream::Next() {
  // A tombstone file directly precedes its TSM file.
  std::optional<ShardFile> marked;
  for (;;) {
    const auto next = state_->tar.Next();
    if (!next) return tl::unexpected(next.error());
    const std::optional<tsm::TarEntry>& entry = *next;
    if (!entry) {
      state_->has_lone_tombstone |= marked.has_value();
      return state_->ConfirmEnd().map([] { return std::optional<ShardFile>(); });
    }
    const auto parsed = state_->NameOf(*entry);
    if (!parsed) return tl::unexpected(parsed.error());
    const std::optional<tsm::FileName>& name = *parsed;
    if (!name) continue;
    ShardFile file{{name->generation, name->sequence, false}, entry->size, entry->modified_ns, {}};
    if (marked && marked->name == file.name) {
      file.tombstones = std::move(marked->tombstones);
    } else if (marked) {
      state_->has_lone_tombstone = true;
    }
    if (!name->is_tombstone) {
      state_->previous = name;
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

Status ProveFlush(const Client& client, const std::string& address, ShardId shard,
                  const StreamOptions& options) {
  StreamOptions empty = options;
  empty.since = kSinceNever;
  empty.proves_flush = true;
  const auto response = RequestFlushed(client, address, shard, empty);
  if (!response) return tl::unexpected(response.error());
  return (*response)->Discard();
}

Result<bool> StreamsShard(const Client& client, const std::string& address, ShardId shard) {
  const auto response = BackupResponse::Request(client, address, shard, kSinceNever);
  if (!response) return tl::unexpected(response.error());
  if (!*response) return false;
  return (*response)->Discard().map([] { return true; });
}

}  // namespace almanac::datanode
