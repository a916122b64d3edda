// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/handoff.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <mutex>
#include <optional>

#include "base/numbers.h"
#include "base/os/waiting.h"
#include "base/text/base64.h"
#include "datanode/diagnosis.h"
#include "datanode/node_statistics.h"
#include "datanode/page_decoder.h"
#include "datanode/queue_positions.h"
#include "http/url.h"

namespace almanac::datanode {
namespace {

/// The status with which a TLS port answers plain HTTP.
constexpr int kPlainHttpRefused = 400;
constexpr std::chrono::seconds kQueuePositionsPatience{3};
constexpr std::chrono::minutes kStatementPatience{30};

std::string UrlOnNode(const std::string& address, bool use_tls, std::string_view target) {
  return std::string(use_tls ? "https://" : "http://") +
         (address.starts_with(':') ? "localhost" : "") + address + std::string(target);
}

/// Whether the node has run for long enough to have tried each queue that holds points.
bool HasHadTimeToDeliver(const NodeStatistics& statistics) {
  return statistics.clock && statistics.started &&
         statistics.clock->unix_nanos >=
             ClampedSum(StartOf(statistics), Duration(kNextAttemptWithin).count());
}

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

NodeStatistics Unread(HandoffQueues::State state, const std::string& address,
                      const std::string& why) {
  return {{state, {}, "cannot read /debug/vars of " + address + ": " + why}};
}

/// A cluster that uses TLS never sends the password without it.
bool MaySendPassword(const HandoffAccess& access, bool use_tls) {
  return !access.user.empty() && (use_tls || !access.use_tls);
}

/// Explains a 401 or 403 to a request with that scheme.
std::string_view WhyUnauthorized(const HandoffAccess& access, bool use_tls) {
  if (access.user.empty()) {
    return "the node requires an admin; set [shards] debug-user and debug-password";
  }
  if (MaySendPassword(access, use_tls)) {
    return "the node rejects the user or the password, or the user is no admin; correct them or, "
           "for "
           "another admin, set [shards] debug-user and debug-password";
  }
  return "the node requires an admin, and its TCP port uses TLS, so the password is sent only "
         "over HTTPS; set [http] https-enabled on the node";
}

}  // namespace

/// The outcome of one request. The request can outlive its caller, so it shares the parser.
struct HandoffProbe::Page {
  Result<http::ClientResponse> response;
  std::shared_ptr<StatisticsParser> parser;
  std::string_view why_unauthorized;

  [[nodiscard]] bool HasStatus(int status) const { return response && response->status == status; }
  [[nodiscard]] bool is_unreachable() const {
    return !response && response.error().code == ErrorCode::kUnavailable && !parser->is_too_large();
  }

  [[nodiscard]] NodeStatistics Statistics(const std::string& address) const {
    NodeStatistics statistics = Parse(address);
    if (response) statistics.certificate_expiry = response->certificate_expiry;
    return statistics;
  }

