// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a data node says of itself: GET /status on its TCP port.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "http/client/client.h"
#include "wire/gateway_protocol.h"

namespace almanac::datanode {

struct DataNodeStatus {
  bool is_joined = false;
  std::string http_address;
  std::string tcp_address;
};

/// The response to a ping.
struct Pong {
  bool is_detached = false;  ///< A data node that knows no meta server has responded.
  std::optional<std::uint64_t> gateway_start{};  ///< Set if the response came through a gateway.
  Duration clock_offset{};  ///< The node's clock minus the caller's, to a second; 0 if unknown.
  wire::NodeDisks disks{};  ///< Only a gateway reports them.
  wire::ClientPort client_port = wire::ClientPort::kBare;
};

struct PingResult {
  Result<Pong> pong;
  bool is_refused = false;  ///< The host has refused the connection, so no process has the port.
};

/// Thread-safe.
class DataNodeProbe {
 public:
  virtual ~DataNodeProbe() = default;
  /// kRejected where something else answers at `address`.
  [[nodiscard]] virtual Result<DataNodeStatus> GetStatus(const std::string& address) = 0;
};

class HttpDataNodeProbe final : public DataNodeProbe {
 public:
  /// `scheme`: https with data-use-tls.
  HttpDataNodeProbe(http::Sender& client, std::string scheme, const Clock& clock)
      : client_(client), scheme_(std::move(scheme)), clock_(clock) {}
  [[nodiscard]] Result<DataNodeStatus> GetStatus(const std::string& address) override;
  /// Whether anything responds to that request. Unlike GetStatus(), it investigates no failure.
  [[nodiscard]] PingResult Ping(const std::string& address);
  /// Tells the node's gateway the HTTP address of the leader. It does not wait for the response.
  void SendLeaderHint(const std::string& address, const std::string& leader);

 private:
  [[nodiscard]] Result<http::ClientResponse> FetchStatus(
      const std::string& address, bool needs_own_connection,
      std::function<void()> on_refusal = nullptr);

  http::Sender& client_;
  const std::string scheme_;
  const Clock& clock_;
};

}  // namespace almanac::datanode
