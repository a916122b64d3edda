// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Infers from the facts of each census report what every copy may lack: the signs of lost writes,
// the handoff that a node is owed, and the doubts about its copies. Start here to add such a rule.
//
// Layer: supervisor/losses. No I/O.
#pragma once

#include <memory>
#include <vector>

#include "supervisor/census/census.h"
#include "supervisor/losses/absence_sightings.h"
#include "supervisor/losses/copy_review.h"
#include "supervisor/losses/loss_signs.h"

namespace almanac::supervisor {

class CatchUpWatch;

/// Thread-compatible.
class LossInference final : public Inference {
 public:
  /// `is_periodic`: the leader reads the statistics periodically.
  explicit LossInference(bool is_periodic) : is_periodic_(is_periodic), signs_(is_periodic) {}

  void Complete(CensusReport* draft, std::vector<NodeResponse> responses,
                store::LeaderTerm* term) override;

 private:
  /// Sets what follows from the record of absences. `watch` is null on a follower.
  void FindWhatIsOwed(CensusReport* draft, CatchUpWatch* watch);

  const bool is_periodic_;
  LossSigns signs_;
  AbsenceSightings sightings_;
  /// Outlives a term, because a finding that was not committed is still a reason for suspicion.
  std::shared_ptr<const CopyReview> last_review_ = std::make_shared<const CopyReview>();
};

}  // namespace almanac::supervisor
