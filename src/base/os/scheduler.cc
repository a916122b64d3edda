// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/scheduler.h"

#include "base/check.h"

namespace almanac {
namespace {

thread_local Scheduler* current = nullptr;

}  // namespace

Scheduler* Scheduler::Current() { return current; }

ScopedScheduler::ScopedScheduler(Scheduler& scheduler) {
  CHECK(current == nullptr, "a scheduler inside a scheduler");
  current = &scheduler;
}

ScopedScheduler::~ScopedScheduler() { current = nullptr; }

}  // namespace almanac
