// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/channel.h"

#include <algorithm>
#include <array>
#include <utility>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/log.h"

namespace almanac::gateway {
namespace {

/// A data node's own values, so that an idle connection outlasts the same network faults.
constexpr int kKeepAliveSeconds = 15;
constexpr int kKeepAliveCount = 9;
constexpr int kBatchBytes = 32768;
constexpr std::size_t kPiecesPerSend = 16;
/// The node is on this host, so larger buffers gain nothing. The system would let them grow to many
/// megabytes for each reader that has stalled. It reserves twice this size.
constexpr int kNodeBufferBytes = 128 << 10;

void SetSocketNumber(int fd, int level, int name, int value) {
  ::setsockopt(fd, level, name, &value, sizeof value);
}

void SetResetOnClose(int fd, bool resets) {
  const linger option{resets ? 1 : 0, 0};
  ::setsockopt(fd, SOL_SOCKET, SO_LINGER, &option, sizeof option);
}

bool IsWritableNow(int fd) {
  pollfd asked{fd, POLLOUT, 0};
  return ::poll(&asked, 1, 0) == 1;
}

}  // namespace

Result<UniqueFd> ListenForAskers(const HostPort& address) {
  Result<UniqueFd> listener = ListenTcp(address);
  if (!listener) return listener;
  SetSocketNumber(listener->get(), IPPROTO_IP, IP_TRANSPARENT, 1);
  // Accepted sockets inherit this, so none is ever closed cleanly by a crash.
  SetResetOnClose(listener->get(), true);
  // One query opens a connection for each of its aggregates.
  ::listen(listener->get(), SOMAXCONN);
  return listener;
}

Channel::Channel(EventLoop& loop, UniqueFd socket, const tls::ServerContext* tls, Task on_ready)
    : loop_(loop), socket_(std::move(socket)), state_(State::kHandshaking) {
  if (tls != nullptr) tls_ = tls->Accept(socket_.get());
  Watch(tls != nullptr, std::move(on_ready));
}

Channel::Channel(EventLoop& loop, const NodeEndpoint& node, Task on_ready) : loop_(loop) {
  Result<UniqueFd> socket = StartConnectTcp(node.address);
  if (!socket) {
    Abandon(socket.error().message);
    return;
  }
  socket_ = std::move(*socket);
  if (!node.is_distant) {
    SetSocketNumber(socket_.get(), SOL_SOCKET, SO_RCVBUF, kNodeBufferBytes);
    SetSocketNumber(socket_.get(), SOL_SOCKET, SO_SNDBUF, kNodeBufferBytes);
  }
  if (node.tls) tls_ = node.tls->Connect(socket_.get(), node.name);
  if (tls_) {
    ticket_ = node.ticket;
    if (node.prefers_tls_1_2) tls_->LimitToVersion12();
    tls_->Resume(*ticket_);
  }
  Watch(node.tls != nullptr, std::move(on_ready));
}

Channel::~Channel() {
  Unwatch();
  if (errand_) {
    errand_->on_done = nullptr;
    errand_->socket = std::move(socket_);
  }
  if (tls::Ticket ticket = ticket_ && tls_ ? tls_->NewTicket() : nullptr)
    *ticket_ = std::move(ticket);
}

void Channel::Watch(bool uses_tls, Task on_ready) {
  const int fd = socket_.get();
  SetResetOnClose(fd, true);
  SetUserTimeout(fd, {});  // A reader may pause for any time.
  SetSocketNumber(fd, IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveSeconds);
  SetSocketNumber(fd, IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveSeconds);
  SetSocketNumber(fd, IPPROTO_TCP, TCP_KEEPCNT, kKeepAliveCount);
  if (uses_tls && !tls_) return Abandon("out of memory");
  on_ready_ = on_ready;
  const Status watched = loop_.Watch(fd, Readiness::kReadable,
                                     [this, on_ready = std::move(on_ready)](Readiness ready) {
                                       if (Has(ready, Readiness::kReadable | Readiness::kBroken))
                                         may_have_bytes_ = true;
                                       // The loop would report it in every turn. No operation
                                       // blocks on such a socket any more.
                                       if (Has(ready, Readiness::kBroken)) Unwatch();
                                       on_ready();
                                     });
  is_watched_ = watched.has_value();
  if (!watched) Abandon(watched.error().message);
}

void Channel::Unwatch() {
  if (std::exchange(is_watched_, false)) loop_.Unwatch(socket_.get());
}

void Channel::Abandon(std::string why) {
  state_ = State::kFailed;
  failure_ = std::move(why);
}

std::optional<tls::Session::Step> Channel::HandshakeOn(WorkerPool& workers) {
  if (errand_) {
    const std::optional<tls::Session::Step> step = errand_->step;
    if (!step) return std::nullopt;
    tls_ = std::move(std::exchange(errand_, nullptr)->tls);
    is_step_waiting_for_bytes_ = step == tls::Session::Step::kWantsRead;
    may_have_bytes_ = !is_step_waiting_for_bytes_;
    return step;
  }
  if (is_step_waiting_for_bytes_ && !may_have_bytes_) return tls::Session::Step::kWantsRead;
  errand_ = std::make_shared<Errand>(UniqueFd(), std::move(tls_), std::nullopt, on_ready_);
  const bool is_submitted = workers.Submit([&loop = loop_, errand = errand_] {
    loop.Post([errand, step = errand->tls->Handshake()] {
      errand->step = step;
      if (const Task on_done = errand->on_done) on_done();
    });
  });
  if (is_submitted) return std::nullopt;
  tls_ = std::move(std::exchange(errand_, nullptr)->tls);
  return tls_->Handshake();
}

Channel::State Channel::Open(WorkerPool* workers) {
  if (state_ == State::kConnecting) {
    if (!IsWritableNow(socket_.get())) {
      Want(Readiness::kWritable);
    } else if (const Status connected = ConnectOutcome(socket_.get(), &connect_error_);
               !connected) {
      Abandon(connected.error().message);
    } else {
      state_ = State::kHandshaking;
    }
  }
  if (state_ != State::kHandshaking) return state_;
  using Step = tls::Session::Step;
  std::optional<Step> step = Step::kDone;
  if (tls_ || errand_) step = workers == nullptr ? tls_->Handshake() : HandshakeOn(*workers);
  if (!step) return state_;
  if (step == Step::kDone) {
    state_ = State::kOpen;
  } else if (step == Step::kFailed || !is_watched_) {
    Abandon(tls_->failure());
  } else {
    Want(step == Step::kWantsRead ? Readiness::kReadable : Readiness::kWritable);
  }
  return state_;
}

IoOutcome Channel::Read(std::span<char> into) {
  using Kind = IoOutcome::Kind;
  IoOutcome got;
  if (may_have_bytes_ || batch_left_ > 0 || !is_watched_ || (tls_ && tls_->HasPending())) {
    got = tls_ ? tls_->Read(into) : ReadSome(socket_.get(), into);
  }
  // The loop reports any further bytes, so each connection gets one read in a turn.
  may_have_bytes_ = false;
  batch_left_ = got.kind == Kind::kMoved ? batch_left_ - std::min(batch_left_, got.bytes) : 0;
  if (got.kind == Kind::kWouldBlock) Want(Readiness::kReadable);
  // The system reports a reset only once. If a send has got it, a read sees an ordinary end.
  const bool is_unclean = has_send_failed_ || (tls_ && !tls_->has_close_notify());
  if ((got.kind == Kind::kEnded && is_unclean) || (got.kind == Kind::kWouldBlock && !is_watched_)) {
    return {Kind::kFailed};
  }
  return got;
}

bool Channel::Send(ByteQueue& queue, std::string_view more) {
  const std::size_t before = queue.size() + more.size();
  while (queue.size() + more.size() > 0 && !is_broken()) {
    std::array<std::string_view, kPiecesPerSend + 1> pieces;
    std::size_t count = queue.Gather(std::span(pieces).first(kPiecesPerSend)).size();
    if (count < kPiecesPerSend && !more.empty()) pieces.at(count++) = more;
    const auto sent = std::span(pieces).first(count);
    const IoOutcome put = tls_ ? tls_->Write(sent) : WriteSome(socket_.get(), sent);
    if (put.kind == IoOutcome::Kind::kWouldBlock) {
      Want(Readiness::kWritable);
      queue.Append(more);
      return queue.size() < before;
    }
    has_send_failed_ = put.kind != IoOutcome::Kind::kMoved;
    const std::size_t from_queue = std::min(put.bytes, queue.size());
    queue.Remove(from_queue);
    more.remove_prefix(put.bytes - from_queue);
  }
  queue.Clear();
  return before > 0;
}

bool Channel::EndSending() {
  if (has_ended_sending_ || is_broken()) return true;
  if (tls_ && !IsWritableNow(socket_.get())) {
    Want(Readiness::kWritable);
    return false;
  }
  if (tls_) tls_->SendCloseNotify();
  ::shutdown(socket_.get(), SHUT_WR);
  has_ended_sending_ = true;
  return true;
}

void Channel::AllowClose() { SetResetOnClose(socket_.get(), false); }

void Channel::AwaitBatches() {
  if (std::exchange(awaits_batches_, true)) return;
  SetSocketNumber(socket_.get(), SOL_SOCKET, SO_RCVLOWAT, kBatchBytes);
}

void Channel::TakeBatch() { batch_left_ = kBatchBytes; }

bool Channel::HasDelivered() const {
  int bytes = 0;
  return ::ioctl(socket_.get(), TIOCOUTQ, &bytes) != 0 || bytes == 0;
}

void Channel::Wait() {
  if (is_watched_) loop_.SetInterest(socket_.get(), std::exchange(wanted_, Readiness::kNone));
}

void Channel::WaitForBytes() {
  Want(Readiness::kReadable);
  Wait();
}

void Channel::IssueNoTickets() {
  if (tls_) tls_->IssueNoTickets();
}

void Channel::ReadAhead() {
  if (tls_) tls_->ReadAhead();
}

bool Channel::LeaveTlsForPlainHttp() {
  if (!tls_ || !tls_->was_plain_http()) return false;
  tls_.reset();
  return true;
}

void ReloadCertificate(tls::ServerContext* context) {
  if (const Status loaded = context == nullptr ? Status() : context->Reload(); !loaded) {
    log::Warn("Keeping the previous certificate", {{"error", loaded.error().message}});
  }
}

}  // namespace almanac::gateway
