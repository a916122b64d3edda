// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The engine behind its C interface, in our words: owns it, converts in and out, turns its codes
// into errors.
//
// Layer: consensus/raft. Nothing else includes the engine's header. The engine holds the guards
// against its own traps; what it refuses comes back as an error here.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "consensus/consensus.h"
#include "consensus/raft/engine_ready.h"
#include "consensus/raft/log_storage.h"
#include "consensus/raft/membership.h"
#include "consensus/raft/raft_core.h"
#include "consensus/raft/snapshot_store.h"

struct Engine;

namespace almanac::consensus::raft {

/// What the engine made of a peer's message.
enum class StepOutcome {
  kTaken,
  kIgnored,     ///< Dropped or from a stranger; nothing wrong with the connection.
  kBadMessage,  ///< No correct member sends this.
  kLogLost,     ///< The leader has proof that this member once held entries which are gone.
};

struct EngineStatus {
  Leadership leadership;
  LogIndex commit;
  LogIndex applied;
  LogIndex persisted;
  LogIndex first_index;
  LogIndex last_index;
  /// A configuration entry may be in the log, not yet applied (a new leader assumes one until it
  /// knows better).
  bool has_pending_change = false;
  RaftId snapshot_wanted_by;  ///< Not 0: needs a snapshot newer than the last one given (trap 5).
  std::uint32_t quiet_ticks = 0;  ///< So many of the next ticks only count.
};

/// Confined to the raft loop.
class EngineHandle {
 public:
  /// kCorrupt, with the reason, where the pieces do not fit together (trap 9). `newest.index` 0: no
  /// snapshot, a member that joins.
  [[nodiscard]] static Result<std::unique_ptr<EngineHandle>> Create(
      const RaftCoreOptions& options, const HardState& hard_state, const SnapshotMeta& newest,
      std::span<const StoredEntry> entries);
  ~EngineHandle();
  EngineHandle(const EngineHandle&) = delete;
  EngineHandle& operator=(const EngineHandle&) = delete;

  void Tick();
  StepOutcome Step(std::string_view message);
  /// `message` says that it is from `from`, and it is a snapshot message exactly if `snapshot` came
  /// before it, for that snapshot.
  [[nodiscard]] bool IsWhatItClaims(RaftId from, std::string_view message,
                                    const SnapshotMeta* snapshot) const;
  void Campaign();
  /// Sends the commit index to the others now; nothing unless this member leads.
  void TellCommit();

  /// All of `batch` or nothing; gives the place of the first.
  [[nodiscard]] Result<Ordered> Propose(std::span<const std::string_view> batch);
  [[nodiscard]] Result<Ordered> ProposeEmpty();
  [[nodiscard]] Result<Ordered> ProposeChange(ChangeKind kind, RaftId id);
  [[nodiscard]] Status ProposeLeavingJoint();
  /// The configuration after the entry; none if it has no effect (trap 11).
  [[nodiscard]] std::optional<Configuration> ApplyConfiguration(EntryType type,
                                                                std::string_view data);
  [[nodiscard]] Status ReadIndex(std::string_view context);
  [[nodiscard]] Status Transfer(RaftId target);

  [[nodiscard]] std::optional<EngineReady> TakeReady();
  /// False: the engine does not know this Ready, or it was told of it before (trap 10).
  [[nodiscard]] bool OnPersisted(std::uint64_t ready_number);
  /// False: beyond what is committed and durable (trap 10).
  [[nodiscard]] bool AdvanceApply(LogIndex applied);
  /// `durable` is what peers get from now on; the log up to `to` is dropped from memory.
  void Compact(const SnapshotMeta& durable, LogIndex to);
  void ReportUnreachable(RaftId peer);
  void ReportGone(RaftId peer, std::uint32_t delay_ticks);
  void ReportSnapshot(RaftId peer, bool ok);
  /// Only Peers() reports them; the engine treats all voters alike.
  void SetTieBreakers(const std::set<RaftId>& members) { tie_breakers_ = members; }

  [[nodiscard]] bool IsLeader() const;
  [[nodiscard]] EngineStatus GetStatus() const;
  /// On the leader; sorted by id.
  [[nodiscard]] std::vector<PeerProgress> Peers();

 private:
  explicit EngineHandle(Engine* engine) : engine_(engine) {}
  Engine* const engine_;
  std::set<RaftId> tie_breakers_;
};

}  // namespace almanac::consensus::raft
