// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Live members in one process for tests: real threads, sockets on loopback, files on a real disk.
//
// Layer: consensus/raft/node, tests only.
#pragma once

#include <algorithm>
#include <atomic>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/bytes.h"
#include "base/clock.h"
#include "base/os/await.h"
#include "base/os/posix_file_system.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "consensus/raft/node/member_files.h"
#include "consensus/raft/node/raft_node.h"
#include "testing/patience.h"
#include "testing/slowness.h"
#include "testing/temporary_directory.h"

namespace almanac::consensus::raft {

/// Keeps every payload in order. Thread-safe for the test's looks at it.
class RecordingStateMachine final : public StateMachine {
 public:
  void OnCommitted(std::span<const CommittedEntry> batch) override {
    const std::lock_guard lock(mutex_);
    for (const CommittedEntry& entry : batch) applied_.emplace_back(entry.payload);
  }
  /// A batch that begins with "slow" is computed in the background, until Release().
  [[nodiscard]] std::optional<DeferredChange> DeferBatch(
      std::span<const CommittedEntry> batch) override {
    if (!batch.front().payload.starts_with("slow")) return std::nullopt;
    const auto wait = [this] {
      is_computing_ = true;
      (void)released_.wait_for(std::chrono::minutes(1));
      return Status();
    };
    return DeferredChange{wait, [this, batch] { OnCommitted(batch); }};
  }
  [[nodiscard]] bool is_computing() const { return is_computing_; }
  void Release() { release_.set_value(); }
  [[nodiscard]] std::unique_ptr<StateCapture> TakeSnapshot() override {
    const std::lock_guard lock(mutex_);
    return std::make_unique<Capture>(applied_);
  }
  [[nodiscard]] Status RestoreSnapshot(LogIndex, Term, const ByteSource& source) override {
    std::string bytes;
    for (;;) {
      const Result<std::string_view> next = source();
      if (!next) return std::unexpected(next.error());
      if (next->empty()) break;
      bytes += *next;
    }
    std::vector<std::string> restored;
    ByteReader reader(bytes);
    while (!reader.AtEnd()) {
      restored.emplace_back(reader.Bytes());
      if (!reader.ok()) return Fail(ErrorCode::kCorrupt, "snapshot of the test");
    }
    const std::lock_guard lock(mutex_);
    applied_ = std::move(restored);
    ++restores_;
    return {};
  }
  void OnLeadership(const Leadership&) override {}
  void OnConfiguration(const Configuration&, LogIndex) override {}

  [[nodiscard]] std::vector<std::string> applied() const {
    const std::lock_guard lock(mutex_);
    return applied_;
  }
  [[nodiscard]] std::size_t count() const {
    const std::lock_guard lock(mutex_);
    return applied_.size();
  }
  [[nodiscard]] int restores() const {
    const std::lock_guard lock(mutex_);
    return restores_;
  }

  class Capture final : public StateCapture {
   public:
    explicit Capture(std::vector<std::string> payloads) : payloads_(std::move(payloads)) {}
    [[nodiscard]] Status WriteTo(const ByteSink& sink) const override {
      for (const std::string& payload : payloads_) {
        std::string bytes;
        ByteWriter(&bytes).Bytes(payload);
        if (Status written = sink(bytes); !written) return written;
      }
      return {};
    }

   private:
    std::vector<std::string> payloads_;
  };

 private:
  mutable std::mutex mutex_;
  std::vector<std::string> applied_;
  int restores_ = 0;
  std::atomic<bool> is_computing_{false};
  std::promise<void> release_;
  const std::shared_future<void> released_ = release_.get_future().share();
};

/// A process's worth of one node: the listener stays while members come and go.
struct TestNode {
  std::unique_ptr<PeerListener> listener;
  std::string directory;
  FileSystem* files = nullptr;  ///< Null: the test's.
  RaftId id;
  std::unique_ptr<RecordingStateMachine> state_machine;
  std::unique_ptr<RaftNode> node;
  std::mutex mutex;
  std::vector<Refusal> refusals;  ///< Guarded by mutex.
};

class RaftNodeTest : public ::testing::Test {
 protected:
  static constexpr std::chrono::seconds kPatience{60};

