// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/process_limits.h"

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <exception>
#include <memory>
#include <mutex>
#include <new>
#include <string>
#include <string_view>
#include <system_error>
#include <vector>

#include <poll.h>
#include <sys/resource.h>
#include <unistd.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/log_queue.h"
#include "base/os/thread.h"

// From <mimalloc.h>. Null in programs that use another allocator.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" [[gnu::weak]] void mi_register_error(void (*handler)(int, void*), void* argument);

namespace almanac::apps {
namespace {

/// File descriptors reserved for the log, the peers and outgoing calls. Clients must not use them
/// up, because the server exits if the log cannot open its next segment.
constexpr std::size_t kOwnFilesMax = 512;
/// A member of three holds about 40 descriptors, and clients may take half of the limit.
constexpr rlim_t kOpenFilesMin = 96;
/// One for each worker pool, the Raft loop and a name lookup.
constexpr int kSpareThreads = 12;

/// Allocates nothing and takes no lock: the failed allocation may be the log queue's own.
[[noreturn]] void ExitOutOfMemory() {
  static constexpr std::string_view kMessage =
      "fatal: out of memory; raise the memory limit (ulimit -v, ulimit -d or the container's)\n";
  ::poll(nullptr, 0, 100);  // Lets the log thread write the lines before this one.
  pollfd writable{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&writable, 1, 200) == 1) {
    [[maybe_unused]] const ssize_t ignored =
        ::write(STDERR_FILENO, kMessage.data(), kMessage.size());
  }
  std::_Exit(1);
}

[[noreturn]] void OnUncaughtException() {
  try {
    try {
      if (const auto exception = std::current_exception()) std::rethrow_exception(exception);
    } catch (const std::bad_alloc&) {
      throw;
    } catch (const std::system_error& error) {
      log::WriteToStderr(std::string("fatal: ") + error.what() + "\n");
      log::FlushQueue();
      std::_Exit(1);
    } catch (const std::exception& error) {
      PANIC(std::string("uncaught exception: ") + error.what());
    }
    PANIC("std::terminate was called");
  } catch (const std::bad_alloc&) {
    ExitOutOfMemory();
  }
}

rlim_t SoftLimit(int resource) {
  rlimit limit{};
  return ::getrlimit(resource, &limit) == 0 ? limit.rlim_cur : RLIM_INFINITY;
}

}  // namespace

void ExitWhenExhausted() {
  std::set_terminate(OnUncaughtException);
  // mimalloc's operator new aborts without a message instead of throwing.
  if (mi_register_error == nullptr) return;
  mi_register_error(
      [](int error, void* /*argument*/) {
        if (error == ENOMEM) ExitOutOfMemory();
      },
      nullptr);
}

void PrepareForLimits() {
  (void)std::signal(SIGXFSZ, SIG_IGN);
  // The usual soft limit of 1024 is too low for many polling clients.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = files.rlim_max;
    (void)::setrlimit(RLIMIT_NOFILE, &files);
  }
}

Status CheckFileLimit() {
  const rlim_t limit = SoftLimit(RLIMIT_NOFILE);
  if (limit >= kOpenFilesMin) return {};
  return Fail(ErrorCode::kExhausted, "raise the limit of open files (ulimit -n) from " +
                                         std::to_string(limit) + " to at least " +
                                         std::to_string(kOpenFilesMin));
}

Status CheckThreadLimit() {
  std::mutex gate;
  std::vector<std::unique_ptr<Thread>> threads;
  threads.reserve(kSpareThreads);
  const std::lock_guard closed(gate);  // Opens before the threads are joined.
  try {
    for (int i = 0; i < kSpareThreads; ++i) {
      threads.push_back(
          std::make_unique<Thread>("worker", [&gate] { const std::lock_guard pass(gate); }));
    }
  } catch (const std::system_error& error) {
    return Fail(ErrorCode::kExhausted, error.what());
  }
  return {};
}

std::size_t ConnectionsMax() {
  const std::size_t all = SoftLimit(RLIMIT_NOFILE);
  return std::min(all - std::min(all / 2, kOwnFilesMax), limits::kConnectionsMax);
}

}  // namespace almanac::apps
