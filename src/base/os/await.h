// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Blocking forms of asynchronous calls, for worker threads only: never on a loop.
//
// Layer: base.
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/waiting.h"

namespace almanac {

/// Starts `call` with a completion and waits for it until `deadline`. After that: kUnknownOutcome,
/// since the call may still complete; its late answer is dropped. `what` names the call in that
/// error.
template <typename T>
[[nodiscard]] Result<T> Await(const std::function<void(std::function<void(Result<T>)>)>& call,
                              Deadline deadline, std::string_view what) {
  struct Answer {
    std::mutex mutex;
    Condition arrived;
    std::optional<Result<T>> result;  ///< Guarded by mutex.
  };
  const auto answer = std::make_shared<Answer>();
  call([answer](Result<T> result) {
    {
      const std::lock_guard lock(answer->mutex);
      answer->result = std::move(result);
    }
    answer->arrived.NotifyAll();
  });
  std::unique_lock lock(answer->mutex);
  if (!answer->arrived.WaitUntil(lock, deadline, [&] { return answer->result.has_value(); })) {
    return Fail(ErrorCode::kUnknownOutcome, std::string(what) + ": no outcome before the deadline");
  }
  return std::move(*answer->result);
}

/// Asks `holds` again and again, `interval` apart, until it is true (returns true) or `deadline`
/// passes (false).
[[nodiscard]] bool PollUntil(const Clock& clock, Deadline deadline, Duration interval,
                             const std::function<bool()>& holds);

}  // namespace almanac
