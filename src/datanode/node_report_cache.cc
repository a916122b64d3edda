// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/node_report_cache.h"

#include <algorithm>

#include "datanode/throttle.h"

namespace almanac::datanode {
namespace {

/// Lower bounds on the time that a node needs to restart: in total, and for each of its shards.
constexpr Duration kRestartTimeMin = std::chrono::milliseconds(250);
constexpr Duration kShardOpeningTimeMin = std::chrono::milliseconds(1);
constexpr std::chrono::milliseconds kLeasePollInterval{10};

}  // namespace

template <typename T, typename Ask>
Result<std::shared_ptr<const T>> NodeReportCache::Get(const Client& client,
                                                      const std::string& address,
                                                      Response<T> Node::* kept, Instant since,
                                                      const Ask& ask) {
  {
    const std::lock_guard lock(mutex_);
    if (const Response<T>& last = nodes_[address].*kept; last.asked_at > since) return last.value;
  }
  const Result<Lease> hold = BlockUploads(client, address);
  if (!hold) return tl::unexpected(hold.error());
  const Instant asked_at = client.clock().Now();
  Result<T> response = ask();
  if (!response) return tl::unexpected(response.error());
  auto value = std::make_shared<const T>(std::move(*response));
  const std::lock_guard lock(mutex_);
  if (Response<T>& last = nodes_[address].*kept; asked_at >= last.asked_at)
    last = {value, asked_at};
  return value;
}

Result<std::shared_ptr<const NodeReportCache::Listing>> NodeReportCache::List(
    const Client& client, const std::string& address, Instant since) {
  return Get(client, address, &Node::listing, since,
             [&] { return client.ListShards(address, kSilenceMax); });
}

Result<std::shared_ptr<const NodeStatistics>> NodeReportCache::Read(const Client& client,
                                                                    const std::string& address,
                                                                    Instant since) {
  return Get(client, address, &Node::statistics, since, [&]() -> Result<NodeStatistics> {
    const std::vector<NodeAddresses> all = directory_();
    const auto node = std::ranges::find(all, address, &NodeAddresses::tcp);
    if (node == all.end()) {
      return NodeStatistics{
          {HandoffQueues::State::kHidden, {}, address + " is not a data node of the cluster"}};
    }
    NodeStatistics statistics = probe_.ReadStatistics(node->http, client.stop());
    if (client.stop().stop_requested()) return Fail(ErrorCode::kClosed, "stopped");
    return statistics;
  });
}

Instant NodeReportCache::NoRestartSince(const Clock& clock, const std::string& address) {
  const std::lock_guard lock(mutex_);
  const Node& node = nodes_[address];
  const auto shards = node.listing.value ? std::ssize(*node.listing.value) : 0;
  // A restart would have ended a running upload, so the process is at least as old as the upload.
  const Instant alive_since = node.uploads > 0 ? node.upload_began : clock.Now();
  return alive_since - std::max(kRestartTimeMin, shards * kShardOpeningTimeMin);
}

Status NodeReportCache::Await(const Client& client, const std::function<bool()>& is_ready) {
  for (;;) {
    if (const std::lock_guard lock(mutex_); is_ready()) return {};
    Status paused = PauseUnlessStopped(client.clock(), kLeasePollInterval, client.stop());
    if (!paused) return paused;
  }
}

NodeReportCache::Lease NodeReportCache::LeaseOn(const std::string& address,
                                                unsigned Node::* counter) {
  return {this, [this, address, counter](void*) {
            const std::lock_guard lock(mutex_);
            --(nodes_[address].*counter);
          }};
}

Result<NodeReportCache::Lease> NodeReportCache::BlockUploads(const Client& client,
                                                             const std::string& address) {
  {
    const std::lock_guard lock(mutex_);
    ++nodes_[address].holds;
  }
  Lease lease = LeaseOn(address, &Node::holds);
  return Await(client, [&] { return nodes_[address].uploads == 0; }).map([&] { return lease; });
}

Result<NodeReportCache::Lease> NodeReportCache::BeginUpload(const Client& client,
                                                            const std::string& address) {
  const auto begin = [&] {
    Node& node = nodes_[address];
    if (node.holds > 0) return false;
    if (node.uploads++ == 0) node.upload_began = client.clock().Now();
    return true;
  };
  return Await(client, begin).map([&] { return LeaseOn(address, &Node::uploads); });
}

}  // namespace almanac::datanode
