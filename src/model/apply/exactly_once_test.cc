// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands with ids: each is executed once, and what is remembered of it has bounds (contracts 10).
//
// Layer: model (test).
#include "model/apply/exactly_once.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "base/limits.h"
#include "model/apply/apply.h"
#include "model/cluster.h"
#include "testing/kits/random_commands.h"

namespace almanac::model {
namespace {

using ClusterPtr = std::shared_ptr<const Cluster>;
constexpr std::int64_t kIdleMax = std::chrono::nanoseconds(limits::kClientIdleMax).count();
constexpr std::int64_t kKeptMin = std::chrono::nanoseconds(limits::kClientKeptMin).count();
constexpr const char* kFull = "too many client sessions; try again later";

ClientId Client(std::uint64_t number) {
  ClientId client{1};
  for (std::size_t i = 8; i < client.size(); ++i, number >>= 8) {
    client[i] = static_cast<std::uint8_t>(number);
  }
  return client;
}

/// A cluster of one, and what its log brings.
class ExactlyOnce : public testing::Test {
 protected:
  Applied Run(const Command& command, std::optional<CommandId> id = std::nullopt) {
    EntryContext entry;
    entry.term = Term(1);
    entry.cluster_time = time_;
    entry.command_id = id;
    Applied applied = Apply(cluster_, command, entry);
    cluster_ = applied.next;
    return applied;
  }
  Applied Create(const std::string& name, std::uint64_t client, std::uint64_t sequence,
                 std::uint64_t acked_below = 0) {
    return Run(CreateDatabase{name, std::nullopt},
               CommandId{Client(client), sequence, acked_below});
  }
  void ExpectExpired(const Applied& applied) {
    EXPECT_EQ(applied.outcome.error, "session expired");
    EXPECT_EQ(applied.index, cluster_->index());
  }
  [[nodiscard]] std::size_t Databases() const { return cluster_->public_state().databases.size(); }
  [[nodiscard]] const ClientSessions& sessions() const {
    return cluster_->private_state().sessions;
  }

