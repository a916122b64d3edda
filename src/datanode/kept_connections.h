// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The idle connections of one operation, which save it the handshakes and TCP's slow start.
//
// Layer: datanode, for client.cc.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "base/clock.h"
#include "datanode/dialer.h"
#include "wire/data_node_codec.h"

namespace almanac::datanode {

/// Holds one connection for each node and type of request. The types stay apart, because a gateway
/// stops inspecting a connection at its first write. Thread-safe.
class KeptConnections {
 public:
  using Key = std::pair<std::string, wire::data_node::RecordType>;

  /// Call it after a complete response. It closes the connection unless the node reads another
  /// request after that type.
  void Keep(const Key& key, std::unique_ptr<Connection> connection, Instant now);
  /// Null if there is none, if it has been idle for long, or if the node has closed it.
  [[nodiscard]] std::unique_ptr<Connection> Take(const Key& key, Instant now);
  void Close(const Key& key);

 private:
  struct Idle {
    std::unique_ptr<Connection> connection;
    Instant since;
  };

  std::mutex mutex_;
  std::map<Key, Idle> idle_;  ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
