// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/loss_inference.h"

#include <algorithm>
#include <utility>

#include "supervisor/losses/catch_up_watch.h"

namespace almanac::supervisor {
namespace {

struct InferenceTerm {
  CatchUpWatch catch_up;
  LossSigns::Readings readings;
  std::shared_ptr<const CopyReview> review;  ///< Null before the term's first report.
};

}  // namespace

void LossInference::Complete(CensusReport* draft, std::vector<NodeResponse> responses,
                             store::LeaderTerm* term) {
  // A follower can still get responses that it asked for as the leader. Their signs must last.
  const auto state =
      term != nullptr ? term->Keep<InferenceTerm>() : std::make_shared<InferenceTerm>();
  for (NodeResponse& each : responses) {
    signs_.Observe(&state->readings, each.node, std::move(each.statistics), each.timing, *draft);
  }
  if (term == nullptr) return FindWhatIsOwed(draft, nullptr);
  signs_.Fill(&state->readings, draft);
  FindWhatIsOwed(draft, &state->catch_up);
  for (const DataNodeReport& node : draft->nodes) {
    for (const ShardId shard : node.damaged_writes) {
      draft->missed_writes.push_back({shard, node.node.id, model::DoubtCause::kDroppedHandoff});
    }
  }
  if (!state->review) {
    state->review =
        std::make_shared<const CopyReview>(CopyReview{.changes = last_review_->changes});
  }
  draft->review = std::make_shared<const CopyReview>(ReviewCopies(*state->review, *draft));
  last_review_ = state->review = draft->review;
}

void LossInference::FindWhatIsOwed(CensusReport* draft, CatchUpWatch* watch) {
  if (!is_periodic_) {
    if (watch != nullptr) draft->absences = WithoutDebts(*draft->cluster);
    return;
  }
  sightings_.Update(*draft, watch != nullptr);
  if (watch == nullptr) {
    CatchUpWatch().Fill(draft, sightings_);
    draft->absences.clear();
    draft->missed_writes.clear();
    return;
  }
  watch->Fill(draft, sightings_);
  for (const DataNodeReport& node : draft->nodes) {
    if (!std::ranges::contains(draft->absences, node.node.id, &model::Absence::node)) {
      sightings_.NoteRecorded(node.node.id);
    }
  }
}

}  // namespace almanac::supervisor