  void TearDown() override {
    for (auto& each : nodes_) StopNode(*each);
    EXPECT_EQ(fatal_.load(), 0);
  }

  /// A node without a group.
  TestNode& AddNode() {
    auto made = std::make_unique<TestNode>();
    made->listener = PeerListener::Open("127.0.0.1:0", "secret", clock_, random_).value();
    nodes_.push_back(std::move(made));
    return *nodes_.back();
  }

  void GiveDirectory(TestNode& on, RaftId id) {
    on.id = id;
    on.directory = directory_.path() + "/" + std::to_string(id.value());
    ASSERT_TRUE(files_.MakeDirectory(on.directory).has_value());
    addresses_[id] = "127.0.0.1:" + std::to_string(on.listener->port());
  }

  void StartNode(TestNode& on) {
    RaftNodeOptions options = options_;
    options.self = on.id;
    options.group = group_;
    options.directory = on.directory;
    options.peers = addresses_;
    on.state_machine = std::make_unique<RecordingStateMachine>();
    const RaftNodeEnvironment environment{clock_,
                                          random_,
                                          on.files != nullptr ? *on.files : files_,
                                          workers_,
                                          workers_,
                                          *on.listener,
                                          *on.state_machine,
                                          [this](RaftId peer) { return Judge(peer); },
                                          [this](const Error& error) {
                                            ++fatal_;
                                            ADD_FAILURE() << error.message;
                                          },
                                          [&on](RaftId, const Refusal& refusal) {
                                            const std::lock_guard lock(on.mutex);
                                            on.refusals.push_back(refusal);
                                          }};
    auto started = RaftNode::Start(options, environment);
    ASSERT_TRUE(started.has_value()) << started.error().message;
    on.node = std::move(*started);
    for (auto& each : nodes_) {
      if (each->node) each->node->SetPeerAddresses(addresses_);
    }
  }

  static void StopNode(TestNode& on) { on.node.reset(); }

  /// A follower that is down: the others have ordered `commands`, of 2 KiB each, and their log
  /// holds no more what comes next for it.
  TestNode& StopOneAndOutgrowIt(std::size_t commands) {
    TestNode& away = Follower();
    const LogIndex seen = away.node->status().last_index;
    StopNode(away);
    TestNode& leader = *Leader();
    EXPECT_EQ(Propose(leader, "while-away-", commands, 2048), commands);
    leader.node->RequestSnapshot();
    EXPECT_TRUE(Eventually([&] { return leader.node->status().first_index > seen.Next(); }));
    return away;
  }

  /// One voter, leading.
  TestNode& Found() {
    TestNode& first = AddNode();
    GiveDirectory(first, RaftId(1));
    const RecordingStateMachine::Capture empty({});
    EXPECT_TRUE(BootstrapMemberFiles(files_, first.directory, first.id, empty, 7).has_value());
    StartNode(first);
    first.node->Campaign();
    EXPECT_TRUE(Eventually([&] { return first.node->leadership().is_serving; }));
    return first;
  }

  TestNode& Join(TestNode& leader, RaftId id) {
    TestNode& joining = AddNode();
    GiveDirectory(joining, id);
    Enlist(leader, joining);
    return joining;
  }

  /// Learner, caught up, voter.
  void Enlist(TestNode& leader, TestNode& joining) {
    StartNode(joining);
    const RaftId id = joining.id;
    const Status added =
        Ask([&](StatusDone done) { leader.node->AddLearner(id, std::move(done)); });
    ASSERT_TRUE(added.has_value()) << added.error().message;
    ASSERT_TRUE(Eventually([&] {
      const MemberStatus now = leader.node->status();
      return std::ranges::any_of(now.peers, [&](const PeerProgress& peer) {
        return peer.id == id && peer.matched >= now.commit;
      });
    }));
    const Status promoted =
        Ask([&](StatusDone done) { leader.node->Promote(id, std::move(done)); });
    ASSERT_TRUE(promoted.has_value()) << promoted.error().message;
  }

