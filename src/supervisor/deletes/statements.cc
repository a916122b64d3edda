// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/deletes/statements.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/log.h"
#include "base/os/await.h"
#include "datanode/throttle.h"
#include "model/lookups.h"
#include "supervisor/deletes/plan.h"
#include "supervisor/gaps/results/result_bars.h"
#include "supervisor/gateways/delete_desk.h"

namespace almanac::supervisor::deletes {
namespace {

using OutcomeKind = DeleteOutcome::Kind;
using wire::DeleteStep;

constexpr std::chrono::minutes kFlushStepMax{10};
/// The node must keep responding meanwhile.
constexpr std::chrono::hours kDeleteStepMax{12};
/// The gateway waits longer than this for the first order.
constexpr std::chrono::seconds kClaimPatience{1};
constexpr std::chrono::milliseconds kBetweenClaimLooks{5};
/// Writes that pass no client port, such as those of continuous queries, may never pause.
constexpr int kChecksMax = 3;

class StatementRun {
 public:
  StatementRun(const DeleteEnvironment& env, store::LeaderTerm& term, const DeleteRequest& request,
               const influxql::Delete& statement, const CensusReport& report)
      : env_(env),
        term_(term),
        request_(request),
        statement_(statement),
        report_(report),
        sessions_(env, term.stop(),
                  statement.deletes_points() ? Sessions::Mode::kAll : Sessions::Mode::kAny) {}

  DeleteOutcome DeletePoints() {
    database_ = request_.database;
    const model::Database* database = model::FindDatabase(*cluster_, database_);
    if (database_.empty()) return {OutcomeKind::kFailed, "database name required"};
    if (database == nullptr) return {OutcomeKind::kFailed, "database not found: " + database_};
    if (statement_.kind == influxql::Delete::Kind::kSeries && statement_.has_time())
      return {OutcomeKind::kFailed, "DROP SERIES doesn't support time in WHERE clause"};
    if (statement_.first <= statement_.last)
      shards_ = ShardsIn(*database, statement_.first, statement_.last);
    // A cut handoff record can leave a point with such a time in any shard.
    if (shards_.empty() && statement_.first == statement_.last)
      shards_ = ShardsIn(*database, model::kMinTime, model::kMaxTime);
    if (DeleteOutcome refusal = Admit(); refusal.kind != OutcomeKind::kDone) return refusal;
    AddMembers(statement_.Text());
    if (!sessions_.Run(DeleteStep::kOpen, deadline_) && sessions_.failed()->is_unreached)
      return {OutcomeKind::kObstacle, sessions_.failed()->failure};
    if (!sessions_.Run(DeleteStep::kHold, deadline_) || !Quiesce())
      return {OutcomeKind::kFailed,
              std::string(wire::kRefusedDeleteText) + sessions_.failed()->failure};
    // A write that was acknowledged meanwhile races the statement, but a job's copy would not.
    if (HaveCopiesChanged())
      return {OutcomeKind::kWait, "the owners have changed; repeat the statement"};
    model::BeginDelete entry = EntryFor(statement_, database_, shards_);
    entry.statement.id = sessions_.id();
    if (const Status begun = env_.execute(entry, request_.origin); !begun)
      return {OutcomeKind::kObstacle, begun.error().message + "; repeat the statement"};
    return Finish(Erase());
  }

  DeleteOutcome Drop() {
    model::DropEverywhere entry{sessions_.id(), statement_.database, statement_.policy,
                                ShardId(statement_.shard)};
    if (const model::ShardView shard = model::FindShard(*cluster_, entry.shard))
      entry.database = shard.database->name;
    database_ = entry.database;
    const model::Database* database = model::FindDatabase(*cluster_, database_);
    if (database == nullptr ||
        (!entry.policy.empty() && FindRetentionPolicy(*database, entry.policy) == nullptr))
      return {};
    shards_ = FindDroppedShards(*database, entry);
    if (DeleteOutcome refusal = TakeTurn(); refusal.kind != OutcomeKind::kDone) return refusal;
    AddMembers(statement_.kind == influxql::Delete::Kind::kDatabase ? statement_.Text() : "");
    sessions_.Run(DeleteStep::kOpen, deadline_);
    const auto& own = *std::ranges::find(sessions_.members(), request_.node,
                                         [](auto& each) { return each.node.id; });
    if (!own.failure.empty()) return {OutcomeKind::kObstacle, own.failure};
    // No write may create one of the shards again.
    sessions_.Run(DeleteStep::kHold, deadline_);
    sessions_.Run(DeleteStep::kDrain, deadline_);
    if (const Status dropped = env_.execute(entry, request_.origin); !dropped) {
      return {OutcomeKind::kFailed, std::string(wire::kCutDeleteText) + dropped.error().message};
    }
    sessions_.Run(DeleteStep::kDrop, Now() + kDeleteStepMax);
    return FinishDrop();
  }

