// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/peer_listener.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include <sys/socket.h>

#include "base/check.h"
#include "base/limits.h"
#include "base/log.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::chrono::milliseconds kOutOfDescriptorsPause{100};
constexpr std::chrono::seconds kBetweenRefusalLines{10};
constexpr std::chrono::milliseconds kFirstWordTime{200};

/// Leaves the bytes in the socket for the handshake.
bool PeeksLikePeer(int fd) {
  std::array<char, 8> first{};
  const auto size = ::recv(fd, first.data(), first.size(), MSG_PEEK | MSG_DONTWAIT);
  return size > 0 && BeginsLikePeer({first.data(), static_cast<std::size_t>(size)});
}

bool HasClosedSilently(int fd) {
  char first = 0;
  return ::recv(fd, &first, 1, MSG_PEEK | MSG_DONTWAIT) == 0;
}

}  // namespace

Result<std::unique_ptr<PeerListener>> PeerListener::Open(
    const std::string& bind_address, std::string_view shared_secret, const Clock& clock,
    Random& random, PeerTls tls, const std::vector<std::string>& previous_secrets) {
  CHECK((tls.server == nullptr) == (tls.client == nullptr));
  const Result<HostPort> at = ParseHostPort(bind_address);
  if (!at) return Annotate(at.error(), "raft address");
  Result<UniqueFd> socket = ListenTcp(*at);
  if (!socket) return Annotate(socket.error(), "raft address");
  const Result<SocketAddress> local = LocalAddress(socket->get());
  if (!local) return std::unexpected(local.error());
  auto loop = EventLoop::Create(clock);
  if (!loop) return std::unexpected(loop.error());
  std::unique_ptr<PeerListener> listener(
      new PeerListener(std::move(*loop), std::move(*socket), local->port(),
                       PeerSecret(shared_secret, previous_secrets), random, std::move(tls)));
  PeerListener* self = listener.get();
  const Status watched = self->loop_->Watch(self->socket_.get(), Readiness::kReadable,
                                            [self](Readiness) { self->OnAcceptable(); });
  if (!watched) return std::unexpected(watched.error());
  self->thread_ = std::make_unique<Thread>("raft-accept", [self] { self->loop_->Run(); });
  return listener;
}

PeerListener::PeerListener(std::shared_ptr<EventLoop> loop, UniqueFd socket, std::uint16_t port,
                           PeerSecret secret, Random& random, PeerTls tls)
    : loop_(std::move(loop)),
      socket_(std::move(socket)),
      port_(port),
      secret_(std::move(secret)),
      random_(random),
      tls_(std::move(tls)) {}

PeerListener::~PeerListener() {
  loop_->Stop();
  thread_.reset();
}

void PeerListener::Attach(Sink sink) {
  const std::lock_guard lock(mutex_);
  CHECK(!sink_, "the listener serves one member at a time");
  sink_ = std::move(sink);
}

void PeerListener::Detach() {
  const std::lock_guard lock(mutex_);
  sink_ = nullptr;
}

void PeerListener::SetOnCalled(std::function<void(bool)> on_called) {
  const std::lock_guard lock(mutex_);
  on_called_ = std::move(on_called);
}

void PeerListener::NoteHello() {
  const std::lock_guard lock(mutex_);
  if (!sink_ && on_called_) on_called_(false);
}

void PeerListener::OnAcceptable() {
  for (;;) {
    Result<std::optional<UniqueFd>> next = AcceptTcp(socket_.get());
    if (!next) {
      // Level-triggered readiness would spin until a descriptor is free.
      log::Warn("raft peer not accepted", {{"error", next.error().message}});
      loop_->SetInterest(socket_.get(), Readiness::kNone);
      loop_->RunAt(loop_->clock().Now() + kOutOfDescriptorsPause,
                   [this] { loop_->SetInterest(socket_.get(), Readiness::kReadable); });
      return;
    }
    if (!next->has_value()) return;
    Admit(std::move(**next));
  }
}

/// Under a flood the oldest goes, of those that have said nothing first: a member needs a round
/// trip, a slow stranger sits until its deadline.
PeerListener::Strangers::iterator PeerListener::FirstToGo() {
  // Who has just come has had no time to be heard.
  const Instant latest = loop_->clock().Now() + limits::kHandshakeTimeout - kFirstWordTime;
  const auto silent = std::ranges::find_if(
      strangers_, [](const Stranger& stranger) { return stranger.link->stream == nullptr; });
  if (silent == strangers_.end()) return strangers_.begin();
  const bool is_slow = silent->deadline < latest;
  return is_slow || strangers_.front().deadline >= latest ? silent : strangers_.begin();
}

