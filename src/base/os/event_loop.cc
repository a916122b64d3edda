// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/event_loop.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/check.h"

namespace almanac {
namespace {

constexpr std::size_t kEventsPerTurn = 256;
constexpr std::uint64_t kWakeTag = ~std::uint64_t{0};

std::uint32_t ToEpoll(Readiness interest) {
  std::uint32_t events = 0;
  if (Has(interest, Readiness::kReadable)) events |= EPOLLIN | EPOLLRDHUP;
  if (Has(interest, Readiness::kWritable)) events |= EPOLLOUT;
  return events;
}

Readiness FromEpoll(std::uint32_t events) {
  Readiness ready = Readiness::kNone;
  if ((events & (EPOLLIN | EPOLLRDHUP)) != 0) ready = ready | Readiness::kReadable;
  if ((events & EPOLLOUT) != 0) ready = ready | Readiness::kWritable;
  if ((events & (EPOLLERR | EPOLLHUP)) != 0) ready = ready | Readiness::kBroken;
  return ready;
}

std::uint64_t Tag(int fd, std::uint32_t generation) {
  return (std::uint64_t{generation} << 32) | static_cast<std::uint32_t>(fd);
}

}  // namespace

Result<std::shared_ptr<EventLoop>> EventLoop::Create(const Clock& clock) {
  UniqueFd epoll(::epoll_create1(EPOLL_CLOEXEC));
  UniqueFd wake(::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC));
  if (!epoll.valid() || !wake.valid()) {
    return Fail(ErrorCode::kExhausted, "event loop: " + std::generic_category().message(errno));
  }
  epoll_event event{};
  event.events = EPOLLIN;
  event.data.u64 = kWakeTag;
  if (::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, wake.get(), &event) != 0) {
    return Fail(ErrorCode::kExhausted, "event loop: " + std::generic_category().message(errno));
  }
  return std::shared_ptr<EventLoop>(new EventLoop(clock, std::move(epoll), std::move(wake)));
}

EventLoop::EventLoop(const Clock& clock, UniqueFd epoll, UniqueFd wake)
    : clock_(clock), epoll_(std::move(epoll)), wake_(std::move(wake)) {}

EventLoop::~EventLoop() = default;

bool EventLoop::IsCurrent() const {
  return thread_.load(std::memory_order_relaxed) == std::this_thread::get_id();
}

void EventLoop::Post(Task task) {
  {
    const std::lock_guard lock(mutex_);
    if (ended_) return;
    posted_.push_back(std::move(task));
  }
  Wake();
}

void EventLoop::Wake() {
  if (IsCurrent()) {
    wants_turn_ = true;
    return;
  }
  if (wake_pending_.exchange(true, std::memory_order_acq_rel)) return;
  const std::uint64_t one = 1;
  // The counter can't overflow: one write a turn. A failed write would lose a wake-up for ever.
  const ssize_t written = ::write(wake_.get(), &one, sizeof one);
  CHECK(written == sizeof one, "eventfd write failed");
}

Status EventLoop::Watch(int fd, Readiness interest, ReadyCallback ready) {
  auto watcher = std::make_shared<Watcher>();
  watcher->generation = next_generation_++;
  watcher->interest = interest;
  watcher->ready = std::move(ready);
  epoll_event event{};
  event.events = ToEpoll(interest);
  event.data.u64 = Tag(fd, watcher->generation);
  if (::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, fd, &event) != 0) {
    return Fail(ErrorCode::kExhausted,
                "watch descriptor: " + std::generic_category().message(errno));
  }
  watchers_[fd] = std::move(watcher);
  return {};
}

void EventLoop::SetInterest(int fd, Readiness interest) {
  const auto it = watchers_.find(fd);
  CHECK(it != watchers_.end());
  if (it->second->interest == interest) return;
  it->second->interest = interest;
  epoll_event event{};
  event.events = ToEpoll(interest);
  event.data.u64 = Tag(fd, it->second->generation);
  CHECK(::epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, fd, &event) == 0, "epoll_ctl");
}

void EventLoop::Unwatch(int fd) {
  if (watchers_.erase(fd) != 0) ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, fd, nullptr);
}

EventLoop::TimerId EventLoop::RunAt(Instant when, Task task) {
  const TimerId id{when, next_timer_++};
  timers_.emplace(id, std::move(task));
  return id;
}

void EventLoop::Cancel(TimerId timer) { timers_.erase(timer); }

int EventLoop::WaitMillis() {
  if (std::exchange(wants_turn_, false)) return 0;
  if (timers_.empty()) return -1;
  const Duration left = timers_.begin()->first.first - clock_.Now();
  if (left <= Duration::zero()) return 0;
  // Rounded up: a loop that wakes just before its timer would spin until it is due.
  const auto millis = std::chrono::ceil<std::chrono::milliseconds>(left).count();
  return static_cast<int>(std::min<std::int64_t>(millis, 60'000));
}

void EventLoop::DrainWake() {
  std::uint64_t count = 0;
  [[maybe_unused]] const ssize_t got = ::read(wake_.get(), &count, sizeof count);
  // Cleared before the queues are looked at: what is posted from here on writes again.
  wake_pending_.store(false, std::memory_order_release);
}

void EventLoop::RunReady() {
  std::array<epoll_event, kEventsPerTurn> events;
  const int count =
      ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()), WaitMillis());
  CHECK(count >= 0 || errno == EINTR, "epoll_wait");
  for (int i = 0; i < count; ++i) {
    const epoll_event& event = events[static_cast<std::size_t>(i)];
    if (event.data.u64 == kWakeTag) {
      DrainWake();
      continue;
    }
    const int fd = static_cast<int>(event.data.u64 & 0xFFFFFFFFU);
    const auto it = watchers_.find(fd);
    // Unwatched by an earlier callback of this turn, and perhaps already opened anew.
    if (it == watchers_.end() || Tag(fd, it->second->generation) != event.data.u64) continue;
    const std::shared_ptr<Watcher> watcher = it->second;  // Survives its own Unwatch.
    watcher->ready(FromEpoll(event.events));
  }
}

void EventLoop::RunTimers() {
  if (timers_.empty()) return;
  const Instant now = clock_.Now();
  while (!timers_.empty() && timers_.begin()->first.first <= now) {
    auto node = timers_.extract(timers_.begin());
    node.mapped()();
  }
}

bool EventLoop::RunPosted() {
  {
    const std::lock_guard lock(mutex_);
    running_.swap(posted_);
    if (running_.empty() && stopping_) {
      ended_ = true;
      return false;
    }
    wants_turn_ = wants_turn_ || stopping_;  // To find the queue empty, and end.
  }
  for (Task& task : running_) task();
  running_.clear();
  return true;
}

void EventLoop::Run() {
  CHECK(thread_.load() == std::thread::id(), "an event loop runs once");
  thread_.store(std::this_thread::get_id());
  for (;;) {
    RunReady();
    RunTimers();
    if (!RunPosted()) break;
    if (turn_end_) turn_end_();
  }
}

void EventLoop::Stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  Wake();
}

}  // namespace almanac
