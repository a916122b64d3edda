// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One TCP connection on the event loop, with or without TLS. Unless it is closed explicitly, it
// ends with a reset, even if the process dies.
//
// Layer: gateway.
#pragma once

#include <cerrno>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "base/os/event_loop.h"
#include "base/os/socket.h"
#include "base/os/thread.h"
#include "gateway/byte_queue.h"
#include "tls/context.h"

namespace almanac::gateway {

/// How the gateway reaches a node.
struct NodeEndpoint {
  SocketAddress address{};
  std::shared_ptr<const tls::ClientContext> tls{};  ///< Null without TLS.
  std::string name{};                               ///< The host name in its certificate.
  /// Each iterator needs a connection, and TLS 1.2 resumes a session without any key exchange.
  bool prefers_tls_1_2 = false;
  bool is_distant = false;  ///< It is on another host.
  std::shared_ptr<tls::Ticket> ticket = std::make_shared<tls::Ticket>();  ///< The newest one.
};

/// Confined to the loop. No operation blocks; one that cannot continue asks for a call of
/// `on_ready`, which takes effect at the next Wait().
class Channel {
 public:
  enum class State : std::uint8_t { kConnecting, kHandshaking, kOpen, kFailed };

  /// Takes an accepted socket. `tls` may be null. `on_ready` may destroy the channel.
  Channel(EventLoop& loop, UniqueFd socket, const tls::ServerContext* tls, Task on_ready);
  /// Connects to the node.
  Channel(EventLoop& loop, const NodeEndpoint& node, Task on_ready);
  ~Channel();
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  /// Continues to connect. The other operations need kOpen. With `workers`, which must stop before
  /// the loop is destroyed, the steps of a TLS handshake run there.
  [[nodiscard]] State Open(WorkerPool* workers = nullptr);
  /// kEnded only after a clean close, which with TLS includes its close_notify.
  [[nodiscard]] IoOutcome Read(std::span<char> into);
  /// Sends the queue, and then `more`, of which it queues only what the socket does not take.
  /// Returns whether any bytes have left. After a failure, it discards them.
  bool Send(ByteQueue& queue, std::string_view more = {});
  /// Closes the sending side cleanly. False if it must be called again.
  bool EndSending();
  /// Makes the destructor close the connection without a reset.
  void AllowClose();
  /// From now on, `on_ready` waits for many bytes or for the end of the connection.
  void AwaitBatches();
  /// Makes the next reads return the bytes of an incomplete batch.
  void TakeBatch();
  void Wait();
  /// As Wait() after a Read() that has found nothing.
  void WaitForBytes();
  /// For an accepted socket whose caller resumes no TLS session. Call it before Open().
  void IssueNoTickets();
  /// See tls::Session::ReadAhead().
  void ReadAhead();
  /// After kFailed: if the caller has sent plain HTTP, this ends TLS, so that it can be told.
  [[nodiscard]] bool LeaveTlsForPlainHttp();

  /// Whether the peer has acknowledged all bytes. A reset discards the others.
  [[nodiscard]] bool HasDelivered() const;
  /// The peer has reset the connection, or both sides have closed it.
  [[nodiscard]] bool is_broken() const { return !is_watched_ || has_send_failed_; }
  /// The host has said that nothing listens there.
  [[nodiscard]] bool is_refused() const { return connect_error_ == ECONNREFUSED; }
  /// Why the state is kFailed.
  [[nodiscard]] const std::string& failure() const { return failure_; }

 private:
  /// A step of the handshake on a worker. It owns the session meanwhile, and also the socket if the
  /// channel is destroyed first.
  struct Errand {
    UniqueFd socket;
    std::unique_ptr<tls::Session> tls;
    std::optional<tls::Session::Step> step;  ///< This and the next are confined to the loop.
    Task on_done;
  };

  /// Nothing while the step has no outcome.
  [[nodiscard]] std::optional<tls::Session::Step> HandshakeOn(WorkerPool& workers);
  void Watch(bool uses_tls, Task on_ready);
  void Unwatch();
  void Abandon(std::string why);
  void Want(Readiness readiness) { wanted_ = wanted_ | readiness; }

  EventLoop& loop_;
  UniqueFd socket_;
  std::unique_ptr<tls::Session> tls_;
  std::shared_ptr<Errand> errand_;
  Task on_ready_;
  std::shared_ptr<tls::Ticket> ticket_;  ///< Null for an accepted socket.
  State state_ = State::kConnecting;
  std::string failure_;
  Readiness wanted_ = Readiness::kNone;
  std::size_t batch_left_ = 0;  ///< How much may be read without a report of the loop.
  bool is_watched_ = false;
  int connect_error_ = 0;
  bool is_step_waiting_for_bytes_ = false;
  bool may_have_bytes_ = true;
  bool awaits_batches_ = false;
  bool has_send_failed_ = false;
  bool has_ended_sending_ = false;
};

/// Listens for callers. With the right to do so, the socket also takes the connections that a
/// `tproxy` rule steers to it. `address` has no host name.
[[nodiscard]] Result<UniqueFd> ListenForAskers(const HostPort& address);

/// Keeps the previous one if the files are unusable. `context` may be null.
void ReloadCertificate(tls::ServerContext* context);

}  // namespace almanac::gateway
