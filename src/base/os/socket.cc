// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/os/socket.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstring>
#include <system_error>

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/check.h"

namespace almanac {
namespace {

constexpr int kBacklog = 128;
constexpr std::size_t kGatherMax = 64;
// A dead peer is noticed by silence: probes after 5 s, or sent bytes that nobody acknowledged for
// 10 s.
constexpr int kKeepAliveIdleSeconds = 5;
constexpr int kKeepAliveIntervalSeconds = 2;
constexpr int kKeepAliveProbes = 3;
constexpr std::chrono::seconds kUserTimeout{10};

std::string LastError() { return std::generic_category().message(errno); }

void SetOption(int fd, int level, int name, int value) {
  // Tuning only: a socket without it still works.
  ::setsockopt(fd, level, name, &value, sizeof value);
}

void Tune(int fd) {
  SetOption(fd, IPPROTO_TCP, TCP_NODELAY,
            1);  // Without it, stalls of 40 ms between small messages.
  SetOption(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, kKeepAliveIdleSeconds);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, kKeepAliveIntervalSeconds);
  SetOption(fd, IPPROTO_TCP, TCP_KEEPCNT, kKeepAliveProbes);
  SetUserTimeout(fd, kUserTimeout);
}

}  // namespace

void SetUserTimeout(int fd, std::chrono::milliseconds timeout) {
  const auto millis = static_cast<unsigned>(timeout.count());
  ::setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &millis, sizeof millis);
}

namespace {

bool IsHostCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' ||
         c == '.' || c == '_';
}

bool IsV6Character(char c) {
  return (c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F') || (c >= '0' && c <= '9') || c == ':' ||
         c == '.';
}

Result<std::vector<SocketAddress>> Lookup(const HostPort& at, int flags) {
  addrinfo hints{};
  hints.ai_family = AF_UNSPEC;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const std::string port = std::to_string(at.port);
  const int rc =
      ::getaddrinfo(at.host.empty() ? nullptr : at.host.c_str(), port.c_str(), &hints, &found);
  if (rc != 0) {
    return Fail(ErrorCode::kUnavailable,
                "look up \"" + at.host + "\": " + std::string(::gai_strerror(rc)));
  }
  std::vector<SocketAddress> addresses;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    addresses.emplace_back(each->ai_addr, each->ai_addrlen);
  }
  ::freeaddrinfo(found);
  return addresses;
}

