// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The keys that sign requests: fixed ones, or those that a profile's `credential_process` prints.
//
// Layer: s3. No error quotes a credential.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/error.h"

namespace almanac::s3 {

/// The program may ask a person for a code.
inline constexpr std::chrono::minutes kCredentialProcessTimeout{1};
/// A session token has a few KiB.
inline constexpr std::size_t kCredentialProcessBytesMax = 64 << 10;

struct Credentials {
  std::string key_id;
  std::string secret;
  std::string session_token;  ///< Only for temporary credentials.
};
/// Refuses characters that cannot be sent in a header, and a key id in quotes.
[[nodiscard]] Status CheckCredentials(const Credentials& credentials);
/// Returns the end of an error that names any quotes, comments or spaces in the keys. Some stores
/// allow such keys, so they are suspect only after a refusal.
[[nodiscard]] std::string AdviceForRefusedKeys(const Credentials& credentials);

/// Caches the keys that a program prints, and renews them before they expire. Thread-safe.
class ProcessCredentials {
 public:
  /// `run` runs the program and returns its output.
  explicit ProcessCredentials(std::function<Result<std::string>()> run) : run_(std::move(run)) {}

  /// A failed renewal is an error only once the cached keys have expired.
  [[nodiscard]] Result<Credentials> Get(WallTime now);

 private:
  [[nodiscard]] Status Renew(WallTime now);

  const std::function<Result<std::string>()> run_;
  std::mutex mutex_;
  Credentials cached_;
  WallTime expires_at_{INT64_MIN};
  WallTime renew_at_{INT64_MIN};
};

}  // namespace almanac::s3
