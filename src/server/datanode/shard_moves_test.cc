// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Shards move between two data nodes that are played, and never lose their last copy.
//
// Layer: server/datanode (test).
#include "server/datanode/shard_moves.h"

#include <functional>
#include <map>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "model/lookups.h"
#include "store/execute_and_wait.h"
#include "testing/kits/removal_test_kit.h"

namespace almanac::server {
namespace {

constexpr const char* kA = "a:8088";
constexpr const char* kB = "b:8088";
constexpr ShardId kShard{1};

/// Data nodes that do as real ones do, by address.
class PlayedNodes final : public DataNodeRpc {
 public:
  std::map<std::string, std::map<ShardId, std::uint64_t>> sizes;
  std::function<void()> before_answer;  ///< Once, when the next thing is done.

  Result<wire::data_node::NodeInfo> JoinCluster(
      const std::string&, const wire::data_node::JoinClusterRequest&) override {
    return Fail(ErrorCode::kUnavailable, "not played");
  }
  Status LeaveCluster(const std::string& address) override {
    sizes.erase(address);
    return {};
  }
  /// The shard is made first; a source without it just ends the stream.
  Status CopyShard(const std::string& destination,
                   const wire::data_node::CopyShardRequest& request) override {
    std::uint64_t& copy = sizes[destination][request.shard];
    const auto source = sizes[request.host].find(request.shard);
    if (source != sizes[request.host].end() && !is_source_broken) copy = source->second;
    Answer();
    return {};
  }
  Status RemoveShard(const std::string& address, ShardId shard) override {
    if (is_away) return Fail(ErrorCode::kUnavailable, "connection refused");
    const bool is_there = sizes[address].erase(shard) > 0;
    Answer();
    if (is_answer_lost) return Fail(ErrorCode::kInternal, "connection reset");
    return is_there ? Status{} : Status(Fail(ErrorCode::kRejected, "shard not found"));
  }
  Result<std::map<ShardId, HeldShard>> ListShards(const std::string& address) override {
    if (is_stopping) return Fail(ErrorCode::kClosed, "this server is stopping");
    if (address == dead) return Fail(ErrorCode::kUnavailable, "connection refused");
    std::map<ShardId, HeldShard> out;
    for (const auto& [shard, size] : sizes[address]) out[shard].size_bytes = size;
    return out;
  }
  Status RemoveHintedHandoff(const std::string&, NodeId) override { return {}; }

  std::string dead;  ///< An address.
  bool is_source_broken = false;
  bool is_away = false;
  bool is_answer_lost = false;  ///< To RemoveShard().
  bool is_stopping = false;     ///< This server.

 private:
  void Answer() {
    if (const auto then = std::exchange(before_answer, nullptr)) then();
  }
};

class ShardMovesTest : public ::testing::Test {
 protected:
  ShardMovesTest() {
    auto start = model::BootstrapCluster(model::GroupId{1}, "m:8091", "m:8089");
    std::string bytes;
    EXPECT_TRUE(store.Capture(std::move(start))->WriteTo([&](std::string_view chunk) -> Status {
      bytes += chunk;
      return {};
    }));
    EXPECT_TRUE(store.RestoreSnapshot(LogIndex(1), Term(1), [&]() -> Result<std::string_view> {
      chunk_ = std::exchange(bytes, {});
      return chunk_;
    }));
    consensus = std::make_shared<FallibleConsensus>(RaftId(1), store);
    store.Attach(consensus);
    consensus->Lead();
    Run(model::CreateDataNode{"a:8086", kA});
    model::RetentionPolicySpec policy;
    policy.name = "rp";
    policy.replica_n = 1;
    Run(model::CreateDatabase{"db", policy});
    Run(model::CreateShardGroup{"db", "rp", 0});
    Run(model::CreateDataNode{"b:8086", kB});
    nodes.sizes[kA][kShard] = 7;
  }

  void Run(const model::Command& command) {
    const auto executed = store::ExecuteAndWait(store, clock, command);
    ASSERT_TRUE(executed) << executed.error().message;
  }
  [[nodiscard]] NodeId IdOf(const char* address) const {
    const model::Node* node = model::FindDataNode(*store.view()->cluster, address);
    return node == nullptr ? NodeId() : node->id;
  }
  [[nodiscard]] bool Owns(const char* address) const {
    return model::FindShard(*store.view()->cluster, kShard).owners->Contains(IdOf(address));
  }