 private:
  [[nodiscard]] Instant Now() const { return env_.gaps.clock.Now(); }

  static std::vector<ShardId> FindDroppedShards(const model::Database& database,
                                                const model::DropEverywhere& entry) {
    if (entry.shard != ShardId()) return {entry.shard};
    std::vector<ShardId> shards;
    database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
      if (!entry.policy.empty() && policy.name != entry.policy) return;
      policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
        for (const model::Shard& shard : group->shards) shards.push_back(shard.id);
      });
    });
    std::ranges::sort(shards);
    return shards;
  }

  DeleteOutcome TakeTurn() {
    turn_ = desk_->TryTurn(database_, shards_);
    if (!turn_)
      return {OutcomeKind::kWait,
              "another delete is running in the database; repeat the statement"};
    if (PollUntil(env_.gaps.clock, Now() + kClaimPatience, kBetweenClaimLooks,
                  [this] { return !desk_->IsClaimed(database_); }))
      return {};
    return {OutcomeKind::kObstacle,
            "a repair of the database has yet to stop; repeat the statement"};
  }

  DeleteOutcome Admit() {
    const fitness::Judge judge(fitness::Evidence{report_, *cluster_, env_.gaps.clock.WallNow()});
    if (std::string why = shards_.empty() ? "" : FindObstacle(judge, shards_, statement_.last);
        !why.empty()) {
      if (MayRestOnOldListing(judge, shards_, Now())) env_.list_shards();
      return {OutcomeKind::kObstacle, std::move(why)};
    }
    if (gaps::HoldsDelete(*cluster_, EntryFor(statement_, database_, {}).statement,
                          judge.now().unix_nanos))
      return {OutcomeKind::kWait, "a forced recomputation is running; repeat the statement"};
    if (const model::RecordedDelete* other = model::GapsOf(*cluster_).FindUnfinished(database_)) {
      if (other->stage == model::DeleteStage::kRunning)
        return {OutcomeKind::kWait,
                "another delete is running in the database; repeat the statement"};
      return {OutcomeKind::kObstacle,
              "an interrupted delete may still be running in the database; `influxd-ctl status` "
              "says what it waits for"};
    }
    if (const ShardId shard = desk_->FindProtectedFill(shards_); shard != ShardId())
      return {OutcomeKind::kWait, "the leader is filling shard " + std::to_string(shard.value()) +
                                      "; repeat the statement later"};
    if (desk_->NeedsPause(database_, Now()))
      return {OutcomeKind::kWait, "deletes pause while the shards compact; repeat the statement"};
    return TakeTurn();
  }

  void AddMembers(const std::string& text) {
    for (const DataNodeReport& node : report_.nodes) {
      const bool is_own = node.node.id == request_.node;
      if (!is_own && (!IsRunning(node) || (shards_.empty() && statement_.deletes_points())))
        continue;
      wire::DeleteOrder opening = OpeningFor(*cluster_, node.node.id, database_, shards_);
      opening.request = is_own ? request_.id : 0;
      opening.statement = text;
      sessions_.Add(node.node, std::move(opening));
    }
  }

  /// Brings every acknowledged write into the files of all its owners.
  bool Quiesce() {
    for (int checks = 1; sessions_.Run(DeleteStep::kDrain, deadline_) &&
                         sessions_.Run(DeleteStep::kCheck, deadline_);
         ++checks) {
      unequal_ = sessions_.written();
      if (unequal_.empty() || checks == kChecksMax) break;
    }
    return sessions_.Run(DeleteStep::kFlush, Now() + kFlushStepMax);
  }

  [[nodiscard]] bool HaveCopiesChanged() const {
    const auto now = env_.gaps.store.cluster();
    return std::ranges::any_of(now->public_state().data_nodes->nodes, [&](const model::Node& node) {
      return std::ranges::any_of(shards_, [&](ShardId shard) {
        return HasCopy(*now, shard, node.id) && !HasCopy(*cluster_, shard, node.id);
      });
    });
  }

  bool EraseOnce() {
    for (const Sessions::Member& member : sessions_.members()) {
      if (std::ranges::any_of(member.opening.shards, &wire::OrderedShard::has_copy))
        sessions_.Run(DeleteStep::kErase, Now() + kDeleteStepMax, member.node.id);
    }
    // Writes that go on cannot be waited for, and any of them has passed some gateway by then.
    deadline_ = Now() + wire::kDeletePatience;
    if (!sessions_.Run(DeleteStep::kDrain, deadline_) ||
        !sessions_.Run(DeleteStep::kCollect, deadline_))
      return false;
    unequal_.merge(sessions_.written());
    return true;
  }

  bool Erase() {
    if (!EraseOnce()) return false;
    // A write that has arrived despite the hold may have been acknowledged before the statement.
    const bool is_late = !sessions_.written().empty() && sessions_.is_holding();
    return !is_late || (sessions_.Run(DeleteStep::kFlush, Now() + kFlushStepMax) && EraseOnce());
  }

  DeleteOutcome Finish(bool is_erased) {
    std::string failure = is_erased ? "" : sessions_.failed()->failure;
    const Instant over_at = sessions_.Close();
    desk_->NoteEnd(database_, Now());
    // The node's own statement also reaches a shard that has begun meanwhile.
    const auto cluster = env_.gaps.store.cluster();
    if (const model::Database* database =
            statement_.has_time() ? nullptr : model::FindDatabase(*cluster, database_)) {
      for (const ShardId shard : ShardsIn(*database, statement_.first, statement_.last)) {
        if (shard > cluster_->public_state().max_shard_id) unequal_.insert(shard);
      }
    }
    const model::DeleteProgress progress{
        sessions_.id(),
        is_erased ? model::DeleteStage::kUnequal : model::DeleteStage::kCut,
        {unequal_.begin(), unequal_.end()}};
    // Without this entry, the next leader takes the statement for cut, and settles it.
    const auto noted = env_.gaps.store.Execute(model::NoteDeletes{.deletes = {progress}});
    if (is_erased && noted) return {};
    if (is_erased) failure = noted.error().message;
    log::Warn("A delete was interrupted", {{"database", database_}, {"error", failure}});
    // What the client writes after this error must stay.
    if (over_at > Now())
      static_cast<void>(datanode::PauseUnlessStopped(env_.gaps.clock, over_at - Now(), {}));
    return {OutcomeKind::kFailed, std::string(wire::kCutDeleteText) + failure};
  }

  DeleteOutcome FinishDrop() {
    const auto cluster = env_.gaps.store.cluster();
    const std::vector<model::PendingDrop>& drops = model::GapsOf(*cluster).drops;
    const auto drop = std::ranges::find(drops, sessions_.id(), &model::PendingDrop::id);
    // A shard that has begun meanwhile is only dropped by the database's name.
    const bool is_whole =
        drop == drops.end() || drop->holds_name || drop->shards.size() == shards_.size();
    model::DropProgress progress{sessions_.id()};
    for (const Sessions::Member& member : sessions_.members()) {
      if (member.failure.empty() && is_whole) progress.cleared.push_back(member.node.id);
    }
    sessions_.Close();
    const auto noted = env_.gaps.store.Execute(model::NoteDeletes{.drops = {progress}});
    if (noted) return {};
    return {OutcomeKind::kFailed, std::string(wire::kCutDeleteText) + noted.error().message};
  }

  const DeleteEnvironment& env_;
  store::LeaderTerm& term_;
  const DeleteRequest& request_;
  const influxql::Delete& statement_;
  const CensusReport& report_;
  const std::shared_ptr<const model::Cluster> cluster_ = env_.gaps.store.cluster();
  const std::shared_ptr<DeleteDesk> desk_ = term_.Keep<DeleteDesk>();
  Instant deadline_ = Now() + wire::kDeletePatience;
  std::string database_;
  std::vector<ShardId> shards_;
  std::set<ShardId> unequal_;  ///< Writes have raced the statement in these shards.
  DeleteDesk::Turn turn_;      ///< It outlasts the sessions.
  Sessions sessions_;
};

}  // namespace

DeleteOutcome RunStatement(const DeleteEnvironment& env, store::LeaderTerm& term,
                           const DeleteRequest& request) {
  const auto statement = influxql::ParseDelete(request.statement);
  if (!statement) return {OutcomeKind::kFailed, statement.error()};
  const auto cluster = env.gaps.store.cluster();
  if (model::PassesDeletes(*cluster)) return {OutcomeKind::kPass};
  const auto report = env.gaps.ReportOf(term);
  if (!report || report->Find(request.node) == nullptr)
    return {OutcomeKind::kObstacle,
            "the leader has yet to check the data nodes; repeat the statement"};
  for (const DataNodeReport& node : report->nodes) {
    const bool is_noted =
        std::ranges::contains(model::GapsOf(*cluster).ports, node.node.id, &model::NotedPort::node);
    if (is_noted || !IsRunning(node) || node.client_port == wire::ClientPort::kGuarded) continue;
    term.Keep<DeleteDesk>()->NoteUnordered("", env.gaps.clock.WallNow());
    return {OutcomeKind::kPass};
  }
  StatementRun run(env, term, request, *statement, *report);
  return statement->deletes_points() ? run.DeletePoints() : run.Drop();
}

}  // namespace almanac::supervisor::deletes
