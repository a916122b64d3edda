// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/verify/delete_watch.h"

#include <chrono>
#include <utility>

#include "datanode/fan_out.h"
#include "model/conditions/gaps.h"
#include "model/lookups.h"

namespace almanac::supervisor {
namespace {

constexpr std::chrono::seconds kDeletePollInterval{30};
/// After this time, comparisons report what a cut statement has left.
constexpr std::chrono::minutes kSettlingMax{10};

}  // namespace

DeleteWatch::DeleteWatch(DeleteWatchEnvironment environment)
    : env_(std::move(environment)), pool_("delete-watch", 1, 1) {}

std::shared_ptr<DeleteWatch::TermState> DeleteWatch::CurrentState() const {
  const auto term = env_.term();
  return term ? term->Keep<TermState>() : std::make_shared<TermState>();
}

void DeleteWatch::Tick() {
  const auto term = env_.term();
  if (!term || poll_.is_running() || env_.report()->nodes.empty()) return;
  if (std::exchange(term->Keep<TermState>()->has_polled, true) && !poll_.IsDue()) return;
  poll_.Start([this] {
    Poll();
    return kDeletePollInterval;
  });
}

void DeleteWatch::Poll() {
  const auto state = CurrentState();
  const auto report = env_.report();
  std::vector<const model::Node*> nodes;
  for (const DataNodeReport& node : report->nodes) {
    if (!model::PassesDeletes(*report->cluster)) break;
    // Any user can register any address, so only nodes that have responded to the census get calls.
    if (node.state != DataNodeState::kDown && node.last_contact) nodes.push_back(&node.node);
  }
  auto lists = datanode::AskEach(
      nodes, [this](const model::Node* node) { return env_.list(node->tcp_address); });
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  RunningDeletes before = std::exchange(state->running, {});
  for (std::size_t at = 0; at < nodes.size(); ++at) {
    const NodeId id = nodes[at]->id;
    std::vector<datanode::RunningDelete>& deletes = lists[at] ? *lists[at] : before[id];
    for (const datanode::RunningDelete& each : deletes) seen_at_[each.database] = now;
    if (!deletes.empty()) state->running[id] = std::move(deletes);
  }
  std::erase_if(seen_at_, [&](const auto& each) {
    return each.second < now && model::FindDatabase(*report->cluster, each.first) == nullptr;
  });
}

RunningDeletes DeleteWatch::running() const {
  const auto state = CurrentState();
  const std::lock_guard lock(mutex_);
  return state->running;
}

std::set<std::string> DeleteWatch::FindDeleting(Instant since) {
  Poll();
  std::set<std::string> databases;
  const auto cluster = env_.cluster ? env_.cluster() : env_.report()->cluster;
  for (const model::RecordedDelete& each : model::GapsOf(*cluster).deletes) {
    const Duration age(env_.clock.WallNow().unix_nanos - each.at);
    if (each.stage != model::DeleteStage::kDone &&
        (each.stage == model::DeleteStage::kRunning || age < kSettlingMax))
      databases.insert(each.database);
  }
  const std::lock_guard lock(mutex_);
  for (const auto& [database, seen_at] : seen_at_) {
    if (seen_at >= since) databases.insert(database);
  }
  return databases;
}

}  // namespace almanac::supervisor
