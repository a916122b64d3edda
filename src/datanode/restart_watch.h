// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Detects that a data node's process has ended, even if it restarts at once. It keeps an idle
// connection open to each node, as the nodes do among themselves, and checks whether it was closed.
//
// Layer: datanode.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "datanode/client.h"

namespace almanac::datanode {

/// Thread-safe.
class RestartWatch {
 public:
  explicit RestartWatch(Client client) : client_(std::move(client)) {}

  /// Opens the idle connection, and replaces any earlier one. It blocks, and returns false if the
  /// node cannot be reached.
  [[nodiscard]] bool Connect(const std::string& address);
  // The methods below never block.
  /// Returns whether the node has closed the idle connection.
  [[nodiscard]] bool IsBroken(const std::string& address);
  /// Returns when the TLS certificates that the node presented on this connection expire. A node
  /// loads its certificates only when it starts.
  [[nodiscard]] std::optional<WallTime> CertificateExpiry(const std::string& address);
  void KeepOnly(const std::set<std::string>& addresses);

 private:
  struct Link {
    std::unique_ptr<Connection> connection;  ///< Null once it is broken.
    std::optional<WallTime> certificate_expiry;
  };

  const Client client_;
  std::mutex mutex_;
  std::map<std::string, Link> links_;  ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
