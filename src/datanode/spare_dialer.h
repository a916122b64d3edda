// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Opens connections to distant data nodes ahead of their use. A node closes the connection after
// most calls of a job, so each call would otherwise wait for the handshakes (decision 0059).
//
// Layer: datanode. Blocking: for worker threads.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/os/thread.h"
#include "base/os/waiting.h"
#include "datanode/dialer.h"

namespace almanac::datanode {

/// A *spare* is a connection on which nothing has been sent. Each Dial() to a distant node returns
/// a spare if one is ready, and opens another in the background. Thread-safe.
class SpareDialer final : public Dialer {
 public:
  /// `dialer` must outlive this object, which must outlive its connections.
  SpareDialer(const Clock& clock, Dialer& dialer);
  ~SpareDialer() override { Stop(); }

  /// Closes the spares, and joins the workers. Idempotent.
  void Stop();

  [[nodiscard]] Result<std::unique_ptr<Connection>> Dial(const std::string& address,
                                                         std::stop_token stop) override;
  [[nodiscard]] Error Explain(Error error, const std::string& address,
                              const std::stop_token& stop) override {
    return dialer_.Explain(std::move(error), address, stop);
  }
  [[nodiscard]] bool uses_tls() const override { return dialer_.uses_tls(); }

 private:
  struct Spare;
  class TakenSpare;
  using SparePtr = std::shared_ptr<Spare>;

  /// Null if no spare is ready, or if it cannot be replaced.
  [[nodiscard]] std::unique_ptr<Connection> Take(const std::string& address,
                                                 const std::stop_token& stop);
  /// Call this with mutex_ held. Null if the node is near, or no worker is available.
  SparePtr AddSpare(const std::string& address);
  /// Runs on a worker until the spare is taken or has expired.
  void OpenAndHold(const SparePtr& spare);
  [[nodiscard]] Result<std::unique_ptr<Connection>> DialAndMeasure(const std::string& address,
                                                                   std::stop_token stop);

  const Clock& clock_;
  Dialer& dialer_;
  std::mutex mutex_;
  Condition changed_;
  std::vector<SparePtr> spares_;               ///< The oldest first. Guarded by mutex_.
  std::map<std::string, Instant> near_until_;  ///< By address. Guarded by mutex_.
  WorkerPool pool_;
};

}  // namespace almanac::datanode
