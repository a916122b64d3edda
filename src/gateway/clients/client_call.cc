// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/client_call.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <utility>

#include "influxql/tokens.h"
#include "wire/delete_orders.h"

namespace almanac::gateway {
namespace {

/// For what the gateway must keep in memory: the head, and the body of a query.
constexpr std::chrono::seconds kRequestTimeout{60};
constexpr std::chrono::seconds kAuthorizationTimeout{60};
constexpr std::chrono::seconds kReadyPingTimeout{4};
constexpr std::chrono::seconds kOwnerPingTimeout{2};
/// For another node that has not begun to answer, and for one whose answer would be lost.
constexpr std::chrono::seconds kEarlyPingTimeout{2};
constexpr std::chrono::seconds kLatePingTimeout{15};
constexpr std::chrono::milliseconds kBetweenLooks{20};
/// For a query whose own node lacks points, while no other node takes it.
constexpr std::chrono::seconds kRoutingTimeout{10};
constexpr std::chrono::milliseconds kBetweenRoutings{250};
/// A query that fails later than this may have ended its node, and must not end the next one.
constexpr std::chrono::seconds kRepetitionWindow{1};
constexpr std::chrono::milliseconds kBetweenPassLooks{5};

Traffic::Scope ReadsOf(const QueryPlan& plan) {
  return {Traffic::Kind::kRead, {plan.databases.begin(), plan.databases.end()}};
}

}  // namespace

Async<CallEnding> ClientCall::Serve() {
  ++port_.counters.requests;
  Served served = co_await Answer();
  if (!served) {
    const bool keeps = wants_keep_alive_ && parser_.is_done() && port_.is_open;
    WriteOwnResponse(request_, served.error(), keeps, client_.sink());
    record_.status = served.error().status;
    record_.error = served.error().text;
    served = co_await Deliver(keeps ? CallEnding::kKeep : CallEnding::kClose);
  }
  env_.log.Add(request_, record_);
  co_return *served;
}

Async<CallEnding> ClientCall::Deliver(CallEnding ending) {
  const Instant deadline = strand_.now() + kRequestTimeout;
  for (client_.Flush(); !client_.is_flushed() && strand_.now() < deadline; client_.Flush()) {
    co_await strand_.Pause(deadline);
  }
  co_return client_.is_flushed() ? ending : CallEnding::kReset;
}

Async<ClientCall::Served> ClientCall::Answer() {
  if (const Checked read = co_await Read(); !read) co_return std::unexpected(read.error());
  if (request_.kind == ClientRequest::Kind::kReady) {
    co_return std::unexpected(co_await CheckReadiness());
  }
  const QueryPlan plan = request_.is_query() ? PlanQuery(request_) : QueryPlan();
  if (!request_.is_query()) co_return co_await CopyToOwnNode(plan);
  const auto mark = request_.head.headers.Get(kForwardHeader);
  if (mark && mark != ForwardMark(port_.own_address, port_.config)) {
    co_return std::unexpected(Problem{421, "this is another node, or its [http] settings differ"});
  }
  if (const Checked allowed = co_await Authorize(plan.rights); !allowed) {
    co_return std::unexpected(allowed.error());
  }
  if (plan.deletes) {
    if (std::optional<Served> served = co_await RunDeletes()) co_return *served;
  }
  if (!plan.reads_shards || (mark && plan.may_forward)) co_return co_await CopyToOwnNode(plan);
  co_return co_await RouteQuery(plan);
}

std::unexpected<Problem> ClientCall::Refuse(ClientRefusal reason, int status, std::string text) {
  ++port_.counters.refusals.at(std::to_underlying(reason));
  return std::unexpected(Problem{status, std::move(text)});
}

// Read.

Async<Checked> ClientCall::Receive(bool needs_body, Instant deadline) {
  const http::ByteSink keep = [this](std::string_view bytes) { request_.body += bytes; };
  while (!(needs_body ? parser_.is_done() : parser_.has_head())) {
    const Result<bool> got = client_.Receive(parser_, keep);
    if (!got) {
      const bool is_large = got.error().code == ErrorCode::kExhausted;
      co_return Refuse(ClientRefusal::kMalformed, is_large ? 431 : 400, got.error().message);
    }
    if (request_.body.size() > kQueryBodyBytesMax) {
      co_return Refuse(ClientRefusal::kMalformed, 413,
                       "the body of a query may have at most 10 MiB");
    }
    if (!charge_.GrowTo(parser_.head_bytes() + client_.waiting_bytes() + request_.body.size())) {
      co_return Refuse(ClientRefusal::kOverloaded, 503, "too many large requests are under way");
    }
    if (*got) continue;
    if (client_.input() != Link::Input::kOpen || strand_.now() >= deadline) {
      co_return Refuse(ClientRefusal::kMalformed, client_.input() == Link::Input::kOpen ? 408 : 400,
                       "the request is incomplete");
    }
    co_await strand_.Pause(deadline);
  }
  co_return {};
}

Async<Checked> ClientCall::Read() {
  const Instant deadline = strand_.now() + kRequestTimeout;
  Checked read = co_await Receive(/*needs_body=*/false, deadline);
  if (!read) co_return read;
  request_.head = std::move(parser_.head());
  // The connection to the node stays open, whatever the client wants for its own.
  wants_keep_alive_ = std::exchange(request_.head.keeps_alive, true);
  read = ReadHead(&request_);
  if (read && request_.is_query()) {
    const std::string_view expects = request_.head.headers.Get("Expect").value_or("");
    if (!parser_.is_done() && request_.head.version >= 11 &&
        http::HasToken(expects, "100-continue")) {
      client_.sink()("HTTP/1.1 100 Continue\r\n\r\n");
      client_.Flush();
    }
    read = co_await Receive(/*needs_body=*/true, deadline);
    if (!read) co_return read;
    read = ReadQuery(&request_);
  }
  if (read) co_return read;
  co_return Refuse(ClientRefusal::kMalformed, read.error().status, read.error().text);
}

// Authorize. The node knows the passwords and the grants, also without a leader, so it is asked.

Async<Checked> ClientCall::Authorize(Rights rights) {
  // The node checks the credentials that name this user.
  if (rights.needs_monitor && port_.board.IsMonitor(request_.user)) rights.needs_monitor = false;
  if (rights.empty()) co_return {};
  const ClientRequest probe = WithCredentialsOf(request_, rights.Probe());
  const RelayOrder order{
      .head = probe.head, .body = probe.body, .deadline = strand_.now() + kAuthorizationTimeout};
  const Result<Relayed> sent = co_await env_.upstreams.Send(strand_, {}, order);
  const int status = sent ? sent->status : 0;
  record_.is_user_checked = status == 200 || status == 403;
  if (status == 200) co_return {};
  if (status == 403) co_return Refuse(ClientRefusal::kDenied, 403, rights.Denial());
  if (status == 401) co_return std::unexpected(Problem{401, "authorization failed"});
  co_return std::unexpected(Problem{503, "the data node does not check the credentials"});
}

// Route.

Async<Route> ClientCall::AwaitRoute(const QueryPlan& plan) {
  for (;; co_await strand_.Pause(strand_.now() + kBetweenLooks)) {
    const RouteBoard::View view = port_.board.Look(strand_.now());
    routes_ = view.routes;
    Route route;
    if (routes_) {
      route = ChooseRoute(*routes_, port_.own_address, plan.databases, port_.counters.forwarded,
                          port_.traffic.BarredSince(ReadsOf(plan)).has_value());
    }
    if (!view.must_wait && !(view.may_settle && route.is_unsettled)) co_return route;
  }
}

Async<ClientCall::Served> ClientCall::RouteQuery(const QueryPlan& plan) {
  for (const Instant deadline = strand_.now() + kRoutingTimeout;;) {
    Route route = co_await AwaitRoute(plan);
    if (!plan.may_forward) route.others.clear();
    Checked checked;
    unreached_.clear();
    for (const wire::RouteNode* node : route.others) {
      checked = co_await CheckOwners(plan, node);
      if (!checked) co_return std::unexpected(checked.error());
      if (const std::optional<CallEnding> ending = co_await Forward(*node)) co_return *ending;
      unreached_.push_back(node);
    }
    if (route.lacking.empty() || is_user_refused_ || (plan.may_forward && route.others.empty())) {
      if (route.own != nullptr) checked = co_await CheckOwners(plan, route.own);
      if (!checked) co_return std::unexpected(checked.error());
      co_return co_await CopyToOwnNode(plan);
    }
    if (!plan.may_forward || strand_.now() >= deadline) {
      checked = co_await Authorize({.reads = {route.lacking}});
      if (!checked) co_return std::unexpected(checked.error());
      co_return Refuse(
          ClientRefusal::kBehind, 503,
          "this node lacks points of database " + influxql::QuoteName(route.lacking) +
              (plan.may_forward ? ", and reaches no node that has them"
                                : ", and a request that does more than read is not forwarded") +
              "; send the request to another node, or repeat it later");
    }
    // The others may only be slow. If they have ended, the next routes let the own node answer.
    const Instant next = strand_.now() + kBetweenRoutings;
    while (strand_.now() < next) co_await strand_.Pause(next);
  }
}

// A node asks the owners' TCP ports, which can be open while a firewall closes their client ports.
Async<Checked> ClientCall::CheckOwners(const QueryPlan& plan, const wire::RouteNode* node) {
  for (const std::string& database : plan.databases) {
    const std::vector<const wire::RouteNode*> owners = OwnersOf(*routes_, database);
    bool is_reached = owners.empty() || std::ranges::any_of(owners, [&](const auto* owner) {
                        return owner == node || owner->tcp_address == port_.own_address ||
                               (owner->is_running && !std::ranges::contains(unreached_, owner));
                      });
    for (std::size_t at = 0; at < owners.size() && !is_reached; ++at) {
      const Upstream owner{Upstream::Port::kTcp, owners[at]->tcp_address};
      if (env_.upstreams.IsSuspect(owner)) continue;
      const Instant began = strand_.now();
      is_reached = co_await env_.upstreams.Ping(strand_, owner, kOwnerPingTimeout);
      if (!is_reached && strand_.now() - began >= kOwnerPingTimeout)
        env_.upstreams.Suspect(owner, "");
    }
    if (is_reached) continue;
    // Only a reader of the database may learn this.
    if (const Checked allowed = co_await Authorize({.reads = {database}}); !allowed)
      co_return allowed;
    co_return Refuse(ClientRefusal::kOwnersDown, 503,
                     "all data nodes that own database " + influxql::QuoteName(database) +
                         " are down or unreachable; `influxd-ctl status` names them");
  }
  co_return {};
}

// Copy.

RelayOrder ClientCall::OrderFor(const http::MessageHead& head) {
  return {.head = head,
          .body = request_.body,
          .stream = request_.is_query() ? nullptr : &parser_,
          .client = &client_,
          .on_head = [this](http::MessageHead& response) {
            if (request_.kind == ClientRequest::Kind::kWrite && response.status >= 400) {
              CorrectStatusOfWrite(&response);
              const std::string_view error = response.headers.Get("X-Influxdb-Error").value_or("");
              record_.error = error.substr(0, error.find('\''));  // The line itself may follow.
            }
            // Go's server rejects some requests before the node sees them, and a node checks its
            // limit on writes before the credentials.
            record_.is_user_checked =
                IsFromDataNode(response) && response.status != 401 && response.status != 503;
            response.keeps_alive = response.keeps_alive && wants_keep_alive_ && port_.is_open;
            return true;
          }};
}

CallEnding ClientCall::NoteRelayed(const Relayed& relayed) {
  record_.status = relayed.status;
  if (relayed.kind == Relayed::Kind::kComplete) {
    return relayed.keeps_client ? CallEnding::kKeep : CallEnding::kClose;
  }
  const bool has_left = client_.input() != Link::Input::kOpen || client_.channel().is_broken();
  record_.error =
      has_left ? "the client has left" : "the node has failed, or the body is malformed";
  return CallEnding::kReset;
}

Async<std::optional<CallEnding>> ClientCall::Forward(const wire::RouteNode& node) {
  const Upstream to{Upstream::Port::kGateway, node.http_address};
  Upstreams& upstreams = env_.upstreams;
  if (upstreams.IsSuspect(to)) co_return std::nullopt;
  http::MessageHead head = request_.head;
  head.headers.Set(kForwardHeader, ForwardMark(node.tcp_address, port_.config));
  RelayOrder order = OrderFor(head);
  int foreign_status = 0;
  order.on_head = [&, accept = std::move(order.on_head)](http::MessageHead& response) {
    if (!IsFromDataNode(response)) foreign_status = response.status;
    // The own node decides who is refused, because the other may not know a new user yet.
    const bool refuses = response.status == 401 || response.status == 403;
    is_user_refused_ = is_user_refused_ || refuses;
    return foreign_status == 0 && !refuses && accept(response);
  };
  bool is_silent = false;
  order.is_alive = [&](bool has_answered) -> Async<bool> {
    is_silent =
        !co_await upstreams.Ping(strand_, to, has_answered ? kLatePingTimeout : kEarlyPingTimeout);
    co_return !is_silent;
  };
  const Instant began = strand_.now();
  Result<Relayed> sent = co_await upstreams.Send(strand_, to, order);
  const auto has_failed_early = [&] {
    return sent && sent->kind == Relayed::Kind::kUnanswered && !is_silent &&
           strand_.now() < began + kRepetitionWindow;
  };
  // The connection may have been kept from before a restart of the other host.
  if (has_failed_early()) {
    upstreams.DropKept(to);
    sent = co_await upstreams.Send(strand_, to, order);
  }
  if (!sent && sent.error().code != ErrorCode::kUnavailable)
    upstreams.Suspect(to, sent.error().message);
  if (is_silent) upstreams.Suspect(to, "it does not respond");
  if (foreign_status == 400 || foreign_status == 421) {
    upstreams.Suspect(to, "another node responds there, or its [http] settings differ");
  }
  // A node sends the head before it runs InfluxQL, but only after it has run any other query.
  const bool has_not_run = request_.kind == ClientRequest::Kind::kInfluxQl || has_failed_early();
  if (!sent || sent->kind == Relayed::Kind::kRejected ||
      (sent->kind == Relayed::Kind::kUnanswered && (has_not_run || is_silent))) {
    ++port_.counters.forward_failures;
    co_return std::nullopt;
  }
  ++port_.counters.forwarded;
  record_.node = node.tcp_address;
  co_return NoteRelayed(*sent);
}

// A series of deletes holds a write no longer than one does.
Async<bool> ClientCall::PassWrite(Traffic::Ticket* pass) {
  Traffic::Scope scope{Traffic::Kind::kClientWrite, {request_.database}};
  for (const Instant deadline = strand_.now() + wire::kDeletePatience;;) {
    const bool is_late = strand_.now() >= deadline;
    *pass = port_.traffic.Pass(scope, is_late);
    if (*pass && !port_.traffic.BarredSince({Traffic::Kind::kAnyWrite, scope.databases}))
      co_return true;
    pass->reset();
    if (is_late) co_return false;
    co_await strand_.Pause(strand_.now() + kBetweenPassLooks);
  }
}

Async<ClientCall::Served> ClientCall::CopyToOwnNode(const QueryPlan& plan) {
  Traffic::Ticket writing;
  if (request_.kind == ClientRequest::Kind::kWrite && !co_await PassWrite(&writing)) {
    co_return Refuse(ClientRefusal::kBehind, 503,
                     "this node is still removing dropped shards of the database; send the write "
                     "to another node, or repeat it later");
  }
  // A bar ends with its reopening, which has a deadline.
  Traffic::Ticket reading;
  while ((plan.reads_shards || !plan.databases.empty()) &&
         !(reading = port_.traffic.Pass(ReadsOf(plan))))
    co_await strand_.Pause(strand_.now() + kBetweenPassLooks);
  if (plan.writes)
    writing = port_.traffic.Pass({Traffic::Kind::kClientWrite}, /*ignores_bars=*/true);
  const RelayOrder order = OrderFor(request_.head);
  const Result<Relayed> sent = co_await env_.upstreams.Send(strand_, {}, order);
  if (sent) co_return NoteRelayed(*sent);
  co_return std::unexpected(Problem{503, "the data node takes no connection"});
}

Async<Problem> ClientCall::CheckReadiness() {
  enum class Word : std::uint8_t { kPending, kReady, kUnfit };
  const auto word = std::make_shared<std::atomic<Word>>(Word::kPending);
  port_.ready.Ask([word, wake = strand_.Waker()](bool is_ready) {
    *word = is_ready ? Word::kReady : Word::kUnfit;
    wake();
  });
  const Instant deadline = strand_.now() + kReadyPingTimeout;
  const bool responds = co_await env_.upstreams.Ping(strand_, {}, kReadyPingTimeout);
  if (!responds) co_return Problem{503, "the data node does not respond"};
  while (*word == Word::kPending && strand_.now() < deadline) co_await strand_.Pause(deadline);
  if (*word == Word::kUnfit || !port_.is_open)
    co_return Problem{503, "the node should get no clients"};
  co_return Problem{200};
}

}  // namespace almanac::gateway
