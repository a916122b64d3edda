// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/survey.h"

#include "base/os/waiting.h"
#include "datanode/shard_stream.h"

namespace almanac::backup {
namespace {

/// File times lag the clock by a kernel tick. After this pause, a new file is later than any stamp.
constexpr std::chrono::milliseconds kFileTimeLag{20};
/// For the first write of a shard to reach all of its owners.
constexpr std::chrono::milliseconds kFirstWriteLag{500};

/// Flushes the caches of changed copies, and returns whether there were any. A flush changes a
/// copy's size and time, so it must precede the listing that this backup records. Otherwise the
/// next backup would see a change and copy the shard again.
bool FlushChangedCopies(Nodes& nodes, const std::vector<ShardWork>& shards) {
  Lanes lanes;
  for (const ShardWork& shard : shards) {
    if (shard.need != Need::kCopy) continue;
    for (const auto& copy : shard.copies) {
      lanes[copy.first].emplace_back([&nodes, node = copy.first, id = shard.path.id] {
        // The transfer proves its own flush, and reports a failure.
        static_cast<void>(nodes.Call(node, [&](const std::string& address) {
          return datanode::StreamsShard(nodes.client(), address, id).map([](bool) {});
        }));
      });
    }
  }
  RunLanes(lanes);
  return !lanes.empty();
}

/// There is nothing to copy if no copy has a file that is newer than its stamp in the archive.
void Recheck(Nodes& nodes, ShardWork& shard) {
  shard.need = Need::kCopy;
  for (const auto& [node, stamp] : shard.copies) {
    datanode::StreamOptions options;
    if (shard.archive) {
      const CopyStamp before = shard.archive->copies.at(node);
      if (before == stamp) continue;
      options.since = before.modified.unix_nanos;
    }
    bool is_same = false;
    static_cast<void>(nodes.Call(node, [&](const std::string& address) -> Status {
      const auto stream = datanode::ShardStream::Open(nodes.client(), address, shard.path, options);
      if (!stream) return tl::unexpected(stream.error());
      return (*stream)->Next().map([&](const std::optional<datanode::ShardFile>& file) {
        is_same = !file && !(*stream)->has_lone_tombstone();
      });
    }));
    if (!is_same) return;
  }
  shard.need = Need::kNothing;
  if (!shard.archive) return;
  for (const auto& [node, stamp] : shard.copies) shard.archive->copies[node] = stamp;
}

}  // namespace

Listings Survey(Nodes& nodes, Listings listings, std::vector<ShardWork>& shards) {
  const Clock& clock = nodes.client().clock();
  const auto assess = [&] {
    for (ShardWork& shard : shards) shard.doubts = Assess(listings, &shard);
  };
  assess();
  if (FlushChangedCopies(nodes, shards)) {
    listings = nodes.List();
    assess();
  }
  // The nodes are listed at slightly different moments, and a shard may begin between them.
  std::vector<ShardWork*> uneven;
  for (ShardWork& shard : shards) {
    if (!shard.archive && !shard.copies.empty() && LacksCopy(listings, shard)) {
      uneven.push_back(&shard);
    }
  }
  if (!uneven.empty()) {
    SleepFor(clock, kFirstWriteLag);
    listings = nodes.List();
    for (ShardWork* shard : uneven) shard->doubts = Assess(listings, shard);
  }
  SleepFor(clock, kFileTimeLag);
  Lanes lanes;
  for (ShardWork& shard : shards) {
    if (shard.need != Need::kRecheck) continue;
    lanes[shard.copies.begin()->first].emplace_back(
        [&nodes, work = &shard] { Recheck(nodes, *work); });
  }
  RunLanes(lanes);
  return listings;
}

}  // namespace almanac::backup
