// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Ends the uploads of this process before it is suspended, as by Ctrl-Z. A node would otherwise
// hold the shard's lock until the process continues.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <stop_token>

#include "base/clock.h"
#include "base/os/waiting.h"

namespace almanac::datanode {

/// Thread-safe.
class UploadInterrupter {
 public:
  /// Destroy it once the node waits for no more bytes. That blocks until a suspension has ended, so
  /// that the caller begins no call whose deadline would pass meanwhile.
  using Lease = std::shared_ptr<void>;

  /// `clock` must outlive this object, and this object its leases.
  explicit UploadInterrupter(const Clock& clock) : clock_(clock) {}

  /// Call it before an upload begins. A suspension triggers `cut`.
  [[nodiscard]] Lease BeginUpload(std::stop_source cut);
  /// Cuts the uploads, waits a few seconds at most for their leases, and then calls `suspend`,
  /// which returns when the process continues. One thread at a time may call it.
  void Suspend(const std::function<void()>& suspend);

 private:
  const Clock& clock_;
  std::mutex mutex_;  ///< Guards the rest.
  Condition changed_;
  std::list<std::stop_source> uploads_;
  bool is_suspended_ = false;
};

}  // namespace almanac::datanode
