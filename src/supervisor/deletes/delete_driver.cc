// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/deletes/delete_driver.h"

#include <chrono>

#include "supervisor/deletes/settling.h"

namespace almanac::supervisor::deletes {

namespace {

constexpr std::chrono::milliseconds kBetweenSettlings{200};

}  // namespace

void DeleteDriver::Submit(DeleteRequest request,
                          const std::function<void(const DeleteOutcome&)>& done) {
  const auto term = env_.gaps.store.term();
  if (!term)
    return done({DeleteOutcome::Kind::kObstacle, "the leader has changed; repeat the statement"});
  // A statement that waited in the queue would seem to its gateway like a frozen leader.
  const bool has_room = ++running_ <= kStatementsAtOnce;
  auto run = [this, term, request = std::move(request), done] {
    const DeleteOutcome outcome = RunStatement(env_, *term, request);
    --running_;
    done(outcome);
  };
  if (has_room && statements_.Submit(std::move(run))) return;
  --running_;
  done({DeleteOutcome::Kind::kWait, "too many deletes are running; repeat the statement"});
}

void DeleteDriver::Tick() {
  const auto term = env_.gaps.store.term();
  const auto cluster = env_.gaps.store.cluster();
  const model::Gaps& record = model::GapsOf(*cluster);
  const auto start = [&](PeriodicTask& task, auto chore, bool has_work) {
    if (!term || !has_work || !task.IsDue()) return;
    task.Start([this, term, chore] {
      chore(env_, *term);
      return kBetweenSettlings;
    });
  };
  start(review_, ReviewRecord,
        !cluster->public_state().data_nodes->nodes.empty() || !record.drops.empty());
  start(end_, EndCutDeletes,
        std::ranges::contains(record.deletes, model::DeleteStage::kCut,
                              &model::RecordedDelete::stage));
  start(remove_, RemoveDroppedShards, !record.drops.empty());
}

void DeleteDriver::Stop() {
  statements_.Stop();
  chores_.Stop();
}

}  // namespace almanac::supervisor::deletes
