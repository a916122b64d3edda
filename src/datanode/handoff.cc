// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/handoff.h"

#include <chrono>
#include <memory>
#include <mutex>
#include <optional>

#include "base/limits.h"
#include "base/os/waiting.h"
#include "base/text/base64.h"
#include "datanode/diagnosis.h"
#include "datanode/node_statistics.h"

namespace almanac::datanode {
namespace {

constexpr std::chrono::seconds kDebugVarsPatience{10};
/// The status with which a TLS port answers plain HTTP.
constexpr int kPlainHttpRefused = 400;

/// As http::Fetch(), but returns kClosed as soon as `stop` is triggered.
Result<http::ClientResponse> FetchUnlessStopped(http::Sender& sender, http::ClientRequest request,
                                                const std::stop_token& stop) {
  struct Slot {
    std::mutex mutex;
    Condition filled;
    std::optional<Result<http::ClientResponse>> outcome;
  };
  const auto slot = std::make_shared<Slot>();
  const auto fill = [slot](Result<http::ClientResponse> outcome) {
    const std::lock_guard lock(slot->mutex);
    if (!slot->outcome) slot->outcome = std::move(outcome);
    slot->filled.NotifyAll();
  };
  const Deadline until = http::OutcomeBy(request.deadline);
  const std::stop_callback on_stop(stop, [&fill] { fill(Fail(ErrorCode::kClosed, "stopped")); });
  sender.Send(std::move(request), fill);
  std::unique_lock lock(slot->mutex);
  std::optional<Result<http::ClientResponse>>& outcome = slot->outcome;
  (void)slot->filled.WaitUntil(lock, until, [&outcome] { return outcome.has_value(); });
  if (!outcome) return Fail(ErrorCode::kTimeout, "timed out");
  return std::move(*outcome);
}

tl::unexpected<HandoffQueues> UnknownQueues(HandoffQueues::State state, const std::string& address,
                                            const std::string& why) {
  return tl::unexpected(
      HandoffQueues{state, {}, "cannot read /debug/vars of " + address + ": " + why});
}

tl::expected<std::string, HandoffQueues> BodyOf(const http::ClientResponse& response,
                                                const std::string& address) {
  using enum HandoffQueues::State;
  if (response.status == 401 || response.status == 403) {
    return UnknownQueues(kHidden, address,
                         "the node requires an admin; set [shards] debug-user and debug-password");
  }
  if (response.status != 200) {
    return UnknownQueues(response.status >= 500 ? kUnreachable : kHidden, address,
                         "HTTP " + std::to_string(response.status));
  }
  return response.body;
}

HandoffQueues UnparsedQueues(const std::string& address, const Error& error) {
  return UnknownQueues(HandoffQueues::State::kHidden, address, error.message).value();
}

}  // namespace

HandoffQueues HandoffProbe::ListQueues(const std::string& http_address,
                                       const std::stop_token& stop) const {
  const auto body = ReadDebugVars(http_address, stop);
  if (!body) return body.error();
  auto queues = ParseHandoffQueues(*body);
  if (!queues) return UnparsedQueues(http_address, queues.error());
  return {HandoffQueues::State::kListed, std::move(*queues), ""};
}

NodeStatistics HandoffProbe::ReadStatistics(const std::string& http_address,
                                            const std::stop_token& stop) const {
  const auto body = ReadDebugVars(http_address, stop);
  if (!body) return {body.error()};
  auto statistics = ParseNodeStatistics(*body);
  if (!statistics) return {UnparsedQueues(http_address, statistics.error())};
  return std::move(*statistics);
}

tl::expected<std::string, HandoffQueues> HandoffProbe::ReadDebugVars(
    const std::string& http_address, const std::stop_token& stop) const {
  using enum HandoffQueues::State;
  if (const Status valid = CheckDataNodeAddress(http_address); !valid) {
    return UnknownQueues(kHidden, http_address, valid.error().message);
  }
  const bool use_tls = access_.use_tls;
  const auto first = GetDebugVars(http_address, use_tls, stop);
  const bool may_be_wrong_scheme = use_tls ? !first && first.error().code == ErrorCode::kUnavailable
                                           : first && first->status == kPlainHttpRefused;
  if (!may_be_wrong_scheme) {
    if (first) return BodyOf(*first, http_address);
    const bool is_too_large = first.error().code == ErrorCode::kExhausted;
    return UnknownQueues(is_too_large ? kHidden : kUnreachable, http_address,
                         first.error().message);
  }
  const auto second = GetDebugVars(http_address, !use_tls, stop);
  if (second && second->status != kPlainHttpRefused) return BodyOf(*second, http_address);
  const auto& with_tls = use_tls ? first : second;
  const auto& without_tls = use_tls ? second : first;
  if (with_tls) return BodyOf(*with_tls, http_address);
  // A port that refuses plain HTTP is up, so its certificate is the problem.
  const bool is_untrusted = without_tls && with_tls.error().code == ErrorCode::kUnavailable;
  return UnknownQueues(is_untrusted ? kHidden : kUnreachable, http_address,
                       with_tls.error().message);
}

Result<http::ClientResponse> HandoffProbe::GetDebugVars(const std::string& address, bool use_tls,
                                                        const std::stop_token& stop) const {
  http::ClientRequest request;
  request.url = std::string(use_tls ? "https://" : "http://") +
                (address.starts_with(':') ? "localhost" : "") + address + "/debug/vars";
  request.deadline = clock_.Now() + kDebugVarsPatience;
  request.max_response_bytes = limits::kDataNodeAnswerBytesMax;
  auto response = FetchUnlessStopped(sender_, request, stop);
  const bool may_send_password = !access_.user.empty() && (use_tls || !access_.use_tls);
  if (!response || response->status != 401 || !may_send_password) return response;
  request.headers.Set(
      "Authorization",
      "Basic " + Base64Encode(access_.user + ":" + access_.password, Base64::kStandard));
  return FetchUnlessStopped(sender_, std::move(request), stop);
}

}  // namespace almanac::datanode
