// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A node sends neither its listing nor its statistics while it receives an upload. This process
// therefore holds back its new uploads to a node while it requests one of those reports.
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "datanode/client.h"

namespace almanac::datanode {

/// Nodes are named by their TCP addresses. The only error is kClosed. Thread-safe.
class UploadGate {
 public:
  /// A lease ends when it is destroyed. It must not outlive the gate.
  using Lease = std::shared_ptr<void>;

  /// Waits for the running uploads to end. No new upload starts during that wait, or until the
  /// returned lease ends.
  [[nodiscard]] Result<Lease> BlockUploads(const Client& client, const std::string& address);
  /// Waits until all leases from BlockUploads() have ended. The upload counts as running until the
  /// returned lease ends.
  [[nodiscard]] Result<Lease> BeginUpload(const Client& client, const std::string& address);

 private:
  struct Node {
    unsigned holds = 0;
    unsigned uploads = 0;
  };

  /// Polls until `is_ready` returns true. It calls `is_ready` with mutex_ held.
  [[nodiscard]] Status Await(const Client& client, const std::function<bool()>& is_ready);
  /// Returns a lease that decrements the node's `counter` when it ends.
  [[nodiscard]] Lease LeaseOn(const std::string& address, unsigned Node::* counter);

  std::mutex mutex_;
  std::map<std::string, Node> nodes_;  ///< Guarded by mutex_.
};

}  // namespace almanac::datanode
