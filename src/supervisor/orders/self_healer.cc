// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/orders/self_healer.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "base/text/quantities.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/placement/self_heal.h"

namespace almanac::supervisor {
namespace {

/// The pause after a plan that started no job. A later plan may succeed, as when a node is added.
constexpr std::chrono::seconds kReplanInterval{30};

/// A heal that began before one of the nodes failed does not count: it waits for that node.
bool IsHealRunning(const model::Cluster& cluster, const std::vector<NodeId>& lost) {
  return std::ranges::any_of(model::JobsOf(cluster).jobs, [&](const auto& job) {
    return job->kind == model::JobKind::kHeal && !model::HasEnded(job->state) &&
           std::ranges::all_of(
               lost, [&](NodeId node) { return std::ranges::contains(job->absent, node); });
  });
}

std::string DescribeAttempt(const Result<PlannedJob>& planned) {
  if (!planned) return "failed to start a heal: " + planned.error().message;
  const std::optional<model::JobId> job = planned->job;
  std::string text = job ? "started job " + std::to_string(job->value()) : "";
  const std::vector<placement::Refusal>& refusals = planned->plan.refusals;
  if (refusals.empty()) return text.empty() ? "no replica is left to heal" : text;
  return text + (text.empty() ? "" : "; ") + "cannot heal " +
         FormatCount(refusals.size(), "shard") + ", such as shard " +
         std::to_string(refusals.front().shard.value()) + ": " + refusals.front().reason;
}

}  // namespace

void SelfHealer::Tick() {
  if (heal_after_ <= Duration::zero()) return;
  std::vector<NodeId> due = Decide();
  if (due.empty()) return;
  env_.starter.Submit({.kind = OrderKind::kHeal, .nodes = std::move(due), .is_automatic = true},
                      [this](const Result<PlannedJob>& planned) { Record(planned); });
}

std::vector<NodeId> SelfHealer::Decide() {
  const auto report = env_.census.report();
  std::vector<placement::WatchedNode> nodes;
  const fitness::Judge judge(*report);
  for (const DataNodeReport& node : report->nodes) {
    const bool is_spared = !IsFit(judge.OfNode(node.node.id), fitness::Purpose::kAutoHeal);
    nodes.push_back(
        {node.node.id, node.node.tcp_address, is_spared ? std::nullopt : node.down_since});
  }
  const bool leads = env_.leads();
  const Instant now = env_.clock.Now();
  const std::lock_guard lock(mutex_);
  // Followers decide too, so that a new leader knows of a recent outage.
  auto decision = placement::DecideSelfHeal(nodes, heal_after_, last_outage_, now);
  if (decision.is_outage) last_outage_ = now;
  if (std::exchange(situation_, decision.status) != decision.status) {
    last_attempt_.clear();
    if (leads) {
      log::Write(decision.is_outage ? log::Level::kWarn : log::Level::kInfo, "Self-healing",
                 {{"status", situation_}});
    }
  }
  if (!leads || decision.heal.empty() || now < next_attempt_ ||
      IsHealRunning(*env_.store.view()->cluster, decision.heal)) {
    return {};
  }
  next_attempt_ = Instant::max();
  return std::move(decision.heal);
}

void SelfHealer::Record(const Result<PlannedJob>& planned) {
  const std::string attempt = DescribeAttempt(planned);
  const bool has_started = planned && planned->job;
  const std::lock_guard lock(mutex_);
  // A job that fails or is cancelled is not started again at once.
  next_attempt_ = env_.clock.Now() +
                  (has_started ? heal_after_ : std::min<Duration>(heal_after_, kReplanInterval));
  if (std::exchange(last_attempt_, attempt) != attempt) {
    log::Info("Self-healing", {{"status", situation_}, {"result", attempt}});
  }
}

std::string SelfHealer::status() const {
  const std::lock_guard lock(mutex_);
  return last_attempt_.empty() ? situation_ : situation_ + "; " + last_attempt_;
}

}  // namespace almanac::supervisor
