// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/client/open_sockets.h"

#include <cerrno>
#include <utility>

#include <sys/socket.h>
#include <unistd.h>

namespace almanac::http {
namespace {

/// A connection ends when the peer's kernel has acknowledged nothing for this long. The next
/// request then resolves the name again.
constexpr std::chrono::seconds kUnacknowledgedMax{8};

/// Bytes, the end or an error wait to be read.
bool HasNews(curl_socket_t socket) {
  char byte = 0;
  const ssize_t got = ::recv(socket, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
  return got >= 0 || (errno != EAGAIN && errno != EWOULDBLOCK && errno != EINTR);
}

}  // namespace

void OpenSockets::Attach(CURL* easy) {
  curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, &OpenSockets::Open);
  curl_easy_setopt(easy, CURLOPT_OPENSOCKETDATA, this);
  curl_easy_setopt(easy, CURLOPT_CLOSESOCKETFUNCTION, &OpenSockets::Close);
  curl_easy_setopt(easy, CURLOPT_CLOSESOCKETDATA, this);
}

bool OpenSockets::IsOver(int local_port, const HostPort& peer) {
  const auto address = ParseNumeric(peer);
  if (!address) return false;
  for (auto& [socket, use] : uses_) {
    if (use.peer != address->ToString()) continue;
    const auto local = LocalAddress(socket);
    if (local && local->port() == local_port)
      return std::exchange(use.is_used, true) && HasNews(socket);
  }
  return false;
}

curl_socket_t OpenSockets::Open(void* self, curlsocktype /*purpose*/, curl_sockaddr* address) {
  const int socket = ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
  if (socket < 0) return CURL_SOCKET_BAD;
  SetUserTimeout(socket, kUnacknowledgedMax);
  const SocketAddress peer(&address->addr, address->addrlen);
  static_cast<OpenSockets*>(self)->uses_.emplace(socket, Use{peer.ToString()});
  return socket;
}

int OpenSockets::Close(void* self, curl_socket_t socket) {
  static_cast<OpenSockets*>(self)->uses_.erase(socket);
  return ::close(socket);
}

}  // namespace almanac::http
