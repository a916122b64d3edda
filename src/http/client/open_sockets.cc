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
  LookUpPorts();
  const Ends ends{local_port, address->ToString()};
  const auto found = by_ends_.lower_bound({ends, 0});
  return found != by_ends_.end() && found->first == ends && !used_.insert(found->second).second &&
         HasNews(found->second);
}

// A socket gets its port when libcurl connects it, after Open().
void OpenSockets::LookUpPorts() {
  for (auto next = by_ends_.begin(); next != by_ends_.end() && next->first.first == 0;) {
    const auto entry = next++;
    const auto local = LocalAddress(entry->second);
    if (!local || local->port() == 0) continue;
    Ends& ends = ends_.at(entry->second);
    ends.first = local->port();
    by_ends_.emplace(ends, entry->second);
    by_ends_.erase(entry);
  }
}

curl_socket_t OpenSockets::Open(void* self, curlsocktype /*purpose*/, curl_sockaddr* address) {
  const int socket = ::socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
  if (socket < 0) return CURL_SOCKET_BAD;
  SetUserTimeout(socket, kUnacknowledgedMax);
  const SocketAddress peer(&address->addr, address->addrlen);
  auto& sockets = *static_cast<OpenSockets*>(self);
  sockets.by_ends_.emplace(sockets.ends_[socket] = {0, peer.ToString()}, socket);
  return socket;
}

int OpenSockets::Close(void* self, curl_socket_t socket) {
  auto& sockets = *static_cast<OpenSockets*>(self);
  if (auto ends = sockets.ends_.extract(socket)) sockets.by_ends_.erase({ends.mapped(), socket});
  sockets.used_.erase(socket);
  return ::close(socket);
}

}  // namespace almanac::http
