// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/await.h"

#include <algorithm>

#include "base/os/waiting.h"

namespace almanac {

bool PollUntil(const Clock& clock, Deadline deadline, Duration interval,
               const std::function<bool()>& holds) {
  for (;;) {
    if (holds()) return true;
    const Instant now = clock.Now();
    if (now >= deadline) return false;
    SleepFor(clock, std::min<Duration>(interval, deadline - now));
  }
}

}  // namespace almanac
