// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/membership_change.h"

#include <algorithm>
#include <string>

namespace almanac::consensus {

Result<ChangePreflight> CheckChange(ChangeKind kind, RaftId id, RaftId self,
                                    const Configuration& current) {
  const std::string name = "member " + std::to_string(id.value());
  const bool is_learner = std::ranges::binary_search(current.learners, id);
  if (id == RaftId()) return Fail(ErrorCode::kInvalid, "0 is not a valid member id");
  if (current.is_joint()) {
    return Fail(ErrorCode::kPrecondition, "a joint membership change is in progress");
  }
  switch (kind) {
    case ChangeKind::kAddLearner:
      if (current.HasVoter(id)) return Fail(ErrorCode::kExists, name + " is already a voter");
      return is_learner ? ChangePreflight::kAlreadySo : ChangePreflight::kGoOn;
    case ChangeKind::kPromote:
      if (current.HasVoter(id)) return ChangePreflight::kAlreadySo;
      if (!is_learner) return Fail(ErrorCode::kNotFound, name + " is not a learner");
      return ChangePreflight::kGoOn;
    case ChangeKind::kRemove:
      if (id == self) {
        return Fail(ErrorCode::kPrecondition,
                    name + " is the leader; transfer leadership, then remove it");
      }
      return current.Contains(id) ? ChangePreflight::kGoOn : ChangePreflight::kAlreadySo;
  }
  return Fail(ErrorCode::kInternal, "unknown membership change");
}

}  // namespace almanac::consensus