Result<UniqueFd> ListenOn(const SocketAddress& address) {
  UniqueFd fd(::socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return Fail(ErrorCode::kExhausted, "socket: " + LastError());
  SetOption(fd.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  if (address.family() == AF_INET6) SetOption(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, 0);
  if (::bind(fd.get(), address.get(), address.length()) != 0 || ::listen(fd.get(), kBacklog) != 0) {
    return Fail(ErrorCode::kUnavailable, "listen on " + address.ToString() + ": " + LastError());
  }
  return fd;
}

}  // namespace

void UniqueFd::Close() {
  // EINTR on Linux: the descriptor is gone all the same.
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

Result<HostPort> ParseHostPort(std::string_view text) {
  const auto bad = [&] {
    return Fail(ErrorCode::kInvalid, "address \"" + std::string(text) + "\" is not host:port");
  };
  HostPort out;
  std::string_view port;
  if (text.starts_with('[')) {
    const std::size_t close = text.find("]:");
    if (close == std::string_view::npos || close == 1) return bad();
    out.host = text.substr(1, close - 1);
    port = text.substr(close + 2);
    if (!std::ranges::all_of(out.host, IsV6Character)) return bad();
  } else {
    const std::size_t colon = text.find(':');
    if (colon == std::string_view::npos || colon > 255) return bad();
    out.host = text.substr(0, colon);
    port = text.substr(colon + 1);
    if (!std::ranges::all_of(out.host, IsHostCharacter)) return bad();
  }
  const auto [end, error] = std::from_chars(port.data(), port.data() + port.size(), out.port);
  if (port.empty() || error != std::errc() || end != port.data() + port.size()) return bad();
  return out;
}

SocketAddress::SocketAddress(const sockaddr* address, socklen_t length) : length_(length) {
  CHECK(length <= sizeof storage_);
  std::memcpy(&storage_, address, length);
}

const sockaddr* SocketAddress::get() const { return reinterpret_cast<const sockaddr*>(&storage_); }

std::uint16_t SocketAddress::port() const {
  if (family() == AF_INET6) return ntohs(reinterpret_cast<const sockaddr_in6*>(get())->sin6_port);
  return ntohs(reinterpret_cast<const sockaddr_in*>(get())->sin_port);
}

std::string SocketAddress::ToString() const {
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (family() == AF_INET6) {
    const auto* v6 = reinterpret_cast<const sockaddr_in6*>(get());
    ::inet_ntop(AF_INET6, &v6->sin6_addr, text.data(), text.size());
    return "[" + std::string(text.data()) + "]:" + std::to_string(port());
  }
  const auto* v4 = reinterpret_cast<const sockaddr_in*>(get());
  ::inet_ntop(AF_INET, &v4->sin_addr, text.data(), text.size());
  return std::string(text.data()) + ":" + std::to_string(port());
}

std::optional<SocketAddress> ParseNumeric(const HostPort& at) {
  sockaddr_in v4{};
  v4.sin_family = AF_INET;
  v4.sin_port = htons(at.port);
  const std::string host = at.host.empty() ? "127.0.0.1" : at.host;
  if (::inet_pton(AF_INET, host.c_str(), &v4.sin_addr) == 1) {
    return SocketAddress(reinterpret_cast<const sockaddr*>(&v4), sizeof v4);
  }
  sockaddr_in6 v6{};
  v6.sin6_family = AF_INET6;
  v6.sin6_port = htons(at.port);
  if (::inet_pton(AF_INET6, host.c_str(), &v6.sin6_addr) == 1) {
    return SocketAddress(reinterpret_cast<const sockaddr*>(&v6), sizeof v6);
  }
  return std::nullopt;
}

Result<std::vector<SocketAddress>> Resolve(const HostPort& at) {
  if (const auto numeric = ParseNumeric(at)) return std::vector{*numeric};
  // Not AI_ADDRCONFIG: it ignores loopback, and so hides 127.0.0.1 on an IPv6-only host.
  return Lookup(at, 0);
}

Result<UniqueFd> ListenTcp(const HostPort& at) {
  // As in Go, each spelling of the wildcard means both families, or the one that the host has.
  const bool is_wildcard = at.host.empty() || at.host == "0.0.0.0" || at.host == "::";
  auto addresses = Lookup({is_wildcard ? "" : at.host, at.port}, AI_PASSIVE);
  if (!addresses) return std::unexpected(addresses.error());
  // Every local address: the IPv6 one first, since it takes IPv4 as well. Of a name's addresses the
  // IPv4 one, as the original does: most machines call ::1 localhost too, and name it first.
  const int first_family = is_wildcard ? AF_INET6 : AF_INET;
  std::ranges::stable_sort(*addresses, [&](const SocketAddress& a, const SocketAddress& b) {
    return a.family() == first_family && b.family() != first_family;
  });
  Result<UniqueFd> listener = Fail(ErrorCode::kUnavailable, "no address to listen on");
  for (const SocketAddress& address : *addresses) {
    listener = ListenOn(address);
    if (listener) break;
  }
  return listener;
}

Result<std::optional<UniqueFd>> AcceptTcp(int listener) {
  for (;;) {
    UniqueFd fd(::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (fd.valid()) {
      Tune(fd.get());
      return std::optional<UniqueFd>(std::move(fd));
    }
    if (errno == EAGAIN || errno == EWOULDBLOCK) return std::optional<UniqueFd>();
    // The connection died while it waited: the next one may be fine.
    if (errno == EINTR || errno == ECONNABORTED || errno == EPROTO) continue;
    return Fail(ErrorCode::kExhausted, "accept: " + LastError());
  }
}

Result<UniqueFd> StartConnectTcp(const SocketAddress& to) {
  UniqueFd fd(::socket(to.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return Fail(ErrorCode::kExhausted, "socket: " + LastError());
  Tune(fd.get());
  if (::connect(fd.get(), to.get(), to.length()) != 0 && errno != EINPROGRESS && errno != EINTR) {
    return Fail(ErrorCode::kUnavailable, "connect to " + to.ToString() + ": " + LastError());
  }
  return fd;
}

Status ConnectOutcome(int fd, int* error_number) {
  int error = 0;
  socklen_t length = sizeof error;
  if (::getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length) != 0) error = errno;
  if (error == 0) return {};
  if (error_number != nullptr) *error_number = error;
  return Fail(ErrorCode::kUnavailable, "connect: " + std::generic_category().message(error));
}

Status ProbeTcp(const SocketAddress& to, std::chrono::milliseconds patience) {
  const auto socket = StartConnectTcp(to);
  if (!socket) return std::unexpected(socket.error());
  pollfd waiting{socket->get(), POLLOUT, 0};
  // A signal ends the wait early, which is a failure like another: whoever asks, asks again.
  if (::poll(&waiting, 1, static_cast<int>(patience.count())) != 1)
    return Fail(ErrorCode::kTimeout, "connect to " + to.ToString() + ": timed out");
  return ConnectOutcome(socket->get());
}

Result<SocketAddress> LocalAddress(int fd) {
  sockaddr_storage storage{};
  socklen_t length = sizeof storage;
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&storage), &length) != 0) {
    return Fail(ErrorCode::kInternal, "getsockname: " + LastError());
  }
  return SocketAddress(reinterpret_cast<const sockaddr*>(&storage), length);
}

IoOutcome ReadSome(int fd, std::span<char> into) {
  for (;;) {
    const ssize_t got = ::recv(fd, into.data(), into.size(), 0);
    if (got > 0) return {IoOutcome::Kind::kMoved, static_cast<std::size_t>(got)};
    if (got == 0) return {IoOutcome::Kind::kEnded};
    if (errno == EAGAIN || errno == EWOULDBLOCK) return {IoOutcome::Kind::kWouldBlock};
    if (errno != EINTR) return {IoOutcome::Kind::kFailed};
  }
}

IoOutcome WriteSome(int fd, std::span<const std::string_view> from) {
  std::array<iovec, kGatherMax> parts{};
  const std::size_t count = std::min(from.size(), kGatherMax);
  for (std::size_t i = 0; i < count; ++i) {
    parts[i] = {const_cast<char*>(from[i].data()), from[i].size()};
  }
  msghdr message{};
  message.msg_iov = parts.data();
  message.msg_iovlen = count;
  for (;;) {
    const ssize_t put = ::sendmsg(fd, &message, MSG_NOSIGNAL);
    if (put > 0) return {IoOutcome::Kind::kMoved, static_cast<std::size_t>(put)};
    if (put == 0 || errno == EAGAIN || errno == EWOULDBLOCK) {
      return {IoOutcome::Kind::kWouldBlock};
    }
    if (errno != EINTR) return {IoOutcome::Kind::kFailed};
  }
}

}  // namespace almanac