  void FoundThree() {
    TestNode& first = Found();
    Join(first, RaftId(2));
    Join(first, RaftId(3));
  }

  [[nodiscard]] bool Eventually(const std::function<bool()>& holds) {
    return PollUntil(clock_, clock_.Now() + Patiently(kPatience), std::chrono::milliseconds(5),
                     holds);
  }

  /// Waits for the answer.
  [[nodiscard]] Status Ask(const std::function<void(StatusDone)>& call) {
    const auto promise = std::make_shared<std::promise<Status>>();
    std::future<Status> future = promise->get_future();
    call([promise](Status status) { promise->set_value(std::move(status)); });
    if (future.wait_for(Patiently(kPatience)) != std::future_status::ready) {
      return Fail(ErrorCode::kTimeout, "no answer");
    }
    return future.get();
  }

  /// The serving leader among those that run, other than `not_this`.
  TestNode* Leader(const TestNode* not_this = nullptr) {
    TestNode* found = nullptr;
    EXPECT_TRUE(Eventually([&] {
      for (auto& each : nodes_) {
        if (each.get() != not_this && each->node && each->node->leadership().is_serving) {
          found = each.get();
          return true;
        }
      }
      return false;
    }));
    return found;
  }

  TestNode& Follower() {
    TestNode* leader = Leader();
    for (auto& each : nodes_) {
      if (each.get() != leader && each->node) return *each;
    }
    ADD_FAILURE() << "no follower";
    return *nodes_.front();
  }

  /// Proposes "<prefix><n>" padded to `bytes`, all at once; returns how many succeeded.
  std::size_t Propose(TestNode& on, const std::string& prefix, std::size_t count,
                      std::size_t bytes = 0) {
    struct Tally {
      std::atomic<std::size_t> done{0};
      std::atomic<std::size_t> ok{0};
    };
    const auto tally = std::make_shared<Tally>();
    for (std::size_t i = 0; i < count; ++i) {
      std::string payload = prefix + std::to_string(i);
      payload.resize(std::max(bytes, payload.size()), '.');
      on.node->Propose(std::move(payload), [tally](const Result<Ordered>& ordered) {
        if (ordered) ++tally->ok;
        ++tally->done;
      });
    }
    EXPECT_TRUE(Eventually([&] { return tally->done == count; }));
    return tally->ok;
  }

  [[nodiscard]] bool AllAgreeOn(std::size_t count) {
    return Eventually([&] {
      return std::ranges::all_of(nodes_, [&](const auto& each) {
        return !each->node || each->state_machine->count() == count;
      });
    });
  }

  void ExpectEqualStates() {
    const std::vector<std::string> expected = Leader()->state_machine->applied();
    for (auto& each : nodes_) {
      if (!each->node) continue;
      EXPECT_EQ(each->state_machine->applied(), expected) << each->id;
    }
  }

  std::optional<Refusal> Judge(RaftId peer) {
    const std::lock_guard lock(removed_mutex_);
    if (std::ranges::find(removed_, peer) == removed_.end()) return std::nullopt;
    return Refusal{RefusalCode::kRemovedMember, "removed", false};
  }

  SystemClock clock_;
  SystemRandom random_;
  PosixFileSystem files_;
  WorkerPool workers_{"test", 2, 256};
  testing::TemporaryDirectory directory_;
  GroupId group_{{'g'}};
  RaftNodeOptions options_ = [] {
    RaftNodeOptions options;
    // One turn over thousands of proposals, or one write, may take half a second.
    options.election_timeout = std::chrono::seconds(kSlownessOfBuild > 1 ? 2 : 1);
    return options;
  }();
  std::map<RaftId, std::string> addresses_;
  std::mutex removed_mutex_;
  std::vector<RaftId> removed_;  ///< Guarded by removed_mutex_.
  std::atomic<int> fatal_{0};
  std::vector<std::unique_ptr<TestNode>> nodes_;
};

}  // namespace almanac::consensus::raft
