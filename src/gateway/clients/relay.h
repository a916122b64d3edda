// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Copies one request to a node, and its response back, both at once.
//
// Layer: gateway.
#pragma once

#include <functional>
#include <string_view>

#include "gateway/clients/link.h"

namespace almanac::gateway {

/// The referenced objects must outlive the relay.
struct RelayOrder {
  const http::MessageHead& head;
  std::string_view body{};                ///< The whole body, unless `stream` is set.
  http::MessageParser* stream = nullptr;  ///< It has read the head from `client`.
  Link* client = nullptr;                 ///< Null drops the response.
  /// Sees the head of the response before the client gets anything, and may change it. False
  /// rejects the response. Optional.
  std::function<bool(http::MessageHead&)> on_head = nullptr;
  /// Checks a node that has been silent for a while; `has_answered` is true after the head.
  /// Optional.
  std::function<Async<bool>(bool has_answered)> is_alive = nullptr;
  /// Ends the relay. A client's request has none, because the client decides how long it waits.
  Instant deadline = Instant::max();
  http::ByteSink on_body = nullptr;  ///< Sees the body of the response. Optional.
};

struct Relayed {
  enum class Kind : std::uint8_t {
    kUnanswered,  ///< The node has failed before the client got any byte of its response.
    kRejected,    ///< By `on_head`.
    kCut,         ///< Either side has failed. Reset the client's connection.
    kComplete,
  };
  Kind kind = Kind::kUnanswered;
  int status = 0;             ///< Of the response, as the client has got it.
  bool keeps_client = false;  ///< Each connection can take a further request.
  bool keeps_node = false;
};

/// It reads from one side only after the other has taken all earlier bytes.
Async<Relayed> Relay(Strand& strand, Link& node, const RelayOrder& order);

}  // namespace almanac::gateway
