// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Read barriers: grouping, contexts, completion.
//
// Layer: consensus/raft.
#include "consensus/raft/reads.h"

#include <utility>

#include "base/bytes.h"
#include "consensus/raft/engine_handle.h"

namespace almanac::consensus::raft {

void ReadBarriers::Add(StatusDone done) {
  if (pending_ >= pending_max_) {
    done(std::unexpected(TooManyReads()));
    return;
  }
  ++pending_;
  next_.push_back(std::move(done));
}

// Trap 2: the engine matches acknowledgements to reads by context alone. If one were used twice, a
// late or duplicated acknowledgement of the first use would prove the second: a stale read. The
// node's id keeps members apart, the nonce two lives of one member, the counter two reads of one
// life.
std::string ReadBarriers::NextContext() {
  std::string context;
  ByteWriter writer(&context);
  writer.U64(self_.value());
  if (guards_.unique_read_contexts) {
    writer.U64(boot_nonce_);
    writer.U64(++counter_);
  }
  return context;
}

void ReadBarriers::Ask(EngineHandle& engine) {
  if (next_.empty() || !asked_context_.empty()) return;
  std::string context = NextContext();
  if (const Status asked = engine.ReadIndex(context); !asked) {
    // Not ready yet: asked again by the next pump. Not leader: the change of role fails what waits.
    return;
  }
  asked_context_ = std::move(context);
  asked_ = std::exchange(next_, {});
}

void ReadBarriers::OnProved(std::string_view context, LogIndex index) {
  if (context != asked_context_) return;  // Failed meanwhile.
  asked_context_.clear();
  for (StatusDone& done : asked_) proved_.emplace(index, std::move(done));
  asked_.clear();
}

void ReadBarriers::OnApplied(LogIndex applied) {
  while (!proved_.empty() && proved_.begin()->first <= applied) {
    StatusDone done = std::move(proved_.begin()->second);
    proved_.erase(proved_.begin());
    --pending_;
    done({});
  }
}

void ReadBarriers::FailAll(const Error& why) {
  std::vector<StatusDone> failed = std::exchange(asked_, {});
  for (StatusDone& done : next_) failed.push_back(std::move(done));
  for (auto& [index, done] : proved_) failed.push_back(std::move(done));
  next_.clear();
  proved_.clear();
  asked_context_.clear();
  pending_ = 0;
  for (StatusDone& done : failed) done(std::unexpected(why));
}

}  // namespace almanac::consensus::raft
