// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/clock_reader.h"

#include <chrono>
#include <memory>
#include <mutex>
#include <utility>

#include "base/numbers.h"
#include "base/os/waiting.h"
#include "http/date.h"
#include "http/url.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kClockReadTimeout{2};

struct ClockRound {
  std::mutex mutex;
  Condition answered;
  std::size_t responses = 0;
  std::vector<std::optional<ClockReading>> readings;
};

std::optional<ClockReading> ReadingOf(const Clock& clock,
                                      const Result<http::ClientResponse>& response) {
  const WallTime now = clock.WallNow();
  const auto offset = response ? http::DateOffset(response->headers, now) : std::nullopt;
  if (!offset) return std::nullopt;
  return ClockReading{response->peer_ip, WallTime{ClampedSum(now.unix_nanos, offset->count())},
                      clock.Now(), response->status};
}

}  // namespace

std::vector<std::optional<ClockReading>> ReadClocks(const Clock& clock,
                                                    const std::vector<ClockRequest>& requests) {
  const auto round = std::make_shared<ClockRound>();
  round->readings.resize(requests.size());
  const Deadline deadline = clock.Now() + kClockReadTimeout;
  std::size_t sent = 0;
  for (std::size_t i = 0; i < requests.size(); ++i) {
    const ClockRequest& each = requests[i];
    if (!http::ParseHostPort(each.address)) continue;
    http::ClientRequest request;
    request.url = each.source->scheme + "://" + each.address + each.path;
    request.deadline = deadline;
    request.accept_any_certificate = each.accepts_any_certificate;
    request.describes_peer = true;
    ++sent;
    each.source->client.Send(std::move(request),
                             [round, i, &clock](const Result<http::ClientResponse>& response) {
                               const std::lock_guard lock(round->mutex);
                               round->readings[i] = ReadingOf(clock, response);
                               ++round->responses;
                               round->answered.NotifyAll();
                             });
  }
  std::unique_lock lock(round->mutex);
  static_cast<void>(round->answered.WaitUntil(lock, http::OutcomeBy(deadline),
                                              [&] { return round->responses == sent; }));
  return round->readings;
}

}  // namespace almanac::server
