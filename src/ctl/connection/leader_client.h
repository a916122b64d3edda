// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Sends requests to the leader, and retries them during an election. Any member redirects to the
// leader, so a request that fails because there is no leader is repeated at the next member.
//
// Layer: ctl.
#pragma once

#include <chrono>
#include <functional>
#include <utility>

#include "ctl/connection/server_ring.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

inline constexpr std::chrono::milliseconds kLeaderRetryPause{250};

struct RetryRule {
  /// How long to retry after the first failure. The flag -timeout overrides it.
  Duration patience{};
  /// Whether a later attempt may succeed after this failure.
  bool (*is_transient)(const Refusal& refusal) = nullptr;
  /// A further condition for a retry if the server given by -bind names no other member, which
  /// usually means that -bind is wrong or that the server is down. If null, there is no retry then.
  std::function<bool(const Refusal& refusal)> is_transient_if_alone = nullptr;
  /// Whether the last failure is returned when `patience` runs out. If false, the first failure is
  /// returned, unless a later one leaves the outcome unknown.
  bool reports_last_failure = false;
};

/// Every request must be safe to repeat. The client fills in the request's address.
/// Thread-compatible.
class LeaderClient {
 public:
  LeaderClient(Invocation& invocation, RetryRule rule)
      : invocation_(invocation), rule_(std::move(rule)), servers_(invocation.flags().bind) {}

  /// Sends the request, and retries it according to the RetryRule.
  [[nodiscard]] Answer Ask(const Question& question);
  /// Sends the request once. After a transient failure, the next request goes to another server.
  [[nodiscard]] Answer Attempt(Question question);

  /// When the last attempt began.
  [[nodiscard]] Instant sent_at() const { return sent_at_; }

 private:
  [[nodiscard]] bool IsFinal(const Answer& answer) const;

  Invocation& invocation_;
  const RetryRule rule_;
  ServerRing servers_;
  Instant sent_at_;
};

}  // namespace almanac::ctl
