// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Passwords that were found right, so that asking again costs a SHA-256 and not a bcrypt.
//
// Layer: client.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <list>
#include <mutex>
#include <string>
#include <string_view>
#include <unordered_map>

#include "base/random.h"
#include "model/cluster.h"

namespace almanac::client {

/// Holds no password, only salted digests, of at most kEntriesMax users; the one used longest ago
/// goes first. An entry counts only as long as the user has the hash that it was made for.
/// Thread-safe.
class AuthCache {
 public:
  static constexpr std::size_t kEntriesMax = 16384;

  /// `random` outlives the cache; it is used under a lock.
  explicit AuthCache(Random& random) : random_(random) {}

  /// Whether `password` is right by an entry made for `hash`. False says nothing.
  [[nodiscard]] bool Knows(std::string_view username, std::string_view hash,
                           std::string_view password);
  void Remember(std::string_view username, std::string_view hash, std::string_view password);
  /// Drops the entries of users that are gone or have another hash, and of nobody else. `version`
  /// tells versions apart: each is gone through once.
  void DropChanged(std::uint64_t version, const model::Cluster& cluster);

  [[nodiscard]] std::size_t size() const;

 private:
  using Digest = std::array<unsigned char, 32>;
  struct Entry {
    std::string username;
    std::string hash;
    std::array<unsigned char, 32> salt{};
    Digest digest{};
  };
  using Entries = std::list<Entry>;  ///< Used last: first.
  [[nodiscard]] static Digest DigestOf(const Entry& entry, std::string_view password);

  Random& random_;
  mutable std::mutex mutex_;
  Entries entries_;  ///< Guarded by mutex_, as all below.
  std::uint64_t version_ = 0;
  std::unordered_map<std::string, Entries::iterator> by_name_;
};

}  // namespace almanac::client
