// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "tls/session.h"

#include <algorithm>
#include <array>
#include <utility>

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include "base/check.h"
#include "tls/verification.h"

namespace almanac::tls {
namespace {

constexpr std::size_t kRecordBytesMax = 16384;
/// In one Read(): records may be as small as one byte, and each costs as much as a large one.
constexpr int kRecordsPerRead = 64;

/// Where small pieces of one record are put side by side. What the library doesn't send at once it
/// has encrypted into a buffer of its own.
thread_local std::array<char, kRecordBytesMax> gathered;

std::string_view Gather(std::span<const std::string_view> from, std::size_t wanted) {
  if (!from.empty() && from[0].size() >= wanted) return from[0].substr(0, wanted);
  std::size_t size = 0;
  for (const std::string_view piece : from) {
    const std::size_t part = std::min(piece.size(), wanted - size);
    std::copy_n(piece.data(), part, gathered.data() + size);
    size += part;
    if (size == wanted) break;
  }
  return {gathered.data(), size};
}

}  // namespace

/// Between the library and the socket: no signal when the other side is gone.
struct Session::Pipe {
  int fd = -1;
  bool has_ended = false;
  bool is_drained = false;  ///< The last read found nothing.

  static const BIO_METHOD* Method() {
    struct Free {
      void operator()(BIO_METHOD* method) const { BIO_meth_free(method); }
    };
    static const std::unique_ptr<BIO_METHOD, Free> method = [] {
      std::unique_ptr<BIO_METHOD, Free> made(
          BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "socket"));
      CHECK(made != nullptr, "BIO_meth_new");
      BIO_meth_set_read_ex(made.get(), &Pipe::Read);
      BIO_meth_set_write_ex(made.get(), &Pipe::Write);
      BIO_meth_set_ctrl(made.get(), &Pipe::Control);
      return made;
    }();
    return method.get();
  }
  static int Read(BIO* bio, char* into, std::size_t size, std::size_t* moved) {
    auto& pipe = *static_cast<Pipe*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const IoOutcome got = ReadSome(pipe.fd, {into, size});
    *moved = got.bytes;
    pipe.is_drained = got.kind == IoOutcome::Kind::kWouldBlock;
    if (got.kind == IoOutcome::Kind::kMoved) return 1;
    if (got.kind == IoOutcome::Kind::kWouldBlock) BIO_set_retry_read(bio);
    if (got.kind == IoOutcome::Kind::kEnded) pipe.has_ended = true;
    return 0;
  }
  static int Write(BIO* bio, const char* from, std::size_t size, std::size_t* moved) {
    const auto& pipe = *static_cast<Pipe*>(BIO_get_data(bio));
    BIO_clear_retry_flags(bio);
    const std::string_view piece(from, size);
    const IoOutcome put = WriteSome(pipe.fd, {&piece, 1});
    *moved = put.bytes;
    if (put.kind == IoOutcome::Kind::kMoved) return 1;
    if (put.kind == IoOutcome::Kind::kWouldBlock) BIO_set_retry_write(bio);
    return 0;
  }
  static long Control(BIO* bio, int command, long, void*) {
    if (command == BIO_CTRL_EOF) return static_cast<Pipe*>(BIO_get_data(bio))->has_ended ? 1 : 0;
    return command == BIO_CTRL_FLUSH ? 1 : 0;
  }
};

void Session::FreeSsl::operator()(ssl_st* ssl) const { SSL_free(ssl); }

std::unique_ptr<Session> Session::Wrap(ssl_st* ssl, int fd) {
  std::unique_ptr<ssl_st, FreeSsl> owned(ssl);
  BIO* bio = BIO_new(Pipe::Method());
  if (owned == nullptr || bio == nullptr) {
    BIO_free(bio);
    return nullptr;
  }
  auto pipe = std::make_unique<Pipe>();
  pipe->fd = fd;
  BIO_set_data(bio, pipe.get());
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl, bio, bio);
  return std::unique_ptr<Session>(new Session(owned.release(), std::move(pipe)));
}

Session::Session(ssl_st* ssl, std::unique_ptr<Pipe> pipe) : pipe_(std::move(pipe)), ssl_(ssl) {}
Session::~Session() = default;

