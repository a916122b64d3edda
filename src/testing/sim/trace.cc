// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The trace of a simulated world.
//
// Layer: testing/sim.
#include "testing/sim/trace.h"

#include <cinttypes>
#include <cstdio>

namespace almanac::testing::sim {

void Trace::Add(std::string_view kind, std::initializer_list<std::uint64_t> who,
                std::string_view bytes) {
  builder_.Add(static_cast<std::uint64_t>(queue_.elapsed().count())).Add(kind);
  for (const std::uint64_t id : who) builder_.Add(id);
  if (!bytes.empty()) builder_.Add(bytes);
  if (!is_printing_) return;
  std::fprintf(stderr, "%10.3f %-10.*s", static_cast<double>(queue_.elapsed().count()) / 1e6,
               static_cast<int>(kind.size()), kind.data());
  for (const std::uint64_t id : who) std::fprintf(stderr, " %6" PRIu64, id);
  if (!bytes.empty()) {
    std::fprintf(stderr, "  %zu bytes %016" PRIx64, bytes.size(), DigestOf(bytes).value);
  }
  std::fputc('\n', stderr);
}

}  // namespace almanac::testing::sim
