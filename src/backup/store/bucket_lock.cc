// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/store/bucket_lock.h"

#include <algorithm>
#include <set>
#include <system_error>
#include <utility>
#include <vector>

#include "base/numbers.h"

namespace almanac::backup {
namespace {

/// A key is "<prefix>almanac.lock.<holder>.<serial>", and each renewal raises the serial.
constexpr std::string_view kLockKeyPrefix = "almanac.lock.";
constexpr std::chrono::seconds kRenewalAge{10};
constexpr std::chrono::seconds kOverdueAge{20};
constexpr std::chrono::seconds kRenewerPause{1};
constexpr int kRenewalRoundsMax = 3;
constexpr std::chrono::milliseconds kContentionPauseMin{200};
constexpr std::uint64_t kContentionJitterMs = 2000;
/// This exceeds the expiry, because contenders can block each other for a few rounds afterwards.
constexpr Duration kLockAcquireTimeout = kBucketLockExpiry + std::chrono::seconds(30);

Result<std::string> LockContent() { return "held by influxd-ctl backup\n"; }

const s3::Object* FindLockKey(const s3::Listing& listing, const std::string& key) {
  const auto found = std::ranges::find(listing.objects, key, &s3::Object::key);
  return found == listing.objects.end() ? nullptr : &*found;
}

/// Writes the lock key `own`, deletes the expired keys, and returns the keys of other backups.
Result<std::vector<std::string>> WriteKeyAndListOthers(s3::Client& client, const std::string& stem,
                                                       const std::string& own) {
  if (Status written = client.Put(own, LockContent, {}); !written) {
    return std::unexpected(written.error());
  }
  for (bool may_delete = true;; may_delete = false) {
    const Result<s3::Listing> listing = client.List(stem);
    if (!listing) return std::unexpected(listing.error());
    const s3::Object* const mine = FindLockKey(*listing, own);
    if (mine == nullptr) {
      return Fail(ErrorCode::kUnavailable,
                  "the listing lacks " + client.UrlOf(own) +
                      ", which was just written; backups need a server with consistent listings");
    }
    const WallTime expired{
        ClampedSum(mine->modified.unix_nanos, -Duration(kBucketLockExpiry).count())};
    std::vector<std::string> others;
    bool has_deleted = false;
    for (const s3::Object& object : listing->objects) {
      if (object.key == own) continue;
      others.push_back(object.key);
      if (!may_delete || object.modified >= expired) continue;
      if (Status gone = client.Delete(object.key, {}); !gone) return std::unexpected(gone.error());
      has_deleted = true;
    }
    // The holder may have renewed its lock just before the deletion, so list again.
    if (!has_deleted) return others;
  }
}

}  // namespace

BucketLock::BucketLock(s3::Client& client, std::string stem, std::string holder)
    : client_(client),
      stem_(std::move(stem)),
      holder_(std::move(holder)),
      renewed_at_(client.clock().Now()),
      renewed_at_wall_(client.clock().WallNow()) {}

Result<std::unique_ptr<BucketLock>> BucketLock::Acquire(s3::Client& client,
                                                        const std::string& prefix,
                                                        const std::function<void()>& on_wait) {
  const Clock& clock = client.clock();
  const std::string stem = prefix + std::string(kLockKeyPrefix);
  const Deadline deadline = clock.Now() + kLockAcquireTimeout;
  std::set<std::string> first_seen;
  while (true) {
    // Each round uses a new key, so that a delayed deletion cannot remove the next round's key.
    std::unique_ptr<BucketLock> lock(
        new BucketLock(client, stem, stem + std::to_string(client.random().Next()) + "."));
    const Result<std::vector<std::string>> others =
        WriteKeyAndListOthers(client, stem, lock->KeyOf(0));
    if (!others) return std::unexpected(others.error());
    if (others->empty()) {
      try {
        lock->renewer_ =
            std::make_unique<Thread>("lock", [raw = lock.get()] { raw->KeepRenewed(); });
      } catch (const std::system_error& error) {
        return Fail(ErrorCode::kExhausted, std::string("cannot start a thread: ") + error.what());
      }
      return lock;
    }
    lock.reset();
    if (first_seen.empty()) {
      first_seen.insert(others->begin(), others->end());
      on_wait();
    }
    const bool is_renewed = std::ranges::any_of(*others, [&](const std::string& key) {
      return !key.ends_with(".0") && !first_seen.contains(key);
    });
    if (is_renewed || clock.Now() >= deadline) {
      return Fail(ErrorCode::kUnavailable, "another backup uses " + client.UrlOf(prefix) +
                                               "; repeat the command when it has ended");
    }
    SleepFor(clock, kContentionPauseMin +
                        std::chrono::milliseconds(client.random().Below(kContentionJitterMs)));
  }
}

BucketLock::~BucketLock() {
  {
    const std::lock_guard lock(stop_mutex_);
    is_stopping_ = true;
  }
  stop_requested_.NotifyAll();
  renewer_.reset();
  // Each deletion is tried twice. A key that remains expires by itself.
  for (std::uint64_t serial = held_serial_; serial <= last_serial_; ++serial) {
    if (!client_.Delete(KeyOf(serial), {.retries = false}) &&
        !client_.Delete(KeyOf(serial), {.retries = false})) {
      break;
    }
  }
}

std::string BucketLock::KeyOf(std::uint64_t serial) const {
  return holder_ + std::to_string(serial);
}

// The monotonic clock stops while the machine is suspended, so the wall clock is checked too. A
// jump of the wall clock causes only an early renewal.
bool BucketLock::IsLastRenewalOlderThan(Duration age) const {
  const Clock& clock = client_.clock();
  return clock.Now() - renewed_at_ > age ||
         clock.WallNow().unix_nanos - renewed_at_wall_.unix_nanos > age.count();
}

Status BucketLock::Renew(const s3::CallOptions& options) {
  const Instant began = client_.clock().Now();
  const WallTime began_wall = client_.clock().WallNow();
  // A contender may be about to delete the key of a failed renewal, so no key is used twice.
  const std::string next = KeyOf(++last_serial_);
  const Result<s3::Listing> listing = client_.Put(next, LockContent, options).and_then([&] {
    return client_.List(stem_, options);
  });
  if (!listing) return std::unexpected(listing.error());
  if (FindLockKey(*listing, KeyOf(held_serial_)) == nullptr) {
    state_ = Fail(ErrorCode::kUnavailable,
                  "the lock " + client_.UrlOf(KeyOf(held_serial_)) +
                      " has expired or was deleted, so another backup may have taken over");
    return state_;
  }
  held_serial_ = last_serial_;
  renewed_at_ = began;
  renewed_at_wall_ = began_wall;
  for (const s3::Object& object : listing->objects) {
    // If this fails, the next renewal deletes the key.
    if (object.key.starts_with(holder_) && object.key != next) {
      static_cast<void>(client_.Delete(object.key, options));
    }
  }
  return {};
}

Status BucketLock::Check() {
  const std::lock_guard lock(mutex_);
  // A renewal that needed many attempts can be overdue as soon as it ends.
  for (int round = 0; state_ && IsLastRenewalOlderThan(kOverdueAge); ++round) {
    state_ = round < kRenewalRoundsMax
                 ? Renew({})
                 : Fail(ErrorCode::kUnavailable, "the server is too slow to renew the lock " +
                                                     client_.UrlOf(KeyOf(held_serial_)));
  }
  return state_;
}

Status BucketLock::Confirm() {
  const std::lock_guard lock(mutex_);
  if (state_) state_ = Renew({});
  return state_;
}

void BucketLock::KeepRenewed() {
  while (true) {
    {
      std::unique_lock lock(stop_mutex_);
      const Deadline next = client_.clock().Now() + kRenewerPause;
      if (stop_requested_.WaitUntil(lock, next, [this] { return is_stopping_; })) return;
    }
    const std::lock_guard lock(mutex_);
    // A failure is retried in the next round, or by Check().
    if (state_ && IsLastRenewalOlderThan(kRenewalAge)) static_cast<void>(Renew({.retries = false}));
  }
}

}  // namespace almanac::backup
