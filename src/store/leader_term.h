// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The time for which this server leads, and what it keeps for that time.
//
// Layer: store.
#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <typeindex>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "store/store.h"

namespace almanac::store {

/// One uninterrupted time in which this server serves as the leader. It holds the state that each
/// component keeps for the term, so the next term starts without any of it. Thread-safe.
class LeaderTerm {
 public:
  explicit LeaderTerm(Instant began_at) : began_at_(began_at) {}

  /// No two terms of a server have the same value.
  [[nodiscard]] Instant began_at() const { return began_at_; }
  /// Is triggered when the term ends, possibly on the raft loop. Its callbacks must not block.
  [[nodiscard]] std::stop_token stop() const { return stop_.get_token(); }
  void End() { stop_.request_stop(); }

  /// Returns the term's one object of this type, which the first call constructs from `arguments`.
  /// The component that declares the type also guards its fields.
  template <typename State, typename... Arguments>
  [[nodiscard]] std::shared_ptr<State> Keep(Arguments&&... arguments) {
    const std::lock_guard lock(mutex_);
    for (const auto& [type, state] : states_) {
      if (type == typeid(State)) return std::static_pointer_cast<State>(state);
    }
    auto state = std::make_shared<State>(std::forward<Arguments>(arguments)...);
    states_.emplace_back(typeid(State), state);
    return state;
  }

 private:
  const Instant began_at_;
  std::stop_source stop_;
  std::mutex mutex_;  ///< Guards states_.
  std::vector<std::pair<std::type_index, std::shared_ptr<void>>> states_;
};

/// Begins and ends this server's terms. It hears of every change of leadership, so it also notices
/// a term that is lost and regained between two calls. A stall of the raft loop ends a term too,
/// because another server may lead meanwhile. Thread-safe.
class TermWatch final : public StoreObserver {
 public:
  /// Construct it before the store is attached. Both arguments must outlive it.
  TermWatch(Store& store, const Clock& clock);

  /// Null unless this server serves as the leader, at model::kFloorLevel or above. Never blocks.
  [[nodiscard]] std::shared_ptr<LeaderTerm> current();
  /// Frees the terms that have ended, which can take too long for a loop. Call it periodically.
  void Tick();
  /// Ends and frees the present term. No other term begins.
  void Stop();

  void OnView(const std::shared_ptr<const View>& /*view*/) override {}
  void OnLeadership(const consensus::Leadership& leadership) override;
  void OnConfiguration(const consensus::Configuration& /*configuration*/) override {}

 private:
  /// Releases `lock`.
  void EndTerm(std::unique_lock<std::mutex>& lock);

  const Store& store_;
  const Clock& clock_;

  std::mutex mutex_;             ///< Guards the rest.
  std::optional<Term> serving_;  ///< The Raft term, while OnLeadership() says that it serves.
  bool is_stopped_ = false;
  Instant last_began_at_ = Instant::min();
  std::shared_ptr<LeaderTerm> term_;
  std::vector<std::shared_ptr<LeaderTerm>> ended_;
};

}  // namespace almanac::store
