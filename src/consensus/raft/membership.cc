// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Membership changes: what is refused, what is already so, and the proof behind a removal.
//
// Layer: consensus/raft.
#include "consensus/raft/membership.h"

#include <utility>

#include "consensus/raft/engine_handle.h"

namespace almanac::consensus::raft {

void Membership::Start(ChangeKind kind, RaftId id, const Configuration& current,
                       EngineHandle& engine, StatusDone done) {
  if (!engine.IsLeader()) {
    done(Fail(ErrorCode::kNotLeader, "this member is not the leader"));
    return;
  }
  if (pending_) {
    done(Fail(ErrorCode::kPrecondition, "another membership change is in progress"));
    return;
  }
  if (engine.GetStatus().has_pending_change) {
    // A configuration entry of an older leader may wait in the log: what is "already so" could be
    // undone by it.
    done(Fail(ErrorCode::kUnavailable, "the previous membership change is not applied yet; retry"));
    return;
  }
  const Result<ChangePreflight> preflight = CheckChange(kind, id, self_, current);
  if (!preflight) {
    done(std::unexpected(preflight.error()));
    return;
  }
  if (*preflight == ChangePreflight::kAlreadySo) {
    // Already so, perhaps by an older leader that died before it could say so. Without the proof a
    // leader that doesn't know yet that it was deposed would tell of a configuration that is gone;
    // and a removal needs it anyway.
    pending_ = Pending{kind, id, Step::kProofDue, {}, std::move(done)};
    Advance(engine);
    return;
  }
  const Result<Ordered> at = engine.ProposeChange(kind, id);
  if (!at) {
    done(std::unexpected(at.error()));
    return;
  }
  pending_ = Pending{kind, id, Step::kProposed, *at, std::move(done)};
}

void Membership::OnConfigurationApplied(LogIndex index, Term term, bool accepted) {
  if (!pending_ || pending_->step != Step::kProposed || pending_->at.index != index) return;
  if (pending_->at.term != term) {
    Complete(
        Fail(ErrorCode::kNotLeader, "a new leader overwrote the change, so it was not applied"));
  } else if (!accepted) {
    Complete(Fail(ErrorCode::kPrecondition, "the configuration does not allow the change"));
  } else if (pending_->kind == ChangeKind::kRemove && guards_.wait_for_removal_proof) {
    pending_->step = Step::kProofDue;
  } else {
    Complete({});
  }
}

void Membership::OnEmptyApplied(LogIndex index, Term term) {
  if (!pending_ || pending_->step != Step::kProofProposed || pending_->at.index != index) return;
  if (pending_->at.term == term) Complete({});
}

void Membership::Advance(EngineHandle& engine) {
  if (!pending_ || pending_->step != Step::kProofDue) return;
  const Result<Ordered> at = engine.ProposeEmpty();
  if (!at)
    return;  // A hand-over is under way: tried again by the next pump, or leadership is lost.
  pending_->at = *at;
  pending_->step = Step::kProofProposed;
}

void Membership::FailPending(const Error& why) { Complete(std::unexpected(why)); }

void Membership::Complete(Status status) {
  // Taken out first: the callback may start the next change.
  const std::optional<Pending> finished = std::exchange(pending_, std::nullopt);
  if (finished) finished->done(std::move(status));
}

}  // namespace almanac::consensus::raft
