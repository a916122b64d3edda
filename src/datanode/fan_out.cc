// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/fan_out.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <system_error>

#include "base/os/thread.h"

namespace almanac::datanode {

void CallInParallel(std::size_t count, std::size_t at_once,
                    const std::function<void(std::size_t)>& call) {
  std::atomic<std::size_t> next{0};
  const auto work = [&] {
    for (std::size_t i = next++; i < count; i = next++) call(i);
  };
  std::vector<std::unique_ptr<Thread>> threads;
  try {
    while (threads.size() + 1 < std::min(count, at_once)) {
      threads.push_back(std::make_unique<Thread>("data-fan-out", work));
    }
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): fewer threads will do.
  }
  work();
}

}  // namespace almanac::datanode
