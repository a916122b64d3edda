// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/copy_files.h"

#include <optional>
#include <utility>

#include "datanode/fan_out.h"

namespace almanac::backup {
namespace {

/// What one owner's listing shows about a shard. `copy` is set if the owner has a copy with points.
struct CopyCandidate {
  std::optional<ChosenCopy> copy{};
  /// The copy may have cached points, which a read would flush.
  bool is_busy = false;
  std::string failure{};  ///< Why it is unknown whether the node has a copy.
};

CopyCandidate InspectListedCopy(const datanode::Client& client, datanode::Witness& witness,
                                Instant since, const std::string& address,
                                const datanode::HeldShards& listing,
                                const datanode::ShardPath& shard) {
  const auto listed = listing.find(shard.id);
  if (listed == listing.end()) return {};
  const datanode::HeldShard& held = listed->second;
  if (!held.error.empty()) return {.failure = address + ": " + held.error};
  if (held.size_bytes <= datanode::kBytesWithoutAPointMax) return {};
  const ChosenCopy copy{shard, address, held.size_bytes, held.state == "cold"};
  if (copy.is_cold) return {copy};
  // A copy is listed as hot until it is fully compacted, even if its cache is empty. Only the
  // node's statistics show the size of the cache.
  const auto statistics = witness.Read(client, address, since);
  const bool is_flushed = statistics && (*statistics)->shards.contains(shard.id) &&
                          (*statistics)->shards.at(shard.id).cache_bytes == 0;
  return {copy, !is_flushed};
}

}  // namespace

ChosenCopies ChooseCopies(const datanode::Client& client, datanode::Witness& witness,
                          const std::vector<model::Node>& nodes,
                          const std::vector<ShardWork>& shards, bool may_flush) {
  const Instant since = client.clock().Now();
  const auto listings = datanode::AskEach(nodes, [&](const model::Node& node) {
    return witness.List(client, node.tcp_address, since);
  });
  std::map<NodeId, std::size_t> positions;
  for (std::size_t i = 0; i < nodes.size(); ++i) positions[nodes[i].id] = i;

  ChosenCopies chosen;
  for (const ShardWork& shard : shards) {
    CopyCandidate best;
    std::string failure;
    const auto rank = [may_flush](const CopyCandidate& offer) {
      return offer.copy ? std::pair(may_flush || !offer.is_busy, offer.copy->bytes)
                        : std::pair(false, std::uint64_t{0});
    };
    for (const NodeId owner : shard.owners) {
      if (!positions.contains(owner)) continue;
      const std::string& address = nodes[positions[owner]].tcp_address;
      const auto& listing = listings[positions[owner]];
      CopyCandidate offer =
          listing ? InspectListedCopy(client, witness, since, address, **listing, shard.path)
                  : CopyCandidate{.failure = address + ": " + listing.error().message};
      if (!offer.failure.empty()) failure = offer.failure;
      if (rank(offer) > rank(best)) best = std::move(offer);
    }
    if (best.copy) {
      (best.is_busy && !may_flush ? chosen.busy : chosen.copies).push_back(*best.copy);
    } else if (!failure.empty()) {
      chosen.unread[shard.path.id] = failure;
    }
  }
  return chosen;
}

tsm::FunctionSource WithReadCallback(tsm::Source& source, const BytesReadCallback& on_read) {
  return tsm::FunctionSource([&source, &on_read](std::span<char> out) {
    return source.Read(out).and_then(
        [&](std::size_t read) { return on_read(read).transform([read] { return read; }); });
  });
}

Status ReadCopyFiles(const datanode::Client& client, datanode::Witness& witness,
                     const ChosenCopy& copy, const ShardFileOptions& options,
                     const BytesReadCallback& on_read, const SpooledFileVisitor& visit) {
  const ShardId id = copy.shard.id;
  const auto stream = witness.EnsureSafeToFlush(client, copy.address, id).and_then([&] {
    return datanode::ShardStream::Open(client, copy.address, copy.shard, {.confirms_end = false});
  });
  if (!stream) return std::unexpected(stream.error());
  datanode::StreamToConfirm received{.since = datanode::kThisIncarnation};
  // A compaction can replace the files of a hot copy during a long stream.
  if (!copy.is_cold && copy.bytes > options.memory_bytes_max) {
    received.counters = witness.ReadCounters(client, copy.address, id);
  }
  tsm::FunctionSource counted = WithReadCallback(**stream, on_read);
  while (true) {
    const Result<std::optional<datanode::ShardFile>> next = (*stream)->Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<datanode::ShardFile>& file = *next;
    if (!file) break;
    Status added =
        tsm::Tombstones::Parse(file->tombstones).and_then([&](const tsm::Tombstones& deleted) {
          return CheckAndFilterFile(file->name, file->size, counted, deleted, options, visit);
        });
    if (!added) return added;
  }
  received.files = (*stream)->tally();
  return witness.Confirm(client, copy.address, id, received)
      .and_then([](const datanode::StreamConfirmation& confirmation) -> Status {
        if (confirmation.is_contradicted())
          return Fail(ErrorCode::kUnavailable, confirmation.reason());
        return {};
      });
}

}  // namespace almanac::backup
