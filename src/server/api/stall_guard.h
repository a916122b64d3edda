// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Ends a data node's command or lease request when this server stops following the cluster. A hung
// disk would otherwise hold the request for the whole proposal timeout.
//
// Layer: server/api.
#pragma once

#include <atomic>
#include <memory>

#include "server/api/call.h"

namespace almanac::server::routes {

/// Copies share their state. Costs nothing for callers other than data nodes.
class StallGuard {
 public:
  explicit StallGuard(const CallPtr& call);

  /// Returns true if the route may answer the call, and false if the guard has answered it. Call
  /// this once, on any thread.
  [[nodiscard]] bool Claim() const {
    return is_claimed_ == nullptr || !is_claimed_->exchange(true);
  }

 private:
  void Watch(const CallPtr& call) const;

  std::shared_ptr<std::atomic<bool>> is_claimed_;
};

}  // namespace almanac::server::routes
