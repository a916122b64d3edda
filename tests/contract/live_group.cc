// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Live nodes in this process: threads, sockets on loopback, files on a real disk.
//
// Layer: tests/contract.
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <map>
#include <set>
#include <utility>

#include "base/clock.h"
#include "base/os/await.h"
#include "base/os/posix_file_system.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "consensus/raft/node/member_files.h"
#include "consensus/raft/node/raft_node.h"
#include "contract_group.h"
#include "testing/patience.h"
#include "testing/temporary_directory.h"

namespace almanac::contract {
namespace {

using consensus::StatusDone;
using consensus::raft::PeerListener;
using consensus::raft::RaftNode;
using consensus::raft::RaftNodeEnvironment;
using consensus::raft::RaftNodeOptions;

class LiveGroup final : public ContractGroup {
 public:
  LiveGroup() {
    const RaftId first(1);
    MakeSeat(first);
    const auto empty = testing::sim::RecordingMachine().TakeSnapshot();
    Check(consensus::raft::BootstrapMemberFiles(files_, DirectoryOf(first), first, *empty, 1));
    Start(first);
    node(first).Campaign();
    EXPECT_TRUE(WaitFor([&] { return node(first).leadership().is_serving; }));
    Join(RaftId(2));
    Join(RaftId(3));
    // As a group that has been there: everybody knows everybody.
    EXPECT_TRUE(WaitFor([&] {
      return std::ranges::all_of(
          seats_, [](const auto& each) { return KnowsAll(each.second->node->status()); });
    }));
  }

  [[nodiscard]] std::vector<RaftId> ids() const override {
    std::vector<RaftId> out;
    for (const auto& [id, seat] : seats_) out.push_back(id);
    return out;
  }
  [[nodiscard]] consensus::Consensus& at(RaftId id) override { return node(id); }
  [[nodiscard]] Journal& journal(RaftId id) override { return seats_.at(id)->journal; }
  [[nodiscard]] bool WaitFor(const std::function<bool()>& holds) override {
    return PollUntil(clock_, clock_.Now() + Patiently(std::chrono::seconds(60)),
                     std::chrono::milliseconds(2), holds);
  }
  void Isolate(RaftId id) override {
    isolated_.insert(id);
    SetAddresses();
  }
  void Heal(RaftId id) override {
    isolated_.erase(id);
    SetAddresses();
  }
  void Stop(RaftId id) override { node(id).Stop({}); }
  void StartEmpty(RaftId id) override {
    MakeSeat(id);
    Start(id);
  }
  [[nodiscard]] std::map<RaftId, std::string> addresses() const override {
    std::map<RaftId, std::string> out;
    for (const auto& [id, seat] : seats_) {
      out[id] = "127.0.0.1:" + std::to_string(seat->listener->port());
    }
    return out;
  }
  [[nodiscard]] bool shows_batches() const override { return true; }
  [[nodiscard]] std::string violations() const override {
    return is_fatal_ ? "a member ended itself" : "";
  }

 private:
  struct Seat {
    Journal journal;
    JournalMachine machine{journal};
    std::unique_ptr<PeerListener> listener;
    std::unique_ptr<RaftNode> node;
  };

  static bool KnowsAll(const consensus::MemberStatus& status) {
    return status.configuration.voters.size() == 3 && status.applied == status.last_index;
  }
  static void Check(const Status& status) { ASSERT_TRUE(status) << status.error().message; }
  RaftNode& node(RaftId id) { return *seats_.at(id)->node; }
  std::string DirectoryOf(RaftId id) const {
    return directory_.path() + "/" + std::to_string(id.value());
  }

  void MakeSeat(RaftId id) {
    auto seat = std::make_unique<Seat>();
    seat->listener = PeerListener::Open("127.0.0.1:0", "secret", clock_, random_).value();
    Check(files_.MakeDirectory(DirectoryOf(id)));
    seats_.emplace(id, std::move(seat));
  }

  void Start(RaftId id) {
    Seat& seat = *seats_.at(id);
    RaftNodeOptions options;
    options.self = id;
    options.group = {{'c'}};
    options.directory = DirectoryOf(id);
    const RaftNodeEnvironment environment{clock_,
                                          random_,
                                          files_,
                                          workers_,
                                          workers_,
                                          *seat.listener,
                                          seat.machine,
                                          [](RaftId) { return std::nullopt; },
                                          [this](const Error&) { is_fatal_ = true; },
                                          {}};
    seat.node = RaftNode::Start(options, environment).value();
    SetAddresses();
  }

  /// Addresses are all that leads from one member to another.
  void SetAddresses() {
    std::map<RaftId, std::string> reachable = addresses();
    for (const RaftId id : isolated_) reachable.erase(id);
    for (const auto& [id, seat] : seats_) {
      if (!seat->node) continue;
      seat->node->SetPeerAddresses(isolated_.contains(id) ? std::map<RaftId, std::string>()
                                                          : reachable);
    }
  }

  void Join(RaftId id) {
    StartEmpty(id);
    Check(AskLeader(&RaftNode::AddLearner, id));
    Check(AskLeader(&RaftNode::Promote, id));
  }

  /// On a busy machine, the leader can lose its quorum during a change. Only then is the change
  /// repeated, at the next leader.
  Status AskLeader(void (RaftNode::*change)(RaftId, StatusDone), RaftId id) {
    const Deadline deadline = clock_.Now() + Patiently(std::chrono::seconds(60));
    Status status = Fail(ErrorCode::kNotLeader, "no member leads");
    (void)WaitFor([&] {
      const auto seat = std::ranges::find_if(
          seats_, [](const auto& each) { return each.second->node->leadership().is_serving; });
      if (seat == seats_.end()) return false;
      RaftNode& leader = *seat->second->node;
      status = Await<void>([&](StatusDone done) { (leader.*change)(id, std::move(done)); },
                           deadline, "changing the membership");
      return status || (status.error().code != ErrorCode::kNotLeader &&
                        status.error().code != ErrorCode::kUnknownOutcome);
    });
    return status;
  }

  SystemClock clock_;
  SystemRandom random_;
  PosixFileSystem files_;
  WorkerPool workers_{"contract", 2, 256};
  testing::TemporaryDirectory directory_;
  std::atomic<bool> is_fatal_ = false;
  std::set<RaftId> isolated_;
  std::map<RaftId, std::unique_ptr<Seat>> seats_;
};

}  // namespace

std::unique_ptr<ContractGroup> MakeLiveGroup() { return std::make_unique<LiveGroup>(); }

}  // namespace almanac::contract
