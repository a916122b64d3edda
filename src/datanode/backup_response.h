// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One response to BackupShard, and the requests that prove that it includes the node's cache.
//
// Layer: datanode, for shard_stream.cc. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "datanode/client.h"
#include "datanode/shard_stream.h"
#include "tsm/stream.h"

namespace almanac::datanode {

using wire::data_node::kSinceNever;

/// Returns a phrase such as "shard 7 on data node a:8088".
[[nodiscard]] std::string NameShardOnNode(ShardId shard, const std::string& address);

/// The bytes of one response. Reading past its end is an error, because the reader of a complete
/// tar stops at the end mark.
class BackupResponse final : public tsm::Source {
 public:
  /// Sends the request. Returns null if the node closes the connection without sending a byte.
  [[nodiscard]] static Result<std::unique_ptr<BackupResponse>> Request(
      const Client& client, const std::string& address, ShardId shard, std::int64_t since,
      const std::optional<wire::data_node::ExcerptRequest>& excerpt = std::nullopt);

  [[nodiscard]] Result<std::size_t> Read(std::span<char> out) override;
  /// Reads to the end, so that the node logs no broken connection. Returns the TSM files, and
  /// adds their sizes to `tally` if it is set.
  [[nodiscard]] Result<std::vector<tsm::FileName>> ReadNames(FileTally* tally = nullptr);
  [[nodiscard]] Status Discard() {
    return ReadNames().transform([](const auto&) {});
  }

  /// Whether the response began within a second. That proves a flush, because a node waits longer
  /// than that before it skips one.
  [[nodiscard]] bool is_quick() const { return is_quick_; }

 private:
  std::unique_ptr<Connection> connection_;
  std::string subject_;
  std::vector<char> buffer_;
  std::string_view unread_;
  bool is_quick_ = false;
};

/// Requests the shard's files, and first proves that its cache was flushed if `options` asks for
/// that. The response is never null. The errors are described in shard_stream.h.
[[nodiscard]] Result<std::unique_ptr<BackupResponse>> RequestBackupAfterFlush(
    const Client& client, const std::string& address, ShardId shard, const StreamOptions& options);

}  // namespace almanac::datanode
