// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/verify/delete_watch.h"

#include <chrono>
#include <utility>

#include "datanode/fan_out.h"
#include "model/lookups.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kDeletePollInterval{30};

}  // namespace

DeleteWatch::DeleteWatch(DeleteWatchEnvironment environment)
    : env_(std::move(environment)), pool_("delete-watch", 1, 1) {}

void DeleteWatch::Tick() {
  const Instant now = env_.clock.Now();
  if (!env_.is_leader()) {
    const std::lock_guard lock(mutex_);
    running_.clear();
    next_poll_ = Instant::min();
  } else if (now >= next_poll_ && !env_.report()->nodes.empty()) {
    next_poll_ = now + kDeletePollInterval;
    static_cast<void>(pool_.Submit([this] { Poll(); }));
  }
}

void DeleteWatch::Poll() {
  const auto report = env_.report();
  std::vector<const model::Node*> nodes;
  for (const DataNodeReport& node : report->nodes) {
    // Any user can register any address, so only nodes that have responded to the census get calls.
    if (node.state != DataNodeState::kDown && node.last_contact) nodes.push_back(&node.node);
  }
  auto lists = datanode::AskEach(
      nodes, [this](const model::Node* node) { return env_.list(node->tcp_address); });
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  RunningDeletes before = std::exchange(running_, {});
  for (std::size_t at = 0; at < nodes.size(); ++at) {
    const NodeId id = nodes[at]->id;
    std::vector<datanode::RunningDelete>& deletes = lists[at] ? *lists[at] : before[id];
    for (const datanode::RunningDelete& each : deletes) seen_at_[each.database] = now;
    if (!deletes.empty()) running_[id] = std::move(deletes);
  }
  std::erase_if(seen_at_, [&](const auto& each) {
    return each.second < now && model::FindDatabase(*report->cluster, each.first) == nullptr;
  });
}

RunningDeletes DeleteWatch::running() const {
  const std::lock_guard lock(mutex_);
  return running_;
}

std::set<std::string> DeleteWatch::FindDeleting(Instant since) {
  Poll();
  std::set<std::string> databases;
  const std::lock_guard lock(mutex_);
  for (const auto& [database, seen_at] : seen_at_) {
    if (seen_at >= since) databases.insert(database);
  }
  return databases;
}

}  // namespace almanac::server
