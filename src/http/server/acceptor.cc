// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/server/acceptor.h"

#include <string>
#include <string_view>
#include <utility>

#include <netinet/tcp.h>

#include "base/log.h"
#include "http/server/connection.h"

namespace almanac::http {
namespace {

namespace asio = boost::asio;

/// After running out of descriptors or memory; trying at once would only burn the processor.
constexpr std::chrono::milliseconds kPauseAfterFailure{100};
/// Between two log lines about it.
constexpr std::chrono::seconds kComplaintInterval{10};
/// Seconds. A held poll whose client has vanished without a word is noticed after about two
/// minutes.
constexpr int kKeepAliveIdle = 30;
constexpr int kKeepAliveInterval = 15;
constexpr int kKeepAliveProbes = 6;

constexpr std::string_view kFullAnswer =
    "HTTP/1.1 503 Service Unavailable\r\nContent-Type: text/plain; "
    "charset=utf-8\r\nContent-Length: 21\r\n"
    "Connection: close\r\n\r\ntoo many connections\n";

void Tune(TcpSocket& socket) {
  using Idle = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_KEEPIDLE>;
  using Interval = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_KEEPINTVL>;
  using Probes = asio::detail::socket_option::integer<IPPROTO_TCP, TCP_KEEPCNT>;
  boost::system::error_code ignored;  // Tuning only: a socket without it still works.
  socket.non_blocking(true, ignored);
  socket.set_option(asio::ip::tcp::no_delay(true), ignored);
  socket.set_option(asio::socket_base::keep_alive(true), ignored);
  socket.set_option(Idle(kKeepAliveIdle), ignored);
  socket.set_option(Interval(kKeepAliveInterval), ignored);
  socket.set_option(Probes(kKeepAliveProbes), ignored);
}

/// IPv4 clients of a listener for both families appear under their IPv4 address.
asio::ip::address Plain(const asio::ip::address& address) {
  if (address.is_v6() && address.to_v6().is_v4_mapped()) {
    return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
  }
  return address;
}

Endpoints EndpointsOf(const TcpSocket& socket) {
  boost::system::error_code gone;
  const asio::ip::address remote = Plain(socket.remote_endpoint(gone).address());
  const asio::ip::address local = Plain(socket.local_endpoint(gone).address());
  // Without an answer to the question who is asking, nobody counts as loopback.
  return {remote.to_string(), !gone && remote.is_loopback(), local.to_string()};
}

}  // namespace

Acceptor::Acceptor(UniqueFd listener, int family, std::vector<std::shared_ptr<ServerLoop>> loops)
    : loops_(std::move(loops)), acceptor_(loops_[0]->context()), pause_(loops_[0]->context()) {
  acceptor_.assign(family == AF_INET6 ? asio::ip::tcp::v6() : asio::ip::tcp::v4(),
                   listener.Release());
}

void Acceptor::Start() { AcceptNext(); }

void Acceptor::Stop() {
  is_stopped_ = true;
  // Closing resets those who have connected and wait to be let in, perhaps with a request. No more
  // than that: others may come as fast as they are let in.
  boost::system::error_code ignored;
  acceptor_.non_blocking(true, ignored);
  boost::system::error_code none_left;
  for (int i = 0; i < kBacklog; ++i) {
    const std::shared_ptr<ServerLoop>& loop = NextLoop();
    TcpSocket socket = acceptor_.accept(loop->context().get_executor(), none_left);
    if (none_left) break;
    Adopt(std::move(socket), loop);
  }
  acceptor_.close(ignored);
  pause_.cancel();
}

const std::shared_ptr<ServerLoop>& Acceptor::NextLoop() {
  const std::shared_ptr<ServerLoop>& loop = loops_[next_loop_];
  next_loop_ = (next_loop_ + 1) % loops_.size();
  return loop;
}

void Acceptor::AcceptNext() {
  const std::shared_ptr<ServerLoop>& loop = NextLoop();
  acceptor_.async_accept(loop->context().get_executor(),
                         [this, &loop](boost::system::error_code error, TcpSocket socket) {
                           OnAccepted(error, std::move(socket), loop);
                         });
}

void Acceptor::OnAccepted(const boost::system::error_code& error, TcpSocket socket,
                          const std::shared_ptr<ServerLoop>& loop) {
  if (is_stopped_) {
    if (!error) Adopt(std::move(socket), loop);
  } else if (error == asio::error::connection_aborted) {
    AcceptNext();  // The client was faster.
  } else if (error) {
    PauseAfter(error);
  } else {
    Adopt(std::move(socket), loop);
    AcceptNext();
  }
}

void Acceptor::Adopt(TcpSocket socket, const std::shared_ptr<ServerLoop>& loop) {
  ServerCore& core = loops_[0]->core();
  if (core.open_connections.load() >= core.options.connections_max) {
    // Whoever comes and goes at the limit must not fill the log.
    if (const Instant now = core.clock.Now(); now >= next_full_line_) {
      next_full_line_ = now + kComplaintInterval;
      log::Warn("Too many connections; rejecting new ones",
                {{"limit", std::uint64_t{core.options.connections_max}}});
    }
    // With TLS nothing can be said before a handshake, which is what there is no room for.
    if (core.options.tls == nullptr) TurnAway(std::move(socket));
    return;
  }
  core.open_connections.fetch_add(1);
  Tune(socket);
  Endpoints endpoints = EndpointsOf(socket);
  const auto connection =
      std::make_shared<Connection>(loop, Stream(std::move(socket)), std::move(endpoints));
  if (loop->IsCurrent()) {
    connection->Start();
  } else {
    loop->Post([connection] { connection->Start(); });
  }
}

void Acceptor::TurnAway(TcpSocket socket) {
  boost::system::error_code ignored;
  socket.non_blocking(true, ignored);
  socket.write_some(asio::buffer(kFullAnswer), ignored);
  socket.shutdown(TcpSocket::shutdown_send, ignored);
}

void Acceptor::PauseAfter(const boost::system::error_code& error) {
  const Instant now = loops_[0]->core().clock.Now();
  if (now >= next_complaint_) {
    next_complaint_ = now + kComplaintInterval;
    log::Warn("cannot accept connections", {{"error", error.message()}});
  }
  pause_.expires_after(kPauseAfterFailure);
  pause_.async_wait([this](boost::system::error_code) {
    if (!is_stopped_) AcceptNext();
  });
}

}  // namespace almanac::http
