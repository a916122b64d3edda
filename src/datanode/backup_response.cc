// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/backup_response.h"

#include <utility>

namespace almanac::datanode {
namespace {

/// A node that skips its flush first sleeps for 1.057 s, so a quicker response proves a flush.
constexpr std::chrono::seconds kQuickResponse{1};
/// Reads of at least this size bypass the buffer.
constexpr std::size_t kResponseBufferBytes = 16 * 1024;

}  // namespace

std::string NameShardOnNode(ShardId shard, const std::string& address) {
  return "shard " + std::to_string(shard.value()) + " on data node " + address;
}

Result<std::unique_ptr<BackupResponse>> BackupResponse::Request(
    const Client& client, const std::string& address, ShardId shard, std::int64_t since,
    const std::optional<wire::data_node::ExcerptRequest>& excerpt) {
  namespace dn = wire::data_node;
  auto connection = client.Dial(address, kSilenceMax);
  if (!connection) return std::unexpected(connection.error());
  // The node cannot begin to sleep before it has the request, so the handshakes do not count.
  const Instant began = client.clock().Now();
  const Status sent =
      (*connection)
          ->Write(
              dn::kHeaderByte + dn::EncodeRequest(dn::BackupShardRequest{shard, since, excerpt}),
              kSilenceMax);
  if (!sent) return std::unexpected(sent.error());
  auto response = std::make_unique<BackupResponse>();
  response->connection_ = std::move(*connection);
  response->subject_ = NameShardOnNode(shard, address);
  response->buffer_.resize(kResponseBufferBytes);
  const auto got =
      client.AwaitResponse(address, *response->connection_, response->buffer_, kSlowWorkMax);
  if (!got) return std::unexpected(got.error());
  if (*got == 0) return nullptr;
  response->unread_ = {response->buffer_.data(), *got};
  response->is_quick_ = client.clock().Now() - began < kQuickResponse;
  return response;
}

Result<std::size_t> BackupResponse::Read(std::span<char> out) {
  if (unread_.empty()) {
    const bool is_direct = out.size() >= buffer_.size();
    auto got = connection_->ReadSome(is_direct ? out : std::span(buffer_), kPauseMax);
    if (got == 0U) return Fail(ErrorCode::kUnavailable, "the stream of " + subject_ + " was cut");
    if (!got || is_direct) return got;
    unread_ = {buffer_.data(), *got};
  }
  const std::size_t count = unread_.copy(out.data(), out.size());
  unread_.remove_prefix(count);
  return count;
}

Result<std::vector<tsm::FileName>> BackupResponse::ReadNames(FileTally* tally) {
  std::vector<tsm::FileName> names;
  tsm::TarReader tar(*this);
  for (;;) {
    const auto next = tar.Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<tsm::TarEntry>& entry = *next;
    if (!entry) return names;
    const auto name = tsm::ParseFileName(entry->path);
    if (!name || name->is_tombstone) continue;
    names.push_back(*name);
    if (tally != nullptr) tally->Add(entry->size, 0);
  }
}

Result<bool> StreamsShard(const Client& client, const std::string& address, ShardId shard) {
  const auto response = BackupResponse::Request(client, address, shard, kSinceNever);
  if (!response) return std::unexpected(response.error());
  if (!*response) return false;
  return (*response)->Discard().transform([] { return true; });
}

}  // namespace almanac::datanode
