// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/observer.h"

#include <utility>
#include <vector>

#include "model/commands.h"
#include "model/conditions/observations.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/space.h"
#include "supervisor/process_events.h"

namespace almanac::supervisor {
namespace {

/// More than one round of the census, so that a single lost ping is no event.
constexpr std::chrono::seconds kDownEventAfter{5};
constexpr std::chrono::seconds kBetweenObservations{1};

/// The commands that bring the observations of `cluster` up to date.
std::vector<model::Command> NewObservations(const model::Cluster& cluster,
                                            const CensusReport& report, RaftId self, Instant now) {
  std::vector<model::Command> commands;
  const model::Observations& noted = model::ObservationsOf(cluster);
  if (noted.leader != self) commands.emplace_back(model::NoteLeader{self});
  for (const DataNodeReport& node : report.nodes) {
    const bool was_down = noted.Has(node.node.id, model::NodeCondition::kDown);
    const bool is_down = now - node.down_since.value_or(now) >= kDownEventAfter;
    const bool is_back = node.state != DataNodeState::kDown && node.last_contact;
    if (was_down ? is_back : is_down) {
      commands.emplace_back(model::NoteNode{node.node.id, model::NodeCondition::kDown, is_down,
                                            is_down ? node.problem : ""});
    }
  }
  if (auto space = NewFreeSpace(cluster, report)) commands.emplace_back(std::move(*space));
  return commands;
}

}  // namespace

void Observer::Tick() {
  const Instant now = clock_.Now();
  const auto consensus = store_.consensus();
  if (now < due_at_.load() || consensus == nullptr) return;
  const consensus::Leadership leadership = consensus->leadership();
  const auto term = terms_.current();
  if (!leadership.is_serving || !term) return;
  const auto cluster = store_.view()->cluster;
  const auto report = census_.report();
  std::vector<model::Command> due = NewObservations(*cluster, *report, leadership.leader, now);
  // The worker has it while it commits, and otherwise this thread.
  const auto processes = term->Keep<ProcessEvents>();
  std::vector<model::NoteProcess> planned;
  // An earlier report does not tell which restarts came before this term.
  if (report->leads_since == term->began_at()) planned = processes->Plan(*cluster, *report);
  if (due.empty() && planned.empty()) return;
  due_at_ = Instant::max();
  const bool is_submitted =
      pool_.Submit([this, processes, commands = std::move(due), notes = std::move(planned)] {
        for (const model::Command& command : commands) {
          // A later tick repeats what fails.
          if (!store::ExecuteAndWait(store_, clock_, command)) break;
        }
        for (const model::NoteProcess& note : notes) {
          if (!store::ExecuteAndWait(store_, clock_, note)) break;
          processes->Confirm(note);
        }
        due_at_ = clock_.Now() + kBetweenObservations;
      });
  if (!is_submitted) due_at_ = now + kBetweenObservations;
}

}  // namespace almanac::supervisor
