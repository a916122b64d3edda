// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/repair_guard.h"

#include <algorithm>
#include <utility>

#include "base/os/await.h"
#include "supervisor/gaps/result_bars.h"

namespace almanac::supervisor::gaps {

namespace {

constexpr std::chrono::seconds kGuardPatience{5};
constexpr std::chrono::milliseconds kBetweenGuardLooks{20};
constexpr std::string_view kMetDelete = "a DELETE or DROP is running, or has just run";

}  // namespace

RepairGuard::RepairGuard(const GapEnvironment& env, store::LeaderTerm& term,
                         const model::Cluster& cluster, std::set<std::string> databases)
    : env_(env),
      stop_(term.stop()),
      desk_(term.Keep<DeleteDesk>()),
      databases_(std::move(databases)) {
  for (const std::string& database : databases_) {
    undeleted_since_[database] = model::GapsOf(cluster).UndeletedSince(database);
  }
}

RepairGuard::~RepairGuard() {
  if (id_ != 0) desk_->Release(id_);
}

std::string RepairGuard::Acquire() {
  if (id_ != 0) return WhyStop();
  // The node that a client has called may still be deleting when the others have finished.
  const std::set<std::string> deleting = env_.find_deleting(env_.clock.Now());
  if (desk_->HasDelete(databases_, env_.clock.Now()) ||
      std::ranges::find_first_of(databases_, deleting) != databases_.end()) {
    return std::string(kMetDelete);
  }
  const auto report = env_.report();
  for (const DataNodeReport& node : report->nodes) {
    if (node.state != DataNodeState::kDown) gateways_.push_back(node.node.id);
  }
  id_ = desk_->Guard(databases_, env_.random.Next() / 2 + 1);
  static_cast<void>(
      PollUntil(env_.clock, env_.clock.Now() + kGuardPatience, kBetweenGuardLooks, [this] {
        return stop_.stop_requested() || desk_->IsGuarded(id_, gateways_, env_.clock.Now());
      }));
  return WhyStop();
}

// A delete leaves the desk only after its commit, so the desk is asked first.
std::string RepairGuard::WhyStop() const {
  if (stop_.stop_requested()) return "this server no longer leads";
  const Instant now = env_.clock.Now();
  if (id_ == 0 || !desk_->IsGuarded(id_, gateways_, now))
    return "a gateway has not confirmed the repair";
  if (desk_->HasDelete(databases_, now)) return std::string(kMetDelete);
  const DeleteAccounts accounts = desk_->accounts();
  const auto cluster = env_.store.cluster();
  const model::Gaps& record = model::GapsOf(*cluster);
  for (const NodeId node : gateways_) {
    if (accounts.gateways.at(node).process != record.TimesOf(node).gateway)
      return "a gateway has restarted";
  }
  for (const auto& [database, time] : undeleted_since_) {
    if (record.UndeletedSince(database) != time) return std::string(kMetDelete);
  }
  return WhyDeletesAreUnseen(*cluster);
}

}  // namespace almanac::supervisor::gaps
