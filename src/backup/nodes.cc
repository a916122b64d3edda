// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Listings, handoff queues and the liveness of data nodes.
//
// Layer: backup.
#include "backup/nodes.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/go/go_time.h"
#include "base/os/waiting.h"
#include "datanode/fan_out.h"
#include "datanode/fixed_texts.h"
#include "datanode/listing_hash.h"

namespace almanac::backup {
namespace {

/// This limit bounds the memory, because each transfer holds about 20 MB.
constexpr std::size_t kNodesAtOnceMax = 8;
/// How long a listing is retried. A node does not list its shards while it receives an upload.
/// The time starts again while the leader reports such an upload, which has deadlines of its own.
constexpr std::chrono::seconds kListingPatience{60};
/// The same limit for the later steps of a backup, when giving up would waste more work.
constexpr std::chrono::minutes kUploadPatience{5};
/// The pause between checks of the handoff queues doubles up to a limit, because each response
/// costs a node with 2,000 shards 0.3 s and 6 MB.
constexpr std::chrono::seconds kFirstQueuePause{1};
constexpr std::chrono::seconds kQueuePauseMax{15};
constexpr std::chrono::milliseconds kUploadPause{100};

}  // namespace

std::vector<datanode::NodeAddresses> AddressesOf(const std::vector<model::Node>& nodes) {
  std::vector<datanode::NodeAddresses> addresses;
  addresses.reserve(nodes.size());
  for (const model::Node& node : nodes) addresses.push_back({node.tcp_address, node.http_address});
  return addresses;
}

void RunTasksByNode(const TasksByNode& tasks_by_node) {
  std::vector<const TasksByNode::mapped_type*> list;
  list.reserve(tasks_by_node.size());
  for (const auto& [node, tasks] : tasks_by_node) list.push_back(&tasks);
  datanode::CallInParallel(list.size(), kNodesAtOnceMax, [&list](std::size_t i) {
    for (const auto& task : *list[i]) task();
  });
}

Nodes::Nodes(datanode::Client client, const datanode::HandoffProbe& probe,
             const std::vector<model::Node>& nodes, datanode::Witness::Histories histories,
             IsReceiving is_receiving)
    : client_(std::move(client)),
      calls_(client_, probe),
      observer_(client_.clock(), calls_, [addresses = AddressesOf(nodes)] { return addresses; }),
      witness_(observer_, std::move(histories)),
      is_receiving_(std::move(is_receiving)) {
  for (const model::Node& node : nodes) nodes_[node.id] = node;
}

Listing Nodes::ListingOf(const std::string& address, Instant since) {
  Listing listing;
  listing.address = address;
  Deadline deadline = client_.clock().Now() + kListingPatience;
  auto held = witness_.List(client_, address, since);
  while (!held && held.error().code == ErrorCode::kTimeout && client_.clock().Now() < deadline) {
    if (AwaitsUpload(address)) deadline = client_.clock().Now() + kListingPatience;
    held = witness_.List(client_, address, since);
  }
  if (!held) {
    listing.failure = held.error().message;
    return listing;
  }
  for (const auto& [shard, copy] : **held) {
    if (!copy.error.empty()) {
      listing.broken[shard] = copy.error;
      continue;
    }
    // A shard without files has no time.
    const WallTime modified =
        ParseGoTime(copy.last_modified).value_or(std::nullopt).value_or(WallTime());
    listing.copies[shard] = {copy.size_bytes, modified};
    if (copy.state == "hot") listing.hot.insert(shard);
    listing.versions[shard] = datanode::ListedVersion(copy);
  }
  return listing;
}

Listings Nodes::List() {
  listed_since_ = client_.clock().Now();
  Listings listings = failed_;
  TasksByNode tasks_by_node;
  for (const auto& [id, node] : nodes_) {
    if (failed_.contains(id)) continue;
    tasks_by_node[id].emplace_back([this, listing = &listings[id], address = node.tcp_address] {
      *listing = ListingOf(address, listed_since_);
    });
  }
  RunTasksByNode(tasks_by_node);
  const std::lock_guard lock(mutex_);
  down_.clear();
  for (const auto& [id, listing] : listings) {
    if (listing.failure.empty()) continue;
    failed_[id] = listing;
    down_[id] = {ErrorCode::kUnavailable, listing.failure};
  }
  return listings;
}

std::map<NodeId, datanode::HandoffQueues> Nodes::ListQueues(const std::set<NodeId>& asked) {
  std::map<NodeId, datanode::HandoffQueues> found;
  TasksByNode tasks_by_node;
  for (const NodeId id : asked) {
    tasks_by_node[id].emplace_back([this, id, queues = &found[id]] {
      const std::string& address = AddressOf(id);
      auto read = observer_.Read(address, datanode::kNow, client_.stop());
      if (read && read->value->handoff.state == datanode::HandoffQueues::State::kUnreachable &&
          AwaitsUpload(address)) {
        // A listing returns when the upload has ended.
        static_cast<void>(ListingOf(address, datanode::kNow));
        read = observer_.Read(address, datanode::kNow, client_.stop());
      }
      if (read) *queues = read->value->handoff;
    });
  }
  RunTasksByNode(tasks_by_node);
  return found;
}

QueueDoubts Nodes::AwaitQueues(std::set<ShardId> shards, Duration patience,
                               const std::function<bool(NodeId)>& is_removed,
                               const std::function<void(std::set<ShardId>*)>& on_wait) {
  using State = datanode::HandoffQueues::State;
  QueueDoubts result;
  if (shards.empty()) return result;
  std::set<NodeId> asked;
  for (const auto& [id, node] : nodes_) asked.insert(id);
  std::map<NodeId, datanode::QueueList> pending;
  for (auto& [id, found] : ListQueues(asked)) {
    if (found.state != State::kListed) result.unseen[AddressOf(id)] = found.reason;
    std::erase_if(found.queues, [&](const auto& queue) {
      return !shards.contains(queue.first.second) || is_removed(queue.first.first);
    });
    if (!found.queues.empty()) pending[id] = std::move(found.queues);
  }
  if (pending.empty()) return result;
  const Listings listings = List();
  const auto can_drain = [&](const auto& queue) {
    const auto& [target, shard] = queue.first;
    return shards.contains(shard) && listings.contains(target) &&
           listings.at(target).failure.empty();
  };
  const Clock& clock = client_.clock();
  const Deadline deadline = clock.Now() + patience;
  for (Duration pause = kFirstQueuePause; clock.Now() < deadline;
       pause = std::min<Duration>(2 * pause, kQueuePauseMax)) {
    asked.clear();
    for (const auto& [id, queues] : pending) {
      if (std::ranges::any_of(queues, can_drain)) asked.insert(id);
    }
    if (asked.empty()) break;
    on_wait(&shards);
    SleepFor(clock, std::min<Duration>(pause, deadline - clock.Now()));
    for (const auto& [id, found] : ListQueues(asked)) {
      if (found.state != State::kListed) continue;
      const auto& present = found.queues;
      std::erase_if(pending[id], [&](const auto& queue) { return !present.contains(queue.first); });
      for (auto& [key, queue] : pending[id]) queue = present.at(key);
    }
  }
  for (const auto& [id, queues] : pending) {
    for (const auto& [key, queue] : queues) {
      const auto& [target, shard] = key;
      result.doubts[shard].push_back(
          AddressOf(id) + " has a handoff queue for data node " + std::to_string(target.value()) +
          (nodes_.contains(target) ? " (" + AddressOf(target) + ")" : "") +
          "; if that lasts while both run, write a point of this shard through " + AddressOf(id) +
          (queue.is_position_hidden ? ", or add -data-user and -data-pwd-file" : ""));
    }
  }
  return result;
}

Status Nodes::Call(NodeId node, const std::function<Status(const std::string&)>& call) {
  {
    const std::lock_guard lock(mutex_);
    if (const auto down = down_.find(node); down != down_.end()) {
      return std::unexpected(down->second);
    }
  }
  Status status = call(AddressOf(node));
  if (!status && !Responds(AddressOf(node))) {
    const std::lock_guard lock(mutex_);
    down_.emplace(node, status.error());
  }
  return status;
}

bool Nodes::Responds(const std::string& address) const {
  return client_.KnowsDatabase(address, std::string(datanode::kMonitorDatabaseName)).has_value();
}

bool Nodes::AwaitsUpload(const std::string& address) const {
  return std::ranges::any_of(nodes_, [&](const auto& node) {
    return node.second.tcp_address == address && is_receiving_(node.first);
  });
}

template <typename Ask>
auto Nodes::RetryWhileNodeIsBusy(const std::string& address, const Ask& ask) {
  Deadline deadline = client_.clock().Now() + kUploadPatience;
  for (;; SleepFor(client_.clock(), kUploadPause)) {
    auto result = ask();
    if (result) return result;
    const bool is_silent = result.error().code == ErrorCode::kTimeout;
    if (is_silent && AwaitsUpload(address)) deadline = client_.clock().Now() + kUploadPatience;
    if (is_silent && client_.clock().Now() < deadline && Responds(address)) continue;
    const std::lock_guard lock(mutex_);
    for (const auto& [id, node] : nodes_) {
      if (is_silent && node.tcp_address == address) down_.emplace(id, result.error());
    }
    return result;
  }
}

Status Nodes::EnsureSafeToFlush(const std::string& address, ShardId shard) {
  return RetryWhileNodeIsBusy(address,
                              [&] { return witness_.EnsureSafeToFlush(client_, address, shard); });
}

Status Nodes::Flush(const std::string& address, ShardId shard) {
  return EnsureSafeToFlush(address, shard)
      .and_then([&] { return datanode::StreamsShard(client_, address, shard); })
      .transform([](bool) {});
}

Result<std::unique_ptr<datanode::ShardStream>> Nodes::Open(const std::string& address,
                                                           const datanode::ShardPath& shard,
                                                           datanode::StreamOptions options) {
  options.confirms_end = false;
  return EnsureSafeToFlush(address, shard.id).and_then([&] {
    return datanode::ShardStream::Open(client_, address, shard, options);
  });
}

std::optional<datanode::ShardCounters> Nodes::ReadCounters(const std::string& address,
                                                           ShardId shard) {
  const auto listing = witness_.List(client_, address, listed_since_);
  if (listing && (*listing)->contains(shard) && (*listing)->at(shard).state == "cold")
    return std::nullopt;
  return witness_.ReadCounters(client_, address, shard);
}

Result<datanode::StreamConfirmation> Nodes::Confirm(
    const ShardWork& shard, NodeId node, const datanode::FileTally& files,
    const std::optional<datanode::ShardCounters>& counters) {
  const std::string& address = AddressOf(node);
  const datanode::StreamToConfirm claim{files, listed_since_, MayHaveFiles(shard, node), counters};
  return RetryWhileNodeIsBusy(
      address, [&] { return witness_.Confirm(client_, address, shard.path.id, claim); });
}

}  // namespace almanac::backup
