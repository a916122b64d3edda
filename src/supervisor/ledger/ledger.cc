// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/ledger/ledger.h"

#include <algorithm>
#include <memory>
#include <mutex>
#include <vector>

#include "base/log.h"
#include "base/os/waiting.h"
#include "supervisor/ledger/shard_ledger.h"

namespace almanac::supervisor {
namespace {

constexpr std::chrono::seconds kBetweenNotes{1};
/// Replaces it while a debt may open or close, so that few such changes die with the leader.
constexpr std::chrono::milliseconds kBetweenUrgentNotes{200};
/// The pause after updating the notes is at least this multiple of the time taken: 5 % of a core.
constexpr int kNotesShare = 20;

Duration LeastPauseAfterNotes(const CensusReport& report) {
  const auto may_be_owed = [](const DataNodeReport& node) {
    return node.state == DataNodeState::kDown || node.is_catching_up;
  };
  const bool is_urgent = !report.absences.empty() || std::ranges::any_of(report.nodes, may_be_owed);
  return is_urgent ? kBetweenUrgentNotes : kBetweenNotes;
}

struct LedgerTerm {
  WaitableMutex noting;                           ///< Guards the next one.
  std::shared_ptr<const ShardTally> noted_tally;  ///< The tally that the records already reflect.
};

}  // namespace

void Ledger::Tick() {
  if (store_.cluster()->public_state().max_shard_id == ShardId() || !store_.term()) return;
  if (update_.IsDue()) update_.Start([this] { return Update(/*needs_new_tally=*/true); });
}

bool Ledger::Record(const model::Command& command) {
  const auto done = store_.Execute(command);
  if (!done && done.error().code != ErrorCode::kNotLeader && store_.term()) {
    log::Warn("Cannot record what a copy may lack; will retry", {{"error", done.error().message}});
  }
  return done.has_value();
}

Duration Ledger::Update(bool needs_new_tally) {
  const auto term = store_.term();
  if (!term) return Duration::zero();
  const auto state = term->Keep<LedgerTerm>();
  const std::lock_guard turn(state->noting);
  const Instant began = clock_.Now();
  const auto report = census_.report();
  const Duration pause = LeastPauseAfterNotes(*report);
  if (needs_new_tally && report->shards == state->noted_tally) return pause;
  // The findings of an earlier term could overwrite what another leader has recorded since.
  if (report->leads_since != term->began_at()) return kBetweenUrgentNotes;
  const std::vector<model::Command> commands = LedgerCommands(*store_.cluster(), *report);
  state->noted_tally = commands.empty() ? report->shards : nullptr;
  const Duration took = clock_.Now() - began;
  for (const model::Command& command : commands) {
    if (term->stop().stop_requested() || !Record(command)) break;
  }
  return std::clamp<Duration>(took * kNotesShare, pause,
                              std::max<Duration>(pause_max_, kBetweenNotes));
}

}  // namespace almanac::supervisor
