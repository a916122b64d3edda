// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The gateway in front of one data node. It stores nothing. On the TCP port it has one job: a reply
// to a read is right, or the asker learns that the read has failed. clients/ serves the HTTP port.
//
// Layer: gateway. One thread moves all bytes of the TCP port, and others compute its TLS
// handshakes.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "gateway/clients/client_port.h"
#include "gateway/connection.h"
#include "gateway/deletes/order_desk.h"
#include "gateway/disk_watch.h"
#include "gateway/down_watch.h"
#include "gateway/fills/excerpt_desk.h"
#include "gateway/node_watch.h"
#include "gateway/verdict_poller.h"

namespace almanac::gateway {

/// A data node keeps up to 200 connections to each other node, and 10,000 in all.
inline constexpr std::size_t kGatewayConnectionsMax = 20'000;

struct GatewayOptions {
  server::NodeConfig config{};
  std::vector<HostPort> listen{};  ///< Without host names.
  NodeEndpoint node{};
  std::shared_ptr<tls::ServerContext> tls{};
  std::uint64_t first_start = 0;               ///< See ReadGate.
  std::uint64_t host = 0;                      ///< See DiskWatch.
  std::vector<std::string> default_servers{};  ///< See PollerEnvironment.
  std::string refusal_socket{};                ///< See DownWatch.
  ClientPortOptions clients{};
  PortGuard guard{};
};

/// Confined to the loop. Stop the loop and the sender before you destroy it.
class Gateway {
 public:
  Gateway(GatewayOptions options, EventLoop& loop, http::Sender& sender, FileSystem& files);

  void Start();
  /// It is not confined to the loop.
  [[nodiscard]] ClientPort& clients() { return clients_; }
  [[nodiscard]] const SharedState& state() const { return shared_; }

 private:
  void FollowNode();
  /// The gateway listens only while the node does, so that callers can tell that the node is down.
  void UpdateListeners();
  void CloseListeners();
  void RetryListening(const Error& error);
  void Accept(int listener);
  void Advance(std::uint64_t id);
  /// Advances each connection whose id is above `after`.
  void AdvanceAll(std::uint64_t after = 0);
  void BarDropped(std::vector<std::string> databases);
  void LogRefusal(const Conversation& conversation);

  const GatewayOptions options_;
  EventLoop& loop_;
  SharedState shared_;
  ExcerptDesk excerpts_;
  std::vector<char> buffer_;
  WorkerPool handshakes_;
  const ConnectionEnvironment environment_;
  std::vector<UniqueFd> listeners_;
  EventLoop::TimerId listen_retry_{};
  std::map<std::uint64_t, Connection> connections_;
  std::uint64_t last_id_ = 0;
  std::uint64_t last_woken_id_ = 0;  ///< Later connections await a sign of the node's life.
  Instant log_second_end_ = Instant::min();
  int lines_in_second_ = 0;
  NodeWatch watch_;
  DownWatch down_watch_;
  DiskWatch disk_watch_;
  OrderDesk orders_;
  Traffic::Ticket dropped_;  ///< Bars the databases of which the node still has dropped shards.
  RouteBoard routes_;
  VerdictPoller poller_;
  ClientPort clients_;
};

}  // namespace almanac::gateway
