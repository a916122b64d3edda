// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Notices that a data node's process has ended, however soon the next one starts: it keeps an idle
// connection to each node, as the nodes do among themselves.
//
// Layer: datanode.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "datanode/client.h"

namespace almanac::datanode {

/// Thread-safe.
class RestartWatch {
 public:
  explicit RestartWatch(Client client) : client_(std::move(client)) {}

  /// Forgets the nodes that are not in `nodes`, and connects to those that map to true. Blocks
  /// while it connects; call it from one thread.
  void Watch(const std::map<std::string, bool>& nodes);
  /// When the node's connection was last found closed. Never blocks.
  [[nodiscard]] std::optional<Instant> EndedAt(const std::string& address);

 private:
  struct Link {
    std::unique_ptr<Connection> connection;
    std::optional<Instant> ended_at;
  };

  const Client client_;
  std::mutex mutex_;
  std::map<std::string, Link> links_;  ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
