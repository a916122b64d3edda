// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Proves that a data node has no copy of a shard, not even one that it does not list.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#include <string>
#include <string_view>
#include <utility>

#include "datanode/shard_stream.h"
#include "supervisor/copies/file_copies.h"

namespace almanac::supervisor::copies {
namespace {

std::unexpected<Error> ProbeFailure(const std::string& node, std::string_view what, ShardId shard) {
  return Fail(ErrorCode::kUnavailable, "data node " + node + " " + std::string(what) + " shard " +
                                           std::to_string(shard.value()));
}

std::string DescribeFoundCopy(const std::string& node, ShardId shard) {
  return "data node " + node + " has a copy of shard " + std::to_string(shard.value()) +
         " that it had not listed";
}

}  // namespace

Status FileCopies::BeginProbe(const std::string& node, const ShardIdentity& shard,
                              std::stop_token stop) {
  // A copy that is open already may have opened without its files, so it never counts as empty.
  const Result<bool> is_open =
      datanode::StreamsShard(client_.With(std::move(stop)), node, shard.id);
  if (!is_open) return Fail(ErrorCode::kUnavailable, is_open.error().message);
  if (*is_open) return Fail(ErrorCode::kExists, DescribeFoundCopy(node, shard.id));
  // `stop` does not interrupt the rest, because only a finished probe may delete its empty copy.
  return client_.CreateShard(node, {shard.database, shard.policy, shard.id});
}

Status FileCopies::EndProbe(const std::string& node, ShardId shard,
                            const datanode::HeldShard* listed) {
  // A node lists sizes from memory, whereas an I/O error can make a stream look empty.
  if (listed == nullptr || !listed->error.empty())
    return ProbeFailure(node, "has not opened", shard);
  if (listed->size_bytes > datanode::kBytesWithoutAPointMax) {
    return Fail(ErrorCode::kRejected, DescribeFoundCopy(node, shard));
  }
  // If the node cannot stream this copy, the first request has not shown that it was absent.
  const Result<bool> can_stream = datanode::StreamsShard(client_, node, shard);
  if (!can_stream) return Fail(ErrorCode::kUnavailable, can_stream.error().message);
  return *can_stream ? Status() : ProbeFailure(node, "cannot read", shard);
}

}  // namespace almanac::supervisor::copies
