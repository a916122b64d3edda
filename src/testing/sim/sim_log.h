// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The durable log of a simulated member: delays, hangs, fills up, and loses or tears what was not
// synced.
//
// Layer: testing/sim.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "consensus/raft/log_storage.h"
#include "testing/sim/disk.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

/// What a log tells about itself to whoever checks the world.
class LogObserver {
 public:
  virtual ~LogObserver() = default;
  virtual void OnEntryWritten(const consensus::raft::StoredEntry& entry) = 0;
  virtual void OnEntryCommitted(const consensus::raft::StoredEntry& entry) = 0;
  virtual void OnLogViolation(std::string what) = 0;
};

/// One life of a log. Thread-compatible.
class SimLog final : public consensus::raft::LogStorage {
 public:
  SimLog(SimDisk& disk, SimWorld& world, LogObserver& observer);

  void Write(const consensus::raft::LogWrite& write, std::function<void(Status)> done) override;
  void Compact(LogIndex index) override;
  void Reset(LogIndex index, Term term, const consensus::raft::HardState& hard_state,
             std::function<void(Status)> done) override;
  [[nodiscard]] std::uint64_t bytes() const override { return bytes_; }

  /// Completes what hung; the disk is stuck no more.
  void Unstick();
  /// Ends this life: some of what was not synced is kept, as the disk's faults say.
  void Crash();

 private:
  struct Operation {
    std::vector<consensus::raft::StoredEntry> entries;
    std::optional<consensus::raft::HardState> hard_state;
    std::optional<LogIndex> reset;
    std::function<void(Status)> done;  ///< Empty: completed already, not synced.
  };

  void Start(Operation operation);
  void FinishFirst(std::uint64_t count);
  void MakeDurable(const Operation& operation);
  void TearNext(Operation operation);
  void CheckCommitted(const consensus::raft::HardState& hard_state);
  void Place(const consensus::raft::StoredEntry& entry);

  SimDisk& disk_;
  SimWorld& world_;
  LogObserver& observer_;
  /// As the writer sees it: durable and not.
  std::map<LogIndex, consensus::raft::StoredEntry> entries_;
  LogIndex start_;
  LogIndex committed_;
  std::uint64_t bytes_ = 0;
  std::deque<Operation> unsynced_;
  std::uint64_t finished_ = 0;  ///< Operations that left unsynced_.
  bool has_hung_ = false;       ///< A completion came while the disk was stuck.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);
};

}  // namespace almanac::testing::sim
