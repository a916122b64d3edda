// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Handing leadership over: who gets it, and until when.
//
// Layer: consensus/raft.
#pragma once

#include <cstdint>
#include <optional>

#include "base/error.h"
#include "base/strong_id.h"
#include "consensus/consensus.h"
#include "consensus/types.h"

namespace almanac::consensus::raft {

class EngineHandle;

/// One hand-over at a time; ends when another leads, or after an election timeout (when the engine
/// gives up as well).
///
/// Confined to the raft loop.
class LeadershipTransfer {
 public:
  explicit LeadershipTransfer(RaftId self) : self_(self) {}

  void Start(RaftId target, EngineHandle& engine, StatusDone done);
  void OnLeadership(const Leadership& now);
  void OnTick();
  [[nodiscard]] bool wants_ticks() const { return pending_.has_value(); }
  void Fail(const Error& why);

 private:
  struct Pending {
    std::uint32_t ticks = 0;
    StatusDone done;
  };
  void Complete(Status status);

  const RaftId self_;
  std::optional<Pending> pending_;
};

}  // namespace almanac::consensus::raft
