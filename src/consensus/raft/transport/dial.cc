// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/dial.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/limits.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::chrono::seconds kAddressTimeMin{1};

}  // namespace

std::shared_ptr<Dial> Dial::Start(const DialEnvironment& environment, const std::string& address,
                                  const Hello& hello, Done done) {
  std::shared_ptr<Dial> dial(new Dial(environment, hello, std::move(done)));
  dial->Allow(limits::kLookUpTimeout, &Dial::OnLateLookUp);
  dial->LookUp(address);
  return dial;
}

Dial::Dial(const DialEnvironment& environment, const Hello& hello, Done done)
    : environment_(environment), hello_(hello), done_(std::move(done)) {}

Dial::~Dial() { Abandon(); }

void Dial::Abandon() {
  done_ = nullptr;
  CloseStream();
  if (timeout_) environment_.loop->Cancel(*std::exchange(timeout_, std::nullopt));
}

void Dial::Allow(Duration span, void (Dial::*late)()) {
  EventLoop& loop = *environment_.loop;
  if (timeout_) loop.Cancel(*timeout_);
  timeout_ = loop.RunAt(loop.clock().Now() + span, [weak = weak_from_this(), late] {
    if (const auto self = weak.lock()) ((*self).*late)();
  });
}

void Dial::OnLateLookUp() {
  Finish({Fail(ErrorCode::kUnavailable, "the name lookup timed out"), std::nullopt});
}

void Dial::OnLateAddress() { TryNext(Error{ErrorCode::kUnavailable, "timed out"}); }

// An address that swallows what it is sent must not cost the others their turn.
Duration Dial::AddressTime() const {
  return std::max<Duration>(limits::kHandshakeTimeout / addresses_.size(), kAddressTimeMin);
}

void Dial::LookUp(const std::string& address) {
  const std::weak_ptr<Dial> weak = weak_from_this();
  const auto answer = [weak, loop = environment_.loop](Result<std::vector<SocketAddress>> found) {
    loop->Post([weak, found = std::move(found)] {
      if (const auto self = weak.lock()) self->OnAddresses(found);
    });
  };
  const Result<HostPort> at = ParseHostPort(address);
  if (!at) return answer(std::unexpected(at.error()));
  host_ = at->host.empty() ? "localhost" : at->host;
  if (const auto numeric = ParseNumeric(*at)) return answer(std::vector{*numeric});
  // Who waited too long for its turn has been given up, and asks again.
  const auto look_up = [weak, at = *at, answer, resolve = environment_.look_up] {
    if (!weak.expired()) answer(resolve(at));
  };
  if (!environment_.names.Submit(look_up)) {
    answer(Fail(ErrorCode::kExhausted, "look up \"" + at->host + "\": too much is queued"));
  }
}

void Dial::OnAddresses(Result<std::vector<SocketAddress>> addresses) {
  if (!done_) return;
  if (!addresses) return Finish({std::unexpected(addresses.error()), std::nullopt});
  addresses_ = std::move(*addresses);
  TryNext(Error{ErrorCode::kUnavailable, "the name has no address"});
}

void Dial::TryNext(Error why_not_the_last) {
  CloseStream();
  const auto self = shared_from_this();
  while (next_address_ < addresses_.size()) {
    Result<UniqueFd> socket = StartConnectTcp(addresses_[next_address_++]);
    if (!socket) {
      why_not_the_last = socket.error();
      continue;
    }
    ++tried_addresses_;
    const std::weak_ptr<Dial> weak = self;
    const Status watched =
        environment_.loop->Watch(socket->get(), Readiness::kWritable, [weak](Readiness) {
          if (const auto dial = weak.lock()) dial->OnReady();
        });
    if (watched) {
      connecting_ = std::move(*socket);
      Allow(std::min(AddressTime(), environment_.redial_time), &Dial::OnLateAddress);
      return;
    }
    why_not_the_last = watched.error();
  }
  Finish({std::unexpected(std::move(why_not_the_last)), std::nullopt,
          closed_ports_ > 0 && closed_ports_ == tried_addresses_});
}

void Dial::OnReady() {
  if (connecting_.valid()) return OnConnected();
  if (tls_stream_ != nullptr) return OnTlsReady();
  if (stream_ != nullptr) OnHandshakeReady();
}

void Dial::OnConnected() {
  int error_number = 0;
  if (const Status connected = ConnectOutcome(connecting_.get(), &error_number); !connected) {
    if (error_number == ECONNREFUSED) ++closed_ports_;
    return TryNext(connected.error());
  }
  Allow(AddressTime(), &Dial::OnLateAddress);
  if (environment_.tls == nullptr) {
    stream_ = std::make_unique<TcpStream>(std::move(connecting_));
    return BeginHandshake();
  }
  auto session = environment_.tls->Connect(connecting_.get(), host_);
  if (session == nullptr) return TryNext(Error{ErrorCode::kExhausted, "TLS: out of memory"});
  auto stream = std::make_unique<TlsStream>(std::move(connecting_), std::move(session));
  tls_stream_ = stream.get();
  stream_ = std::move(stream);
  OnTlsReady();
}

void Dial::OnTlsReady() {
  switch (tls_stream_->session().Handshake()) {
    case tls::Session::Step::kWantsRead:
      return environment_.loop->SetInterest(stream_->fd(), Readiness::kReadable);
    case tls::Session::Step::kWantsWrite:
      return environment_.loop->SetInterest(stream_->fd(), Readiness::kWritable);
    case tls::Session::Step::kFailed:
      return TryNext(Error{ErrorCode::kDenied, tls_stream_->session().failure()});
    case tls::Session::Step::kDone:
      BeginHandshake();
  }
}

void Dial::BeginHandshake() {
  handshake_.emplace(environment_.secret, hello_, environment_.random);
  if (TlsStream* const over_tls = std::exchange(tls_stream_, nullptr)) {
    auto channel = over_tls->session().ExportSecret(kChannelLabel, kChannelBytes);
    if (!channel) return TryNext(Error{ErrorCode::kDenied, channel.error().message});
    handshake_->BindTo(std::move(*channel));
  }
  io_ = HandshakeIo();
  environment_.loop->SetInterest(stream_->fd(), Readiness::kReadable);
  OnHandshakeReady();
}

void Dial::OnHandshakeReady() {
  const Result<HandshakeStep> step = io_.Drive(*stream_, *handshake_);
  if (!step) return Finish({std::unexpected(step.error()), std::nullopt});
  switch (*step) {
    case HandshakeStep::kNeedBytes:
      return;
    case HandshakeStep::kAccepted:
      environment_.loop->Unwatch(stream_->fd());
      return Finish({std::move(stream_), std::nullopt});
    case HandshakeStep::kProven:
    case HandshakeStep::kRefused:
      break;
  }
  const Refusal& refusal = handshake_->refusal();
  Finish({Fail(ErrorCode::kDenied, "refused: " + refusal.text), refusal});
}

void Dial::CloseStream() {
  tls_stream_ = nullptr;
  if (connecting_.valid()) environment_.loop->Unwatch(connecting_.get());
  connecting_.Close();
  if (stream_ == nullptr) return;
  environment_.loop->Unwatch(stream_->fd());
  stream_.reset();
}

void Dial::Finish(DialOutcome outcome) {
  const Done done = std::exchange(done_, nullptr);
  Abandon();
  if (done) done(std::move(outcome));
}

}  // namespace almanac::consensus::raft
