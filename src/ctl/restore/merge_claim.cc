// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/merge_claim.h"

#include <utility>

#include "base/go/go_duration.h"
#include "base/random.h"

namespace almanac::ctl {
namespace {

/// How long a claim lasts without renewal. It is longer than an election. A killed `restore -merge`
/// delays other commands for this long.
constexpr std::chrono::seconds kMergeClaimLifetime{15};
constexpr std::chrono::seconds kClaimRenewalInterval{2};
constexpr std::chrono::seconds kClaimRequestTimeout{4};

}  // namespace

MergeClaim::MergeClaim(Invocation& invocation, std::string database)
    : invocation_(invocation),
      renewer_invocation_(invocation.Fork()),
      database_(std::move(database)),
      runner_(SystemRandom().Next() >> 32U) {}

MergeClaim::~MergeClaim() {
  if (!renewer_) return;
  {
    const std::lock_guard lock(mutex_);
    has_ended_ = true;
  }
  ended_.NotifyAll();
  renewer_.reset();
  // A failure is ignored, because the claim expires.
  static_cast<void>(renewer_invocation_.Ask(Request(Duration::zero())));
}

void MergeClaim::Take() {
  Question first = Request(kMergeClaimLifetime);
  first.is_poll = false;
  const Answer answer = invocation_.Ask(first);
  if (!answer) {
    invocation_.Warn("other commands may disturb the merge: " + answer.error().message);
  }
  renewer_.emplace("merge-claim", [this] { RenewUntilEnded(); });
}

Question MergeClaim::Request(Duration hold) const {
  return {.method = "POST",
          .address = kCluster,
          .path = "/merges/claim",
          .form = {{"database", database_},
                   {"runner", std::to_string(runner_)},
                   {"hold", FormatGoDuration(hold)}},
          .expected = 204,
          .patience = kClaimRequestTimeout,
          .is_probe = true,
          .is_repeatable = true,
          .outage_patience = kMergeClaimLifetime,
          .is_poll = true};
}

void MergeClaim::RenewUntilEnded() {
  const Clock& clock = renewer_invocation_.environment().clock;
  std::unique_lock lock(mutex_);
  while (
      !ended_.WaitUntil(lock, clock.Now() + kClaimRenewalInterval, [this] { return has_ended_; })) {
    lock.unlock();
    // After a failure, the next attempt goes to another server.
    static_cast<void>(renewer_invocation_.Ask(Request(kMergeClaimLifetime)));
    lock.lock();
  }
}

}  // namespace almanac::ctl
