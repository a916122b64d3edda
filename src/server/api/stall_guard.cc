// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/stall_guard.h"

#include "server/failover/data_node_requests.h"

namespace almanac::server::routes {
namespace {

constexpr std::chrono::milliseconds kStallCheckInterval{500};

}  // namespace

StallGuard::StallGuard(const CallPtr& call) {
  if (!IsDataNode(call->request())) return;
  is_claimed_ = std::make_shared<std::atomic<bool>>(false);
  Watch(call);
}

void StallGuard::Watch(const CallPtr& call) const {
  call->exchange().loop().PostAfter(
      kStallCheckInterval, [guard = *this, weak = std::weak_ptr(call)] {
        const CallPtr waiting = weak.lock();
        if (waiting == nullptr || guard.is_claimed_->load()) return;
        const Status following = waiting->context().reads.failover.CheckFollowing();
        if (following) {
          guard.Watch(waiting);
        } else if (guard.Claim()) {
          waiting->Fail(Error{ErrorCode::kUnknownOutcome, following.error().message});
        }
      });
}

}  // namespace almanac::server::routes