void PeerListener::Admit(UniqueFd socket) {
  if (strangers_.size() >= limits::kHandshakesPendingMax) Drop(FirstToGo());
  const int fd = socket.get();
  auto link = std::make_shared<AuthenticatedLink>(
      AuthenticatedLink{nullptr, CalleeHandshake(secret_, random_)});
  const auto stranger = strangers_.emplace(strangers_.end(), std::move(socket), std::move(link));
  stranger->deadline = loop_->clock().Now() + limits::kHandshakeTimeout;
  const Status watched =
      loop_->Watch(fd, Readiness::kReadable, [this, stranger](Readiness) { OnReady(stranger); });
  if (!watched) strangers_.erase(stranger);
  if (!is_drop_due_) DropLate();
}

void PeerListener::OnReady(Strangers::iterator stranger) {
  AuthenticatedLink& link = *stranger->link;
  if (link.stream == nullptr && !OpenStream(stranger)) return;
  if (stranger->tls_stream != nullptr && !ContinueTls(stranger)) return;
  const Result<HandshakeStep> step = stranger->io.Drive(*link.stream, link.handshake);
  if (link.handshake.hello().to != RaftId()) NoteHello();
  if (!step) return Drop(stranger);
  if (*step == HandshakeStep::kNeedBytes) return;
  if (*step == HandshakeStep::kProven) {
    std::shared_ptr<AuthenticatedLink> proven = stranger->link;
    Drop(stranger);
    return HandOver(std::move(proven));
  }
  Refuse(stranger, link.handshake.refusal().text);
}

bool PeerListener::OpenStream(Strangers::iterator stranger) {
  // A probe of the port is no failed TLS handshake, and deserves no warning.
  if (HasClosedSilently(stranger->socket.get())) {
    Drop(stranger);
    return false;
  }
  stranger->looks_like_peer = PeeksLikePeer(stranger->socket.get());
  if (tls_.server == nullptr) {
    stranger->link->stream = std::make_unique<TcpStream>(std::move(stranger->socket));
    return true;
  }
  auto session = tls_.server->Accept(stranger->socket.get());
  if (session == nullptr) {
    Drop(stranger);
    return false;
  }
  auto stream = std::make_unique<TlsStream>(std::move(stranger->socket), std::move(session));
  stranger->tls_stream = stream.get();
  stranger->link->stream = std::move(stream);
  return true;
}

bool PeerListener::ContinueTls(Strangers::iterator stranger) {
  tls::Session& session = stranger->tls_stream->session();
  switch (session.Handshake()) {
    case tls::Session::Step::kWantsRead:
      loop_->SetInterest(stranger->fd(), Readiness::kReadable);
      return false;
    case tls::Session::Step::kWantsWrite:
      loop_->SetInterest(stranger->fd(), Readiness::kWritable);
      return false;
    case tls::Session::Step::kFailed:
      Refuse(stranger, session.failure());
      return false;
    case tls::Session::Step::kDone:
      break;
  }
  auto channel = session.ExportSecret(kChannelLabel, kChannelBytes);
  if (!channel) {
    Refuse(stranger, channel.error().message);
    return false;
  }
  stranger->link->handshake.BindTo(std::move(*channel));
  stranger->tls_stream = nullptr;
  loop_->SetInterest(stranger->fd(), Readiness::kReadable);
  return true;
}

void PeerListener::Refuse(Strangers::iterator stranger, const std::string& reason) {
  // A member whose TLS settings or version differ never gets as far as a hello.
  if (stranger->looks_like_peer) NoteHello();
  // Anybody who reaches the port can make this happen: a line now and then says how often.
  ++unreported_refusals_;
  if (const Instant now = loop_->clock().Now(); now >= next_refusal_line_) {
    next_refusal_line_ = now + kBetweenRefusalLines;
    log::Warn("raft peer refused",
              {{"reason", reason}, {"count", std::exchange(unreported_refusals_, 0)}});
  }
  Drop(stranger);
}

void PeerListener::Drop(Strangers::iterator stranger) {
  loop_->Unwatch(stranger->fd());
  strangers_.erase(stranger);
}

void PeerListener::HandOver(std::shared_ptr<AuthenticatedLink> link) {
  const std::lock_guard lock(mutex_);
  if (sink_) {
    sink_(std::move(link));
    return;
  }
  if (on_called_) on_called_(true);
  link->handshake.Refuse(RefusalCode::kNotJoined, "this node is not a member of a cluster");
  const Status sent = HandshakeIo::Send(*link->stream, link->handshake.TakeOutput());
  if (!sent) log::Debug("refusal not sent", {{"error", sent.error().message}});
}

void PeerListener::DropLate() {
  const Instant now = loop_->clock().Now();
  while (!strangers_.empty() && strangers_.front().deadline <= now) Drop(strangers_.begin());
  is_drop_due_ = !strangers_.empty();
  if (is_drop_due_) loop_->RunAt(strangers_.front().deadline, [this] { DropLate(); });
}

}  // namespace almanac::consensus::raft
