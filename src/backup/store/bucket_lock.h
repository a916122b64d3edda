// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A lock on a prefix in a bucket. It does not use conditional writes, because some servers ignore
// the conditions. It requires only that a listing shows every finished write and deletion.
//
// Layer: backup. A contender writes a key with a unique name, deletes the expired keys of others,
// and holds the lock if a listing then shows its key alone. The holder renews the lock by writing a
// new key. It still holds the lock if a listing then shows its previous key, because a new holder
// would have deleted that key. Ages are differences between the server's own times, so the hosts'
// clocks need not agree.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "s3/client.h"

namespace almanac::backup {

inline constexpr std::chrono::seconds kBucketLockExpiry{60};

/// Thread-safe. It renews itself on a thread, until it is destroyed.
class BucketLock {
 public:
  /// Takes the lock. If the lock is held, it calls `on_wait` once and waits for the lock to expire,
  /// because the holder may have been killed. Fails with kUnavailable if the holder renews its lock
  /// meanwhile. `client` must outlive the lock.
  [[nodiscard]] static Result<std::unique_ptr<BucketLock>> Acquire(
      s3::Client& client, const std::string& prefix, const std::function<void()>& on_wait);
  ~BucketLock();
  BucketLock(const BucketLock&) = delete;
  BucketLock& operator=(const BucketLock&) = delete;

  /// Succeeds if no other run can take the lock within the next 40 seconds. It sends requests only
  /// if the renewal is overdue. After one failure, it always fails.
  [[nodiscard]] Status Check();
  /// Like Check(), but it always asks the server.
  [[nodiscard]] Status Confirm();

 private:
  BucketLock(s3::Client& client, std::string stem, std::string holder);

  [[nodiscard]] std::string KeyOf(std::uint64_t serial) const;
  // The caller of the next two functions must hold `mutex_`.
  [[nodiscard]] bool IsLastRenewalOlderThan(Duration age) const;
  [[nodiscard]] Status Renew(const s3::CallOptions& options);
  void KeepRenewed();

  s3::Client& client_;
  const std::string stem_;    ///< The start of every lock key in the prefix.
  const std::string holder_;  ///< The start of this lock's keys.

  WaitableMutex mutex_;  ///< Held during requests. It guards the next five members.
  std::uint64_t held_serial_ = 0;
  std::uint64_t last_serial_ = 0;
  Instant renewed_at_;
  WallTime renewed_at_wall_;
  Status state_;

  std::mutex stop_mutex_;
  Condition stop_requested_;
  bool is_stopping_ = false;  ///< Guarded by stop_mutex_.
  std::unique_ptr<Thread> renewer_;
};

}  // namespace almanac::backup
