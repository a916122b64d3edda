// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The digest of a sequence from the digests of its parts, whatever the parts are (contracts 7).
//
// Layer: model. Immutable values. Header-only: every copy of a node goes through it for each value.
#pragma once

#include <cstdint>

#include "base/digest.h"

namespace almanac::model {

/// Digest of a sequence e1..en: the polynomial sum(e_i * B^(n-i)) over the prime field of 2^61-1,
/// with B^n beside it.
///
/// Concatenation is associative, so every shape of a tree over the same elements gives the same
/// digest: a replica that grew its tree command by command agrees with one that built it at once
/// from a snapshot. Two sequences of equal length collide only where B is a root of the polynomial
/// of their differences, which has at most n roots in a field of 2.3e18; hashing the children's
/// digests instead would depend on the shape, and adding them up on no order.
class SequenceDigest {
 public:
  /// Of the empty sequence.
  constexpr SequenceDigest() = default;
  /// Of the sequence with this one element.
  constexpr explicit SequenceDigest(Digest element) : hash_(Reduce(element.value)), power_(kBase) {}

  /// Of this sequence followed by `next`.
  constexpr SequenceDigest& operator+=(SequenceDigest next) {
    hash_ = Reduce(Multiply(hash_, next.power_) + next.hash_);
    power_ = Multiply(power_, next.power_);
    return *this;
  }
  friend bool operator==(SequenceDigest, SequenceDigest) = default;

  /// One word for it all; tells sequences of different lengths apart too, through the power.
  [[nodiscard]] Digest Finish() const { return DigestBuilder().Add(hash_).Add(power_).Finish(); }

 private:
  __extension__ using Uint128 = unsigned __int128;

  static constexpr std::uint64_t kPrime = (std::uint64_t{1} << 61) - 1;
  /// Any element of high order does; this one is the golden ratio's bits, reduced.
  static constexpr std::uint64_t kBase = 0x9E3779B97F4A7C15ULL % kPrime;

  static constexpr std::uint64_t Reduce(std::uint64_t number) {
    const std::uint64_t folded = (number & kPrime) + (number >> 61);
    return folded >= kPrime ? folded - kPrime : folded;
  }
  static constexpr std::uint64_t Multiply(std::uint64_t a, std::uint64_t b) {
    const Uint128 product = static_cast<Uint128>(a) * b;
    return Reduce((static_cast<std::uint64_t>(product) & kPrime) +
                  static_cast<std::uint64_t>(product >> 61));
  }

  std::uint64_t hash_ = 0;
  std::uint64_t power_ = 1;  ///< B to the number of elements.
};

}  // namespace almanac::model
