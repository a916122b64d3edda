// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The sockets of libcurl's connections: whether one that was kept is still good for a request.
//
// Layer: http/client.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include <curl/curl.h>

#include "base/os/socket.h"

namespace almanac::http {

/// Confined to the client's thread, and to who destroys the client. Outlives the multi handle,
/// whose end closes the connections that were kept.
///
/// A server that closes a TLS connection says goodbye first. libcurl before 8.1 takes unread bytes
/// for a sign of life, and sends the next request there, which is lost, and with it the knowledge
/// of whether it was carried out.
class OpenSockets {
 public:
  /// Lets `easy` open and close its sockets here.
  void Attach(CURL* easy);
  /// Whether the connection with these ends has been used before, and its server has ended it or
  /// said what nobody asked for. Counts as used from here on.
  [[nodiscard]] bool IsOver(int local_port, const HostPort& peer);

 private:
  static curl_socket_t Open(void* self, curlsocktype purpose, curl_sockaddr* address);
  static int Close(void* self, curl_socket_t socket);

  /// The local port, which is 0 until it has been looked up, and the peer's address as text.
  using Ends = std::pair<int, std::string>;

  void LookUpPorts();

  std::map<curl_socket_t, Ends> ends_;
  std::set<std::pair<Ends, curl_socket_t>> by_ends_;
  std::set<curl_socket_t> used_;
};

}  // namespace almanac::http
