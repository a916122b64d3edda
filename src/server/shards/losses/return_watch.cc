// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/losses/return_watch.h"

#include <algorithm>
#include <string>
#include <vector>

#include "base/log.h"
#include "model/barrier_database.h"
#include "model/placement.h"
#include "server/census/census.h"
#include "server/shards/losses/refill_plan.h"

namespace almanac::server {
namespace {

constexpr std::chrono::milliseconds kBetweenLossLooks{400};
/// A restarted node becomes ready after this time, even if its shards have not been listed.
constexpr std::chrono::seconds kStartingMax{30};
/// The pause after a refill job was rejected, for example at the limit of active jobs.
constexpr std::chrono::seconds kRefillJobPause{5};

}  // namespace

ReturnWatch::ReturnWatch(bool refills, const ReturnWatchEnvironment& environment)
    : refills_(refills),
      env_(environment),
      links_(environment.client),
      is_used_(refills),
      pool_("losses", 1, 1) {}

void ReturnWatch::Tick() {
  const Clock& clock = env_.client.clock();
  Instant due = next_look_.load();
  if (!is_used_ || clock.Now() < due || !next_look_.compare_exchange_strong(due, Instant::max()))
    return;
  const bool is_submitted = pool_.Submit([this, &clock] {
    Look();
    next_look_ = clock.Now() + kBetweenLossLooks;
  });
  if (!is_submitted) next_look_ = clock.Now() + kBetweenLossLooks;
}

Instant ReturnWatch::RestartOf(const DataNodeReport& node) {
  return std::max(links_.EndedAt(node.node.tcp_address).value_or(Instant::min()),
                  node.returned_at.value_or(Instant::min()));
}

bool ReturnWatch::IsStarting(const DataNodeReport& node) {
  const Instant restart = RestartOf(node);
  return node.listing && node.listing->asked_at < restart &&
         env_.client.clock().Now() < restart + kStartingMax;
}

void ReturnWatch::Look() {
  const Clock& clock = env_.client.clock();
  const auto census = env_.census.report();
  Restarts restarts;
  std::map<std::string, bool> watched;
  for (const DataNodeReport& node : census->nodes) {
    const bool is_running = node.state != DataNodeState::kDown && node.listing;
    watched[node.node.tcp_address] = is_running;
    if (const Instant restart = RestartOf(node); restart != Instant::min())
      restarts[node.node.id] = restart;
    if (is_running && IsStarting(node)) env_.census.Hurry();
  }
  const auto cluster = env_.store.cluster();
  const LossFacts facts{*cluster, *census, restarts, clock.Now(), clock.WallNow()};
  lost_.Observe(facts);
  auto findings = std::make_shared<const Findings>(
      Findings{census, lost_.CountLacking(facts), FindDetached(facts)});
  {
    const std::lock_guard lock(mutex_);
    findings_ = std::move(findings);
  }
  if (refills_ && env_.store.leading_term()) Refill(facts);
  // Followers watch the connections too, so that a new leader knows of earlier restarts.
  links_.Watch(watched);
}

std::set<NodeId> ReturnWatch::FindDetached(const LossFacts& facts) {
  std::string name;
  const bool has_database = facts.cluster.public_state().databases.ForEachUntil(
      [&](model::Ordinal, const model::Database& database) {
        name = database.name;
        return !model::IsBarrier(database);
      });
  std::set<NodeId> detached;
  for (const auto& [id, restart] : facts.restarts) {
    const DataNodeReport& node = *facts.census.Find(id);
    if (!has_database || attached_[id] == restart || !node.is_listed() ||
        node.listing->asked_at < restart)
      continue;
    const auto knows = env_.client.KnowsDatabase(node.node.tcp_address, name);
    if (knows.value_or(false)) attached_[id] = restart;
    if (!knows.value_or(true)) detached.insert(id);
  }
  return detached;
}

void ReturnWatch::Refill(const LossFacts& facts) {
  // The next look repeats a command that fails.
  if (const model::ForgetCopies forget = OutdatedRefillRecords(facts); !forget.records.empty()) {
    static_cast<void>(env_.store.Execute(forget));
  }
  if (facts.now < next_job_) return;
  const model::StartJob job = PlanRefills(facts, lost_.suspects());
  if (job.tasks.empty()) return;
  const auto started = env_.store.Execute(job);
  if (!started) {
    next_job_ = facts.now + kRefillJobPause;
    log::Warn("Cannot start the refill of lost copies; will retry",
              {{"error", started.error().message}});
    return;
  }
  lost_.Settle(job);
  log::Warn("Started the refill of copies that a data node has lost",
            {{"job", started->outcome.value}, {"shards", std::uint64_t{job.tasks.size()}}});
}

Readiness ReturnWatch::ReadinessOf(std::string_view name) {
  is_used_ = true;
  if (!env_.store.leading_term()) return Readiness::kUndecided;
  const Findings none{env_.census.report()};
  std::unique_lock lock(mutex_);
  const auto shared = findings_;
  lock.unlock();
  const Findings& findings = shared ? *shared : none;
  const auto cluster = env_.store.cluster();
  std::vector<NodeFitness> nodes;
  NodeId asked;
  for (const model::Node& node : cluster->public_state().data_nodes->nodes) {
    if (name == node.tcp_address || name == node.http_address ||
        name == std::to_string(node.id.value())) {
      asked = node.id;
    }
    NodeFitness& fitness = nodes.emplace_back(
        NodeFitness{node.id, model::PlacementOf(*cluster).MarksOf(node.id).is_draining});
    const DataNodeReport* report = findings.census->Find(node.id);
    if (report == nullptr || report->node.tcp_address != node.tcp_address) continue;
    const auto lacking = findings.lacking.find(node.id);
    fitness.is_starting = IsStarting(*report);
    fitness.lacking = lacking == findings.lacking.end() ? 0 : lacking->second;
    fitness.is_detached = findings.detached.contains(node.id);
    fitness.is_hung = report->is_hung;
    fitness.is_down = report->state == DataNodeState::kDown;
  }
  return DecideReadiness(nodes, asked);
}

}  // namespace almanac::server