// The library invalidates the ticket of a connection that ends abruptly, so each gets a copy.
void Session::Resume(const Ticket& ticket) {
  if (ticket == nullptr) return;
  SSL_SESSION* copy = SSL_SESSION_dup(ticket.get());
  SSL_set_session(ssl_.get(), copy);
  SSL_SESSION_free(copy);
}

void Session::LimitToVersion12() { SSL_set_max_proto_version(ssl_.get(), TLS1_2_VERSION); }

void Session::IssueNoTickets() { SSL_set_num_tickets(ssl_.get(), 0); }

void Session::ReadAhead() {
  reads_ahead_ = true;
  SSL_set_read_ahead(ssl_.get(), 1);
  SSL_set_default_read_buffer_len(ssl_.get(), 4 * kRecordBytesMax);
}

bool Session::HasRecordsAhead() const {
  return reads_ahead_ && !pipe_->is_drained && SSL_has_pending(ssl_.get()) != 0;
}

Ticket Session::NewTicket() const {
  const SSL_SESSION* session = SSL_get_session(ssl_.get());
  if (session == nullptr || !SSL_is_init_finished(ssl_.get()) || SSL_session_reused(ssl_.get()) ||
      !SSL_SESSION_is_resumable(session)) {
    return nullptr;
  }
  return {SSL_SESSION_dup(session), SSL_SESSION_free};
}

Session::Step Session::Handshake() {
  ERR_clear_error();
  const int returned = SSL_do_handshake(ssl_.get());
  if (returned == 1) return Step::kDone;
  const int error = SSL_get_error(ssl_.get(), returned);
  if (error == SSL_ERROR_WANT_READ) return Step::kWantsRead;
  if (error == SSL_ERROR_WANT_WRITE) return Step::kWantsWrite;
  is_broken_ = true;
  DescribeFailure(error);
  return Step::kFailed;
}

void Session::DescribeFailure(int ssl_error) {
  const unsigned long code = ERR_peek_error();
  const int reason = ERR_GET_REASON(code);
  was_plain_http_ = ERR_GET_LIB(code) == ERR_LIB_SSL && reason == SSL_R_HTTP_REQUEST;
  const long verified = SSL_get_verify_result(ssl_.get());
  if (ssl_error == SSL_ERROR_SYSCALL || pipe_->has_ended || code == 0) {
    failure_ =
        "the peer closed the connection during the TLS handshake; check that it has TLS enabled";
  } else if (was_plain_http_) {
    failure_ = "the peer sent plain HTTP to a TLS port";
  } else if (reason == SSL_R_CERTIFICATE_VERIFY_FAILED && verified != X509_V_OK) {
    failure_ = DescribeVerification(verified);
  } else if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_PACKET_LENGTH_TOO_LONG) {
    failure_ = "the peer does not speak TLS; enable TLS on both ends or on neither";
  } else {
    const char* text = ERR_reason_error_string(code);
    failure_ = "TLS handshake: " + std::string(text == nullptr ? "failed" : text);
  }
  ERR_clear_error();
}

IoOutcome Session::Outcome(int returned, std::size_t moved) {
  if (returned == 1) return {IoOutcome::Kind::kMoved, moved};
  switch (SSL_get_error(ssl_.get(), returned)) {
    case SSL_ERROR_WANT_READ:
    case SSL_ERROR_WANT_WRITE:
      return {IoOutcome::Kind::kWouldBlock};
    case SSL_ERROR_ZERO_RETURN:
      return {IoOutcome::Kind::kEnded};
    default:
      is_broken_ = true;
      ERR_clear_error();
      return {pipe_->has_ended ? IoOutcome::Kind::kEnded : IoOutcome::Kind::kFailed};
  }
}

IoOutcome Session::ReadOutcome(int returned, std::size_t moved) {
  const IoOutcome got = Outcome(returned, moved);
  if (got.kind != IoOutcome::Kind::kWouldBlock || !SSL_want_write(ssl_.get())) return got;
  // The library owes an answer, to a change of keys, and reads nothing before it is out. Who waits
  // for a readable socket would be called without an end.
  is_broken_ = true;
  failure_ = "the peer requests new TLS keys but does not read the responses";
  return {IoOutcome::Kind::kFailed};
}

