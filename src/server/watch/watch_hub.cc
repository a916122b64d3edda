// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/watch_hub.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "model/cluster.h"
#include "server/watch/deltas.h"

namespace almanac::server {
namespace {

/// Answers sent in one turn of a loop: other requests wait this long at most.
constexpr WaiterList::Slice kSlice{64, std::chrono::milliseconds(1)};

}  // namespace

WatchHub::Loop::Loop(Executor& loop_executor, const Clock& clock)
    : executor(loop_executor), list(loop_executor, clock, kSlice) {}

WatchHub::WatchHub(store::Store& store, const Clock& clock)
    : store_(store), clock_(clock), deltas_(std::make_unique<Deltas>()) {
  store_.AddObserver(this);
}

WatchHub::~WatchHub() = default;

void WatchHub::AddLoop(Executor& loop) { loops_.push_back(std::make_unique<Loop>(loop, clock_)); }

WatchHub::Parked WatchHub::Park(WakeWhen when, MetaIndex seen, WatchDone done, ReaderKind reader,
                                Deadline until) {
  for (const auto& loop : loops_) {
    if (!loop->executor.IsCurrent()) continue;
    // Counted before it is parked, and the view is read again after: either the publisher sees the
    // count, or the reader sees the view.
    loop->waiting.fetch_add(1);
    const WaiterList::Ticket ticket = loop->list.Park(when, seen, std::move(done), reader, until);
    loop->next_deadline.store(loop->list.next_deadline());
    PublishOn(*loop);
    return Parked{&loop->list, ticket};
  }
  PANIC("a reader was parked from outside the HTTP loops");
}

void WatchHub::Forget(const Parked& parked) {
  for (const auto& loop : loops_) {
    if (&loop->list != parked.list) continue;
    loop->list.Forget(parked.ticket);
    loop->waiting.store(loop->list.size());
  }
}

void WatchHub::PublishOn(Loop& loop) {
  loop.publish_posted.store(false);
  loop.list.Publish(store_.view());
  loop.waiting.store(loop.list.size());
}

// A data node forgets its cached passwords when it gets metadata. But a login that began before a
// new password arrived caches the old one afterwards, and that works until the next metadata.
void WatchHub::RepeatAfterUsersChange(Instant now) {
  using namespace std::chrono_literals;
  const Digest users = store_.view()->cluster->public_state().users.digest();
  // The later times are for a node that is slow to check passwords.
  if (std::exchange(users_, users) != users) repeat_at_ = {now + 500ms, now + 4s, now + 30s};
  if (std::erase_if(repeat_at_, [now](Instant time) { return time <= now; }) == 0) return;
  for (const auto& loop : loops_) {
    loop->executor.Post([raw = loop.get()] {
      raw->list.RepeatToDataNodes();
      raw->waiting.store(raw->list.size());
    });
  }
}

void WatchHub::Tick() {
  const Instant now = clock_.Now();
  RepeatAfterUsersChange(now);
  deltas_->history().Expire(now);
  for (const auto& loop : loops_) {
    if (loop->next_deadline.load() > now) continue;
    loop->executor.Post([raw = loop.get()] {
      raw->list.Expire();
      raw->next_deadline.store(raw->list.next_deadline());
      raw->waiting.store(raw->list.size());
    });
  }
}

void WatchHub::OnApplied(const std::shared_ptr<const model::Cluster>& cluster) {
  deltas_->history().Add(cluster);
}

void WatchHub::OnView(const std::shared_ptr<const store::View>& view) {
  if (view->cluster->index() == published_) return;
  published_ = view->cluster->index();
  deltas_->history().Publish(view->cluster, clock_.Now());
  for (const auto& loop : loops_) {
    // A post on its way will read this view, too: bursts of commands cost one post.
    if (loop->waiting.load() == 0 || loop->publish_posted.exchange(true)) continue;
    loop->executor.Post([this, raw = loop.get()] { PublishOn(*raw); });
  }
}

void WatchHub::OnLeftGroup() {
  published_ = MetaIndex();
  deltas_->history().Clear();
  for (const auto& loop : loops_) {
    loop->executor.Post([raw = loop.get()] {
      raw->list.TurnAway(Error{ErrorCode::kUnavailable, kRemovedFromCluster});
      raw->waiting.store(raw->list.size());
    });
  }
}

void WatchHub::TurnAwayDataNodes(const Error& why) {
  for (const auto& loop : loops_) {
    loop->executor.Post([raw = loop.get(), why] {
      raw->list.TurnAwayDataNodes(why);
      raw->waiting.store(raw->list.size());
    });
  }
}

std::size_t WatchHub::waiters() const {
  std::size_t sum = 0;
  for (const auto& loop : loops_) sum += loop->waiting.load();
  return sum;
}

void WatchHub::Close() {
  for (const auto& loop : loops_) {
    loop->executor.Post([raw = loop.get()] { raw->list.Close(); });
  }
}

}  // namespace almanac::server