  ClusterPtr cluster_ = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
  std::int64_t time_ = 5;
};

TEST_F(ExactlyOnce, ARetryHasTheFirstIndexAndIsNotExecuted) {
  EXPECT_EQ(Create("a", 1, 1).index, MetaIndex(3));
  EXPECT_EQ(Run(DropDatabase{"a"}).index, MetaIndex(4));
  const Digest seen = cluster_->public_digest();
  const Applied retry = Create("a", 1, 1);
  EXPECT_TRUE(retry.outcome.ok());
  EXPECT_EQ(retry.index, MetaIndex(3));
  EXPECT_EQ(Databases(), 0U);
  EXPECT_EQ(cluster_->index(), MetaIndex(4));
  EXPECT_EQ(cluster_->public_digest(), seen);
}

TEST_F(ExactlyOnce, ARetryHasTheFirstError) {
  const Applied first = Run(DropUser{"nobody"}, CommandId{Client(1), 1, 1});
  EXPECT_EQ(first.outcome.error, "user not found");
  Run(CreateUser{"nobody", "hash", false});
  const Applied retry = Run(DropUser{"nobody"}, CommandId{Client(1), 1, 1});
  EXPECT_EQ(retry.outcome.error, "user not found");
  EXPECT_EQ(cluster_->public_state().users.size(), 1U);
}

TEST_F(ExactlyOnce, ARetryHasTheFirstValue) {
  const RegisterMember command{"m2:8091", "m2:8089", NodeId()};
  EXPECT_EQ(Run(command, CommandId{Client(1), 1, 1}).outcome.value, 2U);
  EXPECT_EQ(Run(command, CommandId{Client(1), 1, 1}).outcome.value, 2U);
  EXPECT_EQ(Run(command, CommandId{Client(1), 2, 1}).outcome.value, 3U);
}

TEST_F(ExactlyOnce, WhatNobodyCanReadIsRememberedAsWell) {
  EntryContext entry;
  entry.command_id = CommandId{Client(1), 1, 1};
  const Applied first = ApplyUnknown(cluster_, "unreadable", entry);
  const Applied retry = ApplyUnknown(first.next, "unreadable otherwise", entry);
  EXPECT_EQ(retry.outcome.error, "unreadable");
  EXPECT_EQ(retry.index, first.index);
  EXPECT_EQ(retry.next->index(), first.next->index());
}

TEST_F(ExactlyOnce, WithoutAnIdACommandIsExecutedEachTime) {
  const CreateUser command{"ann", "hash", false};
  EXPECT_TRUE(Run(command).outcome.ok());
  EXPECT_EQ(Run(command).outcome.error, "user already exists");
  EXPECT_TRUE(sessions().empty());
}

TEST_F(ExactlyOnce, AClientThatIsNotKnownBeginsWithSequenceOne) {
  const Digest before = cluster_->public_digest();
  ExpectExpired(Create("a", 1, 2));
  EXPECT_EQ(cluster_->index(), MetaIndex(2));
  EXPECT_EQ(cluster_->public_digest(), before);
  EXPECT_TRUE(sessions().empty());
  EXPECT_TRUE(Create("a", 1, 1).outcome.ok());
  EXPECT_TRUE(Create("b", 1, 2).outcome.ok());
  ExpectExpired(Create("c", 2, 2));
}

TEST_F(ExactlyOnce, SequencesMayComeInAnyOrder) {
  Create("a", 1, 1);
  EXPECT_EQ(Create("d", 1, 4, 2).index, MetaIndex(4));
  EXPECT_EQ(Create("b", 1, 2, 2).index, MetaIndex(5));
  EXPECT_EQ(Create("c", 1, 3, 2).index, MetaIndex(6));
  EXPECT_EQ(Create("d", 1, 4, 2).index, MetaIndex(4));
  EXPECT_EQ(Create("b", 1, 2, 2).index, MetaIndex(5));
}

TEST_F(ExactlyOnce, WhatWasAcknowledgedIsForgotten) {
  Create("a", 1, 1);
  Create("b", 1, 2, 2);
  EXPECT_EQ(sessions().outcome_count(), 1U);
  ExpectExpired(Create("a", 1, 1));
  EXPECT_EQ(Create("b", 1, 2, 2).index, MetaIndex(4));
}

TEST_F(ExactlyOnce, ARetryAcknowledgesToo) {
  Create("a", 1, 1);
  Create("b", 1, 2, 1);
  EXPECT_EQ(sessions().outcome_count(), 2U);
  Create("b", 1, 2, 2);
  EXPECT_EQ(sessions().outcome_count(), 1U);
}

/// No client sends it, and no server lets it into the log.
TEST_F(ExactlyOnce, AnAcknowledgementOfItselfDoesNotForgetItself) {
  Create("a", 1, 1, ~std::uint64_t{0});
  EXPECT_EQ(Create("a", 1, 1, ~std::uint64_t{0}).index, MetaIndex(3));
  EXPECT_EQ(sessions().outcome_count(), 1U);
  EXPECT_TRUE(Create("b", 1, ~std::uint64_t{0}, ~std::uint64_t{0}).outcome.ok());
  EXPECT_EQ(sessions().outcome_count(), 1U);
}

TEST_F(ExactlyOnce, AClientHasSixtyFourOutcomes) {
  for (std::uint64_t i = 1; i <= 65; ++i) Create("d" + std::to_string(i), 1, i, 1);
  EXPECT_EQ(sessions().outcome_count(), 64U);
  EXPECT_EQ(Create("again", 1, 2, 1).index, MetaIndex(4));
  ExpectExpired(Create("again", 1, 1, 1));
  EXPECT_EQ(Databases(), 65U);
}

TEST_F(ExactlyOnce, ASessionEndsAnHourAfterItsLastUse) {
  Create("a", 1, 1);
  time_ += kIdleMax - 1;
  EXPECT_EQ(Create("a", 1, 1).index, MetaIndex(3));
  time_ += kIdleMax - 1;
  EXPECT_TRUE(Create("b", 1, 2).outcome.ok());
  time_ += kIdleMax;
  ExpectExpired(Create("b", 1, 2));
  EXPECT_TRUE(sessions().empty());
}

TEST_F(ExactlyOnce, TheClientMayBeginAgainAfterwards) {
  Create("a", 1, 1);
  Create("b", 1, 2);
  time_ += kIdleMax;
  EXPECT_EQ(Create("c", 1, 1).index, MetaIndex(5));
  EXPECT_EQ(Databases(), 3U);
  ASSERT_EQ(sessions().size(), 1U);
  EXPECT_EQ(sessions().outcome_count(), 1U);
}

/// Whether a session counts does not depend on how far the sweeping has come.
TEST_F(ExactlyOnce, AHundredSessionsThatEndAtOnceAreDroppedBitByBit) {
  for (std::uint64_t i = 1; i <= 100; ++i) Create("a", i, 1);
  time_ += kIdleMax;
  ExpectExpired(Create("b", 100, 2));
  EXPECT_GT(sessions().size(), 80U);
  for (int i = 0; i < 13; ++i) Run(DropDatabase{"x"});
  EXPECT_TRUE(sessions().empty());
}

TEST_F(ExactlyOnce, CommandsWithoutAnIdMoveTheTimeToo) {
  Create("a", 1, 1);
  time_ += kIdleMax;
  Run(DropDatabase{"x"});
  EXPECT_TRUE(sessions().empty());
}

TEST_F(ExactlyOnce, TheLeastRecentlyUsedClientGoesFirst) {
  const std::uint64_t most = limits::kClientsMax;
  for (std::uint64_t i = 1; i <= most; ++i) Create("a", i, 1);
  Create("a", 1, 1);
  EXPECT_EQ(sessions().size(), most);
  time_ += kKeptMin;
  Create("a", most + 1, 1);
  EXPECT_EQ(sessions().size(), most);
  EXPECT_EQ(sessions().outcome_count(), std::size_t{limits::kOutcomesMax});
  EXPECT_EQ(sessions().Find(Client(2)), nullptr);
  EXPECT_EQ(Create("a", 1, 1).index, MetaIndex(3));
  ExpectExpired(Create("a", 2, 2));
}

TEST_F(ExactlyOnce, AllOutcomesTogetherHaveABoundToo) {
  const std::uint64_t clients = limits::kOutcomesMax / limits::kOutcomesPerClientMax;
  for (std::uint64_t client = 1; client <= clients + 1; ++client) {
    if (client > clients) time_ += kKeptMin;
    for (std::uint64_t i = 1; i <= limits::kOutcomesPerClientMax; ++i) Create("a", client, i);
  }
  EXPECT_LE(sessions().outcome_count(), std::size_t{limits::kOutcomesMax});
  EXPECT_EQ(sessions().size(), clients);
  EXPECT_EQ(sessions().Find(Client(1)), nullptr);
  EXPECT_NE(sessions().Find(Client(clients + 1)), nullptr);
}

/// Whoever comes with enough new clients must not make the servers forget a command whose retry may
/// be under way.
TEST_F(ExactlyOnce, AClientThatWasUsedJustNowIsNotDroppedForAnother) {
  const std::uint64_t most = limits::kClientsMax;
  EXPECT_EQ(Create("first", 1, 1).index, MetaIndex(3));
  Run(DropDatabase{"first"});
  for (std::uint64_t i = 2; i <= most; ++i) Create("a", i, 1);
  time_ += kKeptMin - 1;
  const Digest before = cluster_->public_digest();
  const Digest sessions_before = sessions().digest();
  for (std::uint64_t i = 1; i <= 100; ++i) {
    const Applied refused = Create("b", most + i, 1);
    EXPECT_EQ(refused.outcome.error, kFull);
    EXPECT_EQ(refused.index, cluster_->index());
  }
  EXPECT_EQ(cluster_->public_digest(), before);
  EXPECT_EQ(sessions().digest(), sessions_before);
  // The others go on: what is known, and what needs no more room than there is.
  EXPECT_EQ(Create("first", 1, 1).index, MetaIndex(3));
  EXPECT_TRUE(Create("c", 2, 2, 2).outcome.ok());
  EXPECT_EQ(Create("d", 3, 2, 1).outcome.error, kFull) << "two outcomes instead of one";
  ++time_;
  EXPECT_TRUE(Create("b", most + 1, 1).outcome.ok());
  EXPECT_EQ(sessions().Find(Client(3)), nullptr) << "the least recently used";
  EXPECT_EQ(Create("first", 1, 1).index, MetaIndex(3));
}

/// A client at the end of the order does not make room for itself.
TEST_F(ExactlyOnce, TheOutcomesOfAClientThatWasUsedJustNowStay) {
  const std::uint64_t clients = limits::kOutcomesMax / limits::kOutcomesPerClientMax;
  for (std::uint64_t client = 1; client <= clients; ++client) {
    const std::uint64_t each = limits::kOutcomesPerClientMax - (client == 1 ? 1 : 0);
    for (std::uint64_t i = 1; i <= each; ++i) Create("a", client, i);
  }
  EXPECT_TRUE(Create("b", clients + 1, 1).outcome.ok());
  EXPECT_EQ(sessions().outcome_count(), std::size_t{limits::kOutcomesMax});
  EXPECT_EQ(Create("c", 1, 64).outcome.error, kFull);
  EXPECT_EQ(Create("c", clients + 2, 1).outcome.error, kFull);
  EXPECT_TRUE(Create("c", 2, 65).outcome.ok()) << "its own lowest one goes";
  EXPECT_TRUE(Create("d", 1, 64, 2).outcome.ok());
  EXPECT_EQ(sessions().outcome_count(), std::size_t{limits::kOutcomesMax});
}

TEST_F(ExactlyOnce, AnErrorIsRememberedUpToItsBound) {
  const std::string name(100'000, 'x');
  const CreateContinuousQuery command{name, "q", "select"};
  const std::string first = Run(command, CommandId{Client(1), 1, 1}).outcome.error;
  const std::string retry = Run(command, CommandId{Client(1), 1, 1}).outcome.error;
  EXPECT_GT(first.size(), name.size());
  EXPECT_EQ(retry, first.substr(0, limits::kOutcomeErrorBytesMax));
}

TEST_F(ExactlyOnce, SessionsAreInTheFullDigestOnly) {
  Run(DropDatabase{"x"});
  const ClusterPtr without = cluster_;
  Run(DropDatabase{"x"}, CommandId{Client(1), 1, 1});
  const ClusterPtr with = cluster_;
  PrivateState internal = with->private_state();
  internal.sessions = ClientSessions();
  const Cluster emptied(with->public_state(), internal);
  EXPECT_EQ(emptied.public_digest(), with->public_digest());
  EXPECT_NE(emptied.full_digest(), with->full_digest());
  EXPECT_NE(without->full_digest(), with->full_digest());
}

/// The rules once more, as simply as they can be said, without a thought for cost.
class Plain {
 public:
  /// `most`: sessions, and outcomes of all together.
  explicit Plain(std::size_t most) : most_(most) {}

  /// Another one that is remembered, with one outcome.
  void Put(const ClientId& client, std::int64_t used, MetaIndex index) {
    Known& known = clients_[client];
    known.used = used;
    known.turn = ++turn_;
    known.outcomes[1] = {index, ""};
  }

  struct Answer {
    MetaIndex index;
    std::string error;
    bool is_executed = false;
  };

  /// `index` and `error`: what executing it would answer.
  Answer Take(const CommandId& id, std::int64_t now, MetaIndex current, MetaIndex index,
              const std::string& error) {
    const auto is_expired = [&](const auto& entry) { return now - entry.second.used >= kIdleMax; };
    std::erase_if(clients_, is_expired);
    const auto found = clients_.find(id.client);
    if (found == clients_.end() && id.sequence != 1) return {current, "session expired"};
    const std::optional<Known> before =
        found != clients_.end() ? std::optional(found->second) : std::nullopt;
    Known& known = clients_[id.client];
    known.used = now;
    known.turn = ++turn_;
    if (const auto done = known.outcomes.find(id.sequence); done != known.outcomes.end()) {
      const Answer answer{done->second.first, done->second.second};
      Forget(known, id.acked_below);
      return answer;
    }
    if (id.sequence < known.from) return {current, "session expired"};
    Forget(known, id.acked_below);
    known.outcomes[id.sequence] = {index, error};
    if (known.outcomes.size() > 64) Forget(known, known.outcomes.begin()->first + 1);
    if (MakeRoom(now)) return {index, error, true};
    clients_.erase(id.client);
    if (before) clients_[id.client] = *before;
    return {current, kFull};
  }

  [[nodiscard]] bool Knows(const ClientId& client) const { return clients_.contains(client); }

 private:
  struct Known {
    std::int64_t used = 0;
    std::uint64_t turn = 0;  ///< Rises with every use.
    std::uint64_t from = 0;
    std::map<std::uint64_t, std::pair<MetaIndex, std::string>> outcomes;
  };
  static void Forget(Known& known, std::uint64_t below) {
    known.from = std::max(known.from, below);
    known.outcomes.erase(known.outcomes.begin(), known.outcomes.lower_bound(known.from));
  }

  /// False, and nobody is dropped, if it would take one that was used just now.
  bool MakeRoom(std::int64_t now) {
    std::size_t outcomes = 0;
    for (const auto& [client, known] : clients_) outcomes += known.outcomes.size();
    if (clients_.size() <= most_ && outcomes <= most_) return true;
    const auto oldest =
        std::ranges::min_element(clients_, {}, [](const auto& entry) { return entry.second.turn; });
    if (now - oldest->second.used < kKeptMin) return false;
    clients_.erase(oldest);
    return true;
  }

  const std::size_t most_;
  std::uint64_t turn_ = 0;
  std::map<ClientId, Known> clients_;
};

/// Begins with a table that is almost full, and lets clients come, stay and come back.
TEST(ExactlyOnceProperty, AFullTableGoesAsTheRulesSay) {
  std::mt19937_64 random(1);
  const auto below = [&](std::uint64_t bound) { return random() % bound; };
  const std::uint64_t known = limits::kClientsMax - 20;
  const ClusterPtr empty = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
  Plain plain(limits::kClientsMax);
  std::vector<ClientSession> sessions;
  EntryContext entry;
  for (std::uint64_t i = 0; i < known; ++i) {
    entry.cluster_time += kKeptMin / 100 * (i % 1000 == 0 ? 1 : 0);
    sessions.push_back({Client(i), entry.cluster_time, 0, {{1, MetaIndex(2), {}}}});
    plain.Put(Client(i), entry.cluster_time, MetaIndex(2));
  }
  PrivateState internal = empty->private_state();
  internal.sessions = ClientSessions::FromOldest(std::move(sessions));
  internal.cluster_time = entry.cluster_time;
  ClusterPtr cluster = std::make_shared<const Cluster>(empty->public_state(), internal);
  int refusals = 0;
  for (int step = 0; step < 400 && !testing::Test::HasFailure(); ++step) {
    if (step > 200) entry.cluster_time += static_cast<std::int64_t>(below(kKeptMin / 50));
    const std::uint64_t client = below(3) == 0 ? below(known) : known + below(400);
    const std::uint64_t sequence = 1 + below(3);
    const CommandId id{Client(client), sequence, below(sequence + 1)};
    const Command command = DropUser{"nobody"};
    const Applied executed = Apply(cluster, command, entry);
    const Plain::Answer expected = plain.Take(id, entry.cluster_time, cluster->index(),
                                              executed.index, executed.outcome.error);
    entry.command_id = id;
    const Applied applied = Apply(cluster, command, entry);
    entry.command_id.reset();
    cluster = applied.next;
    ASSERT_EQ(cluster->private_state().sessions.Find(id.client) != nullptr, plain.Knows(id.client));
    ASSERT_EQ(applied.index, expected.index) << step;
    ASSERT_EQ(applied.outcome.error, expected.error) << step;
    refusals += expected.error == kFull ? 1 : 0;
  }
  EXPECT_GT(refusals, 20);
  for (std::uint64_t i = 0; i < known + 400; ++i) {
    ASSERT_EQ(cluster->private_state().sessions.Find(Client(i)) != nullptr, plain.Knows(Client(i)))
        << i;
  }
}

TEST(ExactlyOnceProperty, EveryHistoryGoesAsTheRulesSay) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937_64 random(seed);
    RandomCommands commands(seed);
    const auto below = [&](std::uint64_t bound) { return random() % bound; };
    ClusterPtr cluster = BootstrapCluster(GroupId{1}, "m1:8091", "m1:8089");
    Plain plain(limits::kClientsMax);
    EntryContext entry;
    std::map<std::uint64_t, std::uint64_t> newest;
    for (int step = 0; step < 600 && !testing::Test::HasFailure(); ++step) {
      entry.cluster_time +=
          static_cast<std::int64_t>(below(static_cast<std::uint64_t>(kIdleMax) / 20));
      const std::uint64_t client = 1 + below(6);
      std::uint64_t& last = newest[client];
      last = below(50) == 0 ? 1 : last + below(3);
      const std::uint64_t sequence =
          std::max<std::uint64_t>(1, last - std::min(last, below(80) / 8));
      const std::uint64_t acked = sequence - std::min(sequence, below(90));
      const Command command = commands.Next();

      EntryContext bare = entry;
      const Applied executed = Apply(cluster, command, bare);
      entry.command_id = CommandId{Client(client), sequence, acked};
      const Plain::Answer expected =
          plain.Take(*entry.command_id, entry.cluster_time, cluster->index(), executed.index,
                     executed.outcome.error);
      const Applied applied = Apply(cluster, command, entry);
      entry.command_id.reset();

      ASSERT_EQ(applied.index, expected.index) << step;
      ASSERT_EQ(applied.outcome.error, expected.error) << step;
      ASSERT_EQ(applied.next->public_digest(),
                expected.is_executed ? executed.next->public_digest() : cluster->public_digest());
      const ClusterPtr rebuilt = Rebuilt(*applied.next);
      ASSERT_EQ(rebuilt->full_digest(), applied.next->full_digest());
      // From a snapshot now and then: it must go on alike.
      cluster = below(10) == 0 ? rebuilt : applied.next;
    }
  }
}

}  // namespace
}  // namespace almanac::model
