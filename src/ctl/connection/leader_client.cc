// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/leader_client.h"

#include "base/os/await.h"
#include "ctl/wait.h"

namespace almanac::ctl {

Answer LeaderClient::Attempt(Question question) {
  if (servers_.size() == 0) servers_.SetMembers(FindWitnesses(invocation_, servers_.current()));
  question.address = servers_.current();
  sent_at_ = invocation_.environment().clock.Now();
  Answer answer = invocation_.Ask(question);
  if (!answer && rule_.is_transient(answer.error())) servers_.Advance();
  return answer;
}

bool LeaderClient::IsFinal(const Answer& answer) const {
  if (answer || !rule_.is_transient(answer.error())) return true;
  return servers_.size() == 1 &&
         !(rule_.is_transient_if_alone && rule_.is_transient_if_alone(answer.error()));
}

Answer LeaderClient::Ask(const Question& question) {
  Answer result = Attempt(question);
  if (IsFinal(result)) return result;
  const Clock& clock = invocation_.environment().clock;
  const Duration timeout = invocation_.flags().timeout;
  const Duration patience = timeout > Duration::zero() ? timeout : rule_.patience;
  static_cast<void>(PollUntil(clock, clock.Now() + patience, kLeaderRetryPause, [&] {
    Answer answer = Attempt(question);
    const bool is_final = IsFinal(answer);
    if (is_final || rule_.reports_last_failure || answer.error().is_outcome_unknown()) {
      result = std::move(answer);
    }
    return is_final;
  }));
  return result;
}

}  // namespace almanac::ctl
