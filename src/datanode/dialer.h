// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Connections to the TCP port of data nodes (8088). Tests replace them with nodes in memory.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include "base/clock.h"
#include "base/error.h"
#include "http/client/byte_stream.h"

namespace almanac::datanode {

/// Calls fail with kTimeout after `patience`, and with kClosed after a stop. A read that timed out
/// may be repeated. Thread-compatible.
class Connection {
 public:
  virtual ~Connection() = default;
  [[nodiscard]] virtual Status Write(std::string_view bytes, Duration patience) = 0;
  /// At least one byte, or 0 once the node has closed the connection.
  [[nodiscard]] virtual Result<std::size_t> ReadSome(std::span<char> into, Duration patience) = 0;
  /// The earliest expiry among the certificates that the node has shown; nothing without TLS.
  [[nodiscard]] virtual std::optional<WallTime> certificate_expiry() const { return std::nullopt; }
};

/// Thread-safe.
class Dialer {
 public:
  virtual ~Dialer() = default;
  /// kUnavailable if the node is not reached; kRejected if `address` is not host:port.
  [[nodiscard]] virtual Result<std::unique_ptr<Connection>> Dial(const std::string& address,
                                                                 std::stop_token stop) = 0;
  /// Adds the likely cause to a failure, such as a wrong port. It may make more connections.
  [[nodiscard]] virtual Error Explain(Error error, const std::string& /*address*/,
                                      const std::stop_token& /*stop*/) {
    return error;
  }
  [[nodiscard]] virtual bool uses_tls() const { return false; }
};

class TcpDialer final : public Dialer {
 public:
  TcpDialer(const Clock& clock, http::ByteStreamOptions options)
      : clock_(clock), options_(std::move(options)) {}

  [[nodiscard]] Result<std::unique_ptr<Connection>> Dial(const std::string& address,
                                                         std::stop_token stop) override;
  [[nodiscard]] Error Explain(Error error, const std::string& address,
                              const std::stop_token& stop) override;
  [[nodiscard]] bool uses_tls() const override { return options_.use_tls; }

 private:
  const Clock& clock_;
  const http::ByteStreamOptions options_;
};

}  // namespace almanac::datanode
