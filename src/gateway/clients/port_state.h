// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the threads of the client port share.
//
// Layer: gateway.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "gateway/channel.h"
#include "gateway/clients/ready_check.h"
#include "gateway/shared_state.h"

namespace almanac::gateway {

struct ClientPortOptions {
  std::vector<HostPort> listen{};  ///< Without host names. Empty if the gateway takes no clients.
  NodeEndpoint node{};             ///< The node's HTTP port.
  std::shared_ptr<tls::ServerContext> tls{};
  std::shared_ptr<const tls::ClientContext> to_gateways{};   ///< For other nodes' client ports.
  std::shared_ptr<const tls::ClientContext> to_tcp_ports{};  ///< For their TCP ports.
};

/// Long heads and the bodies of queries may together have this many bytes.
inline constexpr std::size_t kBufferedBytesMax = std::size_t{64} << 20U;

/// Thread-safe. The referenced objects must outlive it.
struct PortState {
  const ClientPortOptions& options;
  const server::NodeConfig& config;
  RouteBoard& board;
  ClientCounters& counters;
  Traffic& traffic;
  AwaitedDeletes& awaited;
  http::Sender& to_servers;
  const Clock& clock;
  ReadyCheck ready;
  const std::string own_address = config.TcpAddress();
  /// While it is false, each connection ends with its present request.
  std::atomic<bool> is_open{false};
  std::atomic<std::size_t> buffered_bytes{0};
  WorkerPool resolver{"resolver", 4, 1000};
};

/// One request's part of kBufferedBytesMax. Thread-compatible.
class BufferCharge {
 public:
  explicit BufferCharge(PortState& port) : total_(port.buffered_bytes) {}
  ~BufferCharge() { total_ -= charged_; }
  BufferCharge(const BufferCharge&) = delete;
  BufferCharge& operator=(const BufferCharge&) = delete;

  /// False if there is no room. A small request always has room.
  [[nodiscard]] bool GrowTo(std::size_t bytes) {
    if (bytes <= std::max(charged_, 2 * ByteQueue::kPieceBytes)) return true;
    return (total_ += bytes - std::exchange(charged_, bytes)) <= kBufferedBytesMax;
  }

 private:
  std::atomic<std::size_t>& total_;
  std::size_t charged_ = 0;
};

}  // namespace almanac::gateway
