// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Coroutines on an event loop.
//
// Layer: gateway.
#pragma once

#include <coroutine>
#include <exception>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/os/event_loop.h"
#include "gateway/channel.h"

namespace almanac::gateway {

/// The result of a coroutine, which starts when it is awaited. Destroying it ends the coroutine.
template <typename T>
class [[nodiscard]] Async {
 public:
  struct promise_type {
    struct ResumeCaller : std::suspend_always {
      std::coroutine_handle<> await_suspend(std::coroutine_handle<promise_type> ended) noexcept {
        return ended.promise().caller;
      }
    };
    Async get_return_object() { return Async(Handle::from_promise(*this)); }
    std::suspend_always initial_suspend() noexcept { return {}; }
    ResumeCaller final_suspend() noexcept { return {}; }
    void return_value(T result) { value = std::move(result); }
    void unhandled_exception() { std::terminate(); }

    T value{};
    std::coroutine_handle<> caller = std::noop_coroutine();
  };
  using Handle = std::coroutine_handle<promise_type>;

  Async(Async&& other) noexcept : handle_(std::exchange(other.handle_, nullptr)) {}
  ~Async() {
    if (handle_) handle_.destroy();
  }

  [[nodiscard]] bool await_ready() const { return false; }
  Handle await_suspend(std::coroutine_handle<> caller) {
    handle_.promise().caller = caller;
    return handle_;
  }
  T await_resume() { return std::move(handle_.promise().value); }
  [[nodiscard]] Handle handle() const { return handle_; }

 private:
  explicit Async(Handle handle) : handle_(handle) {}
  Handle handle_;
};

/// One line of work, such as a client's connection. Any of its events ends a pause, so each waiter
/// checks its own condition again. Confined to the loop.
class Strand {
 public:
  /// `on_end` runs when the work has returned, and may destroy the strand.
  Strand(EventLoop& loop, Task on_end) : loop_(loop), on_end_(std::move(on_end)) {}
  ~Strand() {
    work_.reset();
    if (timer_) loop_.Cancel(*timer_);
  }
  Strand(const Strand&) = delete;
  Strand& operator=(const Strand&) = delete;

  /// The result of `work` is ignored.
  void Start(Async<bool> work) {
    paused_ = root_ = work_.emplace(std::move(work)).handle();
    Wake();
  }
  /// Call it from the loop, but not from a strand.
  void Wake() {
    if (timer_) loop_.Cancel(*timer_);
    timer_.reset();
    paused_.resume();
    if (root_.done()) std::exchange(on_end_, nullptr)();
  }
  /// Returns a function that any thread may call, even after the strand's end.
  [[nodiscard]] Task Waker() {
    if (!self_) self_ = std::make_shared<Strand*>(this);
    return [&loop = loop_, self = std::weak_ptr(self_)] {
      loop.Post([self] {
        if (const auto strand = self.lock()) (*strand)->Wake();
      });
    };
  }

  /// Await the result. It waits for whatever the strand's channels have failed to do since the last
  /// pause.
  [[nodiscard]] auto Pause(Instant until = Instant::max()) {
    struct Paused : std::suspend_always {
      void await_suspend(std::coroutine_handle<> waiter) { *paused = waiter; }
      std::coroutine_handle<>* paused;
    };
    for (Channel* channel : channels_) channel->Wait();
    if (until != Instant::max()) timer_ = loop_.RunAt(until, [this] { Wake(); });
    return Paused{{}, &paused_};
  }
  void Add(Channel* channel) { channels_.push_back(channel); }
  void Remove(Channel* channel) { std::erase(channels_, channel); }

  [[nodiscard]] Instant now() const { return loop_.clock().Now(); }

 private:
  EventLoop& loop_;
  Task on_end_;
  std::vector<Channel*> channels_;
  std::optional<EventLoop::TimerId> timer_;
  std::shared_ptr<Strand*> self_;
  std::coroutine_handle<> root_;
  std::coroutine_handle<> paused_;
  std::optional<Async<bool>> work_;
};

}  // namespace almanac::gateway
