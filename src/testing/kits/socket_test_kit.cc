// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/socket_test_kit.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdlib>

#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/check.h"
#include "base/os/await.h"
#include "testing/patience.h"

namespace almanac::http {
namespace {

Instant Now() { return SystemClock().Now(); }

bool PollFor(int fd, short events, Instant deadline) {
  for (;;) {
    const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - Now()).count();
    pollfd ready{fd, events, 0};
    const int count = ::poll(&ready, 1, static_cast<int>(std::max<std::int64_t>(left, 0)));
    if (count > 0) return true;
    if (count == 0 || errno != EINTR) return false;
  }
}

/// Names and authorities are other tests' concern.
const tls::ClientContext& TlsContext() {
  static const auto context = tls::ClientContext::Load({true, ""}).value();
  return *context;
}

}  // namespace

bool Eventually(const std::function<bool()>& holds) {
  const SystemClock clock;
  return PollUntil(clock, clock.Now() + Patiently(kTestTimeout), std::chrono::milliseconds(1),
                   holds);
}

int RawMessage::status() const {
  const std::size_t space = start_line.find(' ');
  int status = 0;
  if (space != std::string::npos) {
    std::from_chars(start_line.data() + space + 1, start_line.data() + start_line.size(), status);
  }
  return status;
}

bool TestsSpeakTls() {
  static const bool speak = std::getenv("ALMANAC_TEST_TLS") != nullptr;
  return speak;
}

