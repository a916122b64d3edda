// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/shards_to_copy.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/os/waiting.h"
#include "datanode/shard_stream.h"

namespace almanac::backup {
namespace {

/// File times lag the clock by up to a kernel tick. After this pause, a new file has a later time
/// than any that was listed before it.
constexpr std::chrono::milliseconds kFileTimeLag{20};
/// How long to wait for the first write to a shard to reach all of its owners.
constexpr std::chrono::milliseconds kFirstWriteLag{500};
/// A node's backup stream rounds the modification time of each file to the nearest second.
constexpr std::int64_t kFileTimeRoundingNs = 500'000'000;

/// Flushes the caches of changed copies, and returns whether there were any. A flush changes a
/// copy's size and time, so it must precede the listing that this backup records. Otherwise the
/// next backup would see a change and copy the shard again.
bool FlushChangedCopies(Nodes& nodes, const std::vector<ShardWork>& shards) {
  TasksByNode tasks_by_node;
  for (const ShardWork& shard : shards) {
    if (shard.need != Need::kCopy) continue;
    for (const auto& copy : shard.copies) {
      tasks_by_node[copy.first].emplace_back([&nodes, node = copy.first, id = shard.path.id] {
        // A failure is ignored here. The transfer flushes again, checks that flush, and reports
        // errors.
        static_cast<void>(
            nodes.Call(node, [&](const std::string& address) { return nodes.Flush(address, id); }));
      });
    }
  }
  RunTasksByNode(tasks_by_node);
  return !tasks_by_node.empty();
}

/// Returns whether the node sends a file or a tombstone that is newer than `time`. A false result
/// is no proof, because a node can end a stream early without an error.
Result<bool> StreamsNewerFile(Nodes& nodes, const std::string& address, const ShardWork& shard,
                              WallTime time) {
  const auto stream = nodes.Open(address, shard.path, {.since = time.unix_nanos});
  if (!stream) return std::unexpected(stream.error());
  return (*stream)->Next().transform([&](const std::optional<datanode::ShardFile>& file) {
    return file || (*stream)->has_lone_tombstone();
  });
}

/// Checks whether the archive has all data of the copy. Returns nullopt if the copy may have more.
/// The function streams all files, because only a full stream can be confirmed. It can stop at the
/// header of the last TSM file, because a tombstone comes before its file.
Result<std::optional<datanode::StreamConfirmation>> CheckCopyUnchanged(Nodes& nodes,
                                                                       datanode::Throttle& throttle,
                                                                       const ShardWork& shard,
                                                                       NodeId node) {
  const std::string& address = nodes.AddressOf(node);
  const CopyStamp now = shard.copies.at(node);
  std::optional<WallTime> saved;  // The archive holds the files up to this time.
  if (shard.archive && now.bytes > kEmptyCopyBytesMax) {
    saved = shard.archive->copies.at(node).modified;
    const Result<bool> has_changed = StreamsNewerFile(nodes, address, shard, *saved);
    if (!has_changed) return std::unexpected(has_changed.error());
    if (*has_changed) return std::nullopt;
  }
  const auto stream = nodes.Open(address, shard.path, {.proves_flush = !saved});
  if (!stream) return std::unexpected(stream.error());
  const auto discard = [&](std::string_view bytes) {
    return throttle.Take(bytes.size(), nodes.client().stop());
  };
  while (true) {
    const Result<std::optional<datanode::ShardFile>> next = (*stream)->Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<datanode::ShardFile>& file = *next;
    if (!file) break;
    if (!saved || !file->tombstones.empty() ||
        file->modified_ns - kFileTimeRoundingNs > saved->unix_nanos) {
      return std::nullopt;
    }
    if (datanode::IsExactSize(now.bytes, (*stream)->tally().tsm_bytes)) break;
    if (Status read = tsm::Copy(**stream, file->size, discard); !read)
      return std::unexpected(read.error());
  }
  return nodes.Confirm(shard, node, (*stream)->tally()).transform([](const auto& confirmation) {
    return std::optional(confirmation);
  });
}

/// Streams the copies of a shard whose `need` is kRecheck, to decide whether it must be backed up.
/// After any failure it is backed up, and the transfer reports the error if it occurs again.
void RecheckShardCopies(Nodes& nodes, datanode::Throttle& throttle, ShardWork& shard) {
  shard.need = Need::kCopy;
  std::set<NodeId> unconfirmed;
  for (const auto& entry : shard.copies) {
    const NodeId node = entry.first;
    if (shard.archive && entry.second.bytes > kEmptyCopyBytesMax &&
        shard.archive->copies.at(node) == entry.second) {
      continue;
    }
    std::optional<datanode::StreamConfirmation> copy;
    static_cast<void>(nodes.Call(node, [&](const std::string&) {
      return CheckCopyUnchanged(nodes, throttle, shard, node).transform([&](const auto& found) {
        copy = found;
      });
    }));
    if (!copy || copy->is_contradicted()) return;
    if (!copy->is_whole()) unconfirmed.insert(node);
  }
  if (!shard.archive) {
    shard.need = Need::kNothing;
    shard.unconfirmed = std::move(unconfirmed);
    return;
  }
  if (unconfirmed.empty()) ReuseArchive(&shard);
}

}  // namespace

Listings FindShardsToCopy(Nodes& nodes, Listings listings, std::vector<ShardWork>& shards,
                          datanode::Throttle& throttle) {
  const Clock& clock = nodes.client().clock();
  const auto assess = [&] {
    for (ShardWork& shard : shards) shard.doubts = AssessListedCopies(listings, &shard);
  };
  assess();
  if (FlushChangedCopies(nodes, shards)) {
    listings = nodes.List();
    assess();
  }
  // The nodes are listed at slightly different moments, so a new shard may appear on only some of
  // its owners. Such shards are listed again after a pause.
  std::vector<ShardWork*> partly_listed;
  for (ShardWork& shard : shards) {
    if (!shard.archive && !shard.copies.empty() && LacksCopy(listings, shard)) {
      partly_listed.push_back(&shard);
    }
  }
  if (!partly_listed.empty()) {
    SleepFor(clock, kFirstWriteLag);
    listings = nodes.List();
    for (ShardWork* shard : partly_listed) shard->doubts = AssessListedCopies(listings, shard);
  }
  SleepFor(clock, kFileTimeLag);
  TasksByNode tasks_by_node;
  for (ShardWork& shard : shards) {
    if (shard.need != Need::kRecheck) continue;
    tasks_by_node[shard.copies.begin()->first].emplace_back(
        [&nodes, &throttle, work = &shard] { RecheckShardCopies(nodes, throttle, *work); });
  }
  RunTasksByNode(tasks_by_node);
  return listings;
}

}  // namespace almanac::backup
