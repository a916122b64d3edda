// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Pending proposals: limits, one batch per pump, completion by index and term.
//
// Layer: consensus/raft.
#include "consensus/raft/proposals.h"

#include <string_view>
#include <utility>

#include "consensus/raft/engine_handle.h"
#include "consensus/raft/large_appends.h"

namespace almanac::consensus::raft {

void Proposals::Collect(std::string payload, ProposeDone done) {
  if (payload.empty()) {
    // An empty entry is a leader's mark; the state machine never sees it, so its proposer would
    // wait in vain.
    done(Fail(ErrorCode::kInvalid, "a proposal must not be empty"));
    return;
  }
  if (!limits_.HasRoom(collected_.size() + proposed_.size(), bytes_, payload.size())) {
    done(std::unexpected(TooManyProposals()));
    return;
  }
  bytes_ += payload.size();
  collected_.push_back({std::move(payload), std::move(done)});
}

void Proposals::ProposeCollected(
    EngineHandle& engine, const std::function<void(const std::function<void()>&)>& run_large) {
  if (collected_.empty()) return;
  std::vector<std::string_view> batch;
  batch.reserve(collected_.size());
  std::size_t size = 0;
  for (const Collected& c : collected_) {
    batch.push_back(c.payload);
    size += c.payload.size();
  }
  Result<Ordered> first = Ordered{};
  const auto propose = [&] { first = engine.Propose(batch); };
  size < kLargeMessageBytes ? propose() : run_large(propose);
  if (!first) {
    FailCollected(first.error());
    return;
  }
  LogIndex index = first->index;
  for (Collected& c : collected_) {
    proposed_.push_back({{index, first->term}, c.payload.size(), std::move(c.done)});
    index = index.Next();
  }
  collected_.clear();
}

void Proposals::FailCollected(const Error& why) {
  // Moved out first: a callback may propose again.
  std::vector<Collected> failed = std::exchange(collected_, {});
  for (const Collected& c : failed) bytes_ -= c.payload.size();
  for (Collected& c : failed) c.done(std::unexpected(why));
}

void Proposals::OnApplied(LogIndex index, Term term) {
  while (!proposed_.empty() && proposed_.front().at.index <= index) {
    Proposed p = std::move(proposed_.front());
    proposed_.pop_front();
    bytes_ -= p.bytes;
    if (p.at.index == index && p.at.term == term) {
      p.done(p.at);
    } else {
      // Another leader's entry took the index and is committed: ours can never be.
      p.done(
          Fail(ErrorCode::kNotLeader, "a new leader overwrote the command, so it was not applied"));
    }
  }
}

void Proposals::FailProposed(const Error& why) {
  std::deque<Proposed> failed = std::exchange(proposed_, {});
  for (const Proposed& p : failed) bytes_ -= p.bytes;
  for (Proposed& p : failed) p.done(std::unexpected(why));
}

}  // namespace almanac::consensus::raft
