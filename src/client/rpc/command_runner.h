// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Runs commands: once each, with the answer that the servers gave, and only back when this client
// shows the change.
//
// Layer: client.
#pragma once

#include <atomic>
#include <functional>
#include <utility>

#include "almanac/error.h"
#include "base/clock.h"
#include "base/strong_id.h"
#include "client/cache/delta_sync.h"
#include "client/cache/snapshot_cell.h"
#include "client/rpc/router.h"
#include "client/rpc/session.h"
#include "model/commands.h"

namespace almanac::client {

/// Thread-safe; callers wait in Run().
class CommandRunner {
 public:
  /// All outlive the runner. `read_consistent` compares the cell with the leader's state.
  CommandRunner(const Clock& clock, Router& router, Session& session, SnapshotCell& cell,
                DeltaSync& deltas, std::function<Expected<ClusterPtr>(Deadline)> read_consistent)
      : clock_(clock),
        router_(router),
        session_(session),
        cell_(cell),
        deltas_(deltas),
        read_consistent_(std::move(read_consistent)) {}

  /// The version in which the command shows. kNotYetVisible: it was applied, but no such version
  /// came before the deadline.
  [[nodiscard]] Expected<ClusterPtr> Run(const model::Command& command, Deadline deadline);

 private:
  struct Applied {
    MetaIndex index;
    std::string server;
    model::GroupId group{};  ///< That applied it; zero: the server named none.
  };
  [[nodiscard]] Expected<Applied> Execute(const model::Command& command, Deadline deadline);
  [[nodiscard]] Expected<ClusterPtr> AwaitVisible(const Applied& applied, std::uint64_t resets,
                                                  Deadline deadline);
  [[nodiscard]] bool FetchFrom(const Applied& applied, Deadline deadline);

  const Clock& clock_;
  Router& router_;
  Session& session_;
  SnapshotCell& cell_;
  DeltaSync& deltas_;
  const std::function<Expected<ClusterPtr>(Deadline)> read_consistent_;
  std::atomic<bool> is_fetching_{false};
};

}  // namespace almanac::client
