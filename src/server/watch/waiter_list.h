// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Long polls of one HTTP loop: parked until the view moves past the Index that each has seen.
//
// Layer: server/watch. A parked poll is a struct, not a thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "store/view.h"

namespace almanac::server {

/// What a parked reader waits for.
enum class WakeWhen {
  kIndexAbove,  ///< The view's Index is above the one seen.
  kIndexMoves,  ///< The Index changes at all: the reader comes from another history (contracts 11).
};

/// A data node never gives up on a poll, so the server must end it when it cannot answer.
enum class ReaderKind { kOther, kDataNode };

/// Runs once: with the view to answer with, or with the reason why there won't be
/// one: kClosed when the server stops, kTimeout when the reader's time is over.
using WatchDone = std::function<void(Result<std::shared_ptr<const store::View>>)>;

/// Confined to one loop. Wakes waiters in slices of some number and some time, whichever is over
/// first, so that ten thousand of them never hold the loop for longer than that.
class WaiterList {
 public:
  using Ticket = std::uint64_t;

  struct Slice {
    std::size_t waiters = 1;
    Duration time{};
  };
  WaiterList(Executor& loop, const Clock& clock, Slice slice)
      : loop_(loop), clock_(clock), slice_(slice) {}

  /// Parks a reader. The ticket is for Forget.
  Ticket Park(WakeWhen when, MetaIndex seen, WatchDone done, ReaderKind reader = ReaderKind::kOther,
              Deadline until = Deadline::max());
  /// Answers kTimeout, in slices, to those whose time is over.
  void Expire();
  /// No reader's time is over before this.
  [[nodiscard]] Deadline next_deadline() const { return next_deadline_; }
  /// The reader has gone; does nothing if it was woken already.
  void Forget(Ticket ticket);
  /// A newer view exists. Wakes whom it concerns, the first slice now, the rest in turns of the
  /// loop.
  void Publish(std::shared_ptr<const store::View> view);
  /// Answers the data nodes that wait for the change after the last view with that view again.
  void RepeatToDataNodes();
  /// Answers everybody kClosed, and everyone who comes later.
  void Close();
  /// Answers everybody `why`: there is nothing more to wait for here.
  void TurnAway(const Error& why);
  /// Answers the waiting data nodes with `why`. Other readers keep waiting.
  void TurnAwayDataNodes(const Error& why);

  /// With those who are about to be answered: they are to have the newest view.
  [[nodiscard]] std::size_t size() const { return waiters_.size() + waking_.size(); }

 private:
  struct Waiter {
    WakeWhen when;
    MetaIndex seen;
    WatchDone done;
    ReaderKind reader;
    Deadline until;
    bool is_expired = false;
  };
  [[nodiscard]] static bool Wakes(const Waiter& waiter, const store::View& view);
  void WakeSlice();

  Executor& loop_;
  const Clock& clock_;
  const Slice slice_;
  std::map<Ticket, Waiter> waiters_;  ///< In order of arrival, as tickets rise.
  std::map<Ticket, Waiter>
      waking_;  ///< Taken out by Publish, answered slice by slice with latest_.
  std::shared_ptr<const store::View> latest_;
  Deadline next_deadline_ = Deadline::max();
  bool slice_posted_ = false;
  bool closed_ = false;
  Ticket next_ticket_ = 1;
  Ticket first_newcomer_ = 1;  ///< From here on nobody was held against latest_.
};

}  // namespace almanac::server