  HastyClock clock;
  SeededRandom random{1};
  store::Store store{store::ProposerSettings{}, clock, random};
  std::shared_ptr<FallibleConsensus> consensus;
  PlayedNodes nodes;
  WorkerPool pool{"test", 1, 4};
  DepartingCopies departing{store};
  const SystemClock real;  ///< Other threads are waited for.
  ShardMoves moves{{store, nodes, departing, pool, real}};

 private:
  std::string chunk_;
};

TEST_F(ShardMovesTest, ACopyOfNothingMakesNoOwner) {
  nodes.is_source_broken = true;
  const Status copied = moves.Copy(kA, kB, kShard);
  ASSERT_FALSE(copied);
  EXPECT_EQ(copied.error().code, ErrorCode::kRejected);
  EXPECT_NE(copied.error().message.find("its copy is empty"), std::string::npos);
  EXPECT_FALSE(Owns(kB));

  nodes.is_source_broken = false;
  EXPECT_TRUE(moves.Copy(kA, kB, kShard));
  EXPECT_TRUE(Owns(kB));
}

// A source that fails between two files ends the stream there.
TEST_F(ShardMovesTest, ACopyOfLessThanHalfMakesNoOwner) {
  nodes.sizes[kA][kShard] = 1000;
  nodes.before_answer = [&] { nodes.sizes[kB][kShard] = 499; };
  const Status copied = moves.Copy(kA, kB, kShard);
  ASSERT_FALSE(copied);
  EXPECT_NE(copied.error().message.find("499 of 1000 bytes"), std::string::npos)
      << copied.error().message;
  EXPECT_FALSE(Owns(kB));
  // Compacted meanwhile.
  nodes.before_answer = [&] { nodes.sizes[kB][kShard] = 500; };
  EXPECT_TRUE(moves.Copy(kA, kB, kShard));
}

TEST_F(ShardMovesTest, AnEmptyShardIsCopiedWhole) {
  nodes.sizes[kA][kShard] = 0;
  EXPECT_TRUE(moves.Copy(kA, kB, kShard));
  EXPECT_TRUE(Owns(kB));
}

TEST_F(ShardMovesTest, ASourceWithoutTheShardHasNothingToGive) {
  nodes.sizes[kA].clear();
  EXPECT_FALSE(moves.Copy(kA, kB, kShard));
  EXPECT_FALSE(Owns(kB));
}

TEST_F(ShardMovesTest, WhoWasRemovedMeanwhileBecomesNoOwner) {
  const NodeId gone = IdOf(kB);
  nodes.before_answer = [&] { Run(model::DeleteDataNode{gone}); };
  const Status copied = moves.Copy(kA, kB, kShard);
  ASSERT_FALSE(copied);
  EXPECT_NE(copied.error().message.find("was removed from the cluster"), std::string::npos);
  EXPECT_FALSE(model::FindShard(*store.view()->cluster, kShard).owners->Contains(gone));
}

TEST_F(ShardMovesTest, ASourceThatOwnsItNoMoreVouchesForNoCopy) {
  Run(model::CreateDataNode{"c:8086", "c:8088"});
  Run(model::CopyShardOwner{kShard, IdOf("c:8088")});
  nodes.before_answer = [&] {
    nodes.sizes[kA].clear();
    Run(model::RemoveShardOwner{kShard, IdOf(kA)});
  };
  const Status copied = moves.Copy(kA, kB, kShard);
  ASSERT_FALSE(copied);
  EXPECT_NE(copied.error().message.find("stopped owning shard 1"), std::string::npos)
      << copied.error().message;
  EXPECT_FALSE(Owns(kB));
}

TEST_F(ShardMovesTest, ARemovalIsFinishedWhenItIsRepeated) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  consensus->FallAt(1, Fall::kBefore);
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kUnsaid));
  EXPECT_TRUE(nodes.sizes[kA].empty());
  EXPECT_TRUE(Owns(kA));

  consensus->Lead();
  const Status other = moves.Remove(kB, kShard, Force::kNo);
  ASSERT_FALSE(other) << "what A owns is gone: B has the last copy";
  EXPECT_EQ(other.error().code, ErrorCode::kPrecondition);
  const Status again = moves.Remove(kA, kShard, Force::kUnsaid);
  EXPECT_TRUE(again) << again.error().message;
  EXPECT_FALSE(Owns(kA));
  // Recorded: by now it is the data node's word that counts.
  const Status third = moves.Remove(kA, kShard, Force::kUnsaid);
  ASSERT_FALSE(third);
  EXPECT_EQ(third.error().message, "shard not found");
}

