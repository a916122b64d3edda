// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/metadata_check.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "backup/directory.h"
#include "base/os/waiting.h"
#include "datanode/shard_stream.h"

namespace almanac::backup {
namespace {

constexpr std::chrono::milliseconds kFirstDropPause{100};
/// How long to wait after creating copies. A DROP that had just deleted their files needs this long
/// to appear in the metadata, and there is no other way to detect it.
constexpr std::chrono::seconds kDropCommitLag{1};

/// Removes a copy that was created during a DROP DATABASE. Such a copy can stay listed after the
/// node has deleted its directory and its record of the database, and removing it then crashes the
/// node. That state is recognized because the copy cannot be streamed. In that case a temporary
/// shard is created first, which makes the node create the database's record again.
Status RemoveCopyOfDropped(const datanode::Client& client, const std::string& address,
                           const datanode::ShardPath& path) {
  const Result<bool> is_whole = datanode::StreamsShard(client, address, path.id);
  if (!is_whole) return std::unexpected(is_whole.error());
  if (*is_whole) return client.EnsureRemoved(address, path.id);
  const datanode::ShardPath spare{path.database, path.policy, ShardId()};  // No shard has the id 0.
  if (Status created = client.CreateShard(address, spare); !created) return created;
  const Status removed = client.EnsureRemoved(address, path.id);
  return client.EnsureRemoved(address, spare.id).and_then([&] { return removed; });
}

class FinalMetadataCheck {
 public:
  FinalMetadataCheck(const MetadataCheckEnvironment& environment, std::vector<ShardWork>& shards)
      : env_(environment), clock_(env_.nodes.client().clock()), shards_(shards) {}

  Result<std::vector<ShardId>> Run() {
    const bool is_plain = std::ranges::all_of(shards_, [](const ShardWork& shard) {
      return shard.doubts.empty() && shard.unlisted.empty();
    });
    Status status = is_plain ? Refresh() : AwaitDrops();
    if (status && CreateUnlistedCopies()) {
      SleepFor(clock_, kDropCommitLag);
      status = AwaitDrops();
      if (status) RemoveCreatedCopiesOfDropped();
    }
    if (!status) return std::unexpected(status.error());
    // A move may have taken points to a node that this run did not read.
    for (ShardWork& shard : shards_) {
      if (!moved_.contains(shard.path.id)) continue;
      shard.doubts.emplace_back("its owners changed during the backup");
      shard.is_disturbed = true;
    }
    return std::vector(deleted_.begin(), deleted_.end());
  }

 private:
  Status Refresh() {
    const Result<model::PublicState> state = env_.read_metadata();
    if (!state) return std::unexpected(state.error());
    state_ = *state;
    std::map<ShardId, std::vector<NodeId>> owners;
    for (ShardWork& shard : SelectShards(*state, env_.selection)) {
      owners[shard.path.id] = std::move(shard.owners);
    }
    std::erase_if(shards_, [&](const ShardWork& shard) {
      const auto now = owners.find(shard.path.id);
      if (now == owners.end()) {
        deleted_.insert(shard.path.id);
      } else if (now->second != shard.owners) {
        moved_.insert(shard.path.id);
      }
      return now == owners.end();
    });
    return {};
  }

  /// Lists the nodes' shards. Then rereads the metadata until the shard of each missing copy is
  /// deleted or has moved, or until the time is up.
  Status AwaitDrops() {
    listings_ = env_.nodes.List();
    const Deadline deadline = clock_.Now() + env_.patience;
    for (Duration pause = kFirstDropPause;; pause *= 2) {
      if (Status read = Refresh(); !read) return read;
      std::set<ShardId> unexplained;
      for (const ShardWork& shard : shards_) {
        const ShardId id = shard.path.id;
        if (moved_.contains(id) || lost_.contains(id) || !LacksCopy(listings_, shard)) continue;
        unexplained.insert(id);
      }
      if (unexplained.empty() || clock_.Now() >= deadline) {
        lost_.merge(unexplained);
        return {};
      }
      SleepFor(clock_, std::min<Duration>(pause, deadline - clock_.Now()));
    }
  }

  /// Asks the owners that do not list a shard to create it. No other request distinguishes a shard
  /// that was never written from one that failed to open. Returns whether it sent any request.
  bool CreateUnlistedCopies() {
    TasksByNode tasks_by_node;
    for (ShardWork& shard : shards_) {
      const ShardId id = shard.path.id;
      std::vector<NodeId> owners = std::exchange(shard.unlisted, {});
      std::erase_if(owners, [&](NodeId node) { return listings_.at(node).copies.contains(id); });
      if (owners.empty() || moved_.contains(id)) continue;
      created_.emplace_back(shard.path, owners);
      tasks_by_node[owners.front()].emplace_back(
          [this, owners, work = &shard] { Create(owners, *work); });
    }
    RunTasksByNode(tasks_by_node);
    return !tasks_by_node.empty();
  }

  void Create(const std::vector<NodeId>& owners, ShardWork& shard) {
    for (const NodeId owner : owners) {
      const Status created = env_.nodes.Call(owner, [&](const std::string& address) {
        return env_.nodes.client().CreateShard(address, shard.path);
      });
      if (created) continue;
      // The owner has stopped during the backup, as for a maintenance.
      if (created.error().code == ErrorCode::kUnavailable) shard.is_disturbed = true;
      shard.doubts.push_back("its owner " + env_.nodes.AddressOf(owner) +
                             " cannot open it: " + created.error().message);
    }
  }

  /// Removes the newly created copies whose shards have vanished from the metadata. A group that is
  /// still listed, but marked as deleted, needs no help: the nodes delete its copies themselves.
  void RemoveCreatedCopiesOfDropped() {
    const std::map<ShardId, SavedShard> listed = SavedShardsOf(state_);
    for (const auto& [path, owners] : created_) {
      if (listed.contains(path.id)) continue;
      for (const NodeId owner : owners) {
        const Listing& listing = listings_.at(owner);
        const auto copy = listing.copies.find(path.id);
        if (copy == listing.copies.end() || copy->second.bytes > kEmptyCopyBytesMax) continue;
        // A failure is ignored, because `influxd-ctl strays` reports the copy that remains.
        static_cast<void>(RemoveCopyOfDropped(env_.nodes.client(), listing.address, path));
      }
    }
  }

  const MetadataCheckEnvironment& env_;
  const Clock& clock_;
  std::vector<ShardWork>& shards_;
  model::PublicState state_;
  Listings listings_;
  std::set<ShardId> deleted_;
  std::set<ShardId> moved_;
  std::set<ShardId> lost_;  ///< A copy is missing, and the wait for a deletion is over.
  std::vector<std::pair<datanode::ShardPath, std::vector<NodeId>>> created_;
};

}  // namespace

Result<std::vector<ShardId>> CheckAgainstMetadata(const MetadataCheckEnvironment& environment,
                                                  std::vector<ShardWork>& shards) {
  return FinalMetadataCheck(environment, shards).Run();
}

}  // namespace almanac::backup
