// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The leader's side of a removal: its steps, and how they go on under another leader.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "base/os/await.h"
#include "base/planted.h"
#include "server/membership/cluster_members.h"
#include "server/membership/remove/removal.h"
#include "server/membership/waiting.h"

namespace almanac::server {
namespace {

using model::RemovalJob;
using model::RemovalStep;

constexpr std::chrono::seconds kHandOverTimeout{15};
constexpr std::chrono::seconds kNewLeaderTimeout{5};
constexpr std::chrono::seconds kPingTimeout{2};
constexpr std::chrono::seconds kResumeInterval{1};
/// A removal that was recorded, or hung in a log, while there was no majority.
constexpr std::chrono::seconds kForgottenAfter{60};

std::string NoMajority(std::size_t of, const char* which, std::size_t up) {
  return "refused: of the " + std::to_string(of) + " members " + which + "only " +
         std::to_string(up) + (up == 1 ? " is up" : " are up") +
         ", which is not a majority; start the others first. If they are permanently lost, stop "
         "the server with the newest state and run `influxd-meta recover` on it";
}

/// Whether a majority is up, and has everything up to `known`, of the members now and of those
/// that remain without `id`.
Status CheckMajority(const consensus::MemberStatus& status, RaftId id, LogIndex known) {
  const auto is_up = [&](RaftId voter) {
    return voter == status.self || std::ranges::any_of(status.peers, [&](const auto& peer) {
             return peer.id == voter && peer.is_active && peer.matched >= known;
           });
  };
  const auto& voters = status.configuration.voters;
  const std::size_t up = static_cast<std::size_t>(std::ranges::count_if(voters, is_up));
  const bool leaves = std::ranges::find(voters, id) != voters.end();
  const std::size_t remaining = voters.size() - (leaves ? 1U : 0U);
  const std::size_t remaining_up = up - (leaves && is_up(id) ? 1U : 0U);
  if (remaining_up <= remaining / 2)
    return Fail(ErrorCode::kPrecondition,
                NoMajority(remaining, "that would remain ", remaining_up));
  // The removal itself is ordered by the members as they are now. Left in the log without a
  // majority it would come true whenever one is back.
  if (up <= voters.size() / 2)
    return Fail(ErrorCode::kPrecondition, NoMajority(voters.size(), "", up));
  return {};
}

/// The command that has the job recorded, and changes nothing where it is.
model::BeginRemoval AsCommand(const RemovalJob& job) {
  return {job.raft_id, job.node_id, job.http_address, job.raft_address, job.is_forced, job.request};
}

}  // namespace

Result<Removals::Progress> Removals::Drive(const RemovalJob& job) {
  // Before it decides anything it must know what older leaders did.
  if (const Status current = actions_.ReadBarrier(); !current)
    return std::unexpected(current.error());
  RemovalReport report;
  const RaftId id = job.raft_id;
  const Term term = member_.leadership().term;
  if (member_.configuration().Contains(id) && !MayBeOrdered(id)) {
    if (const Status fit = CheckTarget(job, &report); !fit) {
      if (fit.error().code != ErrorCode::kPrecondition) return std::unexpected(fit.error());
      if (const Status gone = GiveUp(job, fit.error()); !gone) return std::unexpected(gone.error());
      return std::unexpected(fit.error());
    }
    if (id == member_.identity().raft_id) {
      log::Info("Transferring leadership before removal", {{"raft_id", id.value()}});
      // The leader can't take itself out safely (engine trap 3): another one does it.
      if (const Status handed = HandOver(); !handed) {
        if (const Status gone = GiveUp(job, handed.error()); !gone)
          return std::unexpected(gone.error());
        return std::unexpected(handed.error());
      }
      return Progress();
    }
    log::Info("Removing the member from the Raft configuration", {{"raft_id", id.value()}});
  }
  const bool was_proposed = MayBeOrdered(id);
  proposed_[id] = term;
  if (const Status out = actions_.RemoveMember(id); !out) {
    // Refused: the target is looked at anew next time. It may have died since.
    const ErrorCode code = out.error().code;
    const bool is_refused = code == ErrorCode::kUnavailable || code == ErrorCode::kNotLeader ||
                            code == ErrorCode::kPrecondition;
    if (is_refused && !was_proposed) proposed_.erase(id);
    return std::unexpected(out.error());
  }
  proposed_.erase(id);
  log::Info("Removed the member from the Raft configuration", {{"raft_id", id.value()}});
  if (job.step == RemovalStep::kRecorded) {
    if (const auto noted = actions_.Execute(model::ConfirmMemberOut{id}); !noted)
      return std::unexpected(noted.error());
  }
  if (const Status cancelled = CancelReadmission(job); !cancelled)
    return std::unexpected(cancelled.error());
  if (const auto finished = actions_.Execute(model::FinishRemoval{id}); !finished)
    return std::unexpected(finished.error());
  log::Info("Removal finished", {{"raft_id", id.value()}, {"http", job.http_address}});
  return Progress(std::move(report));
}

Status Removals::CancelReadmission(const RemovalJob& job) {
  const auto view = store_.view();
  for (const RaftId id : RecordsAt(*view->cluster, job.http_address, job.raft_address)) {
    if (id == job.raft_id || member_.configuration().HasVoter(id)) continue;
    if (Status out = actions_.TakeOut(id); !out) return out;
  }
  return {};
}

Status Removals::CheckTarget(const RemovalJob& job, RemovalReport* report) {
  if (Status answers = CheckAnswers(job, report); !answers) return answers;
  // A peer counts as heard for an election timeout after its death. Whoever has an entry that is
  // made now is alive now; and it has all that was acknowledged.
  const auto asked = actions_.Execute(AsCommand(job));
  if (!asked) return std::unexpected(asked.error());
  return CheckQuorumWithout(job.raft_id, store_.view()->applied);
}

Status Removals::CheckAnswers(const RemovalJob& job, RemovalReport* report) {
  if (job.raft_id == member_.identity().raft_id) return {};
  const auto status = peers_.GetStatus(job.http_address, clock_.Now() + kPingTimeout);
  std::optional<std::string> why;
  if (!status) {
    why = status.error().message;
  } else if (status->node_type != "meta" || status->raft_address != job.raft_address) {
    why = "a different service answers at that address";
  } else if (const auto who = peers_.WhoIsAt(job.http_address, clock_.Now() + kPingTimeout); !who) {
    why = who.error().message;
  } else if (*who != job.raft_id && *who != RaftId() && !job.is_forced) {
    // Two that exchanged their addresses are not on record there yet.
    return Fail(ErrorCode::kPrecondition,
                "another member answers at " + job.http_address + ", raft id " +
                    std::to_string(who->value()) + " and not " +
                    std::to_string(job.raft_id.value()) +
                    ": an address change or a re-admission is in progress; try again");
  } else if (*who != job.raft_id) {
    why = "another member answers at that address";
  }
  if (!why) return {};
  if (!job.is_forced) {
    return Fail(ErrorCode::kPrecondition, "Meta node " + job.http_address +
                                              " could not be connected: " + *why +
                                              "; if it is gone, remove it with -force");
  }
  report->warnings.push_back("meta node " + job.http_address + " does not answer (" + *why +
                             "), so its meta directory is unchanged; if it starts again, it "
                             "detects its removal and deletes its state");
  return {};
}

Status Removals::CheckQuorumWithout(RaftId id, LogIndex known) {
  Status enough = Fail(ErrorCode::kUnavailable, "no leader");
  static_cast<void>(PollUntil(clock_, clock_.Now() + kHearTimeout, kPollInterval, [&] {
    const auto consensus = store_.consensus();
    if (consensus == nullptr) return true;
    enough = CheckMajority(consensus->status(), id, known);
    return enough.has_value();
  }));
  return enough;
}

Status Removals::GiveUp(const RemovalJob& job, const Error& why) {
  const auto gone = actions_.Execute(model::AbandonRemoval{job.raft_id});
  log::Warn(
      "Removal abandoned",
      {{"raft_id", job.raft_id.value()}, {"http", job.http_address}, {"reason", why.message}});
  if (gone || gone.error().code == ErrorCode::kRejected) return {};
  return std::unexpected(gone.error());
}

Status Removals::HandOver() {
  const auto consensus = store_.consensus();
  if (consensus == nullptr) return Fail(ErrorCode::kUnavailable, "no leader");
  const Status handed = Await<void>(
      [&](consensus::StatusDone done) { consensus->TransferLeadership(RaftId(), std::move(done)); },
      clock_.Now() + kHandOverTimeout, "transfer leadership");
  if (!handed) return Annotate(handed.error(), "transfer leadership before leaving");
  // Not an error where it takes longer: the job is recorded, and whoever comes leads it on.
  static_cast<void>(PollUntil(clock_, clock_.Now() + kNewLeaderTimeout, kPollInterval, [&] {
    const MemberAddress now = member_.LeaderAddress();
    return (!now.http.empty() && now.id != member_.identity().raft_id) ||
           store_.consensus() == nullptr;
  }));
  return {};
}

std::vector<RaftId> Removals::Remains() const {
  std::vector<RaftId> remains;
  const auto view = store_.view();
  const auto configuration = member_.configuration();
  const RaftId self = member_.identity().raft_id;
  const auto& jobs = RemovalsOf(*view->cluster);
  for (const model::Member& member : MembersOf(*view->cluster)) {
    const RaftId id = member.raft_id;
    const bool has_job = std::ranges::find(jobs, id, &RemovalJob::raft_id) != jobs.end();
    const bool is_readmitted =
        RecordsAt(*view->cluster, member.http_address, member.raft_address).size() > 1;
    if (!has_job && !is_readmitted && id != self && !configuration.HasVoter(id))
      remains.push_back(id);
  }
  // Its join went on under a leader that was deposed and came back: the one between, which found no
  // learner yet, had taken it off the record.
  for (const RaftId id : configuration.learners) {
    if (AddressOf(*view->cluster, id).id != id) remains.push_back(id);
  }
  return remains;
}

void Removals::Tick() {
  if (!member_.leadership().is_serving || is_resuming_.load() || PLANTED(RemovalLeftHalfDone)) {
    return;
  }
  const auto view = store_.view();
  if (std::ranges::none_of(RemovalsOf(*view->cluster), IsUnderWay) && Remains().empty()) return;
  {
    const std::lock_guard lock(tick_);
    if (clock_.Now() < next_resume_) return;
    next_resume_ = clock_.Now() + kResumeInterval;
  }
  if (is_resuming_.exchange(true)) return;
  const bool submitted = pool_.Submit([this] {
    Resume();
    is_resuming_.store(false);
  });
  if (!submitted) is_resuming_.store(false);
}

bool Removals::MayBeOrdered(RaftId id) const {
  const auto proposed = proposed_.find(id);
  return proposed != proposed_.end() && proposed->second == member_.leadership().term;
}

bool Removals::IsForgotten(const RemovalJob& job) {
  const auto age = clock_.WallNow().unix_nanos - job.begun_wall;
  if (age < std::chrono::nanoseconds(kForgottenAfter).count()) return false;
  if (job.step != RemovalStep::kRecorded || !member_.configuration().Contains(job.raft_id) ||
      MayBeOrdered(job.raft_id)) {
    return false;
  }
  return GiveUp(job,
                Error{ErrorCode::kPrecondition, "the removal request expired after 60s; retry"})
      .has_value();
}

void Removals::Resume() {
  // Whoever has it is a join or a removal at work: what is recorded is theirs.
  const auto sequence = actions_.TakeSequence(Duration::zero());
  if (!sequence.owns_lock()) return;
  if (!actions_.ReadBarrier()) return;
  const auto view = store_.view();
  for (const RemovalJob& job : RemovalsOf(*view->cluster)) {
    if (!IsUnderWay(job)) continue;
    if (IsForgotten(job)) continue;
    log::Info("Resuming a removal", {{"raft_id", job.raft_id.value()}, {"http", job.http_address}});
    if (const auto progress = Drive(job); !progress) {
      log::Warn("Cannot resume a removal",
                {{"raft_id", job.raft_id.value()}, {"error", progress.error().message}});
    }
  }
  // A join that was cut off: its learner has no vote, and nobody waits for it.
  for (const RaftId id : Remains()) {
    // What was done before may have taken long: it may vote since, by another leader.
    if (!actions_.ReadBarrier() || std::ranges::count(Remains(), id) == 0) continue;
    const bool is_on_record = AddressOf(*store_.view()->cluster, id).id == id;
    const Status out = is_on_record ? actions_.TakeOut(id) : actions_.RemoveMember(id);
    log::Info("Removed a learner left by an interrupted join",
              {{"raft_id", id.value()}, {"error", out ? "" : out.error().message}});
  }
}

}  // namespace almanac::server
