// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/leader_term.h"

#include <algorithm>

namespace almanac::store {

TermWatch::TermWatch(Store& store, const Clock& clock) : store_(store), clock_(clock) {
  store.AddObserver(this);
}

std::shared_ptr<LeaderTerm> TermWatch::current() {
  const auto consensus = store_.consensus();
  if (store_.is_below_floor()) return nullptr;
  std::unique_lock lock(mutex_);
  // A raft loop that has stalled or stopped announces nothing.
  if (is_stopped_ || !serving_ || consensus == nullptr || !consensus->leadership().is_serving) {
    EndTerm(lock);
    return nullptr;
  }
  if (!term_) {
    last_began_at_ = std::max(clock_.Now(), last_began_at_ + Duration(1));
    term_ = std::make_shared<LeaderTerm>(last_began_at_);
  }
  return term_;
}

void TermWatch::OnLeadership(const consensus::Leadership& leadership) {
  const auto serving = leadership.is_serving ? std::optional(leadership.term) : std::nullopt;
  std::unique_lock lock(mutex_);
  if (std::exchange(serving_, serving) != serving) EndTerm(lock);
}

void TermWatch::EndTerm(std::unique_lock<std::mutex>& lock) {
  const std::shared_ptr<LeaderTerm> term = std::exchange(term_, nullptr);
  if (term) ended_.push_back(term);
  lock.unlock();
  if (term) term->End();
}

void TermWatch::Tick() {
  std::vector<std::shared_ptr<LeaderTerm>> ended;
  const std::lock_guard lock(mutex_);
  ended.swap(ended_);
}

void TermWatch::Stop() {
  std::unique_lock lock(mutex_);
  is_stopped_ = true;
  EndTerm(lock);
  Tick();
}

}  // namespace almanac::store
