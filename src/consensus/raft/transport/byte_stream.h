// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The ordered bytes under a connection between members: TCP, or TLS over it.
//
// Layer: consensus/raft/transport.
#pragma once

#include <memory>
#include <span>
#include <string_view>
#include <utility>

#include "base/os/socket.h"
#include "tls/context.h"

namespace almanac::consensus::raft {

/// Non-blocking, both ways. Confined to one loop at a time; may be handed from one to another while
/// nobody watches it.
class ByteStream {
 public:
  virtual ~ByteStream() = default;
  /// What to watch for readiness.
  [[nodiscard]] virtual int fd() const = 0;
  [[nodiscard]] virtual IoOutcome Read(std::span<char> into) = 0;
  /// After kWouldBlock the next call begins with the same bytes.
  [[nodiscard]] virtual IoOutcome Write(std::span<const std::string_view> from) = 0;
  /// Bytes wait that readiness doesn't tell of.
  [[nodiscard]] virtual bool HasPending() const { return false; }
};

/// Confined as ByteStream is.
class TcpStream final : public ByteStream {
 public:
  explicit TcpStream(UniqueFd socket) : socket_(std::move(socket)) {}
  [[nodiscard]] int fd() const override { return socket_.get(); }
  [[nodiscard]] IoOutcome Read(std::span<char> into) override {
    return ReadSome(socket_.get(), into);
  }
  [[nodiscard]] IoOutcome Write(std::span<const std::string_view> from) override {
    return WriteSome(socket_.get(), from);
  }

 private:
  UniqueFd socket_;
};

/// What a member needs to speak TLS with others, as caller and as callee; both or none.
struct PeerTls {
  std::shared_ptr<const tls::ServerContext> server;
  std::shared_ptr<const tls::ClientContext> client;
};

/// What the secret's proof is tied to, so that nobody can stand between two TLS sessions and pass
/// it on.
inline constexpr std::string_view kChannelLabel = "EXPORTER-almanac-raft";
inline constexpr std::size_t kChannelBytes = 32;

/// Handshake() goes first. Confined as ByteStream is.
class TlsStream final : public ByteStream {
 public:
  /// `session` is over `socket`.
  TlsStream(UniqueFd socket, std::unique_ptr<tls::Session> session)
      : socket_(std::move(socket)), session_(std::move(session)) {}
  ~TlsStream() override { session_->SendCloseNotify(); }
  [[nodiscard]] tls::Session& session() { return *session_; }
  [[nodiscard]] int fd() const override { return socket_.get(); }
  [[nodiscard]] IoOutcome Read(std::span<char> into) override { return session_->Read(into); }
  [[nodiscard]] IoOutcome Write(std::span<const std::string_view> from) override {
    return session_->Write(from);
  }
  [[nodiscard]] bool HasPending() const override { return session_->HasPending(); }

 private:
  const UniqueFd socket_;
  const std::unique_ptr<tls::Session> session_;
};

}  // namespace almanac::consensus::raft
