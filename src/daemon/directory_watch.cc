// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/directory_watch.h"

#include "base/log.h"

namespace almanac::apps {
namespace {

constexpr std::chrono::seconds kInterval{1};

}  // namespace

void DirectoryWatch::Tick() {
  const Instant now = clock_.Now();
  if (now < next_look_ || is_looking_.exchange(true)) return;
  next_look_ = now + kInterval;
  if (!pool_.Submit([this] { Look(); })) is_looking_.store(false);
}

void DirectoryWatch::Look() {
  const bool is_gone = directory_.IsGone();
  if (is_gone_.exchange(is_gone) != is_gone && is_gone) {
    log::Failure("The meta directory was deleted or replaced", {{"path", directory_.path()}});
  }
  const std::optional<DiskSpace> disk = MeasureDisk(directory_.path());
  const std::lock_guard lock(mutex_);
  disk_ = disk;
  is_looking_.store(false);
}

}  // namespace almanac::apps
