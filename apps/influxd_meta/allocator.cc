// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// mimalloc's operator new, with a prefetch of the next free block (decision 0029).
//
// Layer: apps. The other forms of new, and every delete, remain mimalloc's own.
#include <cstddef>
#include <cstring>
#include <new>

// From <mimalloc.h>.
// NOLINTNEXTLINE(readability-identifier-naming)
extern "C" void* mi_new(std::size_t size);

// NOLINTNEXTLINE(misc-new-delete-overloads,cert-dcl54-cpp)
void* operator new(std::size_t size) {
  // Larger blocks may be fresh pages, which a read would fault in.
  constexpr std::size_t kSmallBytesMax = 1024;
  void* block = mi_new(size);
  if (size >= sizeof(void*) && size <= kSmallBytesMax) {
    // The first word still links to the next free block, which the next allocation of this size
    // reads. A prefetch never faults, so any other content is harmless.
    const void* next = nullptr;
    std::memcpy(static_cast<void*>(&next), block, sizeof next);
    __builtin_prefetch(next, 1);
  }
  return block;
}
