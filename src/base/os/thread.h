// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The only place where threads start: a named thread that must be joined, and loops that take
// posted work.
//
// Layer: base.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include <unistd.h>

#include "base/os/scheduler.h"

namespace almanac {

/// A unit of work; runs exactly once, on the loop that it was posted to.
using Task = std::function<void()>;

/// Something that runs posted tasks, in the order of posting, one at a time. Post() is thread-safe
/// and never blocks.
class Executor {
 public:
  virtual ~Executor() = default;
  virtual void Post(Task task) = 0;
  /// Whether the caller runs on this executor; confined classes CHECK it at their entrances.
  [[nodiscard]] virtual bool IsCurrent() const = 0;
};

/// A named thread. The destructor joins; the function must return by itself by then. After a fork()
/// the child has no such thread, and joins nobody.
class Thread {
 public:
  /// `name` is cut to the kernel's 15 characters. Signals are blocked in it: the main thread alone
  /// takes them. Throws std::system_error if the system has no thread to give.
  Thread(std::string name, std::function<void()> body);
  ~Thread();
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;
  void Join();
  [[nodiscard]] bool IsCurrent() const;

 private:
  std::thread thread_;
  const pid_t process_ = ::getpid();
  /// In place of that one, where a scheduler runs things.
  Scheduler* scheduler_ = nullptr;
  Scheduler::ThreadId scheduled_ = 0;
};

/// Up to `threads` threads, started on demand, for work that may block: calls to other nodes,
/// snapshot files, password hashing.
///
/// Thread-safe. The queue is bounded; Submit refuses (false) when it is full, the pool is
/// stopped, or the pool has no thread and cannot start one.
class WorkerPool {
 public:
  WorkerPool(std::string name, unsigned threads, std::size_t queue_max);
  ~WorkerPool();
  WorkerPool(const WorkerPool&) = delete;
  WorkerPool& operator=(const WorkerPool&) = delete;
  [[nodiscard]] bool Submit(Task task);
  /// Runs what is queued, then ends the threads. Idempotent.
  void Stop();

 private:
  struct Shared;
  std::shared_ptr<Shared> shared_;
  std::vector<std::unique_ptr<Thread>> threads_;
};

}  // namespace almanac
