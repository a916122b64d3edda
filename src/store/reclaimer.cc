// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/reclaimer.h"

#include <atomic>
#include <cstdint>
#include <mutex>
#include <utility>
#include <vector>

namespace almanac::store {

struct Reclaimer::Shared : std::enable_shared_from_this<Shared> {
  using Versions = std::vector<std::shared_ptr<const model::Cluster>>;

  /// One task frees all pending versions, so that a burst does not fill the pool's queue.
  void Free(std::shared_ptr<const model::Cluster> cluster) {
    Versions refused;  // Destroyed after the lock is released.
    const std::lock_guard lock(mutex);
    garbage.push_back(std::move(cluster));
    if (garbage.size() > 1) return;
    if (workers == nullptr || !workers->Submit([self = shared_from_this()] { self->Sweep(); })) {
      refused.swap(garbage);
    }
  }

  void Sweep() {
    Versions taken;  // Destroyed after the lock is released.
    const std::lock_guard lock(mutex);
    taken.swap(garbage);
  }

  std::atomic<std::uint64_t> generation{0};
  std::mutex mutex;
  WorkerPool* workers = nullptr;  ///< Guarded by mutex.
  Versions garbage;               ///< Guarded by mutex; a task is queued while it is not empty.
};

Reclaimer::Reclaimer(WorkerPool* workers) : shared_(std::make_shared<Shared>()) {
  shared_->workers = workers;
}

Reclaimer::~Reclaimer() {
  const std::lock_guard lock(shared_->mutex);
  shared_->workers = nullptr;
}

std::shared_ptr<const model::Cluster> Reclaimer::Track(
    std::shared_ptr<const model::Cluster> cluster) const {
  const model::Cluster* const raw = cluster.get();
  return {raw, [shared = shared_, generation = shared_->generation.load(),
                owned = std::move(cluster)](const model::Cluster*) mutable {
            if (generation != shared->generation.load()) return shared->Free(std::move(owned));
            owned.reset();
          }};
}

void Reclaimer::RetireTracked() { shared_->generation.fetch_add(1); }

}  // namespace almanac::store