IoOutcome Session::Read(std::span<char> into) {
  if (is_broken_) return {IoOutcome::Kind::kFailed};
  std::size_t total = 0;
  for (int records = 0; records < kRecordsPerRead; ++records) {
    ERR_clear_error();
    std::size_t moved = 0;
    const int returned = SSL_read_ex(ssl_.get(), into.data() + total, into.size() - total, &moved);
    const IoOutcome got = ReadOutcome(returned, moved);
    // A record can carry nothing for us.
    if (got.kind == IoOutcome::Kind::kWouldBlock && HasRecordsAhead()) continue;
    // An end or a failure is met again by the next call.
    if (got.kind != IoOutcome::Kind::kMoved) {
      return total > 0 ? IoOutcome{IoOutcome::Kind::kMoved, total} : got;
    }
    total += moved;
    if (into.size() - total < kRecordBytesMax || (reads_ahead_ && !HasRecordsAhead())) break;
  }
  return {IoOutcome::Kind::kMoved, total};
}

IoOutcome Session::Write(std::span<const std::string_view> from) {
  const std::size_t wanted = unfinished_write_ > 0 ? unfinished_write_ : kRecordBytesMax;
  const std::string_view record = Gather(from, wanted);
  ERR_clear_error();
  std::size_t moved = 0;
  const int returned = SSL_write_ex(ssl_.get(), record.data(), record.size(), &moved);
  const IoOutcome put = Outcome(returned, moved);
  unfinished_write_ = put.kind == IoOutcome::Kind::kWouldBlock ? record.size() : 0;
  return put;
}

bool Session::HasPending() const {
  return SSL_pending(ssl_.get()) > 0 || HasRecordsAhead() || is_broken_ ||
         (SSL_get_shutdown(ssl_.get()) & SSL_RECEIVED_SHUTDOWN) != 0;
}

Session::Peer Session::Look() {
  if (is_broken_) return Peer::kBroken;
  for (int records = 0; records < kRecordsPerRead; ++records) {
    ERR_clear_error();
    char byte = 0;
    std::size_t moved = 0;
    const int returned = SSL_peek_ex(ssl_.get(), &byte, 1, &moved);
    switch (ReadOutcome(returned, moved).kind) {
      case IoOutcome::Kind::kMoved:
        return Peer::kSentMore;
      case IoOutcome::Kind::kWouldBlock:
        if (SSL_has_pending(ssl_.get()) != 0) return Peer::kSentMore;
        if (pipe_->is_drained) return Peer::kQuiet;
        break;  // A record that carried nothing for us; the next one may.
      case IoOutcome::Kind::kEnded:
        return Peer::kEnded;
      case IoOutcome::Kind::kFailed:
        return Peer::kBroken;
    }
  }
  return Peer::kSentMore;
}

// The library reads nothing behind a close_notify, so it has not met the end of the socket.
bool Session::has_close_notify() const { return !pipe_->has_ended && !is_broken_; }

void Session::SendCloseNotify() {
  if (is_broken_ || !SSL_is_init_finished(ssl_.get()) || std::exchange(said_close_, true)) return;
  ERR_clear_error();
  SSL_shutdown(ssl_.get());
  ERR_clear_error();
}

Result<std::string> Session::ExportSecret(std::string_view label, std::size_t bytes) const {
  // Before TLS 1.3 only this extension ties the secret to the whole handshake.
  if (SSL_version(ssl_.get()) < TLS1_3_VERSION && SSL_get_extms_support(ssl_.get()) != 1) {
    return Fail(ErrorCode::kPrecondition,
                "TLS 1.3, or TLS 1.2 with the extended master secret, is needed");
  }
  std::string secret(bytes, '\0');
  if (SSL_export_keying_material(ssl_.get(), reinterpret_cast<unsigned char*>(secret.data()), bytes,
                                 label.data(), label.size(), nullptr, 0, 0) != 1) {
    ERR_clear_error();
    return Fail(ErrorCode::kInternal, "cannot export keying material from the TLS session");
  }
  return secret;
}

std::string Session::protocol() const {
  const unsigned char* name = nullptr;
  unsigned length = 0;
  SSL_get0_alpn_selected(ssl_.get(), &name, &length);
  return name == nullptr ? "" : std::string(reinterpret_cast<const char*>(name), length);
}

}  // namespace almanac::tls
