// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/copies/memory_budget.h"

#include <sys/mman.h>

namespace almanac::supervisor::copies {

void MemoryBudget::Charge::Release() {
  if (used_ != nullptr) *used_ -= std::exchange(bytes_, 0);
}

bool MemoryBudget::Add(Charge& charge, std::size_t bytes, Need need) {
  const std::size_t share = bytes_ / 8 * static_cast<std::size_t>(need);
  if (bytes > share) return false;
  for (std::size_t used = *used_;; used = *used_) {
    if (used + bytes > share) {
      if (need == Need::kWholeFile || !reclaim_()) return false;
    } else if (used_->compare_exchange_weak(used, used + bytes)) {
      break;
    }
  }
  charge.used_ = used_;
  charge.bytes_ += bytes;
  return true;
}

Status Pages::Map(std::size_t size) {
  Unmap();
  if (size == 0) return {};
  void* pages = ::mmap(nullptr, size, PROT_READ | PROT_WRITE,
                       MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (pages == MAP_FAILED) {
    return Fail(ErrorCode::kUnavailable, "not enough memory to read a shard");
  }
  bytes_ = {static_cast<char*>(pages), size};
  return {};
}

void Pages::Unmap() {
  if (!bytes_.empty()) ::munmap(bytes_.data(), bytes_.size());
  bytes_ = {};
}

}  // namespace almanac::supervisor::copies
