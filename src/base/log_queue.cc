// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/log_queue.h"

#include <atomic>
#include <cerrno>
#include <chrono>
#include <climits>
#include <condition_variable>
#include <cstddef>
#include <cstdio>
#include <deque>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include <poll.h>
#include <unistd.h>

#include "base/log.h"
#include "base/os/thread.h"

namespace almanac::log {
namespace {

constexpr std::size_t kQueuedBytesMax = std::size_t{1} << 20U;
/// A flush waits this long for the whole queue, and as long again for its last lines.
constexpr std::chrono::milliseconds kFlushStep{200};
constexpr std::size_t kLastWordsBytes = 2048;

/// Blocks until stderr has taken all of `text`. False if stderr failed.
bool WriteFully(std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
    if (written >= 0) {
      text.remove_prefix(static_cast<std::size_t>(written));
    } else if (errno == EAGAIN) {  // The parent process made the descriptor non-blocking.
      pollfd writable{STDERR_FILENO, POLLOUT, 0};
      ::poll(&writable, 1, -1);
    } else if (errno != EINTR) {
      return false;
    }
  }
  return true;
}

class LineQueue {
 public:
  void Start() {
    writer_.emplace("log", [this] { Run(); });
  }

  /// With `is_last` false, the same thread adds more at once, and the writer may sleep until then.
  void Add(std::string_view text, std::uint64_t count, bool is_last = true) {
    Lines lines{std::string(text), count};
    {
      const std::lock_guard lock(mutex_);
      lines_.push_back(std::move(lines));
      bytes_ += text.size();
      DropOldest(kQueuedBytesMax);
      if (!is_last && bytes_ < kQueuedBytesMax / 16) return;
    }
    has_lines_.notify_one();
  }

  void Flush() {
    std::unique_lock lock(mutex_);
    const auto is_written = [this] { return lines_.empty() && !is_writing_; };
    if (drained_.wait_for(lock, kFlushStep, is_written)) return;
    DropOldest(kLastWordsBytes);
    drained_.wait_for(lock, kFlushStep, is_written);
  }

  [[nodiscard]] std::uint64_t dropped() const { return dropped_.load(); }

 private:
  /// One line, or several of at most PIPE_BUF bytes together.
  struct Lines {
    std::string text;
    std::uint64_t count = 0;
  };

  /// Always keeps the newest line.
  void DropOldest(std::size_t bytes_max) {
    while (bytes_ > bytes_max && lines_.size() > 1) {
      bytes_ -= lines_.front().text.size();
      dropped_ += lines_.front().count;
      lines_.pop_front();
    }
  }

  /// Moves whole lines into `batch` and returns their number. A pipe takes up to PIPE_BUF bytes
  /// atomically, so processes that share stderr do not cut into each other's lines.
  std::uint64_t Take(std::string& batch) {
    std::unique_lock lock(mutex_);
    is_writing_ = false;
    if (lines_.empty()) drained_.notify_all();
    has_lines_.wait(lock, [this] { return !lines_.empty(); });
    is_writing_ = true;
    std::uint64_t count = 0;
    while (!lines_.empty() &&
           (count == 0 || batch.size() + lines_.front().text.size() <= PIPE_BUF)) {
      batch += lines_.front().text;
      bytes_ -= lines_.front().text.size();
      count += lines_.front().count;
      lines_.pop_front();
    }
    return count;
  }

  [[nodiscard]] bool IsEmpty() {
    const std::lock_guard lock(mutex_);
    return lines_.empty();
  }

  [[noreturn]] void Run() {
    std::uint64_t reported = 0;
    for (std::string batch;; batch.clear()) {
      const std::uint64_t count = Take(batch);
      if (!WriteFully(batch)) {
        dropped_ += count;
      } else if (const std::uint64_t total = dropped(); total > reported && IsEmpty()) {
        Warn("Dropped log lines because stderr did not accept them", {{"lines", total - reported}});
        reported = total;
      }
    }
  }

  std::mutex mutex_;
  std::condition_variable has_lines_;
  std::condition_variable drained_;
  std::deque<Lines> lines_;  ///< Guarded by mutex_.
  std::size_t bytes_ = 0;    ///< Guarded by mutex_.
  bool is_writing_ = false;  ///< Guarded by mutex_.
  std::atomic<std::uint64_t> dropped_{0};
  std::optional<Thread> writer_;
};

/// Null until StartQueue(). Never destroyed: its thread may be blocked in a write at exit.
std::atomic<LineQueue*> g_queue{nullptr};

thread_local LineBatch* t_batch = nullptr;

}  // namespace

void StartQueue() {
  static auto& queue = *new LineQueue();
  queue.Start();
  g_queue.store(&queue);
}

LineBatch::LineBatch() { t_batch = this; }

LineBatch::~LineBatch() {
  Submit();
  t_batch = nullptr;
}

void LineBatch::Submit() {
  if (lines_ == 0) return;
  g_queue.load()->Add(text_, std::exchange(lines_, 0));
  text_.clear();
}

void WriteToStderr(std::string_view text) {
  LineQueue* queue = g_queue.load();
  if (queue == nullptr) {
    (void)std::fwrite(text.data(), 1, text.size(), stderr);
    (void)std::fflush(stderr);
  } else if (t_batch == nullptr) {
    queue->Add(text, 1);
  } else {
    if (t_batch->lines_ > 0 && t_batch->text_.size() + text.size() > PIPE_BUF) {
      queue->Add(t_batch->text_, std::exchange(t_batch->lines_, 0), /*is_last=*/false);
      t_batch->text_.clear();
    }
    t_batch->text_ += text;
    ++t_batch->lines_;
  }
}

void FlushQueue() {
  if (t_batch != nullptr) t_batch->Submit();
  if (LineQueue* queue = g_queue.load()) queue->Flush();
}

std::uint64_t DroppedLines() {
  const LineQueue* queue = g_queue.load();
  return queue == nullptr ? 0 : queue->dropped();
}

}  // namespace almanac::log
