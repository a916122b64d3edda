// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/thread.h"

#include <csignal>
#include <deque>
#include <mutex>

#include <pthread.h>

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
  thread_ = std::thread([name = name.substr(0, 15), body = std::move(body)] {
    pthread_setname_np(pthread_self(), name.c_str());
    body();
  });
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

struct WorkerPool::Shared {
  std::mutex mutex;
  Condition wake;
  std::deque<Task> queue;
  std::size_t queue_max = 0;
  bool stopping = false;
};

WorkerPool::WorkerPool(std::string name, unsigned threads, std::size_t queue_max)
    : shared_(std::make_shared<Shared>()) {
  shared_->queue_max = queue_max;
  for (unsigned i = 0; i < threads; ++i) {
    threads_.push_back(std::make_unique<Thread>(name + std::to_string(i), [shared = shared_] {
      for (;;) {
        Task task;
        {
          std::unique_lock lock(shared->mutex);
          shared->wake.Wait(lock, [&] { return shared->stopping || !shared->queue.empty(); });
          if (shared->queue.empty()) return;
          task = std::move(shared->queue.front());
          shared->queue.pop_front();
        }
        task();
      }
    }));
  }
}

WorkerPool::~WorkerPool() { Stop(); }

bool WorkerPool::Submit(Task task) {
  {
    const std::lock_guard lock(shared_->mutex);
    if (shared_->stopping || shared_->queue.size() >= shared_->queue_max) return false;
    shared_->queue.push_back(std::move(task));
  }
  shared_->wake.NotifyOne();
  return true;
}

void WorkerPool::Stop() {
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->stopping = true;
  }
  shared_->wake.NotifyAll();
  threads_.clear();
}

}  // namespace almanac
