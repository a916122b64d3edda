// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Remembers the hosts of data nodes that have just started.
//
// Layer: server/failover. A starting data node reads the metadata with index=0, but adopts the
// order of the meta nodes only from a later poll. A node that missed a reorder would ask the old
// first server for its leases until the next change, so that poll is answered at once.
#pragma once

#include <cstddef>
#include <mutex>
#include <set>
#include <string>

namespace almanac::server {

/// Thread-safe.
class StartingNodes {
 public:
  /// Beyond this, all entries are dropped. The nodes concerned adopt the order at the next change.
  static constexpr std::size_t kEntriesMax = 4096;

  void Add(const std::string& host) {
    const std::lock_guard lock(mutex_);
    if (hosts_.size() >= kEntriesMax) hosts_.clear();
    hosts_.insert(host);
  }

  /// Returns true once for each Add() of `host`.
  [[nodiscard]] bool Take(const std::string& host) {
    const std::lock_guard lock(mutex_);
    return !hosts_.extract(host).empty();
  }

 private:
  std::mutex mutex_;
  std::multiset<std::string> hosts_;  ///< Several nodes can share a host.
};

}  // namespace almanac::server
