// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/leader_call.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <format>
#include <memory>
#include <stop_token>
#include <utility>

#include "credentials/token.h"
#include "http/json_fields.h"
#include "http/url.h"
#include "wire/delete_orders.h"

namespace almanac::gateway {
namespace {

/// A server that has neither answered nor ordered anything by then may be frozen.
constexpr std::chrono::seconds kFirstOrderTimeout{3};
/// After this time without an order, no gateway begins a step of the statement.
constexpr Duration kOrderSilenceMax =
    wire::kSessionLease + wire::kSessionRenewal + 2 * wire::kOrderHold;
/// For a statement that only waits for its turn.
constexpr std::chrono::seconds kTurnPatience{60};
constexpr std::chrono::milliseconds kBetweenDeleteAttempts{100};
constexpr std::chrono::hours kDeleteTimeMax{24};
constexpr std::size_t kDeleteReplyBytesMax = 64 << 10;

/// The outcomes are those of POST /delete. An empty one says that the server has done nothing.
struct DeleteReply {
  std::string outcome{};
  std::string error{};
};

struct PendingReply {
  Result<http::ClientResponse> response{};
  std::atomic<bool> has_arrived = false;
};

http::ClientRequest PostOf(const PortState& port, const std::string& server, std::uint64_t id,
                           const DeleteRequest& request) {
  http::ClientRequest post;
  post.method = "POST";
  post.url = (port.config.meta_tls ? "https://" : "http://") + server + "/delete";
  post.headers.Add("Content-Type", "application/x-www-form-urlencoded");
  if (port.config.meta_auth) {
    post.headers.Add("Authorization", credentials::InternalAuthorization(port.config.meta_secret,
                                                                         port.clock.WallNow()));
  }
  post.body = std::format("node={}&request={}&db={}&statement={}&user={}&address={}",
                          http::Escape(port.own_address), id, http::Escape(request.database),
                          http::Escape(request.statement), http::Escape(request.user),
                          http::Escape(request.address));
  post.deadline = port.clock.Now() + kDeleteTimeMax;
  post.max_response_bytes = kDeleteReplyBytesMax;
  return post;
}

DeleteReply ReplyIn(const Result<http::ClientResponse>& response) {
  if (!response) return {};
  const boost::json::object body = http::ParseJsonObject(response->body);
  if (response->status == 200)
    return {http::JsonText(body, "outcome"), http::JsonText(body, "error")};
  const bool has_no_leader = response->status / 100 == 3 || response->status == 503;
  return {"", has_no_leader ? "" : "a meta server refuses it: " + http::JsonText(body, "error")};
}

Async<DeleteReply> AskServer(PortState& port, Strand& strand, const std::string& server,
                             const DeleteRequest& request) {
  const std::uint64_t id = port.awaited.Add();
  std::stop_source stop;
  const std::shared_ptr<void> on_end(nullptr, [&](void*) {
    port.awaited.Remove(id);
    stop.request_stop();
  });
  http::ClientRequest post = PostOf(port, server, id, request);
  post.stop = stop.get_token();
  const auto pending = std::make_shared<PendingReply>();
  port.to_servers.Send(std::move(post), [pending, wake = strand.Waker()](auto response) {
    pending->response = std::move(response);
    pending->has_arrived = true;
    wake();
  });
  for (const Instant began = strand.now();;
       co_await strand.Pause(strand.now() + wire::kOrderHold)) {
    const bool has_arrived = pending->has_arrived;
    DeleteReply reply = has_arrived ? ReplyIn(pending->response) : DeleteReply();
    if (!reply.outcome.empty()) co_return reply;
    const bool gives_up = has_arrived || strand.now() >= began + kFirstOrderTimeout;
    const std::optional<Instant> ordered_at = port.awaited.OrderedAt(id, gives_up);
    if (!ordered_at && gives_up) co_return reply;
    if (ordered_at && strand.now() >= *ordered_at + kOrderSilenceMax)
      co_return DeleteReply{"failed", std::string(wire::kCutDeleteText) + "the leader has failed"};
  }
}

}  // namespace

Async<std::optional<std::string>> AskLeaderToDelete(PortState& port, Strand& strand,
                                                    const DeleteRequest& request) {
  const Instant began = strand.now();
  Instant deadline = began + wire::kDeletePatience;
  std::string obstacle;
  do {
    RouteBoard::Servers servers = port.board.servers();
    std::ranges::stable_partition(servers.all, [&](auto& each) { return each == servers.leader; });
    obstacle =
        "the meta servers have no leader that this node reaches; `influxd-ctl status` says why";
    for (const std::string& server : servers.all) {
      const DeleteReply reply = co_await AskServer(port, strand, server, request);
      if (reply.outcome == "pass" || (reply.outcome.empty() && port.board.PassesDeletes()))
        co_return std::nullopt;
      if (reply.outcome == "done" || reply.outcome == "failed") co_return reply.error;
      if (reply.outcome == "wait")
        deadline = std::min(strand.now() + wire::kDeletePatience, began + kTurnPatience);
      if (!reply.error.empty()) obstacle = reply.error;
      if (!reply.outcome.empty() || strand.now() >= deadline) break;
    }
    for (const Instant next = strand.now() + kBetweenDeleteAttempts; strand.now() < next;)
      co_await strand.Pause(next);
  } while (strand.now() < deadline);
  co_return std::string(wire::kRefusedDeleteText) + obstacle;
}

}  // namespace almanac::gateway
