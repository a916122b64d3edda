// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tokens that keep a console tab signed in across a reload, so that it need not store a password.
//
// Layer: admin. A token is the caller's Authorization header, encrypted with a key that exists only
// in this process. It grants nothing by itself: each request is authenticated with that header.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"

namespace almanac::admin {

/// An open tab renews its token with each poll, so this limits only a token that was left behind.
inline constexpr std::chrono::minutes kLoginTokenLifetime{30};
/// Renewals end this long after the tab last sent the password.
inline constexpr std::chrono::hours kLoginLifetime{12};

/// Beyond this many sign-outs within a token's lifetime, all earlier tokens end.
inline constexpr std::size_t kSignOutsMax = 4096;

using LoginKey = std::array<std::byte, 32>;

struct Login {
  std::string authorization;
  Instant since;  ///< When the caller last sent `authorization` itself.
  /// Chosen by the page when the user signs in, and shared by the copies of its tab.
  std::uint64_t id = 0;
};

/// Thread-safe.
class LoginTokens {
 public:
  /// `key` is random, and belongs to this object alone.
  explicit LoginTokens(const LoginKey& key) : key_(key) {}

  /// URL-safe text. Empty if the cipher fails.
  [[nodiscard]] std::string Seal(const Login& login, Instant now);
  /// Nothing for a token that has expired or was signed out, or that this object did not seal.
  [[nodiscard]] std::optional<Login> Open(std::string_view token, Instant now) const;
  /// Ends all tokens that the sign-in `id` has so far.
  void SignOut(std::uint64_t id, Instant now);

 private:
  const LoginKey key_;
  std::atomic<std::uint64_t> sealed_{0};  ///< The nonce, which must never repeat under one key.

  mutable std::mutex mutex_;  ///< Guards what follows.
  std::map<std::uint64_t, Instant> signed_out_;
  Instant all_signed_out_ = Instant::min();
};

}  // namespace almanac::admin
