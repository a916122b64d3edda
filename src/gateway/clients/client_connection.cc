// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/client_connection.h"

#include <chrono>
#include <utility>

#include "gateway/clients/client_call.h"

namespace almanac::gateway {
namespace {

constexpr std::chrono::seconds kClientHandshakeTimeout{30};
/// A client that has just connected is about to send a request, so a stop waits for it.
constexpr std::chrono::seconds kFirstRequestGrace{1};
/// A close with unread bytes is a reset, which can destroy the response before the client reads it.
constexpr std::chrono::seconds kLingerMax{2};

std::string PeerAddress(int socket) {
  sockaddr_storage address{};
  socklen_t length = sizeof address;
  if (::getpeername(socket, reinterpret_cast<sockaddr*>(&address), &length) != 0) return "";
  return SocketAddress(reinterpret_cast<const sockaddr*>(&address), length).ToString();
}

Async<Status> Greet(const PortState& port, Strand& strand, Link& client) {
  for (const Instant deadline = strand.now() + kClientHandshakeTimeout;;) {
    const Status opened = co_await client.Open(strand.now() + kFirstRequestGrace);
    const bool is_silent = !opened && opened.error().code == ErrorCode::kTimeout;
    if (!is_silent || !port.is_open || strand.now() >= deadline) co_return opened;
  }
}

/// False if the client has left, or the port has closed.
Async<bool> AwaitRequest(const PortState& port, Strand& strand, Link& client, Instant grace_end) {
  for (;;) {
    client.Listen();
    client.SkipLineEnds();  // Some clients send one after a body.
    client.Listen();
    if (client.waiting_bytes() > 0) co_return true;
    const bool is_open = port.is_open;
    if (client.input() != Link::Input::kOpen || (!is_open && strand.now() >= grace_end)) {
      co_return false;
    }
    co_await strand.Pause(is_open ? Instant::max() : grace_end);
  }
}

Async<bool> CloseCleanly(Strand& strand, Link& client) {
  const Instant deadline = strand.now() + kLingerMax;
  while (!client.channel().EndSending() && strand.now() < deadline) co_await strand.Pause(deadline);
  client.channel().AllowClose();
  while (strand.now() < deadline) {
    if (client.Discard()) continue;
    if (client.input() != Link::Input::kOpen) break;
    co_await strand.Pause(deadline);
  }
  co_return true;
}

}  // namespace

Async<bool> ServeClient(const ClientEnvironment& env, Strand& strand, UniqueFd socket) {
  const std::string address = PeerAddress(socket.get());
  Link client(env.links, strand, std::move(socket), env.port.options.tls.get());
  if (!co_await Greet(env.port, strand, client)) {
    // A node says this too.
    if (!client.channel().LeaveTlsForPlainHttp()) co_return false;
    client.sink()(
        "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n");
    client.Flush();
    co_return co_await CloseCleanly(strand, client);
  }
  for (Instant grace_end = strand.now() + kFirstRequestGrace;; grace_end = Instant::min()) {
    if (!co_await AwaitRequest(env.port, strand, client, grace_end)) break;
    ClientCall call(env, strand, client, address);
    const CallEnding ending = co_await call.Serve();
    if (ending == CallEnding::kReset) co_return false;
    if (ending == CallEnding::kClose) co_return co_await CloseCleanly(strand, client);
    // A client that sends many requests at once must let the others have their turn.
    if (client.waiting_bytes() > 0) co_await strand.Pause(strand.now());
  }
  client.channel().EndSending();
  client.channel().AllowClose();
  co_return true;
}

}  // namespace almanac::gateway
