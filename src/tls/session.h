// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// TLS over one socket that somebody else owns and watches: non-blocking, no thread, no clock.
//
// Layer: tls. The library behind it is known to this folder only.
#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/error.h"
#include "base/os/socket.h"

struct ssl_session_st;
struct ssl_st;

namespace almanac::tls {

/// Lets a client shorten its next handshakes with the same server.
using Ticket = std::shared_ptr<const ssl_session_st>;

/// Made by a context. Confined to one thread at a time; may be handed on while nobody watches its
/// socket, which it doesn't own and which must outlive it.
class Session {
 public:
  ~Session();
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  /// These two are for a client, before its handshake. `ticket` may be null.
  void Resume(const Ticket& ticket);
  void LimitToVersion12();
  /// For a server whose clients never resume a session, before its handshake.
  void IssueNoTickets();
  /// Takes several records off the socket with one call. Call it before the handshake, and then
  /// Read() until kWouldBlock before each wait for the socket.
  void ReadAhead();
  /// Null if the server has sent no ticket, or this session has used one.
  [[nodiscard]] Ticket NewTicket() const;

  enum class Step { kDone, kWantsRead, kWantsWrite, kFailed };
  /// Goes on as far as the socket lets it; called again when the socket is ready.
  [[nodiscard]] Step Handshake();
  /// After kFailed: cause and next step. Later: why this side ended the connection, or empty.
  [[nodiscard]] const std::string& failure() const { return failure_; }
  /// After kFailed: the other side spoke HTTP without TLS.
  [[nodiscard]] bool was_plain_http() const { return was_plain_http_; }

  // After kDone.

  /// Reads until `into` may not hold another record, nothing is left, or others should have their
  /// turn: readiness of the socket tells of the rest. kEnded: with or without a
  /// close_notify; who frames by length needs no more.
  [[nodiscard]] IoOutcome Read(std::span<char> into);
  /// At most one record. After kWouldBlock the next call begins with the same bytes: they may have
  /// been taken in part.
  [[nodiscard]] IoOutcome Write(std::span<const std::string_view> from);
  /// Bytes wait in here, or the end does: readiness of the socket doesn't tell of them.
  [[nodiscard]] bool HasPending() const;

  enum class Peer { kQuiet, kSentMore, kEnded, kBroken };
  /// What the other side has done; part of a record counts as kSentMore. Takes records off the
  /// socket, but no bytes from the next Read().
  [[nodiscard]] Peer Look();

  /// After kEnded: whether the peer has announced the end, and not merely closed its socket.
  [[nodiscard]] bool has_close_notify() const;

  /// Says that nothing more comes, if the socket has room for it. Once.
  void SendCloseNotify();

  /// Bytes that both ends know and nobody between them does (RFC 5705). kPrecondition where the
  /// handshake's version can't promise that.
  [[nodiscard]] Result<std::string> ExportSecret(std::string_view label, std::size_t bytes) const;
  /// Of the application protocol that was agreed upon, or empty.
  [[nodiscard]] std::string protocol() const;

 private:
  friend class ServerContext;
  friend class ClientContext;
  struct Pipe;
  struct FreeSsl {
    void operator()(ssl_st* ssl) const;
  };
  /// Takes over `ssl`, which is set to accept or connect. Null if memory is short.
  [[nodiscard]] static std::unique_ptr<Session> Wrap(ssl_st* ssl, int fd);
  Session(ssl_st* ssl, std::unique_ptr<Pipe> pipe);
  [[nodiscard]] IoOutcome Outcome(int returned, std::size_t moved);
  /// The same for what reads: fails where the library must write first and can't.
  [[nodiscard]] IoOutcome ReadOutcome(int returned, std::size_t moved);
  /// Whether bytes that were read ahead may hold a whole record.
  [[nodiscard]] bool HasRecordsAhead() const;
  void DescribeFailure(int ssl_error);

  const std::unique_ptr<Pipe> pipe_;
  const std::unique_ptr<ssl_st, FreeSsl> ssl_;
  std::size_t unfinished_write_ = 0;  ///< Bytes that the next Write() must begin with.
  bool is_broken_ = false;            ///< A fatal error: nothing more may be said.
  bool said_close_ = false;
  bool reads_ahead_ = false;
  bool was_plain_http_ = false;
  std::string failure_;
};

}  // namespace almanac::tls
