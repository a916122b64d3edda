// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Accepts connections and deals them out to the loops in turn.
//
// Layer: http/server.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include <boost/asio/basic_socket_acceptor.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>

#include "base/os/socket.h"
#include "http/server/server_loop.h"
#include "http/server/stream.h"

namespace almanac::http {

/// Connections that the kernel completes while the loop is busy; a burst of thousands must not have
/// to knock twice.
inline constexpr int kBacklog = 4096;

/// Confined to the first loop, but for the constructor. One acceptor rather than one a loop with
/// SO_REUSEPORT: that would spread few connections unevenly, and would let two servers share a port
/// by mistake.
class Acceptor {
 public:
  /// `listener` is listening. There is at least one loop.
  Acceptor(UniqueFd listener, int family, std::vector<std::shared_ptr<ServerLoop>> loops);

  void Start();
  void Stop();

 private:
  void AcceptNext();
  void OnAccepted(const boost::system::error_code& error, TcpSocket socket,
                  const std::shared_ptr<ServerLoop>& loop);
  /// Whose turn it is.
  [[nodiscard]] const std::shared_ptr<ServerLoop>& NextLoop();
  /// `socket` belongs to `loop`.
  void Adopt(TcpSocket socket, const std::shared_ptr<ServerLoop>& loop);
  void PauseAfter(const boost::system::error_code& error);
  /// Answers 503 without reading anything.
  void TurnAway(TcpSocket socket);

  const std::vector<std::shared_ptr<ServerLoop>> loops_;
  boost::asio::basic_socket_acceptor<boost::asio::ip::tcp, boost::asio::io_context::executor_type>
      acceptor_;
  boost::asio::steady_timer pause_;
  std::size_t next_loop_ = 0;
  Instant next_full_line_ = Instant::min();  ///< About connections that are turned away.
  Instant next_complaint_ = Instant::min();  ///< About failures to accept.
  bool is_stopped_ = false;
};

}  // namespace almanac::http
