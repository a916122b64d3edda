// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Requests for the leader that continue through an election. Any member redirects to the leader, so
// a request that fails for lack of one is repeated at the next member.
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
  /// From the first failure on. -timeout replaces it.
  Duration patience{};
  /// Whether a later attempt may succeed after this failure.
  bool (*may_pass)(const Refusal& refusal) = nullptr;
  /// The same if the server of -bind names no other member, which usually means that -bind is wrong
  /// or that its server is down. Null: never.
  std::function<bool(const Refusal& refusal)> may_pass_alone = nullptr;
  /// Which failure is returned when the patience ends. False: the first, unless a later one leaves
  /// the outcome unknown.
  bool reports_last_failure = false;
};

/// Every request must be repeatable. The client sets its address. Thread-compatible.
class LeaderClient {
 public:
  LeaderClient(Invocation& invocation, RetryRule rule)
      : invocation_(invocation), rule_(std::move(rule)), servers_(invocation.flags().bind) {}

  /// Repeats the request as the rule says.
  [[nodiscard]] Answer Ask(const Question& question);
  /// Sends it once. After a failure that may pass, the next request goes to another server.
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
