// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/relay.h"

#include <array>
#include <chrono>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "http/error_kind.h"
#include "http/relay.h"
#include "server/failover/data_node_requests.h"

namespace almanac::server {
namespace {

/// By then the followers of a vanished leader have usually elected another.
constexpr std::chrono::seconds kRelayConnectTimeout{2};
/// A server that runs responds to a ping from its event loop, whatever else it waits for.
constexpr std::chrono::seconds kRelayPingTimeout{3};
/// Longer than a join, and than the longest `wait` of a poll.
constexpr std::chrono::minutes kRelayTimeout{2};
/// For the routes that respond when a shard job has ended. The leader waits for up to 24 hours.
constexpr std::chrono::hours kRelayMoveTimeout{25};
/// Four times the metadata that a restore can carry.
constexpr std::size_t kRelayResponseBytesMax = 4 * limits::kExecuteBodyBytesMax;

/// Returns the fields that do not describe one connection.
http::Headers EndToEndHeaders(const http::Headers& headers) {
  static constexpr auto kHopFields = std::to_array<std::string_view>(
      {"Connection", "Content-Length", "Date", "Expect", "Host", "Keep-Alive",
       "Proxy-Authorization", "TE", "Trailer", "Transfer-Encoding", "Upgrade", http::kRelayHeader});
  http::Headers kept = headers;
  for (const std::string_view name : kHopFields) kept.Remove(name);
  return kept;
}

Duration RelayTimeoutOf(std::string_view path) {
  const bool awaits_job =
      path == "/copy-shard" || path == "/remove-shard" || path == "/remove-data";
  return awaits_job ? Duration(kRelayMoveTimeout) : Duration(kRelayTimeout);
}

/// Whether the server did nothing because it does not lead `group`. Such a response describes a
/// server that the caller did not choose, so it is not passed on.
bool IsFromFormerLeader(const http::ClientResponse& response, std::string_view group) {
  const http::ErrorKind kind = http::ErrorKindOf(response.headers, "");
  if (response.status == 307 || kind == http::ErrorKind::kStarting) return true;
  const bool is_refused =
      response.status == 400 || response.status == 401 || kind == http::ErrorKind::kNotDone;
  return is_refused && response.headers.Get("Almanac-Group") != group;
}

Error RelayErrorOf(const Error& error, bool is_change) {
  // A stopped client and an oversized response do not say whether the request was sent.
  const bool is_unsent = error.code == ErrorCode::kUnavailable ||
                         error.code == ErrorCode::kTimeout || error.code == ErrorCode::kInvalid;
  const std::string cause = "the relay to the leader failed: " + error.message;
  if (is_change && !is_unsent) return {ErrorCode::kUnknownOutcome, cause};
  return {ErrorCode::kUnavailable, "no leader: " + cause};
}

}  // namespace

bool WantsRelay(const http::Request& request) {
  // The leader identifies a data node by the address of its connection.
  return request.headers.Get(http::kRelayHeader) == "1" &&
         !request.headers.Get(http::kRelayedForHeader) && !IsDataNode(request);
}

Relay::Relay(http::Sender& sender, const Clock& clock, std::string scheme)
    : sender_(sender),
      clock_(clock),
      scheme_(std::move(scheme)),
      running_(std::make_shared<std::atomic<std::size_t>>(0)) {}

void Relay::Send(const http::Request& request, const std::string& leader, const std::string& group,
                 std::stop_token stop, std::function<void(Result<http::Response>)> done) const {
  if (running_->fetch_add(1) >= kRelaysMax) {
    running_->fetch_sub(1);
    return done(Fail(ErrorCode::kExhausted,
                     "this server is relaying too many requests; retry, or ask " + leader));
  }
  const bool is_change = request.method != "GET" || request.path == "/lease";
  http::ClientRequest relayed;
  relayed.method = request.method;
  relayed.url = scheme_ + "://" + leader + request.path +
                (request.raw_query.empty() ? "" : "?" + request.raw_query);
  relayed.headers = EndToEndHeaders(request.headers);
  relayed.headers.Set(http::kRelayedForHeader, request.remote_address);
  relayed.headers.Set("Almanac-Group", group);
  relayed.body = request.body;
  relayed.deadline = clock_.Now() + RelayTimeoutOf(request.path);
  relayed.connect_timeout = kRelayConnectTimeout;
  relayed.max_response_bytes = kRelayResponseBytesMax;
  relayed.changes_something = is_change;
  relayed.stop = std::move(stop);
  sender_.Send(std::move(relayed), [running = running_, leader, group, is_change,
                                    done = std::move(done)](Result<http::ClientResponse> answer) {
    running->fetch_sub(1);
    if (!answer) return done(std::unexpected(RelayErrorOf(answer.error(), is_change)));
    if (IsFromFormerLeader(*answer, group)) {
      return done(Fail(ErrorCode::kUnavailable, "no leader: " + leader + " no longer leads"));
    }
    http::Response response{answer->status, EndToEndHeaders(answer->headers),
                            http::Body(std::move(answer->body))};
    response.headers.Set(http::kRelayedToHeader, leader);
    done(std::move(response));
  });
}

void Relay::Ping(const std::string& server, std::function<void(bool is_silent)> done) const {
  http::ClientRequest ping;
  ping.url = scheme_ + "://" + server + "/ping";
  ping.headers.Set("Almanac-Ping", "alive");
  ping.deadline = clock_.Now() + kRelayPingTimeout;
  // A server that is stopping refuses new connections, but still responds on those that it has.
  sender_.Send(std::move(ping), [done = std::move(done)](const Result<http::ClientResponse>& pong) {
    done(!pong && pong.error().code == ErrorCode::kTimeout);
  });
}

}  // namespace almanac::server
