// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The byte stream of one connection: non-blocking reads and writes, and waiting for either.
//
// Layer: http/server. The one place that knows what runs below HTTP: TCP, or TLS over it.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/post.hpp>

#include "base/os/socket.h"
#include "tls/context.h"

namespace almanac::http {

/// Not the type-erased executor: every wait would pay for it.
using TcpSocket =
    boost::asio::basic_stream_socket<boost::asio::ip::tcp, boost::asio::io_context::executor_type>;

/// Confined to the loop of its socket. Waiting costs no buffer, which is what keeps parked
/// connections small.
class Stream {
 public:
  explicit Stream(TcpSocket socket) : socket_(std::move(socket)) {}

  [[nodiscard]] IoOutcome Read(std::span<char> into) {
    if (tls_ != nullptr) return tls_->Read(into);
    return ReadSome(socket_.native_handle(), into);
  }
  /// Takes what fits into one system call, or one record. After kWouldBlock the next call begins
  /// with the same bytes.
  [[nodiscard]] IoOutcome Write(std::span<const std::string_view> from) {
    if (tls_ != nullptr) return tls_->Write(from);
    return WriteSome(socket_.native_handle(), from);
  }

  /// From here on everything goes through TLS, the handshake first. False if memory is short.
  [[nodiscard]] bool StartTls(const tls::ServerContext& context) {
    tls_ = context.Accept(socket_.native_handle());
    return tls_ != nullptr;
  }
  [[nodiscard]] bool has_tls() const { return tls_ != nullptr; }
  /// After StartTls.
  [[nodiscard]] tls::Session& tls() { return *tls_; }
  /// After a handshake that failed: plain from here on.
  void LeaveTls() { tls_.reset(); }

  enum class Peer { kQuiet, kSentMore, kEnded, kBroken };
  /// What the other side has done, without taking anything from the next Read().
  [[nodiscard]] Peer Look();
  /// Whether the connection was reset, even if bytes that came before wait to be read.
  [[nodiscard]] bool IsBroken();

  /// `ready` runs once, on the loop; also when the stream breaks or is closed. One wait of each
  /// kind at a time.
  template <typename Ready>
  void WaitReadable(Ready ready) {
    if (tls_ != nullptr && tls_->HasPending()) {
      boost::asio::post(socket_.get_executor(),
                        [ready = std::move(ready)] { ready(boost::system::error_code()); });
      return;
    }
    socket_.async_wait(TcpSocket::wait_read, std::move(ready));
  }
  template <typename Ready>
  void WaitWritable(Ready ready) {
    socket_.async_wait(TcpSocket::wait_write, std::move(ready));
  }
  template <typename Ready>
  void WaitBroken(Ready ready) {
    socket_.async_wait(TcpSocket::wait_error, std::move(ready));
  }

  /// Bytes written that the other side's system has not taken yet.
  [[nodiscard]] std::size_t Undelivered() const;

  void EndWriting();
  /// Ends the waits. What was written is still delivered.
  void Close();
  /// The same, but drops what the other side hasn't taken.
  void Abort();

 private:
  void SendCloseNotify();

  TcpSocket socket_;
  std::unique_ptr<tls::Session> tls_;  ///< Null: plain.
};

}  // namespace almanac::http
