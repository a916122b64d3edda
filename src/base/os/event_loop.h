// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The loop of one thread: readiness of file descriptors, timers, and tasks posted from anywhere.
//
// Layer: base. The only place that knows epoll. The raft loop and the peer listener run on one
// each.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/socket.h"
#include "base/os/thread.h"

namespace almanac {

/// What a watched descriptor is ready for; a watcher asks for kReadable and kWritable, kBroken
/// comes unasked.
enum class Readiness : std::uint32_t { kNone = 0, kReadable = 1, kWritable = 2, kBroken = 4 };
[[nodiscard]] constexpr Readiness operator|(Readiness a, Readiness b) {
  return static_cast<Readiness>(static_cast<std::uint32_t>(a) | static_cast<std::uint32_t>(b));
}
/// `set` holds any bit of `bits`.
[[nodiscard]] constexpr bool Has(Readiness set, Readiness bits) {
  return (static_cast<std::uint32_t>(set) & static_cast<std::uint32_t>(bits)) != 0;
}

/// Runs callbacks of descriptors, timers and posted tasks on the thread that calls Run().
///
/// One turn: wait, descriptors, due timers, posted tasks, the turn's end. Descriptors come before
/// timers, so that after a stall what peers said is heard before a clock draws conclusions. Post(),
/// Wake(), Stop() and IsCurrent() are thread-safe; everything else is confined to the loop (or to
/// the time before Run).
class EventLoop final : public Executor {
 public:
  using ReadyCallback = std::function<void(Readiness)>;
  using TimerId = std::pair<Instant, std::uint64_t>;

  /// `clock` must outlive the loop. Shared, because late posts (a worker's result) may outlive the
  /// loop's owner.
  [[nodiscard]] static Result<std::shared_ptr<EventLoop>> Create(const Clock& clock);
  ~EventLoop() override;
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  /// A task posted after the loop has ended is destroyed unrun.
  void Post(Task task) override;
  [[nodiscard]] bool IsCurrent() const override;
  /// Makes the loop take another turn soon. A burst of wake-ups costs one system call, and on the
  /// loop itself none.
  void Wake();

  /// Calls `ready` whenever `fd` is ready for `interest` (level-triggered). The callback may
  /// unwatch and close `fd`.
  [[nodiscard]] Status Watch(int fd, Readiness interest, ReadyCallback ready);
  void SetInterest(int fd, Readiness interest);
  /// Before the descriptor is closed. No callback for it runs afterwards.
  void Unwatch(int fd);

  /// Runs `task` once, at or soon after `when`.
  TimerId RunAt(Instant when, Task task);
  /// No effect on a timer that has run.
  void Cancel(TimerId timer);

  /// Runs at the end of each turn: where work that arrived together is done together.
  void SetTurnEnd(Task turn_end) { turn_end_ = std::move(turn_end); }

  /// Returns after Stop(), when everything posted before has run. Once only.
  void Run();
  void Stop();

  [[nodiscard]] const Clock& clock() const { return clock_; }

 private:
  struct Watcher {
    std::uint32_t generation = 0;
    Readiness interest = Readiness::kNone;
    ReadyCallback ready;
  };
  EventLoop(const Clock& clock, UniqueFd epoll, UniqueFd wake);

  [[nodiscard]] int WaitMillis();
  void RunReady();
  void RunTimers();
  bool RunPosted();
  void DrainWake();

  const Clock& clock_;
  const UniqueFd epoll_;
  const UniqueFd wake_;
  std::atomic<bool> wake_pending_{false};
  bool wants_turn_ = false;  ///< Woken by itself; confined to the loop.
  std::atomic<std::thread::id> thread_{};

  std::mutex mutex_;
  std::vector<Task> posted_;  ///< Guarded by mutex_.
  bool stopping_ = false;     ///< Guarded by mutex_.
  bool ended_ = false;  ///< Guarded by mutex_; set when posted_ will not be looked at any more.

  /// By descriptor. The generation tells a ready event of a closed descriptor from one of its
  /// successor.
  std::unordered_map<int, std::shared_ptr<Watcher>> watchers_;
  std::uint32_t next_generation_ = 1;
  std::map<TimerId, Task> timers_;
  std::uint64_t next_timer_ = 1;
  Task turn_end_;
  std::vector<Task> running_;  ///< The batch being run; kept for its capacity.
};

}  // namespace almanac
