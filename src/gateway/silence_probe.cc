// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/silence_probe.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include <poll.h>

namespace almanac::gateway {
namespace {

/// With 10 % loss in each direction, so many in a row are lost less than once in ten million times.
constexpr std::size_t kAttemptsForSilence = 10;
/// A process can be down for days on a running host, and a starting node logs each connection.
constexpr std::size_t kStepsAfterAnswer = 15;

/// Closes the socket if the attempt has ended.
bool TakeProbeAnswer(UniqueFd& attempt) {
  pollfd asked{attempt.get(), POLLOUT, 0};
  if (!attempt.valid() || ::poll(&asked, 1, 0) == 0) return false;
  int error = 0;
  socklen_t length = sizeof error;
  ::getsockopt(attempt.get(), SOL_SOCKET, SO_ERROR, &error, &length);
  attempt.Close();
  // These come from a router or from this host's own kernel, as when ARP gets no reply.
  return error != EHOSTUNREACH && error != ENETUNREACH && error != EHOSTDOWN && error != ETIMEDOUT;
}

}  // namespace

bool SilenceProbe::Step() {
  if (std::ranges::any_of(attempts_, TakeProbeAnswer)) Rest();
  if (resting_steps_ > 0) {
    --resting_steps_;
    return false;
  }
  Result<UniqueFd> attempt = StartConnectTcp(address_);
  if (!attempt) {
    Rest();  // Nothing was sent, so this host is no witness.
    return false;
  }
  is_silent_ = attempts_.size() == kAttemptsForSilence;
  if (is_silent_) attempts_.pop_front();
  attempts_.push_back(std::move(*attempt));
  return true;
}

void SilenceProbe::Rest() {
  attempts_.clear();
  is_silent_ = false;
  resting_steps_ = kStepsAfterAnswer;
}

}  // namespace almanac::gateway
