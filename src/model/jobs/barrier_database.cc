// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/jobs/barrier_database.h"

#include <cstddef>

#include "base/digest.h"
#include "model/database.h"

namespace almanac::model {
namespace {

constexpr std::string_view kBarrierPrefix = "_almanac_barrier_";
constexpr std::size_t kBarrierWordDigits = 16;

std::string BarrierWord(std::uint64_t number) {
  std::string digits(kBarrierWordDigits, '0');
  for (auto digit = digits.rbegin(); digit != digits.rend(); ++digit, number >>= 4U) {
    *digit = "0123456789abcdef"[number & 15U];
  }
  return digits;
}

std::string WithBarrierChecksum(std::string_view head) {
  return std::string(head) + BarrierWord(DigestOf(head).value);
}

}  // namespace

std::string BarrierDatabaseName(std::uint64_t token) {
  return WithBarrierChecksum(std::string(kBarrierPrefix) + BarrierWord(token));
}

bool IsBarrierDatabase(std::string_view name) {
  return name.starts_with(kBarrierPrefix) &&
         name == WithBarrierChecksum(name.substr(0, kBarrierPrefix.size() + kBarrierWordDigits));
}

bool IsBarrier(const Database& database) {
  return IsBarrierDatabase(database.name) && database.retention_policies.empty() &&
         database.continuous_queries.empty();
}

}  // namespace almanac::model
