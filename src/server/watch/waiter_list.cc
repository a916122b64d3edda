// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/waiter_list.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "model/cluster.h"

namespace almanac::server {

WaiterList::Ticket WaiterList::Park(WakeWhen when, MetaIndex seen, WatchDone done,
                                    ReaderKind reader, Deadline until) {
  CHECK(loop_.IsCurrent());
  const Ticket ticket = next_ticket_++;
  if (closed_) {
    done(Fail(ErrorCode::kClosed, "server closed"));
    return ticket;
  }
  waiters_.emplace_hint(waiters_.end(), ticket, Waiter{when, seen, std::move(done), reader, until});
  next_deadline_ = std::min(next_deadline_, until);
  return ticket;
}

void WaiterList::Expire() {
  CHECK(loop_.IsCurrent());
  const Instant now = clock_.Now();
  next_deadline_ = Deadline::max();
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    const auto here = waiter++;
    if (here->second.until > now) {
      next_deadline_ = std::min(next_deadline_, here->second.until);
    } else {
      here->second.is_expired = true;
      waking_.insert(waking_.end(), waiters_.extract(here));
    }
  }
  if (!waking_.empty() && !slice_posted_) WakeSlice();
}

void WaiterList::Forget(Ticket ticket) {
  CHECK(loop_.IsCurrent());
  if (waiters_.erase(ticket) == 0) waking_.erase(ticket);
}

bool WaiterList::Wakes(const Waiter& waiter, const store::View& view) {
  const MetaIndex index = view.cluster->index();
  return waiter.when == WakeWhen::kIndexAbove ? index > waiter.seen : index != waiter.seen;
}

void WaiterList::Publish(std::shared_ptr<const store::View> view) {
  CHECK(loop_.IsCurrent());
  // Whoever parks has the view looked at again. Only newcomers are looked at then: otherwise a
  // thousand who come back after a change would be passed by a million times.
  const bool is_known = latest_ != nullptr && latest_->cluster->index() == view->cluster->index();
  latest_ = std::move(view);
  auto waiter = is_known ? waiters_.lower_bound(first_newcomer_) : waiters_.begin();
  first_newcomer_ = next_ticket_;
  while (waiter != waiters_.end()) {
    const auto here = waiter++;
    if (Wakes(here->second, *latest_)) waking_.insert(waking_.end(), waiters_.extract(here));
  }
  if (!waking_.empty() && !slice_posted_) WakeSlice();
}

void WaiterList::RepeatToDataNodes() {
  CHECK(loop_.IsCurrent());
  for (auto waiter = waiters_.begin(); waiter != waiters_.end() && latest_ != nullptr;) {
    const auto here = waiter++;
    if (here->second.reader == ReaderKind::kDataNode &&
        here->second.when == WakeWhen::kIndexAbove &&
        here->second.seen == latest_->cluster->index()) {
      waking_.insert(waiters_.extract(here));
    }
  }
  if (!waking_.empty() && !slice_posted_) WakeSlice();
}

void WaiterList::WakeSlice() {
  // Whoever is woken may park again, and have the view looked at: a slice within a slice would know
  // no limits.
  slice_posted_ = true;
  const Deadline until = clock_.Now() + slice_.time;
  for (std::size_t i = 0; i < slice_.waiters && !waking_.empty(); ++i) {
    const Waiter waiter = std::move(waking_.extract(waking_.begin()).mapped());
    if (waiter.is_expired) {
      waiter.done(Fail(ErrorCode::kTimeout, "no change"));
    } else {
      // The latest view, not the one that woke it: whoever is answered late sees the newest state.
      waiter.done(latest_);
    }
    if (clock_.Now() >= until) break;
  }
  slice_posted_ = !waking_.empty();
  if (slice_posted_) loop_.Post([this] { WakeSlice(); });
}

void WaiterList::Close() {
  CHECK(loop_.IsCurrent());
  closed_ = true;
  TurnAway(Error{ErrorCode::kClosed, "server closed"});
}

void WaiterList::TurnAway(const Error& why) {
  CHECK(loop_.IsCurrent());
  std::map<Ticket, Waiter> all = std::exchange(waiters_, {});
  all.merge(waking_);
  for (const auto& [ticket, waiter] : all) waiter.done(std::unexpected(why));
}

void WaiterList::TurnAwayDataNodes(const Error& why) {
  CHECK(loop_.IsCurrent());
  std::map<Ticket, Waiter> ended;
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    const auto here = waiter++;
    if (here->second.reader == ReaderKind::kDataNode) ended.insert(waiters_.extract(here));
  }
  for (const auto& [ticket, waiter] : ended) waiter.done(std::unexpected(why));
}

}  // namespace almanac::server
