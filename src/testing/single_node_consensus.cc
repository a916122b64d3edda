// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/single_node_consensus.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace almanac::testing {

using consensus::ChangeKind;
using consensus::ChangePreflight;
using consensus::Configuration;
using consensus::Role;
using consensus::StatusDone;

SingleNodeConsensus::SingleNodeConsensus(RaftId self, consensus::StateMachine& state_machine)
    : state_machine_(state_machine) {
  status_.self = self;
  status_.configuration.voters = {self};
  status_.leadership.term = Term(1);
  status_.commit = status_.applied = status_.persisted = status_.last_index = LogIndex(1);
  status_.snapshot_index = LogIndex(1);
  status_.first_index = LogIndex(2);
  state_machine_.OnConfiguration(status_.configuration, LogIndex(1));
}

void SingleNodeConsensus::BecomeLeader() {
  status_.leadership = {Role::kLeader, status_.leadership.term.Next(), status_.self, true};
  // The new leader's empty entry takes an index, as the real one's does.
  TakeIndex();
  Announce();
}

void SingleNodeConsensus::LoseLeadership() {
  status_.leadership = {Role::kFollower, status_.leadership.term, RaftId(), false};
  FailWaiting({ErrorCode::kUnknownOutcome, "leadership was lost while the command waited"},
              {ErrorCode::kNotLeader, "leadership was lost"});
  Announce();
}

void SingleNodeConsensus::Stop() {
  is_stopped_ = true;
  FailWaiting({ErrorCode::kUnknownOutcome, "the member stopped while the command waited"},
              {ErrorCode::kClosed, "the member is stopping"});
}

void SingleNodeConsensus::FailWaiting(const Error& proposed, const Error& rest) {
  for (WaitingProposal& waiting : std::exchange(proposals_, {})) {
    waiting.done(std::unexpected(proposed));
  }
  const std::optional<WaitingChange> change = std::exchange(change_, std::nullopt);
  if (change) change->done(std::unexpected(proposed));
  for (StatusDone& done : std::exchange(barriers_, {})) done(std::unexpected(rest));
}

void SingleNodeConsensus::Announce() { state_machine_.OnLeadership(status_.leadership); }

void SingleNodeConsensus::TakeIndex() {
  status_.last_index = status_.last_index.Next();
  status_.commit = status_.applied = status_.persisted = status_.last_index;
}

void SingleNodeConsensus::Run() {
  // What callbacks ask for waits for the next run.
  std::deque<StatusDone> barriers = std::exchange(barriers_, {});
  const bool has_change = change_.has_value();
  RunProposals();
  if (has_change) RunChange();
  for (StatusDone& done : barriers) done({});
}

void SingleNodeConsensus::RunProposals() {
  std::deque<WaitingProposal> batch = std::exchange(proposals_, {});
  if (batch.empty()) return;
  std::vector<consensus::CommittedEntry> entries;
  for (const WaitingProposal& waiting : batch) {
    TakeIndex();
    entries.push_back({status_.last_index, status_.leadership.term, waiting.payload});
  }
  state_machine_.OnCommitted(entries);
  for (std::size_t i = 0; i < batch.size(); ++i) {
    batch[i].done(consensus::Ordered{entries[i].index, entries[i].term});
  }
}

void SingleNodeConsensus::RunChange() {
  const std::optional<WaitingChange> change = std::exchange(change_, std::nullopt);
  Configuration& configuration = status_.configuration;
  std::erase(configuration.learners, change->id);
  std::erase(configuration.voters, change->id);
  if (change->kind != ChangeKind::kRemove) {
    std::vector<RaftId>& list =
        change->kind == ChangeKind::kPromote ? configuration.voters : configuration.learners;
    list.insert(std::ranges::upper_bound(list, change->id), change->id);
  }
  TakeIndex();
  state_machine_.OnConfiguration(configuration, status_.last_index);
  change->done({});
}

Status SingleNodeConsensus::CheckServing() const {
  if (is_stopped_) return Fail(ErrorCode::kClosed, "the member has stopped");
  if (status_.leadership.role != Role::kLeader) {
    return Fail(ErrorCode::kNotLeader, "this node is not the leader");
  }
  return {};
}

void SingleNodeConsensus::Propose(std::string payload, consensus::ProposeDone done) {
  if (const Status serving = CheckServing(); !serving)
    return done(std::unexpected(serving.error()));
  if (payload.empty()) return done(Fail(ErrorCode::kInvalid, "an empty proposal"));
  proposals_.push_back({std::move(payload), std::move(done)});
}

void SingleNodeConsensus::ReadBarrier(StatusDone done) {
  if (Status serving = CheckServing(); !serving) return done(std::move(serving));
  barriers_.push_back(std::move(done));
}

void SingleNodeConsensus::Change(ChangeKind kind, RaftId id, StatusDone done) {
  if (Status serving = CheckServing(); !serving) return done(std::move(serving));
  if (change_) return done(Fail(ErrorCode::kPrecondition, "another change is under way"));
  const Result<ChangePreflight> preflight =
      CheckChange(kind, id, status_.self, status_.configuration);
  if (!preflight) return done(std::unexpected(preflight.error()));
  if (*preflight == ChangePreflight::kAlreadySo) return done({});
  change_ = WaitingChange{kind, id, std::move(done)};
}

void SingleNodeConsensus::AddLearner(RaftId id, StatusDone done) {
  Change(ChangeKind::kAddLearner, id, std::move(done));
}

void SingleNodeConsensus::Promote(RaftId id, StatusDone done) {
  Change(ChangeKind::kPromote, id, std::move(done));
}

void SingleNodeConsensus::RemoveMember(RaftId id, StatusDone done) {
  Change(ChangeKind::kRemove, id, std::move(done));
}

void SingleNodeConsensus::TransferLeadership(RaftId target, StatusDone done) {
  if (Status serving = CheckServing(); !serving) return done(std::move(serving));
  if (target == status_.self) {
    return done(Fail(ErrorCode::kInvalid, "this member leads already"));
  }
  done(Fail(ErrorCode::kPrecondition, "there is no other voter"));
}

}  // namespace almanac::testing
