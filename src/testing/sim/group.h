// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A simulated replicated group: members, the messages between them, and what clients ask of it.
//
// Layer: testing/sim.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/consensus.h"
#include "testing/sim/checker.h"
#include "testing/sim/member.h"
#include "testing/sim/world.h"

namespace almanac::testing::sim {

/// What was asked, and how it ended.
struct Tally {
  std::string_view kind;
  std::uint64_t asked = 0;
  std::uint64_t ok = 0;
  std::map<ErrorCode, std::uint64_t> failed;
};

/// Confined to the world's thread.
class SimGroup final : private MemberLinks {
 public:
  using Done = std::function<void(const Status&)>;

  SimGroup(SimWorld& world, MemberOptions options);
  ~SimGroup() override;

  /// Members `ids` with a snapshot at index 1 that has all of them as voters (engine trap 6),
  /// started.
  void Bootstrap(const std::vector<RaftId>& ids);
  /// The same with a configuration of the caller's.
  void BootstrapAs(const std::vector<RaftId>& ids, const consensus::Configuration& configuration);
  /// The voters of `configuration`, with their snapshot at another index than 1; an error if they
  /// won't start so.
  [[nodiscard]] Status BootstrapAt(LogIndex index, const consensus::Configuration& configuration);
  /// A member that knows nothing yet, started: to be added as a learner.
  SimMember& AddEmpty(RaftId id);
  [[nodiscard]] SimMember& member(RaftId id);
  /// By id; those that are down as well, but not those that were retired.
  [[nodiscard]] std::vector<RaftId> ids() const;
  [[nodiscard]] std::vector<RaftId> ids_up() const;

  void Start(RaftId id);
  void Crash(RaftId id);
  void Stop(RaftId id);
  /// After `delay`, member `at` finds the port of `peer` closed, whether or not `peer` runs.
  void ReportGone(RaftId at, RaftId peer, Duration delay);
  /// Stops it for good and wipes its disk, as a member does that has learnt that it is out.
  void Retire(RaftId id);
  [[nodiscard]] bool IsRetired(RaftId id) const { return retired_.contains(id); }
  /// The member ends for a reason that it gives itself (RaftCoreEnvironment::on_fatal); a violation
  /// unless expected.
  void ExpectFatal() { expects_fatal_ = true; }
  [[nodiscard]] const std::vector<Error>& fatals() const { return fatals_; }

  // What clients ask. Each is tallied, checked, and must be answered once (not, where the member
  // dies before).
  void Propose(RaftId at, std::size_t count = 1);
  void Read(RaftId at);
  void AddLearner(RaftId at, RaftId id, Done done = {});
  void Promote(RaftId at, RaftId id, Done done = {});
  void Remove(RaftId at, RaftId id, Done done = {});
  void Transfer(RaftId at, RaftId to, Done done = {});

  /// The leader of the highest term; 0 if there is none.
  [[nodiscard]] RaftId Leader();
  /// Runs the world until a leader serves; 0 if none does in time.
  [[nodiscard]] RaftId WaitForLeader(Duration timeout = std::chrono::seconds(20));
  /// Runs the world until `condition`; false if it doesn't hold in time.
  [[nodiscard]] bool WaitFor(const std::function<bool()>& condition, Duration timeout);
  /// Cuts the member from all others, or heals it.
  void Isolate(RaftId id, bool is_isolated);
  /// Heals and starts everything, then requires that a leader serves, that a command gets through,
  /// and that all members of its configuration reach it. False, with a violation that says why, if
  /// that takes too long.
  bool Converge();
  /// Everything that was asked of members that live on has been answered.
  [[nodiscard]] std::uint64_t unanswered() const { return open_.size(); }

  [[nodiscard]] GroupChecker& checker() { return checker_; }
  [[nodiscard]] const Tally& proposals() const { return proposals_; }
  [[nodiscard]] const Tally& reads() const { return reads_; }
  [[nodiscard]] const Tally& changes() const { return changes_; }
  [[nodiscard]] std::uint64_t snapshots_received() const { return snapshots_received_; }
  /// For the next members, and the next lives of these.
  [[nodiscard]] MemberOptions& options() { return options_; }

 private:
  struct Open {
    RaftId at;
    std::string_view kind;
  };

  [[nodiscard]] std::unique_ptr<SimMember> NewMember(RaftId id);
  void Place(const std::vector<RaftId>& ids, const consensus::raft::SnapshotMeta& first);
  void SendFrame(RaftId from, RaftId to, std::string_view message) override;
  void SendSnapshot(RaftId from, RaftId to, std::string_view message,
                    const consensus::raft::SnapshotMeta& meta) override;
  void OnFatal(RaftId member, const Error& why) override;
  void DeliverSnapshot(RaftId from, RaftId to, const std::string& message,
                       const SimDisk::StoredSnapshot& snapshot);
  void CheckSender(RaftId from, std::string_view message);
  void CheckVerdict(consensus::raft::FrameVerdict verdict, RaftId from, RaftId to);
  /// Runs `task` with the member, if it is still in that life then.
  void WithLife(RaftId id, std::uint64_t life, const std::function<void(SimMember&)>& task);
  std::uint64_t OpenRequest(RaftId at, Tally& tally);
  void CloseRequest(std::uint64_t request, Tally& tally, const Status& status);
  consensus::StatusDone Tracked(RaftId at, Tally& tally, Done done);
  [[nodiscard]] std::string WhyNotConverged();
  [[nodiscard]] bool HasConverged(RaftId leader);

  SimWorld& world_;
  MemberOptions options_;
  GroupChecker checker_;
  std::map<RaftId, std::unique_ptr<SimMember>> members_;
  std::set<RaftId> retired_;
  std::vector<Error> fatals_;
  bool expects_fatal_ = false;
  std::uint64_t next_request_ = 1;
  std::map<std::uint64_t, Open> open_;
  std::uint64_t next_command_ = 1;
  Tally proposals_{.kind = "proposals", .failed = {}};
  Tally reads_{.kind = "reads", .failed = {}};
  Tally changes_{.kind = "changes", .failed = {}};
  Tally transfers_{.kind = "transfers", .failed = {}};
  std::uint64_t snapshots_received_ = 0;
};

}  // namespace almanac::testing::sim
