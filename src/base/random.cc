// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/random.h"

#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <utility>

#include <pthread.h>
#include <sys/random.h>

#include "base/check.h"

namespace almanac {

std::uint64_t Random::Below(std::uint64_t bound) {
  // The bias of a plain remainder is below 2^-32 for every bound that we use.
  return bound == 0 ? 0 : Next() % bound;
}

bool Random::Chance(double p) {
  return static_cast<double>(Next() >> 11) * (1.0 / 9007199254740992.0) < p;
}

void Random::Fill(std::span<std::byte> bytes) {
  while (!bytes.empty()) {
    const std::uint64_t word = Next();
    const std::size_t n = bytes.size() < sizeof word ? bytes.size() : sizeof word;
    std::memcpy(bytes.data(), &word, n);
    bytes = bytes.subspan(n);
  }
}

std::uint64_t SeededRandom::Next() {
  state_ += 0x9E3779B97F4A7C15ULL;
  std::uint64_t z = state_;
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9ULL;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EBULL;
  return z ^ (z >> 31);
}

namespace {

/// Rises in every child of a fork.
std::atomic<unsigned> lives{0};

}  // namespace

std::uint64_t SystemRandom::Next() {
  [[maybe_unused]] static const int is_watched =
      ::pthread_atfork(nullptr, nullptr, [] { lives.fetch_add(1, std::memory_order_relaxed); });
  // Some at a time: a system call for each is a large part of a proposal's cost. Up to 256 bytes
  // come whole, and uninterrupted once the kernel's generator is seeded. What was handed out is
  // wiped.
  thread_local std::array<std::uint64_t, 32> words;
  thread_local std::size_t left = 0;
  // What a parent had in stock, all of its children have: as ids, that would be the same for each.
  thread_local unsigned life = 0;
  const unsigned now = lives.load(std::memory_order_relaxed);
  if (std::exchange(life, now) != now) left = 0;
  if (left == 0) {
    ssize_t n = 0;
    do {
      n = ::getrandom(words.data(), sizeof words, 0);
    } while (n < 0 && errno == EINTR);
    CHECK(n == static_cast<ssize_t>(sizeof words), "getrandom failed");
    left = words.size();
  }
  return std::exchange(words[--left], 0);
}

}  // namespace almanac
