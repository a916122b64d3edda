// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One simulated member of a replicated group: a disk that stays, and lives of the adapter on it.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "consensus/raft/raft_core.h"
#include "testing/sim/checker.h"
#include "testing/sim/disk.h"
#include "testing/sim/machines.h"
#include "testing/sim/sim_log.h"
#include "testing/sim/sim_snapshots.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

struct MemberOptions {
  Duration tick = std::chrono::milliseconds(10);
  consensus::raft::EngineLimits limits;
  std::uint64_t snapshot_log_bytes = 8 * 1024;
  std::uint64_t trailing_entries = 10;
  consensus::raft::GuardSwitches guards;
  /// Entries and snapshots whose index is a multiple of this are applied in the background; 0:
  /// none.
  std::uint64_t long_apply_every = 0;
  /// What is replicated; a RecordingMachine if it is not set.
  std::function<std::unique_ptr<ComparableMachine>()> make_machine;
  std::set<RaftId> tie_breakers{};
};

/// What a member asks of the group around it.
class MemberLinks {
 public:
  virtual ~MemberLinks() = default;
  virtual void SendFrame(RaftId from, RaftId to, std::string_view message) = 0;
  virtual void SendSnapshot(RaftId from, RaftId to, std::string_view message,
                            const consensus::raft::SnapshotMeta& meta) = 0;
  /// The member can't go on; it is down when this returns control to the world.
  virtual void OnFatal(RaftId member, const Error& why) = 0;
};

/// Confined to the world's thread.
class SimMember final : private LogObserver {
 public:
  SimMember(SimWorld& world, GroupChecker& checker, MemberLinks& links, RaftId id,
            MemberOptions options);
  ~SimMember() override;
  SimMember(const SimMember&) = delete;
  SimMember& operator=(const SimMember&) = delete;

  /// Starts a life from what the disk holds. An error: it can't.
  [[nodiscard]] Status Start();
  /// Ends the life, as kill -9 and a power failure do.
  void Crash();
  /// Ends the life in order: everything that waits is answered.
  void Stop();

  [[nodiscard]] RaftId id() const { return id_; }
  [[nodiscard]] bool is_up() const { return life_state_ != nullptr; }
  /// Counts lives; tells whether something that was begun in one still concerns it.
  [[nodiscard]] std::uint64_t life() const { return life_; }
  [[nodiscard]] consensus::raft::RaftCore& core();
  [[nodiscard]] SimDisk& disk() { return disk_; }
  [[nodiscard]] MemberOptions& options() { return options_; }
  [[nodiscard]] SimSnapshots& snapshots();
  [[nodiscard]] consensus::MemberStatus status() { return core().status(); }
  /// Hangs the disk, or lets it go on.
  void SetStuck(bool is_stuck);
  /// While busy, every entry and snapshot goes to the background, which finishes nothing.
  void SetBusy(bool is_busy) { is_busy_ = is_busy; }

 private:
  class Life;

  void OnEntryWritten(const consensus::raft::StoredEntry& entry) override;
  void OnEntryCommitted(const consensus::raft::StoredEntry& entry) override;
  void OnLogViolation(std::string what) override;

  SimWorld& world_;
  GroupChecker& checker_;
  MemberLinks& links_;
  const RaftId id_;
  MemberOptions options_;
  SimDisk disk_;
  std::uint64_t life_ = 0;
  bool is_busy_ = false;
  std::unique_ptr<Life> life_state_;
};

}  // namespace almanac::testing::sim
