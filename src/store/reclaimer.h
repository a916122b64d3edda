// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Frees old versions of the state away from the loops.
//
// Layer: store.
#pragma once

#include <memory>

#include "base/os/thread.h"
#include "model/cluster.h"

namespace almanac::store {

/// Dropping a version is cheap while a newer one shares its data. After a change that replaces most
/// of the state, the last reader of an older version would free millions of objects, on whichever
/// loop it runs. Such versions go to a worker instead.
///
/// Thread-safe. Tracked versions may outlive this object.
class Reclaimer {
 public:
  /// `workers` outlives this object. Null: every version is freed by its last reader.
  explicit Reclaimer(WorkerPool* workers);
  ~Reclaimer();
  Reclaimer(const Reclaimer&) = delete;
  Reclaimer& operator=(const Reclaimer&) = delete;

  /// The same version, as the pointer to give to readers.
  [[nodiscard]] std::shared_ptr<const model::Cluster> Track(
      std::shared_ptr<const model::Cluster> cluster) const;
  /// Call it after a large change: the versions tracked so far are then freed on a worker.
  void RetireTracked();

 private:
  struct Shared;
  const std::shared_ptr<Shared> shared_;
};

}  // namespace almanac::store
