// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Proposals on their way: collected until the next pump, then in the log, until applied or failed.
//
// Layer: consensus/raft.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <vector>

#include "base/error.h"
#include "base/strong_id.h"
#include "consensus/consensus.h"

namespace almanac::consensus::raft {

class EngineHandle;

/// How much may wait for the log.
struct ProposalLimits {
  std::size_t count_max;
  std::size_t bytes_max;

  /// Whether `next` bytes may wait beside `count` proposals of `bytes` in all. One alone always has
  /// room: as large as it may be, nothing would ever make more.
  [[nodiscard]] bool HasRoom(std::size_t count, std::size_t bytes, std::size_t next) const {
    return count < count_max && (count == 0 || bytes + next <= bytes_max);
  }
};

/// For whom there is no room.
[[nodiscard]] inline Error TooManyProposals() {
  return {ErrorCode::kExhausted, "too many proposals are queued; retry later"};
}

/// Every `done` runs exactly once. Remembers a proposal by (index, term): an index alone may be
/// filled by another leader.
///
/// Confined to the raft loop.
class Proposals {
 public:
  Proposals(std::size_t count_max, std::size_t bytes_max) : limits_{count_max, bytes_max} {}

  /// Refuses with kExhausted, inside the call, when too many or too large proposals wait (collected
  /// and in the log).
  void Collect(std::string payload, ProposeDone done);
  /// Proposes all that was collected as one batch: one append, one message, one sync (contracts 2).
  /// `run_large` makes the engine call for a large batch.
  void ProposeCollected(EngineHandle& engine,
                        const std::function<void(const std::function<void()>&)>& run_large);
  /// Fails what was collected, but not proposed: it certainly did not happen.
  void FailCollected(const Error& why);
  /// The entry at `index` was applied.
  void OnApplied(LogIndex index, Term term);
  /// Fails all that is in the log, its outcome unknown here.
  void FailProposed(const Error& why);

 private:
  struct Collected {
    std::string payload;
    ProposeDone done;
  };
  struct Proposed {
    Ordered at;
    std::size_t bytes;
    ProposeDone done;
  };

  const ProposalLimits limits_;
  std::vector<Collected> collected_;
  std::deque<Proposed> proposed_;  ///< By index.
  std::size_t bytes_ = 0;          ///< Of both.
};

}  // namespace almanac::consensus::raft