// As after a removal that another leader began.
TEST_F(ShardMovesTest, ANodeWithoutTheShardIsAnErrorUnlessForceIsSpokenOf) {
  for (const Force force : {Force::kNo, Force::kYes}) {
    ASSERT_TRUE(moves.Copy(kA, kB, kShard));
    nodes.sizes[kB].clear();
    const Status recorded = moves.Remove(kB, kShard, Force::kUnsaid);
    ASSERT_FALSE(recorded);
    EXPECT_EQ(recorded.error().message, "shard not found");
    EXPECT_TRUE(Owns(kB));
    EXPECT_TRUE(moves.Remove(kB, kShard, force));
    EXPECT_FALSE(Owns(kB));
  }
}

TEST_F(ShardMovesTest, ACopyThatIsBackCountsAgain) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  consensus->FallAt(1, Fall::kBefore);
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kUnsaid));
  consensus->Lead();
  ASSERT_TRUE(moves.Copy(kB, kA, kShard));
  EXPECT_TRUE(moves.Remove(kB, kShard, Force::kNo));
}

TEST_F(ShardMovesTest, ACopyWhoseRemovalWasNeverToldCounts) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  nodes.is_away = true;
  nodes.dead = kA;
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kNo));
  nodes.is_away = false;
  nodes.dead.clear();
  EXPECT_TRUE(moves.Remove(kB, kShard, Force::kNo));
  EXPECT_TRUE(Owns(kA));
}

TEST_F(ShardMovesTest, WhoLeadsNoMoreRemovesNothing) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  consensus->FallAt(1, Fall::kBefore);
  EXPECT_FALSE(store::ExecuteAndWait(store, clock, model::CreateDatabase{"x", std::nullopt}));
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kNo));
  EXPECT_FALSE(nodes.sizes[kA].empty());
}

TEST_F(ShardMovesTest, WhoLeadsNoMoreCopiesNothing) {
  consensus->FallAt(1, Fall::kBefore);
  EXPECT_FALSE(store::ExecuteAndWait(store, clock, model::CreateDatabase{"x", std::nullopt}));
  EXPECT_FALSE(moves.Copy(kA, kB, kShard));
  EXPECT_TRUE(nodes.sizes[kB].empty());
}

TEST_F(ShardMovesTest, WhoWasRemovedItselfSaysNothingOfDataNodes) {
  nodes.before_answer = [&] {
    store.Detach();
    store.Clear();
  };
  const Status copied = moves.Copy(kA, kB, kShard);
  ASSERT_FALSE(copied);
  EXPECT_EQ(copied.error().code, ErrorCode::kUnavailable) << copied.error().message;
}

// The next leader would see two copies, and let the other one go.
TEST_F(ShardMovesTest, WhoFallsDuringARemovalHasDeletedNothing) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  consensus->FallAt(1, Fall::kBefore);
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kNo));
  EXPECT_FALSE(nodes.sizes[kA].empty());
}

TEST_F(ShardMovesTest, ACopyThatMayBeGoneIsOwnedByNobody) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  nodes.is_answer_lost = true;
  bool is_owner_meanwhile = true;
  nodes.before_answer = [&] { is_owner_meanwhile = Owns(kA); };
  const Status removed = moves.Remove(kA, kShard, Force::kNo);
  ASSERT_FALSE(removed);
  EXPECT_NE(removed.error().message.find("repeat remove-shard"), std::string::npos);
  EXPECT_FALSE(is_owner_meanwhile);
  EXPECT_FALSE(Owns(kA));
}

TEST_F(ShardMovesTest, ACopyThatAnotherLeaderMadeAnewCounts) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  consensus->FallAt(1, Fall::kBefore);
  EXPECT_FALSE(moves.Remove(kA, kShard, Force::kUnsaid));
  consensus->Lead();
  // The other one's doing.
  Run(model::RemoveShardOwner{kShard, IdOf(kA)});
  nodes.sizes[kA][kShard] = 7;
  Run(model::CopyShardOwner{kShard, IdOf(kA)});
  const Status removed = moves.Remove(kB, kShard, Force::kNo);
  EXPECT_TRUE(removed) << removed.error().message;
}