RawConnection::RawConnection(std::uint16_t port, int receive_buffer, bool with_tls)
    : fd_(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
  // The first call parses the system's authorities, which takes a second under TSan. After
  // connect(), that time would count against the server's handshake timeout.
  if (with_tls) TlsContext();
  if (receive_buffer > 0) {
    ::setsockopt(fd_.get(), SOL_SOCKET, SO_RCVBUF, &receive_buffer, sizeof receive_buffer);
  }
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (::connect(fd_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    fd_.Close();
  if (with_tls && fd_.valid()) ShakeHands();
}

void RawConnection::ShakeHands() {
  ::fcntl(fd_.get(), F_SETFL, O_NONBLOCK);
  tls_ = TlsContext().Connect(fd_.get(), "127.0.0.1");
  const Instant deadline = Now() + Patiently(kTestTimeout);
  for (;;) {
    const tls::Session::Step step = tls_->Handshake();
    if (step == tls::Session::Step::kDone) return;
    const short events = step == tls::Session::Step::kWantsWrite ? POLLOUT : POLLIN;
    if (step == tls::Session::Step::kFailed || !PollFor(fd_.get(), events, deadline))
      return Close();
  }
}

void RawConnection::Close() {
  tls_.reset();
  fd_.Close();
}

bool RawConnection::Send(std::string_view bytes) {
  const Instant deadline = Now() + Patiently(kTestTimeout);
  while (tls_ != nullptr && !bytes.empty()) {
    const IoOutcome put = tls_->Write(std::array{bytes});
    if (put.kind == IoOutcome::Kind::kMoved) {
      bytes.remove_prefix(put.bytes);
    } else if (put.kind != IoOutcome::Kind::kWouldBlock || !PollFor(fd_.get(), POLLOUT, deadline)) {
      return false;
    }
  }
  while (!bytes.empty()) {
    const ssize_t put = ::send(fd_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
    if (put > 0) {
      bytes.remove_prefix(static_cast<std::size_t>(put));
    } else if (errno != EAGAIN || !PollFor(fd_.get(), POLLOUT, deadline)) {
      return false;
    }
  }
  return true;
}

bool RawConnection::Fill(Instant deadline) {
  std::array<char, 16384> record{};
  while (tls_ != nullptr) {
    if (is_ended_) return false;
    const IoOutcome got = tls_->Read(record);
    if (got.kind == IoOutcome::Kind::kMoved) {
      buffer_.append(record.data(), got.bytes);
      return true;
    }
    is_ended_ = got.kind != IoOutcome::Kind::kWouldBlock;
    if (is_ended_ || !PollFor(fd_.get(), POLLIN, deadline)) return false;
  }
  if (is_ended_ || !PollFor(fd_.get(), POLLIN, deadline)) return false;
  std::array<char, 16384> bytes{};
  const ssize_t got = ::recv(fd_.get(), bytes.data(), bytes.size(), 0);
  if (got <= 0) {
    is_ended_ = true;
    return false;
  }
  buffer_.append(bytes.data(), static_cast<std::size_t>(got));
  return true;
}

std::optional<RawMessage> RawConnection::Receive(bool has_body) {
  const Instant deadline = Now() + Patiently(kTestTimeout);
  std::size_t head_end = 0;
  while ((head_end = buffer_.find("\r\n\r\n")) == std::string::npos) {
    if (!Fill(deadline)) return std::nullopt;
  }
  RawMessage message;
  std::string_view head = std::string_view(buffer_).substr(0, head_end + 2);
  message.start_line = head.substr(0, head.find("\r\n"));
  head.remove_prefix(message.start_line.size() + 2);
  while (!head.empty()) {
    const std::string_view line = head.substr(0, head.find("\r\n"));
    head.remove_prefix(line.size() + 2);
    const std::size_t colon = line.find(':');
    message.headers.Add(line.substr(0, colon), TrimSpace(line.substr(colon + 1)));
  }
  std::size_t length = 0;
  if (const auto field = message.headers.Get("Content-Length"); field && has_body) {
    std::from_chars(field->data(), field->data() + field->size(), length);
  }
  while (buffer_.size() < head_end + 4 + length) {
    if (!Fill(deadline)) return std::nullopt;
  }
  message.body = buffer_.substr(head_end + 4, length);
  buffer_.erase(0, head_end + 4 + length);
  return message;
}

std::optional<std::string> RawConnection::ReceiveExactly(std::size_t bytes) {
  const Instant deadline = SystemClock().Now() + Patiently(kTestTimeout);
  while (buffer_.size() < bytes) {
    if (!Fill(deadline)) return std::nullopt;
  }
  std::string out = buffer_.substr(0, bytes);
  buffer_.erase(0, bytes);
  return out;
}

std::optional<std::string> RawConnection::ReceiveAll() {
  const Instant deadline = Now() + Patiently(kTestTimeout);
  while (Fill(deadline)) {
  }
  if (!is_ended_) return std::nullopt;
  return std::exchange(buffer_, {});
}

bool RawConnection::IsEnded() {
  const auto rest = ReceiveAll();
  return rest && rest->empty();
}

bool RawConnection::HasNews(Duration patience) {
  const Instant deadline = Now() + patience;
  while (tls_ != nullptr && buffer_.empty() && !is_ended_) {
    // The socket also tells of records that carry nothing for us.
    if (tls_->Look() != tls::Session::Peer::kQuiet) return true;
    if (!PollFor(fd_.get(), POLLIN, deadline)) return false;
  }
  return !buffer_.empty() || is_ended_ || PollFor(fd_.get(), POLLIN, Now() + patience);
}

void RawConnection::EndSending() {
  if (tls_ != nullptr) tls_->SendCloseNotify();
  ::shutdown(fd_.get(), SHUT_WR);
}

void RawConnection::Reset() {
  const linger now{1, 0};
  ::setsockopt(fd_.get(), SOL_SOCKET, SO_LINGER, &now, sizeof now);
  Close();
}

RawServer::RawServer(Serve serve) : serve_(std::move(serve)) {
  auto listener = ListenTcp({"127.0.0.1", 0});
  CHECK(listener.has_value());
  listener_ = std::move(*listener);
  port_ = LocalAddress(listener_.get())->port();
  accepting_ = std::thread([this] {
    while (!is_stopping_.load()) {
      if (!PollFor(listener_.get(), POLLIN, Now() + std::chrono::milliseconds(50))) continue;
      UniqueFd fd(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC));
      if (!fd.valid()) continue;
      accepted_.fetch_add(1);
      {
        const std::lock_guard lock(mutex_);
        open_.push_back(fd.get());
      }
      threads_.emplace_back([this, raw = fd.Release()] {
        {
          RawConnection connection{UniqueFd(::dup(raw))};
          serve_(connection);
        }
        ::shutdown(raw, SHUT_RDWR);
      });
    }
  });
}

RawServer::~RawServer() {
  is_stopping_.store(true);
  accepting_.join();
  for (const int fd : open_) ::shutdown(fd, SHUT_RDWR);
  for (std::thread& thread : threads_) thread.join();
  for (const int fd : open_) ::close(fd);
}

std::string RawServer::Url(std::string_view path) const {
  return "http://127.0.0.1:" + std::to_string(port_) + std::string(path);
}

}  // namespace almanac::http
