// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Proves that a data node has no copy of a shard, not even one that it does not list.
//
// Layer: server/shards. Blocking: for worker threads.
#include <string>
#include <utility>

#include "datanode/shard_stream.h"
#include "server/shards/copies/file_copies.h"

namespace almanac::server::copies {

Status FileCopies::Probe(const std::string& node, const ShardIdentity& shard,
                         std::stop_token stop) {
  const auto failed = [](const Error& error) {
    return Fail(ErrorCode::kUnavailable, error.message);
  };
  const std::string found = "data node " + node + " has a copy of shard " +
                            std::to_string(shard.id.value()) + " that it had not listed";
  // A copy that is open already may have opened without its files, so it never counts as empty.
  const Result<bool> is_open =
      datanode::StreamsShard(client_.With(std::move(stop)), node, shard.id);
  if (!is_open) return failed(is_open.error());
  if (*is_open) return Fail(ErrorCode::kExists, found);
  // `stop` does not interrupt the rest, because only a finished probe may delete its empty copy.
  // On a full disk, the node can open the copy before the request fails. The upload then fails too.
  Status created = client_.CreateShard(node, {shard.database, shard.policy, shard.id});
  if (!created && created.error().code != ErrorCode::kPrecondition) return created;
  // A node lists sizes from memory, whereas an I/O error can make a stream look empty.
  const auto listing = client_.ListShards(node, datanode::kSilenceMax);
  if (!listing) return failed(listing.error());
  const auto held = listing->find(shard.id);
  if (held == listing->end() || !held->second.error.empty()) {
    if (!created) return created;
    return Fail(ErrorCode::kUnavailable,
                "data node " + node + " has not opened shard " + std::to_string(shard.id.value()));
  }
  if (held->second.size_bytes > datanode::kBytesWithoutAPointMax)
    return Fail(ErrorCode::kRejected, found);
  // If the node cannot stream this copy, the first request has not shown that it was absent.
  const Result<bool> can_stream = datanode::StreamsShard(client_, node, shard.id);
  if (!can_stream) return failed(can_stream.error());
  if (*can_stream) return {};
  if (!created) return created;
  return Fail(ErrorCode::kUnavailable,
              "data node " + node + " cannot read shard " + std::to_string(shard.id.value()));
}

}  // namespace almanac::server::copies
