// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/meta_caller.h"

#include <utility>

#include "credentials/token.h"
#include "http/gzip.h"
#include "http/url.h"

namespace almanac::testing {
namespace {

constexpr int kRedirectsMax = 10;
/// Real ones wait for ever.
constexpr std::chrono::hours kCallPatience{24 * 30};
/// The limit of Go's default transport.
constexpr std::chrono::seconds kConnectTimeout{30};
constexpr std::size_t kAnswerBytesMax = std::size_t{1} << 30;

Result<http::ClientResponse> Unpack(http::ClientResponse response) {
  if (response.headers.Get("Content-Encoding") == std::string_view("gzip")) {
    auto plain = http::Gunzip(response.body, kAnswerBytesMax);
    if (!plain) return std::unexpected(std::move(plain.error()));
    response.body = std::move(*plain);
  }
  return response;
}

}  // namespace

void MetaCaller::Send(MetaRequest request, DataNodeEffects::Answered done) {
  SendHop(std::move(request), "", kRedirectsMax, std::move(done));
}

void MetaCaller::SendHop(MetaRequest request, const std::string& referer, int hops_left,
                         DataNodeEffects::Answered done) {
  http::ClientRequest hop;
  hop.method = request.method;
  hop.url = settings_.meta_scheme + "://" + request.server + request.target;
  hop.body = request.body;
  hop.deadline = effects_.clock().Now() + kCallPatience;
  hop.connect_timeout = kConnectTimeout;
  hop.max_response_bytes = kAnswerBytesMax;
  hop.headers.Set("User-Agent", request.user_agent);
  hop.headers.Set("Accept-Encoding", "gzip");
  if (!request.content_type.empty()) hop.headers.Set("Content-Type", request.content_type);
  if (!referer.empty()) hop.headers.Set("Referer", referer);
  if (!settings_.internal_secret.empty()) {
    hop.headers.Set("Authorization", credentials::InternalAuthorization(
                                         settings_.internal_secret, effects_.clock().WallNow()));
  }
  const std::string url = hop.url;
  effects_.Call(std::move(hop), [this, request = std::move(request), url, hops_left,
                                 done = std::move(done)](Result<http::ClientResponse> answer) {
    if (!answer) return done(std::move(answer));
    const auto location = answer->headers.Get("Location");
    if (answer->status != 307 || !location) return done(Unpack(std::move(*answer)));
    if (hops_left == 0) {
      return done(Fail(ErrorCode::kUnavailable, "stopped after 10 redirects"));
    }
    const auto to = http::ParseRedirect(*location, settings_.meta_scheme);
    if (!to) return done(std::unexpected(to.error()));
    MetaRequest next = request;
    next.server = to->address;
    next.target = to->target;
    SendHop(std::move(next), url, hops_left - 1, done);
  });
}

}  // namespace almanac::testing