  [[nodiscard]] NodeStatistics Parse(const std::string& address) const {
    using enum HandoffQueues::State;
    if (!response && !parser->is_too_large()) {
      return Unread(kUnreachable, address, response.error().message);
    }
    if (HasStatus(401) || HasStatus(403)) {
      return Unread(kHidden, address, std::string(why_unauthorized));
    }
    if (response && response->status != 200) {
      return Unread(response->status >= 500 ? kUnreachable : kHidden, address,
                    "HTTP " + std::to_string(response->status));
    }
    Result<NodeStatistics> parsed = parser->Finish();
    if (parsed) return std::move(*parsed);
    NodeStatistics unparsed = Unread(kHidden, address, parsed.error().message);
    unparsed.handoff.is_too_large = parser->is_too_large();
    return unparsed;
  }
};

NodeStatistics HandoffProbe::ReadStatistics(const std::string& http_address,
                                            const std::stop_token& stop, Duration patience) const {
  using enum HandoffQueues::State;
  if (const Status valid = CheckDataNodeAddress(http_address); !valid) {
    return Unread(kHidden, http_address, valid.error().message);
  }
  const bool use_tls = access_.use_tls;
  const Page first = GetDebugVars(http_address, use_tls, patience, stop);
  // With max-connection-limit, a TLS port closes a plain request's connection without a response.
  const bool may_be_wrong_scheme =
      first.is_unreachable() || (!use_tls && first.HasStatus(kPlainHttpRefused));
  if (!may_be_wrong_scheme) {
    return WithoutEmptyQueues(first.Statistics(http_address), http_address, use_tls, stop);
  }

  const Page second = GetDebugVars(http_address, !use_tls, patience, stop);
  if ((second.response && !second.HasStatus(kPlainHttpRefused)) || second.parser->is_too_large()) {
    return WithoutEmptyQueues(second.Statistics(http_address), http_address, !use_tls, stop);
  }
  const Page& with_tls = use_tls ? first : second;
  const Page& without_tls = use_tls ? second : first;
  // A port that refuses plain HTTP is up, so its certificate is the problem.
  if (without_tls.response && with_tls.is_unreachable()) {
    return Unread(kHidden, http_address, with_tls.response.error().message);
  }
  return (without_tls.response ? with_tls : first).Statistics(http_address);
}

HandoffProbe::Page HandoffProbe::GetDebugVars(const std::string& address, bool use_tls,
                                              Duration patience,
                                              const std::stop_token& stop) const {
  const auto parser = std::make_shared<StatisticsParser>();
  http::ClientRequest request;
  request.url = UrlOnNode(address, use_tls, "/debug/vars");
  request.deadline = clock_.Now() + patience;
  request.describes_peer = true;
  request.headers.Set("Accept-Encoding", "gzip");
  const auto decoder =
      std::make_shared<PageDecoder>([parser](std::string_view text) { return parser->Add(text); });
  request.on_body = [decoder](std::string_view piece) { return decoder->Add(piece); };
  Result<http::ClientResponse> response = Get(std::move(request), use_tls, stop);
  if (response && decoder->is_incomplete()) {
    response = Fail(ErrorCode::kCorrupt, "the compressed response is truncated");
  }
  return {std::move(response), parser, WhyUnauthorized(access_, use_tls)};
}

Result<RowTimes> HandoffProbe::RunStatement(const std::string& http_address,
                                            const std::string& database,
                                            const std::string& statement,
                                            const std::stop_token& stop) const {
  if (const Status valid = CheckDataNodeAddress(http_address); !valid) {
    return std::unexpected(valid.error());
  }
  Result<http::ClientResponse> response;
  for (const bool use_tls : {access_.use_tls, !access_.use_tls}) {
    http::ClientRequest request;
    request.method = "POST";
    request.url = UrlOnNode(http_address, use_tls, "/query");
    request.headers.Set("Content-Type", "application/x-www-form-urlencoded");
    request.body = "epoch=ns&db=" + http::Escape(database) + "&q=" + http::Escape(statement);
    request.deadline = clock_.Now() + kStatementPatience;
    response = Get(std::move(request), use_tls, stop);
    if (!response && response.error().code != ErrorCode::kUnavailable) break;
    if (!response || (response->status == kPlainHttpRefused && !response->body.starts_with('{')))
      continue;
    if (response->status == 401 || response->status == 403) {
      return Fail(ErrorCode::kDenied, std::string(WhyUnauthorized(access_, use_tls)));
    }
    break;
  }
  return response.and_then([](const auto& got) { return ParseRowTimes(got.status, got.body); });
}

Result<http::ClientResponse> HandoffProbe::Get(http::ClientRequest request, bool use_tls,
                                               const std::stop_token& stop) const {
  // An idle connection would count against the node's max-connection-limit.
  request.needs_own_connection = true;
  std::unique_lock lock(mutex_);
  const bool is_guarded = guarded_urls_.erase(request.url) > 0;
  lock.unlock();
  if (!is_guarded) {
    auto response = FetchUnlessStopped(sender_, request, stop);
    if (!response || response->status != 401 || !MaySendPassword(access_, use_tls)) return response;
  }
  request.headers.Set(
      "Authorization",
      "Basic " + Base64Encode(access_.user + ":" + access_.password, Base64::kStandard));
  auto response = FetchUnlessStopped(sender_, request, stop);
  lock.lock();
  if (response && response->status == 200) guarded_urls_.insert(request.url);
  return response;
}

NodeStatistics HandoffProbe::WithoutEmptyQueues(NodeStatistics statistics,
                                                const std::string& address, bool use_tls,
                                                const std::stop_token& stop) const {
  if (!statistics.is_listed()) return statistics;
  QueueList& queues = statistics.handoff.queues;
  EmptyQueues known{StartOf(statistics)};
  std::unique_lock lock(mutex_);
  if (auto last = empty_.extract(address); last && last.mapped().started == known.started) {
    known = std::move(last.mapped());
  }
  lock.unlock();
  const auto is_empty = [&](const auto& queue) {
    const auto size = known.sizes.find(queue.first);
    return queue.second.is_unused() && size != known.sizes.end() &&
           size->second == queue.second.disk_bytes;
  };
  const auto is_unclear = [&](const auto& queue) {
    return queue.second.is_unused() && !is_empty(queue);
  };
  if (std::ranges::any_of(queues, is_unclear)) {
    http::ClientRequest request;
    request.url = UrlOnNode(address, use_tls, kQueuePositionsTarget);
    request.deadline = clock_.Now() + kQueuePositionsPatience;
    const auto response = Get(std::move(request), use_tls, stop);
    const int status = response ? response->status : 0;
    if (status == 200) known.sizes = ParseSizesOfEmptyQueues(response->body);
    if ((status == 401 || status == 403) && HasHadTimeToDeliver(statistics)) {
      for (auto& [key, queue] : queues) queue.is_position_hidden = queue.is_unused();
    }
  }
  for (const auto& queue : queues) {
    if (is_empty(queue)) statistics.empty_queues[queue.first] = queue.second.disk_bytes;
  }
  const bool omits_any = std::erase_if(queues, is_empty) > 0;
  lock.lock();
  if (omits_any && known.started != 0) empty_[address] = std::move(known);
  return statistics;
}

}  // namespace almanac::datanode
