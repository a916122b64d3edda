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
#include <set>
#include <string>
#include <utility>

#include "datanode/client.h"

namespace almanac::datanode {

/// Thread-safe.
class RestartWatch {
 public:
  explicit RestartWatch(Client client) : client_(std::move(client)) {}

  /// Opens a link, which replaces an earlier one. Blocks. False if the node was not reached.
  [[nodiscard]] bool Connect(const std::string& address);
  // The others never block.
  /// Whether the node has closed its link.
  [[nodiscard]] bool IsBroken(const std::string& address);
  /// Of the certificates that the node showed for its link. It loads them only when it starts.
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
