// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/verdict_desk.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "model/conditions/doubts.h"
#include "model/conditions/gaps.h"
#include "model/lookups.h"
#include "supervisor/gateways/down_members.h"
#include "supervisor/gateways/query_routes.h"
#include "wire/gateway_protocol.h"

namespace almanac::supervisor {
namespace {

std::vector<std::string> FindDropped(const model::Cluster& cluster, NodeId node) {
  std::set<std::string> names;
  for (const model::PendingDrop& drop : model::GapsOf(cluster).drops) {
    if (!drop.is_running && std::ranges::contains(drop.nodes, node)) names.insert(drop.database);
  }
  return {names.begin(), names.end()};
}

}  // namespace

void VerdictDesk::Hold(VerdictRequest request) {
  census_.NoteGatewayRequest(request.node, request.report);
  if (const auto term = terms_.current()) {
    for (const std::string& database : request.unordered_deletes)
      term->Keep<DeleteDesk>()->NoteUnordered(database, clock_.WallNow());
  }
  Held other{std::move(request), clock_.Now() + wire::kReadVerdictHold};
  if (const std::lock_guard lock(mutex_); !is_stopped_) {
    other.number = ++last_number_;
    std::swap(held_[other.request.node], other);
  }
  if (other.request.done) {
    other.request.done(Fail(ErrorCode::kUnavailable,
                            "this server is stopping, or has a newer request for the node"));
  }
  Tick();
}

void VerdictDesk::Tick() {
  if (const std::lock_guard lock(mutex_); held_.empty()) return;
  static_cast<void>(worker_.Submit([this] { Answer(); }));  // It fails if a round is queued.
}

void VerdictDesk::Stop() {
  {
    const std::lock_guard lock(mutex_);
    is_stopped_ = true;
  }
  worker_.Stop();
  EndAll("this server is stopping");
}

void VerdictDesk::EndAll(const std::string& why) {
  std::unique_lock lock(mutex_);
  const std::map<NodeId, Held> ended = std::exchange(held_, {});
  lock.unlock();
  for (const auto& [id, held] : ended) held.request.done(Fail(ErrorCode::kUnavailable, why));
}

void VerdictDesk::UpdateVerdicts(const CensusReport& report) {
  const auto cluster = store_.view()->cluster;
  const fitness::Judge judge(fitness::Evidence{report, *cluster, clock_.WallNow()});
  std::set<NodeId> unfit;
  ReadFacts facts{.unowned = unowned_.Update(*cluster, verdicts_, clock_.Now()),
                  .leaving = FindLeavingOwners(*cluster)};
  Queues stuck;
  Queues pending;
  bool can_reuse = true;
  for (const DataNodeReport& node : report.nodes) {
    const NodeId id = node.node.id;
    const Certainty absence = census_.AbsenceSince(node);
    const fitness::Conditions conditions = judge.OfNode(id);
    if (!IsFit(conditions, fitness::Purpose::kRead)) unfit.insert(id);
    if (node.activity) stuck.insert_range(node.activity->stuck);
    if (absence == Certainty::kRuledOut) {
      if (!node.presence.is_checked) facts.inherited.insert(id);
      continue;
    }
    unfit.insert(id);
    (absence == Certainty::kUnknown ? facts.unchecked : facts.restarted).insert(id);
    // Such a restart changes the verdicts, but not their inputs before the next report.
    if (IsBarredOnlyBy(conditions, fitness::Purpose::kRead, fitness::Condition::kCatchingUp)) {
      can_reuse = false;
    }
  }
  for (const DataNodeReport& node : report.nodes) {
    if (node.activity && !stuck.empty()) pending.insert_range(node.activity->pending);
  }
  Inputs inputs{
      report.shards, cluster->index(), cluster->private_state().observations, unfit, facts,
      stuck,         pending};
  wire::QueryRoutes routes{.nodes = JudgeRouteNodes(judge, facts),
                           .monitors = FindMonitors(*cluster),
                           .drives_deletes = !model::PassesDeletes(*cluster)};
  if (can_reuse && inputs == inputs_ && routes.nodes == routes_->nodes &&
      routes.monitors == routes_->monitors && routes.drives_deletes == routes_->drives_deletes) {
    return;
  }
  inputs_ = can_reuse ? std::move(inputs) : Inputs();
  JudgedReads judged = JudgeReads(judge, facts, verdicts_);
  verdicts_ = std::move(judged.verdicts);
  routes.databases = std::move(judged.databases);
  // Without the statistics, nothing would ever settle them.
  for (auto& [name, route] : routes.databases) route.is_unsettled &= census_.watches_activity();
  routes.id = HashOfRoutes(routes);
  routes_ = std::make_shared<const wire::QueryRoutes>(std::move(routes));
}

bool VerdictDesk::CanJudge(const CensusReport& report, NodeId id) const {
  // All gateways get their new verdicts together. Otherwise two owners could both refuse a shard.
  return report.Find(id) != nullptr && report.is_current;
}

// A gateway repeats each report until it is committed, so an election loses none.
void VerdictDesk::AddReceipts(const VerdictRequest& request, ReadVerdict* verdict) const {
  if (const auto term = request.unordered_deletes.empty() ? nullptr : terms_.current()) {
    const DeleteDesk::Unordered open = term->Keep<DeleteDesk>()->unordered();
    verdict->has_recorded_deletes = std::ranges::none_of(
        request.unordered_deletes, [&](const std::string& name) { return open.contains(name); });
  }
  const auto cluster = store_.view()->cluster;
  for (const std::uint64_t number : request.report.damaged_writes) {
    const ShardId id(number);
    const model::ShardView shard = model::FindShard(*cluster, id);
    const model::CopyState state =
        model::StateOfCopy(model::ObservationsOf(*cluster).copies, id, request.node);
    if (!shard || !IsKept(*shard.database, *shard.group) || !shard.owners->Contains(request.node) ||
        shard.owners->size() < 2 ||
        FindDoubt(state, model::DoubtCause::kDroppedHandoff) != nullptr) {
      verdict->recorded_damage.push_back(id);
    }
  }
}

void VerdictDesk::Answer() {
  const auto replica = store_.consensus();
  if (!replica || !replica->leadership().is_serving) return EndAll("this server no longer leads");
  std::unique_lock lock(mutex_);
  // A request that arrives from now on needs a later round, whose facts are newer than it is.
  const std::uint64_t last_number = last_number_;
  lock.unlock();
  const auto report = census_.report();
  UpdateVerdicts(*report);
  const auto down = FindDownMembers(*store_.view()->cluster, replica->status(), census_);
  const auto cluster = store_.view()->cluster;
  const std::uint64_t common = HashOfDownMembers(down);
  std::vector<Task> answers;
  lock.lock();
  for (auto next = held_.begin(); next != held_.end();) {
    const auto found = next++;
    if (found->second.number > last_number) continue;
    const NodeId id = found->first;
    const auto behind = verdicts_.find(id);
    const bool can_judge = CanJudge(*report, id);
    const std::vector<std::string> dropped = FindDropped(*cluster, id);
    std::uint64_t present = common + (behind == verdicts_.end() ? 0 : behind->second.id);
    for (const std::string& name : dropped) present += DigestBuilder().Add(name).Finish().value;
    const bool needs_routes =
        found->second.request.known_routes.value_or(routes_->id) != routes_->id;
    const bool has_news = can_judge && (found->second.request.known != present || needs_routes);
    if (!has_news && clock_.Now() < found->second.until) continue;
    answers.emplace_back(
        [&, can_judge, behind, present, dropped, request = std::move(found->second.request)] {
          const auto& done = request.done;
          if (!can_judge) return done(Fail(ErrorCode::kUnavailable, "the node is not checked yet"));
          ReadVerdict verdict = behind == verdicts_.end() ? ReadVerdict() : behind->second;
          verdict.id = present;
          verdict.down = down;
          verdict.dropped = dropped;
          if (request.known_routes) verdict.routes = routes_;
          AddReceipts(request, &verdict);
          done(verdict);
        });
    held_.erase(found);
  }
  lock.unlock();
  for (const Task& answer : answers) answer();
}

}  // namespace almanac::supervisor
