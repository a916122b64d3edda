// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "store/execute_and_wait.h"

#include <utility>

#include "base/limits.h"
#include "base/os/await.h"

namespace almanac::store {
namespace {

/// The store gives up on a proposal by itself before that.
constexpr std::chrono::seconds kTimeout = limits::kProposalTimeout + std::chrono::seconds(5);

}  // namespace

Result<Executed> ExecuteAndWait(Store& store, const Clock& clock, const model::Command& command,
                                const model::Origin& origin) {
  auto executed =
      Await<Executed>([&](ExecuteDone done) { store.ExecuteOwn(command, origin, std::move(done)); },
                      clock.Now() + kTimeout, model::Name(command));
  if (executed && !executed->outcome.ok()) {
    return Fail(ErrorCode::kRejected, executed->outcome.error);
  }
  // A leader refuses entries while it hands over, or while its disk stalls. The operation belongs
  // to the next leader, which its caller must be able to tell from an unreachable node.
  if (!executed && executed.error().code == ErrorCode::kUnavailable &&
      store.consensus() != nullptr) {
    executed.error().code = ErrorCode::kNotLeader;
  }
  return executed;
}

Status AwaitBarrier(Store& store, const Clock& clock) {
  return Await<void>([&](consensus::StatusDone done) { store.ReadBarrier(std::move(done)); },
                     clock.Now() + kTimeout, "read barrier");
}

}  // namespace almanac::store
