// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Serves one request of a client: read, authorize, route, copy.
//
// Layer: gateway.
#pragma once

#include <cstdint>
#include <expected>
#include <memory>
#include <string>

#include "gateway/clients/client_connection.h"
#include "gateway/clients/responses.h"
#include "gateway/clients/routing.h"

namespace almanac::gateway {

/// What becomes of the client's connection.
enum class CallEnding : std::uint8_t { kReset, kClose, kKeep };

/// Confined to its strand. The referenced objects must outlive it.
class ClientCall {
 public:
  ClientCall(const ClientEnvironment& env, Strand& strand, Link& client, const std::string& address)
      : env_(env), strand_(strand), client_(client), record_{address, strand.now()} {}

  Async<CallEnding> Serve();

 private:
  /// With a problem, the gateway still owes the response.
  using Served = std::expected<CallEnding, Problem>;

  Async<Served> Answer();
  Async<Checked> Read();
  /// Until the parser has the head, or the whole message.
  Async<Checked> Receive(bool needs_body, Instant deadline);
  Async<Checked> Authorize(Rights rights);
  /// Nothing if the node should get the request.
  Async<std::optional<Served>> RunDeletes();
  /// The statement's error, which is empty if it has succeeded.
  Async<std::string> RunOnOwnNode(std::string statement);
  Async<CallEnding> Deliver(CallEnding ending);
  Async<Route> AwaitRoute(const QueryPlan& plan);
  Async<Served> RouteQuery(const QueryPlan& plan);
  /// Fails if `node` would have to ask owners of which the gateway reaches none.
  Async<Checked> CheckOwners(const QueryPlan& plan, const wire::RouteNode* node);
  /// Nothing if the next choice should answer.
  Async<std::optional<CallEnding>> Forward(const wire::RouteNode& node);
  /// Waits while a delete bars the request.
  Async<Served> CopyToOwnNode(const QueryPlan& plan);
  Async<bool> PassWrite(Traffic::Ticket* pass);
  Async<Problem> CheckReadiness();
  [[nodiscard]] RelayOrder OrderFor(const http::MessageHead& head);
  [[nodiscard]] CallEnding NoteRelayed(const Relayed& relayed);
  [[nodiscard]] std::unexpected<Problem> Refuse(ClientRefusal reason, int status, std::string text);

  const ClientEnvironment& env_;
  PortState& port_ = env_.port;
  Strand& strand_;
  Link& client_;
  AccessRecord record_;
  BufferCharge charge_{port_};
  http::MessageParser parser_{http::MessageParser::Kind::kRequest, kHeadBytesMax};
  ClientRequest request_;
  bool wants_keep_alive_ = false;
  bool is_user_refused_ = false;  ///< By another node.
  std::shared_ptr<const wire::QueryRoutes> routes_;
  std::vector<const wire::RouteNode*> unreached_;  ///< Forwarding to them has failed.
};

}  // namespace almanac::gateway