TEST_F(ShardMovesTest, AStopIsNoWordOnWhatDataNodesHave) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  nodes.is_stopping = true;
  const auto listed = moves.ListAll();
  ASSERT_FALSE(listed);
  EXPECT_EQ(listed.error().code, ErrorCode::kClosed);
  const Status removed = moves.Remove(kA, kShard, Force::kNo);
  ASSERT_FALSE(removed);
  EXPECT_EQ(removed.error().code, ErrorCode::kClosed);
}

// The pool's queue holds four.
TEST_F(ShardMovesTest, MoreDataNodesThanThePoolTakesAreAskedAllTheSame) {
  for (int i = 0; i < 30; ++i) {
    const std::string host = "n" + std::to_string(i);
    Run(model::CreateDataNode{host + ":8086", host + ":8088"});
  }
  const Inventory inventory = *TakeInventory(store, nodes, pool, real, nullptr);
  EXPECT_EQ(inventory.answered.size(), 32U);
}

TEST_F(ShardMovesTest, TwoRemovalsAtOnceLeaveOneCopy) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  Status second;
  nodes.before_answer = [&] { second = moves.Remove(kB, kShard, Force::kNo); };
  EXPECT_TRUE(moves.Remove(kA, kShard, Force::kNo));
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::kPrecondition);
  EXPECT_TRUE(Owns(kB));
  EXPECT_FALSE(moves.Remove(kB, kShard, Force::kNo));
  EXPECT_TRUE(moves.Remove(kB, kShard, Force::kUnsaid));
}

TEST_F(ShardMovesTest, ANodeCountsNoCopyThatIsBeingRemoved) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  LastCopies last;
  const Inventory inventory = *TakeInventory(store, nodes, pool, real, nullptr);
  nodes.before_answer = [&] { last = departing.FindLastCopies(IdOf(kB), ShardId(), inventory); };
  EXPECT_TRUE(moves.Remove(kA, kShard, Force::kNo));
  EXPECT_EQ(last.held, std::vector<ShardId>{kShard});
  // Nor one of a node that is about to leave.
  ASSERT_TRUE(moves.Copy(kB, kA, kShard));
  const auto leaving = departing.BeginNode(IdOf(kA));
  EXPECT_FALSE(moves.Remove(kB, kShard, Force::kNo));
}

TEST_F(ShardMovesTest, AnOwnerThatIsDownOrEmptyHasNoCopyToCountOn) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  const auto is_refused = [&] {
    const Inventory inventory = *TakeInventory(store, nodes, pool, real, nullptr);
    const Status removed = moves.Remove(kA, kShard, Force::kNo);
    return !removed && removed.error().code == ErrorCode::kPrecondition &&
           departing.FindLastCopies(IdOf(kA), ShardId(), inventory).held.size() == 1;
  };
  nodes.dead = kB;
  EXPECT_TRUE(is_refused());
  nodes.dead.clear();
  nodes.sizes[kB].clear();
  EXPECT_TRUE(is_refused()) << "it came back with an empty disk";
  nodes.sizes[kB][kShard] = 0;
  EXPECT_TRUE(is_refused()) << "and has made the shard anew";
  nodes.sizes[kB][kShard] = 7;
  EXPECT_TRUE(moves.Remove(kA, kShard, Force::kNo));
}

TEST_F(ShardMovesTest, AShardThatWasNeverWrittenHoldsNobodyBack) {
  nodes.sizes[kA].clear();
  const auto find = [&] {
    return departing.FindLastCopies(IdOf(kA), ShardId(),
                                    *TakeInventory(store, nodes, pool, real, nullptr));
  };
  EXPECT_TRUE(find().held.empty());
  EXPECT_EQ(find().unwritten, std::vector<ShardId>{kShard});
  nodes.dead = kA;
  EXPECT_EQ(find().held, std::vector<ShardId>{kShard}) << "nobody knows what it has";
}

// An empty copy replaces nothing that may be there.
TEST_F(ShardMovesTest, WhoDoesNotAnswerHoldsAllThatItOwns) {
  ASSERT_TRUE(moves.Copy(kA, kB, kShard));
  nodes.sizes[kB][kShard] = 0;
  nodes.dead = kA;
  const Inventory inventory = *TakeInventory(store, nodes, pool, real, nullptr);
  EXPECT_EQ(departing.FindLastCopies(IdOf(kA), ShardId(), inventory).held,
            std::vector<ShardId>{kShard});
}

}  // namespace
}  // namespace almanac::server
