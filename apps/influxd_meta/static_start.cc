// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A static glibc allocates memory before any constructor runs, and crashes if that fails. It does
// fail under a limit below mimalloc's first segment of 32 MiB, so this reports the reason first.
//
// Layer: apps. Only the static server links this file, with --wrap=_dl_non_dynamic_init.
#include <cstdlib>
#include <string_view>

#include <unistd.h>

namespace almanac::apps {

void StartGlibc() __asm__("__real__dl_non_dynamic_init");
void CheckMemoryAndStartGlibc() __asm__("__wrap__dl_non_dynamic_init");

void CheckMemoryAndStartGlibc() {
  // Kept, so that the allocator keeps its segment.
  static const void* const volatile block = std::malloc(1);
  if (block == nullptr) {
    constexpr std::string_view kText =
        "influxd-meta: cannot start: out of memory; raise the limits ulimit -d and ulimit -v\n";
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, kText.data(), kText.size());
    ::_exit(1);
  }
  StartGlibc();
}

}  // namespace almanac::apps
