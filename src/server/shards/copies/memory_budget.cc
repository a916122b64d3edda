// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/copies/memory_budget.h"

#include <algorithm>

#include <sys/mman.h>

namespace almanac::server::copies {

MemoryBudget::Buffer::~Buffer() {
  ::munmap(bytes_.data(), bytes_.size());
  budget_.Return(charged_);
}

Result<std::unique_ptr<MemoryBudget::Buffer>> MemoryBudget::Take(std::size_t wanted,
                                                                 std::size_t assured) {
  wanted = std::max<std::size_t>(wanted, 1);
  assured = std::min(assured, wanted);
  std::size_t charged = 0;
  {
    const std::lock_guard lock(mutex_);
    charged = std::min(wanted - assured, free_ / 2);
    free_ -= charged;
  }
  const std::size_t size = assured + charged;
  void* pages = ::mmap(nullptr, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (pages == MAP_FAILED) {
    Return(charged);
    return Fail(ErrorCode::kUnavailable, "not enough memory to read a shard");
  }
  return std::make_unique<Buffer>(*this, std::span(static_cast<char*>(pages), size), charged);
}

void MemoryBudget::Return(std::size_t bytes) {
  const std::lock_guard lock(mutex_);
  free_ += bytes;
}

}  // namespace almanac::server::copies
