// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Read barriers: proofs of leadership by ReadIndex, shared by all who ask while one is under way.
//
// Layer: consensus/raft.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/strong_id.h"
#include "consensus/consensus.h"
#include "consensus/raft/guard_switches.h"

namespace almanac::consensus::raft {

class EngineHandle;

/// For whom there is no room.
[[nodiscard]] inline Error TooManyReads() {
  return {ErrorCode::kExhausted, "too many consistent reads are queued; retry later"};
}

/// One proof is asked for at a time; barriers that come meanwhile share the next one, so that a
/// thousand readers cost one round of heartbeats. A proof counts only for barriers that were there
/// before it was asked for.
///
/// Confined to the raft loop.
class ReadBarriers {
 public:
  ReadBarriers(RaftId self, std::uint64_t boot_nonce, std::size_t pending_max,
               const GuardSwitches& guards)
      : self_(self), boot_nonce_(boot_nonce), pending_max_(pending_max), guards_(guards) {}

  void Add(StatusDone done);
  /// Asks for the next proof, if barriers wait and none is under way. Only on a leader that has
  /// committed an entry of its term: before that the engine drops a ReadIndex without a word (trap
  /// 14).
  void Ask(EngineHandle& engine);
  /// The engine's answer: leadership held after `context` was asked for, and `index` was committed
  /// then.
  void OnProved(std::string_view context, LogIndex index);
  /// Completes what waited only for its index to be applied.
  void OnApplied(LogIndex applied);
  /// Fails all barriers; what the engine still answers about them is ignored.
  void FailAll(const Error& why);

 private:
  [[nodiscard]] std::string NextContext();

  const RaftId self_;
  const std::uint64_t boot_nonce_;
  const std::size_t pending_max_;
  [[maybe_unused]] const GuardSwitches guards_;
  std::uint64_t counter_ = 0;
  std::size_t pending_ = 0;
  std::vector<StatusDone> next_;
  std::string asked_context_;  ///< Empty: nothing was asked.
  std::vector<StatusDone> asked_;
  std::multimap<LogIndex, StatusDone> proved_;
};

}  // namespace almanac::consensus::raft
