// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/upload_interrupter.h"

#include <chrono>
#include <utility>

namespace almanac::datanode {
namespace {

/// An upload ends within a fraction of a second, unless this machine's own disk hangs.
constexpr std::chrono::seconds kInterruptionPatience{5};

}  // namespace

UploadInterrupter::Lease UploadInterrupter::BeginUpload(std::stop_source cut) {
  const std::lock_guard lock(mutex_);
  if (is_suspended_) cut.request_stop();
  return {this, [this, upload = uploads_.insert(uploads_.end(), std::move(cut))](void*) {
            std::unique_lock ending(mutex_);
            uploads_.erase(upload);
            changed_.NotifyAll();
            changed_.Wait(ending, [this] { return !is_suspended_; });
          }};
}

void UploadInterrupter::Suspend(const std::function<void()>& suspend) {
  std::unique_lock lock(mutex_);
  is_suspended_ = true;
  for (std::stop_source& cut : uploads_) cut.request_stop();
  static_cast<void>(changed_.WaitUntil(lock, clock_.Now() + kInterruptionPatience,
                                       [this] { return uploads_.empty(); }));
  suspend();
  is_suspended_ = false;
  changed_.NotifyAll();
}

}  // namespace almanac::datanode
