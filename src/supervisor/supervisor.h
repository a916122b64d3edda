// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Assembles the components with which a server watches the data nodes and, while it leads, acts on
// what it sees. The daemon gives it real effects, and a simulation gives it modelled ones.
//
// Layer: supervisor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/os/periodic_task.h"
#include "config/config.h"
#include "store/leader_term.h"
#include "supervisor/census/census.h"
#include "supervisor/deletes/delete_driver.h"
#include "supervisor/disks/return_watch.h"
#include "supervisor/gaps/driver/gap_mender.h"
#include "supervisor/gateways/leader_hints.h"
#include "supervisor/gateways/verdict_desk.h"
#include "supervisor/jobs/driver/job_driver.h"
#include "supervisor/ledger/ledger.h"
#include "supervisor/losses/loss_inference.h"
#include "supervisor/observer.h"
#include "supervisor/verify/delete_watch.h"
#include "supervisor/verify/verifier.h"

namespace almanac::supervisor {

/// The referenced objects must outlive the supervisor. CensusEnvironment and DeleteWatchEnvironment
/// describe the functions.
struct SupervisorEffects {
  store::Store& store;  ///< It must not be attached yet.
  FindAnnounced announced;
  const Clock& clock;
  Random& random;
  WorkerPool& background;  ///< Stop it before the supervisor is destroyed.
  datanode::NodeObserver& nodes;
  copies::ShardCopies& copies;
  copies::ShardCopies& paced_copies;  ///< Within verify-rate.
  DiskCalls disks;
  std::function<datanode::PingResult(const std::string&)> ping;
  std::function<Result<std::vector<datanode::RunningDelete>>(const std::string&)> list_deletes;
  std::function<bool()> is_current;
  std::function<void(const CensusReport&)> on_round = nullptr;
  std::function<bool(ShardId, NodeId)> is_copy_refused = nullptr;
  std::function<std::map<NodeId, Duration>()> find_wrong_clocks = nullptr;
  DnsCheck is_dns_failing = nullptr;
  SendLeaderHint send_leader_hint = nullptr;
  /// Without it, no gap is recorded or closed.
  gaps::StatementRunner run_statement = nullptr;
  gaps::GatewayAsker ask_gateway = nullptr;  ///< Without it, no delete is driven.
  /// Waits briefly until the data nodes have that metadata. Optional.
  std::function<void(MetaIndex)> await_polls = nullptr;
  std::stop_token stop{};  ///< Interrupts the calls to data nodes.
};

/// Thread-safe.
class Supervisor {
 public:
  /// `step_down_time`: how long a deposed leader can take to notice that.
  Supervisor(const server::ShardsConfig& config, Duration step_down_time,
             const SupervisorEffects& effects);
  ~Supervisor() { Stop(); }
  Supervisor(const Supervisor&) = delete;
  Supervisor& operator=(const Supervisor&) = delete;

  [[nodiscard]] store::TermWatch& terms() { return terms_; }
  [[nodiscard]] Census& census() { return census_; }
  [[nodiscard]] JobDriver& jobs() { return jobs_; }
  [[nodiscard]] DeleteWatch& deletes() { return deletes_; }
  [[nodiscard]] supervisor::deletes::DeleteDriver& delete_driver() { return delete_driver_; }
  [[nodiscard]] Verifier& verifier() { return verifier_; }
  [[nodiscard]] ReturnWatch& disks() { return disks_; }
  [[nodiscard]] VerdictDesk& verdicts() { return verdicts_; }

  /// Starts what is due. Call it a few times a second, from one thread. It never blocks.
  void Tick();
  /// Ends the term, and returns when no thread of its own runs. Trigger `stop` first.
  void Stop();

 private:
  [[nodiscard]] gaps::GapEnvironment EnvironmentOfGaps(const server::ShardsConfig& config,
                                                       const SupervisorEffects& effects);
  void PublishFirstReport();

  const store::Store& store_;
  const Clock& clock_;
  const SendLeaderHint send_leader_hint_;
  const bool drives_deletes_;
  store::TermWatch terms_;
  ReplicatedJobStore job_store_;
  LossInference inference_;
  Census census_;
  JobDriver jobs_;
  Ledger ledger_;
  DeleteWatch deletes_;
  Verifier verifier_;
  ReturnWatch disks_;
  VerdictDesk verdicts_;
  std::optional<gaps::GapMender> gaps_;
  supervisor::deletes::DeleteDriver delete_driver_;
  Observer observer_;
  PeriodicTask first_report_;
};

}  // namespace almanac::supervisor
