// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/thread.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <deque>
#include <mutex>
#include <system_error>
#include <utility>

#include <pthread.h>

#include "base/log.h"
#include "base/os/waiting.h"

namespace almanac {

Thread::Thread(std::string name, std::function<void()> body) : scheduler_(Scheduler::Current()) {
  if (scheduler_ != nullptr) {
    scheduled_ = scheduler_->Start(std::move(body));
    return;
  }
  // Block every signal in the new thread; it inherits the mask that is set while it is created.
  struct Blocked {
    Blocked() {
      sigset_t all;
      sigfillset(&all);
      pthread_sigmask(SIG_BLOCK, &all, &before);
    }
    ~Blocked() { pthread_sigmask(SIG_SETMASK, &before, nullptr); }
    sigset_t before{};
  };
  const Blocked blocked;
  try {
    thread_ = std::thread([name = name.substr(0, 15), body = std::move(body)] {
      pthread_setname_np(pthread_self(), name.c_str());
      body();
    });
  } catch (const std::system_error& error) {
    throw std::system_error(error.code(), "cannot start thread \"" + name +
                                              "\"; raise the limit of threads (ulimit -u, or the "
                                              "container's pids limit) or of memory (ulimit -v)");
  }
}

Thread::~Thread() { Join(); }

bool Thread::IsCurrent() const {
  if (scheduler_ != nullptr) return scheduler_->IsCurrent(scheduled_);
  return std::this_thread::get_id() == thread_.get_id();
}

void Thread::Join() {
  if (scheduler_ != nullptr) return scheduler_->Join(scheduled_);
  if (!thread_.joinable()) return;
  if (process_ == ::getpid()) {
    thread_.join();
  } else {
    static auto& kept = *new std::vector<std::thread>();  // It can't be joined, nor let go of.
    kept.push_back(std::move(thread_));
  }
}

/// Threads start when tasks outnumber the idle ones. All but the last end after kIdleMax, so that a
/// burst in one pool does not keep the others from a limited supply of threads.
struct WorkerPool::Shared {
  static constexpr std::chrono::seconds kIdleMax{30};

  void Work(std::size_t slot);
  /// Under the mutex. Throws as Thread does.
  void StartWorker(std::vector<std::unique_ptr<Thread>>& threads);

  std::string name;
  std::size_t queue_max = 0;
  /// A simulator owns the threads of a process, so all start at once and none ends early.
  const bool is_simulated = Scheduler::Current() != nullptr;

  std::mutex mutex;  ///< Guards the rest, and the pool's threads_.
  Condition wake;
  std::deque<Task> queue;
  std::vector<bool> is_running;  ///< By slot of threads_.
  std::size_t running = 0;
  std::size_t busy = 0;
  bool stopping = false;
  bool is_start_failing = false;
};

void WorkerPool::Shared::Work(std::size_t slot) {
  std::unique_lock lock(mutex);
  for (;;) {
    const bool may_end = running > 1 && !is_simulated;
    const Deadline until = may_end ? std::chrono::steady_clock::now() + kIdleMax : Deadline::max();
    (void)wake.WaitUntil(lock, until, [&] { return stopping || !queue.empty(); });
    if (queue.empty()) {
      if (stopping || running > 1) break;
      continue;
    }
    Task task = std::move(queue.front());
    queue.pop_front();
    ++busy;
    lock.unlock();
    task();
    task = nullptr;
    lock.lock();
    --busy;
  }
  is_running[slot] = false;
  --running;
}

void WorkerPool::Shared::StartWorker(std::vector<std::unique_ptr<Thread>>& threads) {
  const auto slot = static_cast<std::size_t>(
      std::find(is_running.begin(), is_running.end(), false) - is_running.begin());
  threads[slot] = nullptr;  // Joins a thread that has left Work().
  threads[slot] =
      std::make_unique<Thread>(name + std::to_string(slot), [this, slot] { Work(slot); });
  is_running[slot] = true;
  ++running;
}

WorkerPool::WorkerPool(std::string name, unsigned threads, std::size_t queue_max)
    : shared_(std::make_shared<Shared>()), threads_(threads) {
  shared_->name = std::move(name);
  shared_->queue_max = queue_max;
  shared_->is_running.resize(threads);
  while (shared_->is_simulated && shared_->running < threads) shared_->StartWorker(threads_);
}

WorkerPool::~WorkerPool() { Stop(); }

bool WorkerPool::Submit(Task task) {
  Shared& pool = *shared_;
  std::string failure;
  bool is_queued = false;
  {
    const std::lock_guard lock(pool.mutex);
    if (pool.stopping || pool.queue.size() >= pool.queue_max) return false;
    if (pool.busy + pool.queue.size() >= pool.running && pool.running < threads_.size()) {
      try {
        pool.StartWorker(threads_);
        pool.is_start_failing = false;
      } catch (const std::system_error& error) {
        if (!std::exchange(pool.is_start_failing, true)) failure = error.what();
      }
    }
    is_queued = pool.running > 0 || threads_.empty();
    if (is_queued) pool.queue.push_back(std::move(task));
  }
  if (!failure.empty()) log::Warn("A worker pool cannot grow", {{"error", failure}});
  if (is_queued) pool.wake.NotifyOne();
  return is_queued;
}

void WorkerPool::Stop() {
  std::vector<std::unique_ptr<Thread>> threads;
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->stopping = true;
    threads.swap(threads_);
  }
  shared_->wake.NotifyAll();
  threads.clear();
}

}  // namespace almanac
