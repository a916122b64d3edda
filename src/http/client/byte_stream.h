// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A connection for a protocol that isn't HTTP, plain or over TLS, with the rules of the HTTP
// client: certificates are verified, no proxy, every wait has a deadline.
//
// Layer: http/client. Blocking: for worker threads, never on a loop.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"
#include "http/client/client.h"

namespace almanac::http {

struct ByteStreamOptions {
  bool use_tls = false;
  ClientTls tls;
  /// For the name look-up, the connection and the TLS handshake.
  Duration connect_timeout = std::chrono::seconds(5);
};

/// Thread-compatible. Every call ends within a fraction of a second once a stop is requested
/// (kClosed). After any failure the stream is of no use.
class ByteStream {
 public:
  /// `address` is host:port. kUnavailable with the cause where nobody answers there.
  [[nodiscard]] static Result<std::unique_ptr<ByteStream>> Connect(const Clock& clock,
                                                                   const std::string& address,
                                                                   const ByteStreamOptions& options,
                                                                   std::stop_token stop);
  ~ByteStream();
  ByteStream(const ByteStream&) = delete;
  ByteStream& operator=(const ByteStream&) = delete;

  /// All of `bytes`, or kTimeout, kUnavailable.
  [[nodiscard]] Status Write(std::string_view bytes, Deadline deadline);
  /// Exactly that many bytes; kUnavailable where the other side ends before, kTimeout.
  [[nodiscard]] Result<std::string> Read(std::size_t bytes, Deadline deadline);
  /// At least one byte, or 0 once the other side has closed the connection. `into` is not empty.
  [[nodiscard]] Result<std::size_t> ReadSome(std::span<char> into, Deadline deadline);
  /// The earliest expiry among the certificates that the other side has shown; nothing without TLS.
  [[nodiscard]] std::optional<WallTime> CertificateExpiry() const;

 private:
  struct State;
  explicit ByteStream(std::unique_ptr<State> state);
  const std::unique_ptr<State> state_;
};

}  // namespace almanac::http
