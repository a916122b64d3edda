// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Requests to the TCP port of data nodes, over connections that a test can replace.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"
#include "http/client/byte_stream.h"
#include "wire/data_node_codec.h"

namespace almanac::server {

/// The response to one request. Thread-compatible.
class NodeResponse {
 public:
  virtual ~NodeResponse() = default;
  /// At least one byte, or 0 at the end. kTimeout after `patience`; kClosed after a stop.
  [[nodiscard]] virtual Result<std::size_t> ReadSome(std::span<char> into, Duration patience) = 0;
};

/// Thread-safe.
class NodeDialer {
 public:
  virtual ~NodeDialer() = default;
  /// Sends one request record on a new connection.
  [[nodiscard]] virtual Result<std::unique_ptr<NodeResponse>> Send(const std::string& address,
                                                                   std::string_view record,
                                                                   std::stop_token stop) = 0;
};

class TcpNodeDialer final : public NodeDialer {
 public:
  TcpNodeDialer(const Clock& clock, http::ByteStreamOptions options)
      : clock_(clock), options_(std::move(options)) {}
  [[nodiscard]] Result<std::unique_ptr<NodeResponse>> Send(const std::string& address,
                                                           std::string_view record,
                                                           std::stop_token stop) override;

 private:
  const Clock& clock_;
  const http::ByteStreamOptions options_;
};

/// The message of the record that answers a request of `type`. Reads nothing behind it.
[[nodiscard]] Result<std::string> ReadAnswer(NodeResponse& response,
                                             wire::data_node::RecordType type, Duration patience);

/// Sends a request record and returns the message of its answer.
[[nodiscard]] Result<std::string> AskNode(NodeDialer& dialer, const std::string& address,
                                          std::string_view record, Duration patience,
                                          const std::stop_token& stop);

}  // namespace almanac::server
