// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/supervisor.h"

#include "store/execute_and_wait.h"
#include "supervisor/fitness/standing.h"

namespace almanac::supervisor {
namespace {

bool WatchesActivity(const server::ShardsConfig& shards) {
  return shards.node_statistics == "auto" ? shards.verifies() : shards.node_statistics == "on";
}

}  // namespace

Supervisor::Supervisor(const server::ShardsConfig& config, Duration step_down_time,
                       const SupervisorEffects& effects)
    : store_(effects.store),
      clock_(effects.clock),
      send_leader_hint_(effects.send_leader_hint),
      drives_deletes_(effects.ask_gateway != nullptr),
      terms_(effects.store, effects.clock),
      job_store_(effects.store, terms_, effects.clock),
      inference_(WatchesActivity(config)),
      census_({.store = effects.store,
               .announced = effects.announced,
               .nodes = effects.nodes,
               .ping = effects.ping,
               .clock = effects.clock,
               .tally = fitness::UpdateTally,
               .on_round = effects.on_round,
               .is_copy_refused = effects.is_copy_refused,
               .is_current = effects.is_current,
               .term = [this] { return terms_.current(); },
               .is_uploading = [this](NodeId node) { return jobs_.IsUploadingTo(node); },
               .watches_activity = WatchesActivity(config),
               .find_wrong_clocks = effects.find_wrong_clocks,
               .is_dns_failing = effects.is_dns_failing,
               .inference = &inference_}),
      jobs_(config,
            {job_store_, effects.copies, effects.nodes, effects.clock, effects.random, census_},
            step_down_time),
      ledger_(job_store_, census_, effects.clock, Verifier::TickOf(config)),
      deletes_({effects.clock, [this] { return terms_.current(); },
                [this] { return census_.report(); }, effects.list_deletes,
                [this] { return job_store_.cluster(); }}),
      verifier_(config, {job_store_, effects.paced_copies, effects.copies, effects.clock, census_,
                         ledger_, deletes_, jobs_}),
      disks_(config.auto_refill, {job_store_, census_, ledger_, effects.nodes, effects.disks,
                                  effects.clock, effects.random, effects.stop}),
      verdicts_(effects.store, terms_, census_, effects.clock),
      delete_driver_(
          {EnvironmentOfGaps(config, effects), [this] { static_cast<void>(census_.Refresh()); },
           [this, &store = effects.store, await_polls = effects.await_polls](
               const model::Command& command, const model::Origin& origin) {
             return store::ExecuteAndWait(store, clock_, command, origin)
                 .transform([&](const store::Executed& done) {
                   if (await_polls && TypeNumber(command) == model::DropEverywhere::kType)
                     await_polls(done.index);
                 });
           }}),
      observer_(effects.store, terms_, census_, effects.background, effects.clock),
      first_report_(effects.background, effects.clock) {
  if (effects.run_statement) gaps_.emplace(EnvironmentOfGaps(config, effects));
}

gaps::GapEnvironment Supervisor::EnvironmentOfGaps(const server::ShardsConfig& config,
                                                   const SupervisorEffects& effects) {
  return {job_store_,
          effects.clock,
          effects.random,
          effects.copies,
          [this] { return census_.report(); },
          std::bind_front(&Census::AbsenceSince, &census_),
          effects.run_statement,
          config.auto_repair != false && WatchesActivity(config),
          config.auto_recompute,
          effects.ask_gateway,
          config.move_grace};
}

// A round of the census waits seconds for a silent node. Only a report of the present term is
// committed, so a leader that waited for that round could die with an absence that it has seen.
void Supervisor::PublishFirstReport() {
  const auto term = terms_.current();
  const auto report = census_.report();
  if (!term || report->nodes.empty() || report->leads_since == term->began_at()) return;
  first_report_.Start([this] {
    census_.Publish();
    return Duration::zero();
  });
}

void Supervisor::Tick() {
  census_.Tick();
  PublishFirstReport();
  jobs_.Tick();
  verifier_.Tick();
  ledger_.Tick();
  deletes_.Tick();
  disks_.Tick();
  verdicts_.Tick();
  if (gaps_) gaps_->Tick();
  if (drives_deletes_) delete_driver_.Tick();
  if (const auto term = send_leader_hint_ ? terms_.current() : nullptr) {
    SendLeaderHints(*term, store_, *census_.report(), clock_.Now(), send_leader_hint_);
  }
  observer_.Tick();
  terms_.Tick();
}

void Supervisor::Stop() {
  terms_.Stop();
  if (gaps_) gaps_->Stop();
  delete_driver_.Stop();
  verdicts_.Stop();
  census_.Stop();
  verifier_.Stop();
  deletes_.Stop();
  disks_.Stop();
  ledger_.Stop();
  jobs_.Stop();
}

}  // namespace almanac::supervisor
