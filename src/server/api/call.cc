// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/call.h"

#include <chrono>
#include <stop_token>
#include <utility>

#include "base/planted.h"
#include "base/text/valid_utf8.h"
#include "http/error_body.h"
#include "http/error_kind.h"
#include "http/gzip.h"
#include "server/api/request_id.h"
#include "server/auth/request_origin.h"
#include "server/failover/data_node_requests.h"

namespace almanac::server {
namespace {

/// As long as a caller likes in the headers, where it is recorded to come back whole.
constexpr std::size_t kLoggedIdBytesMax = 128;
/// Of an answer.
constexpr std::size_t kUsualFields = 8;

bool AcceptsGzip(const http::Request& request) {
  const auto accepted = request.headers.Get("Accept-Encoding");
  return accepted && accepted->find("gzip") != std::string_view::npos;
}

std::string ChooseRequestId(const http::Request& request, const Clock& clock, Random& random) {
  for (const char* name : {"X-Request-Id", "Request-Id"}) {
    if (const auto given = request.headers.Get(name); given && !given->empty())
      return std::string(*given);
  }
  return NewRequestId(clock, random);
}

constexpr std::chrono::seconds kRelayCheckInterval{1};

/// Stops the relay of `call` to `server` once another member leads and `server` is silent. A former
/// leader that still responds finishes its requests, so a handover ends no relay. The check repeats
/// until the relay has ended, which releases the call.
void WatchRelay(const CallPtr& call, const std::string& server, const std::stop_source& relay) {
  call->exchange().loop().PostAfter(
      kRelayCheckInterval, [weak = std::weak_ptr(call), server, relay] {
        const CallPtr waiting = weak.lock();
        if (waiting == nullptr) return;
        const std::string leader = waiting->context().member.LeaderAddress().http;
        if (leader.empty() || leader == server) return WatchRelay(waiting, server, relay);
        waiting->context().relay.Ping(server, [weak, server, stop = relay](bool is_silent) mutable {
          if (is_silent) {
            stop.request_stop();
          } else if (const CallPtr still = weak.lock()) {
            WatchRelay(still, server, stop);
          }
        });
      });
}

}  // namespace

int StatusOf(ErrorCode code) {
  switch (code) {
    case ErrorCode::kInvalid:
      return 400;
    case ErrorCode::kUnauthenticated:
      return 401;
    case ErrorCode::kDenied:
      return 403;
    case ErrorCode::kExists:
      return 409;
    case ErrorCode::kNotLeader:
    case ErrorCode::kUnavailable:
    case ErrorCode::kExhausted:
    case ErrorCode::kClosed:
    case ErrorCode::kUnknownOutcome:
      return 503;
    // The reference answers 500 with the text to whatever a sequence of steps ran into.
    case ErrorCode::kNotFound:
    case ErrorCode::kPrecondition:
    case ErrorCode::kRejected:
    case ErrorCode::kCorrupt:
    case ErrorCode::kTimeout:
    case ErrorCode::kInternal:
      return 500;
  }
  return 500;
}

Call::Call(const ApiContext& context, std::shared_ptr<http::Exchange> exchange, MetaIndex metaindex)
    : context_(context),
      exchange_(std::move(exchange)),
      metaindex_(metaindex),
      began_(context.clock.Now()),
      request_id_(ChooseRequestId(exchange_->request(), context.clock, context.random)) {}

void Call::Admit(Principal principal, log::Level level) {
  principal_ = std::move(principal);
  log_level_ = level;
}

model::Origin Call::origin() const {
  model::Origin origin = OriginOf(principal_, request());
  if (!principal_.is_internal() || !IsDataNode(request())) return origin;
  // A request does not say which node sent it, so nodes that share an address are all named.
  origin = {model::OriginKind::kDataNode, "", request().remote_address};
  const auto view = context_.store.view();
  const model::NodeList& nodes = *view->cluster->public_state().data_nodes;
  for (const std::string& node : context_.reads.departed.DataNodesAt(origin.address, nodes)) {
    origin.name += (origin.name.empty() ? "" : " or ") + node;
  }
  return origin;
}

void Call::Send(http::Response response, http::BodySource rest) {
  AdaptToDataNode(request(), response);
  if (log::Enabled(log_level_)) {
    const auto took =
        std::chrono::duration_cast<std::chrono::microseconds>(context_.clock.Now() - began_);
    log::Write(log_level_, "Request",
               {{"request", std::string_view(request_id_).substr(0, kLoggedIdBytesMax)},
                {"method", request().method},
                {"path", request().path},
                {"status", response.status},
                {"took_us", std::int64_t{took.count()}},
                {"from", request().remote_address},
                {"by", principal_.user}});
  }
  if (rest) return exchange_->RespondStreamed(std::move(response), std::move(rest));
  exchange_->Respond(std::move(response));
}

bool Call::WantsGzip() const { return AcceptsGzip(request()); }

const http::Form& Call::form() {
  if (form_ == nullptr) form_ = std::make_unique<http::Form>(http::ParseForm(request()));
  return *form_;
}

bool Call::IsOfGroup(std::string_view group) const {
  const auto ours = context_.member.group();
  return ours && group == model::GroupIdText(*ours);
}

void Call::SetHeader(std::string_view name, std::string value) {
  extra_headers_.emplace_back(std::string(name), std::move(value));
}

http::Response Call::Start(int status, std::string_view content_type) const {
  http::Response response;
  response.status = status;
  response.headers.Reserve(kUsualFields);
  if (!content_type.empty()) response.headers.Set("Content-Type", content_type);
  response.headers.Set("X-Influxdb-Version", context_.version);
  response.headers.Set("Influxdb-Metaindex", std::to_string(metaindex_.value()));
  response.headers.Set("X-Request-Id", request_id_);
  response.headers.Set("Request-Id", request_id_);
  if (const auto group = context_.member.group()) {
    response.headers.Set("Almanac-Group", model::GroupIdText(*group));
    if (principal_.kind != PrincipalKind::kStranger) {
      // The group's own list: whoever may order commands can change the metadata's, and clients
      // send their credentials to whom they find here.
      if (const auto members = context_.member.roster().VoterList(); !members->empty()) {
        response.headers.Set("Almanac-Members", *members);
      }
    }
  }
  for (const auto& [name, value] : extra_headers_) response.headers.Set(name, value);
  return response;
}

void Call::Reply(int status, std::string_view content_type, std::string body) {
  // Names may hold any bytes, and JSON may not.
  if (content_type == "application/json") body = ValidUtf8(std::move(body));
  http::Response response = Start(status, content_type);
  if (status == 200 && WantsGzip()) {
    response.headers.Set("Content-Encoding", "gzip");
    body = http::Gzip(body);
  }
  response.body = http::Body(std::move(body));
  Send(std::move(response));
}

void Call::ReplyShared(int status, std::string_view content_type,
                       const std::function<Rope()>& plain, const std::function<Rope()>& packed) {
  http::Response response = Start(status, content_type);
  if (status == 200 && WantsGzip()) {
    response.headers.Set("Content-Encoding", "gzip");
    response.body = http::Body(packed());
  } else {
    response.body = http::Body(plain());
  }
  Send(std::move(response));
}

void Call::ReplyStreamed(std::string_view content_type, std::string first, http::BodySource rest) {
  http::Response response = Start(200, content_type);
  response.body = http::Body(std::move(first));
  Send(std::move(response), std::move(rest));
}

void Call::Fail(int status, std::string_view message) {
  http::Response error = http::ErrorResponse(status, message);
  http::Response response = Start(status, "");
  // A 503 promises that nothing was done, unless the header is set already.
  if (status == 503 && !response.headers.Get(http::kErrorKindHeader)) {
    const bool is_starting = !context_.member.has_started() && !context_.member.is_stopping();
    response.headers.Set(
        http::kErrorKindHeader,
        http::HeaderValue(is_starting ? http::ErrorKind::kStarting : http::ErrorKind::kNotDone));
  }
  for (const http::Header& header : error.headers) response.headers.Set(header.name, header.value);
  response.body = std::move(error.body);
  Send(std::move(response));
}

void Call::Fail(const Error& error) {
  if (error.code == ErrorCode::kNotLeader) {
    RedirectToLeader();
  } else if (error.code == ErrorCode::kUnknownOutcome && !PLANTED(UnknownCalledNotDone)) {
    SetHeader(http::kErrorKindHeader,
              std::string(http::HeaderValue(http::ErrorKind::kUnknownOutcome)));
    Fail(503, "outcome unknown: " + error.message);
  } else {
    Fail(StatusOf(error.code), error.message);
  }
}

void Call::RedirectToLeader(std::string_view target) {
  const MemberAddress leader = context_.member.LeaderAddress();
  // Between the loss of its leadership and the news of another leader a node would send callers to
  // itself.
  if (leader.http.empty() || leader.http == context_.member.options().http_address) {
    Fail(503, "no leader");
    return;
  }
  RedirectTo(leader.http, target);
}

void Call::RedirectTo(const std::string& leader, std::string_view target) {
  if (const auto group = context_.member.group(); group && WantsRelay(request())) {
    std::stop_source relay;
    exchange_->OnDisconnect([relay]() mutable { relay.request_stop(); });
    WatchRelay(shared_from_this(), leader, relay);
    context_.relay.Send(request(), leader, model::GroupIdText(*group), relay.get_token(),
                        [call = shared_from_this()](Result<http::Response> response) {
                          if (!response) return call->Fail(response.error());
                          call->Send(std::move(*response));
                        });
    return;
  }
  std::string location = context_.scheme + "://" + leader + std::string(target);
  http::Response response = Start(307, "");
  if (request().method == "GET") {
    response.headers.Set("Content-Type", "text/html; charset=utf-8");
    response.body =
        http::Body("<a href=\"" + http::HtmlEscape(location) + "\">Temporary Redirect</a>.\n\n");
  }
  response.headers.Set("Location", std::move(location));
  Send(std::move(response));
}

}  // namespace almanac::server
