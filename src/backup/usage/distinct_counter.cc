// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "backup/usage/distinct_counter.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <functional>
#include <numbers>
#include <utility>

namespace almanac::backup {
namespace {

constexpr unsigned kRegisterBits = 16;
constexpr std::size_t kRegisters = std::size_t{1} << kRegisterBits;
constexpr std::size_t kRankMax = 64 - kRegisterBits + 1;
/// This many hashes take as much memory as the HyperLogLog registers that then replace them.
constexpr std::size_t kHashesMax = kRegisters / sizeof(std::uint64_t);

void RemoveDuplicates(std::vector<std::uint64_t>* hashes) {
  std::ranges::sort(*hashes);
  hashes->erase(std::unique(hashes->begin(), hashes->end()), hashes->end());
}

}  // namespace

void DistinctCounter::Add(std::string_view text) {
  const std::uint64_t hash = std::hash<std::string_view>()(text);
  if (!registers_.empty()) return AddToRegisters(hash);
  if (!hashes_.empty() && hashes_.back() == hash) return;
  hashes_.push_back(hash);
  if (hashes_.size() < hashes_.capacity()) return;
  // Keep half of the capacity free, so that the vector is rarely sorted.
  RemoveDuplicates(&hashes_);
  if (2 * hashes_.size() <= hashes_.capacity()) return;
  if (hashes_.capacity() < kHashesMax) return hashes_.reserve(2 * hashes_.capacity());
  registers_.resize(kRegisters);
  for (const std::uint64_t each : std::exchange(hashes_, std::vector<std::uint64_t>()))
    AddToRegisters(each);
}

void DistinctCounter::AddToRegisters(std::uint64_t hash) {
  const auto zeros = static_cast<std::size_t>(std::countr_zero(hash >> kRegisterBits));
  std::uint8_t& rank = registers_[hash % kRegisters];
  rank = std::max(rank, static_cast<std::uint8_t>(std::min(zeros + 1, kRankMax)));
}

std::uint64_t DistinctCounter::Count() const {
  if (!registers_.empty()) return Estimate();
  std::vector<std::uint64_t> distinct = hashes_;
  RemoveDuplicates(&distinct);
  return distinct.size();
}

// The improved estimator of Ertl (2017), which needs no table of biases. Its term for full
// registers is left out, because they occur only near 2^64 texts.
std::uint64_t DistinctCounter::Estimate() const {
  std::array<double, kRankMax + 1> by_rank{};
  for (const std::uint8_t rank : registers_) ++by_rank.at(rank);
  double sum = 0;
  for (std::size_t rank = kRankMax; rank > 0; --rank) sum = (sum + by_rank.at(rank)) / 2;
  constexpr auto kSize = static_cast<double>(kRegisters);
  double empty = by_rank[0] / kSize;
  sum += kSize * empty;
  for (int power = 0; power < 32; ++power) {
    empty *= empty;
    sum += kSize * std::ldexp(empty, power);
  }
  return static_cast<std::uint64_t>(std::llround(kSize * kSize / (2 * std::numbers::ln2 * sum)));
}

}  // namespace almanac::backup
