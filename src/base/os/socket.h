// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Non-blocking TCP without ceremony: descriptors that close themselves, addresses, listen, connect,
// accept.
//
// Layer: base. Everything here is immediate except Resolve(), which may ask a name server, and
// ProbeTcp().
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <sys/socket.h>

#include "base/error.h"

namespace almanac {

/// Owns one file descriptor. Thread-compatible.
class UniqueFd {
 public:
  UniqueFd() = default;
  explicit UniqueFd(int fd) : fd_(fd) {}
  UniqueFd(UniqueFd&& other) noexcept : fd_(std::exchange(other.fd_, -1)) {}
  UniqueFd& operator=(UniqueFd&& other) noexcept {
    if (this != &other) {
      Close();
      fd_ = std::exchange(other.fd_, -1);
    }
    return *this;
  }
  ~UniqueFd() { Close(); }
  void Close();
  /// Hands the descriptor to an owner of another kind.
  [[nodiscard]] int Release() { return std::exchange(fd_, -1); }
  [[nodiscard]] int get() const { return fd_; }
  [[nodiscard]] bool valid() const { return fd_ >= 0; }

 private:
  int fd_ = -1;
};

/// "host:port" taken apart. An empty host means every local address when listening, and loopback
/// when connecting.
struct HostPort {
  std::string host;
  std::uint16_t port = 0;
  friend bool operator==(const HostPort&, const HostPort&) = default;
};

/// Accepts "host:port", "1.2.3.4:port", "[v6]:port" and ":port"; nothing else (no path, user or
/// white space).
[[nodiscard]] Result<HostPort> ParseHostPort(std::string_view text);

/// One IPv4 or IPv6 socket address. Immutable value.
class SocketAddress {
 public:
  SocketAddress() = default;
  SocketAddress(const sockaddr* address, socklen_t length);
  [[nodiscard]] const sockaddr* get() const;
  [[nodiscard]] socklen_t length() const { return length_; }
  [[nodiscard]] int family() const { return storage_.ss_family; }
  [[nodiscard]] std::uint16_t port() const;
  /// "127.0.0.1:8089" or "[::1]:8089".
  [[nodiscard]] std::string ToString() const;

 private:
  sockaddr_storage storage_{};
  socklen_t length_ = 0;
};

/// The address if `at` needs no name server: a literal address, or an empty host.
[[nodiscard]] std::optional<SocketAddress> ParseNumeric(const HostPort& at);
/// Blocks on a name server: never on a loop.
[[nodiscard]] Result<std::vector<SocketAddress>> Resolve(const HostPort& at);

/// A listening socket; an empty host in `at` listens everywhere. Blocks as Resolve() does where the
/// host is a name.
[[nodiscard]] Result<UniqueFd> ListenTcp(const HostPort& at);
/// Sent bytes that the other side doesn't take for this long end the connection; 10 s unless told.
void SetUserTimeout(int fd, std::chrono::milliseconds timeout);
/// The next waiting connection, tuned; none if nobody waits. kExhausted when the process is out of
/// descriptors.
[[nodiscard]] Result<std::optional<UniqueFd>> AcceptTcp(int listener);
/// Starts to connect; the socket is writable once it is known how that went (see ConnectOutcome).
[[nodiscard]] Result<UniqueFd> StartConnectTcp(const SocketAddress& to);
/// On a failure, `*error_number` gets the errno. The socket reports it only once.
[[nodiscard]] Status ConnectOutcome(int fd, int* error_number = nullptr);
/// Connects and hangs up again: whether anybody listens at `to`. Blocks, for `patience` at most.
[[nodiscard]] Status ProbeTcp(const SocketAddress& to, std::chrono::milliseconds patience);
/// Where a socket is bound: how a caller that listened on port 0 learns its port.
[[nodiscard]] Result<SocketAddress> LocalAddress(int fd);

/// What one read or write on a non-blocking socket did.
struct IoOutcome {
  enum class Kind { kMoved, kWouldBlock, kEnded, kFailed };
  Kind kind = Kind::kWouldBlock;
  std::size_t bytes = 0;  ///< kMoved: at least 1.
};
[[nodiscard]] IoOutcome ReadSome(int fd, std::span<char> into);
/// Gathers `from` into one system call.
[[nodiscard]] IoOutcome WriteSome(int fd, std::span<const std::string_view> from);

}  // namespace almanac
