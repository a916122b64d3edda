// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// From a published view to the long polls of every HTTP loop: one post a loop, however many wait.
//
// Layer: server/watch.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "base/os/thread.h"
#include "server/watch/waiter_list.h"
#include "store/store.h"

namespace almanac::server {

class Deltas;

/// Why a removed server has no news.
inline constexpr const char* kRemovedFromCluster = "this server was removed from the cluster";

/// Publish comes from the raft loop; each list is confined to its HTTP loop. Thread-safe otherwise.
class WatchHub final : public store::StoreObserver {
 public:
  /// `loops` outlive the hub. The hub registers itself with the store.
  WatchHub(store::Store& store, const Clock& clock);
  ~WatchHub() override;

  /// Before the first view is published: one list for each loop.
  void AddLoop(Executor& loop);

  /// On one of the loops: parks a reader there. Looks once more after parking, so that a view
  /// published in between is not missed. Returns the list and the ticket to forget it by.
  struct Parked {
    WaiterList* list = nullptr;
    WaiterList::Ticket ticket = 0;
  };
  [[nodiscard]] Parked Park(WakeWhen when, MetaIndex seen, WatchDone done, ReaderKind reader,
                            Deadline until = Deadline::max());
  /// On the same loop: the reader has gone.
  void Forget(const Parked& parked);

  /// Answers the data nodes that wait now with `why`.
  void TurnAwayDataNodes(const Error& why);
  /// The server stops: everybody who waits, and who comes later, is answered kClosed.
  void Close();

  /// A few times a second: ends the polls whose time is over. Never blocks. Call it on one thread.
  void Tick();

  /// The hub feeds their history.
  [[nodiscard]] Deltas& deltas() const { return *deltas_; }

  /// Readers parked now, over all loops.
  [[nodiscard]] std::size_t waiters() const;

  void OnView(const std::shared_ptr<const store::View>& view) override;
  void OnApplied(const std::shared_ptr<const model::Cluster>& cluster) override;
  void OnLeadership(const consensus::Leadership&) override {}
  void OnConfiguration(const consensus::Configuration&) override {}
  /// Whoever waits here would wait for ever: others have what is new.
  void OnLeftGroup() override;

 private:
  struct Loop {
    Loop(Executor& executor, const Clock& clock);
    Executor& executor;
    WaiterList list;
    std::atomic<bool> publish_posted{false};
    std::atomic<std::size_t> waiting{0};
    std::atomic<Deadline> next_deadline{Deadline::max()};
  };
  void PublishOn(Loop& loop);
  void RepeatAfterUsersChange(Instant now);

  store::Store& store_;
  const Clock& clock_;
  const std::unique_ptr<Deltas> deltas_;
  std::vector<std::unique_ptr<Loop>> loops_;
  MetaIndex published_;  ///< Confined to the raft loop, of which there is one at most.
  /// These two are confined to Tick().
  Digest users_ = model::Users().digest();
  std::vector<Instant> repeat_at_;
};

}  // namespace almanac::server
