// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passwords checked and hashed away from the loops, each right one only once.
//
// Layer: server/auth. bcrypt is slow on purpose: a check costs some 60 ms of processor time, and
// whoever reaches the port can ask for one.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/os/thread.h"
#include "base/random.h"

namespace almanac::server {

/// Whether the password is right, or kExhausted or kClosed.
using PasswordDone = std::function<void(Result<bool>)>;
using HashDone = std::function<void(Result<std::string>)>;

/// Remembers which passwords were right, as salted SHA-256 over user, hash and password: a changed
/// hash is another key, so nothing outlives a change of the password. Wrong ones are not
/// remembered. Many who show the same at once wait for one check.
///
/// Thread-safe. Bounds: the pool's queue, limits::kPasswordsKnownMax,
/// limits::kPasswordCallersMax.
class PasswordChecks {
 public:
  /// The pool serves nothing else, so that a flood of wrong passwords holds up nothing else.
  PasswordChecks(WorkerPool& pool, Random& random);

  /// `done` runs once: inside this call if the answer is known or can't be had, else on a worker.
  void Check(std::string_view user, std::string_view password, std::string_view hash,
             PasswordDone done);
  /// From now on whatever waits, and comes, is answered kClosed without a check: a stop doesn't
  /// wait for guesses.
  void Close() { is_closed_.store(true); }
  /// The hash of a new password. `done` as above; kInvalid with the text for one that can't be
  /// hashed.
  void Hash(std::string password, HashDone done);

 private:
  using Key = std::array<unsigned char, 32>;
  using Recent = std::list<Key>;

  [[nodiscard]] Key KeyOf(std::string_view user, std::string_view password,
                          std::string_view hash) const;
  [[nodiscard]] bool IsKnownLocked(const Key& key);
  void RememberLocked(const Key& key);
  void Finish(const Key& key, Result<bool> outcome);

  WorkerPool& pool_;
  Random& random_;
  std::atomic<bool> is_closed_{false};
  std::array<unsigned char, 32> salt_{};  ///< Of this process.

  std::mutex mutex_;  ///< Guards what follows; nothing is called under it.
  Recent recent_;     ///< Front: shown last.
  std::map<Key, Recent::iterator> known_;
  std::map<Key, std::vector<PasswordDone>> waiting_;
  std::size_t callers_waiting_ = 0;
};

}  // namespace almanac::server
