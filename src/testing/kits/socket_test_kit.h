// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// For tests of the server and the client: the other side, byte by byte over a real socket.
//
// Layer: http, tests only. Every wait has a deadline; what doesn't come in time is an empty answer.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/os/socket.h"
#include "http/message.h"
#include "tls/context.h"

namespace almanac::http {

constexpr std::chrono::seconds kTestTimeout{20};

/// Waits until `holds`, asking every millisecond; false after kTestTimeout.
[[nodiscard]] bool Eventually(const std::function<bool()>& holds);

/// A message as it came: for a response `start_line` is the status line.
struct RawMessage {
  std::string start_line;
  Headers headers;
  std::string body;
  [[nodiscard]] int status() const;
};

/// Whether this run of the tests speaks TLS to servers (ALMANAC_TEST_TLS in the environment).
[[nodiscard]] bool TestsSpeakTls();

/// One end of a connection. Thread-compatible.
class RawConnection {
 public:
  /// Connects to 127.0.0.1:`port`, with TLS if the tests speak it. `receive_buffer`: bytes, to make
  /// a reader that takes little.
  explicit RawConnection(std::uint16_t port, int receive_buffer = 0)
      : RawConnection(port, receive_buffer, TestsSpeakTls()) {}
  RawConnection(std::uint16_t port, int receive_buffer, bool with_tls);
  explicit RawConnection(UniqueFd fd) : fd_(std::move(fd)) {}

  /// False if the other side has gone, or takes nothing for kTestTimeout.
  bool Send(std::string_view bytes);
  /// The next message with its body by Content-Length, unless `has_body` is false (an answer to
  /// HEAD).
  [[nodiscard]] std::optional<RawMessage> Receive(bool has_body = true);
  /// Exactly that many bytes. Nothing if they don't come in time.
  [[nodiscard]] std::optional<std::string> ReceiveExactly(std::size_t bytes);
  /// Everything until the other side ends the connection. Nothing if it doesn't in time.
  [[nodiscard]] std::optional<std::string> ReceiveAll();
  /// Whether the other side has ended the connection, waiting for it, with nothing more sent.
  [[nodiscard]] bool IsEnded();
  /// Whether bytes, or an end, are there within `patience`.
  [[nodiscard]] bool HasNews(Duration patience);
  /// Whether connecting, with the handshake, has worked.
  [[nodiscard]] bool is_open() const { return fd_.valid(); }
  void EndSending();
  /// Ends with a reset instead of an orderly end.
  void Reset();
  void Close();

 private:
  /// Reads some more into buffer_; false at the end or after the deadline.
  bool Fill(Instant deadline);
  void ShakeHands();

  UniqueFd fd_;
  std::unique_ptr<tls::Session> tls_;  ///< Null: plain.
  std::string buffer_;
  bool is_ended_ = false;
};

/// Listens on a port of 127.0.0.1 and runs `serve` in a thread of its own for each connection. The
/// destructor stops listening, ends the connections and waits for the threads.
class RawServer {
 public:
  using Serve = std::function<void(RawConnection&)>;
  explicit RawServer(Serve serve);
  ~RawServer();
  RawServer(const RawServer&) = delete;
  RawServer& operator=(const RawServer&) = delete;
  [[nodiscard]] std::uint16_t port() const { return port_; }
  [[nodiscard]] std::string Url(std::string_view path) const;
  [[nodiscard]] int accepted() const { return accepted_.load(); }

 private:
  const Serve serve_;
  UniqueFd listener_;
  std::uint16_t port_ = 0;
  std::atomic<bool> is_stopping_{false};
  std::atomic<int> accepted_{0};
  std::mutex mutex_;
  std::vector<int> open_;             ///< Guarded by mutex_.
  std::vector<std::thread> threads_;  ///< Of the accepting thread until it has ended.
  std::thread accepting_;
};

}  // namespace almanac::http
