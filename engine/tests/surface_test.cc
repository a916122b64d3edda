// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the C surface promises, beside its guards: pointers, order, limits, repeatability.
//
// Layer: engine; tests.
#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "group.h"

namespace almanac::engine_test {
namespace {

constexpr std::size_t kTooMany = ~std::size_t{0};

std::vector<std::string> AppliedData(const Member& member) {
  std::vector<std::string> out;
  for (const Entry& e : member.applied) {
    if (e.type == ENG_ENTRY_NORMAL && !e.data.empty()) out.push_back(e.data);
  }
  return out;
}

TEST(EngineSurface, RefusesNullWhereItMakesNoSense) {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  EngConf conf{};
  EngReady ready{};
  EngStatus status{};
  const EngPeer* peers = nullptr;
  eng_free(nullptr);
  eng_ready_free(nullptr);
  eng_tick(nullptr);
  eng_tell_commit(nullptr);
  eng_report_unreachable(nullptr, 1);
  eng_report_snapshot(nullptr, 1, 1);
  eng_status(nullptr, &status);
  eng_conf(nullptr, &conf);
  EXPECT_EQ(eng_step(nullptr, Bytes("")), ENG_INVALID);
  EXPECT_EQ(eng_campaign(nullptr), ENG_INVALID);
  EXPECT_EQ(eng_propose(nullptr, nullptr, 0, &index, &term), ENG_INVALID);
  EXPECT_EQ(eng_propose_conf(nullptr, nullptr, 0, 0, Bytes(""), &index), ENG_INVALID);
  EXPECT_EQ(eng_apply_conf(nullptr, ENG_ENTRY_CONF_V2, Bytes(""), &conf), ENG_INVALID);
  EXPECT_EQ(eng_read_index(nullptr, Bytes("")), ENG_INVALID);
  EXPECT_EQ(eng_transfer(nullptr, 1), ENG_INVALID);
  EXPECT_EQ(eng_has_ready(nullptr), 0);
  EXPECT_EQ(eng_ready(nullptr, &ready), 0);
  EXPECT_EQ(eng_on_persisted(nullptr, 1), ENG_INVALID);
  EXPECT_EQ(eng_advance_apply(nullptr, 1), ENG_INVALID);
  EXPECT_EQ(eng_compact(nullptr, nullptr, 1), ENG_INVALID);
  EXPECT_EQ(eng_peers(nullptr, &peers), 0U);
  EXPECT_EQ(eng_msg_peek(Bytes(""), nullptr), ENG_INVALID);
}

TEST(EngineSurface, ChangesNothingWhereAPointerIsMissing) {
  Group g(1);
  g.Lead(1);
  Member& m = g[1];
  const std::uint64_t last = m.status().last_index;
  std::uint64_t index = 0;
  const EngBytes payload = Bytes("x");
  EXPECT_EQ(eng_propose(m.engine(), &payload, 1, &index, nullptr), ENG_INVALID);
  EXPECT_EQ(eng_propose(m.engine(), nullptr, 1, &index, &index), ENG_INVALID);
  EXPECT_EQ(eng_propose(m.engine(), &payload, kTooMany, &index, &index), ENG_INVALID);
  const EngBytes nowhere{nullptr, 5};
  EXPECT_EQ(eng_propose(m.engine(), &nowhere, 1, &index, &index), ENG_INVALID);
  EXPECT_EQ(eng_step(m.engine(), nowhere), ENG_INVALID);
  EXPECT_EQ(eng_propose_conf(m.engine(), nullptr, 2, 0, Bytes(""), &index), ENG_INVALID);
  EXPECT_EQ(eng_apply_conf(m.engine(), ENG_ENTRY_CONF_V2, Bytes(""), nullptr), ENG_INVALID);
  EXPECT_EQ(eng_compact(m.engine(), nullptr, 1), ENG_INVALID);
  EXPECT_EQ(eng_ready(m.engine(), nullptr), 0);
  EXPECT_EQ(m.status().last_index, last);
}

TEST(EngineSurface, RefusesImpossibleSettings) {
  const Disk disk = FirstDisk({1});
  const auto code_of = [&disk](auto change) {
    EngConfig config = DefaultConfig(1);
    config.applied = 1;
    change(config);
    std::int32_t rc = ENG_OK;
    EXPECT_EQ(CreateFrom(config, disk, &rc), nullptr);
    return rc;
  };
  EXPECT_EQ(code_of([](EngConfig& c) { c.id = 0; }), ENG_INVALID);
  EXPECT_EQ(code_of([](EngConfig& c) { c.heartbeat_tick = 0; }), ENG_INVALID);
  EXPECT_EQ(code_of([](EngConfig& c) { c.heartbeat_tick = c.election_tick; }), ENG_INVALID);
  EXPECT_EQ(code_of([](EngConfig& c) { c.election_lo = c.election_tick - 1; }), ENG_INVALID);
  EXPECT_EQ(code_of([](EngConfig& c) { c.election_hi = c.election_lo; }), ENG_INVALID);
  EXPECT_EQ(code_of([](EngConfig& c) { c.max_inflight_msgs = 0; }), ENG_INVALID);
  EXPECT_EQ(code_of([](EngConfig& c) { c.max_uncommitted_size = 1; }), ENG_INVALID);
}

TEST(EngineSurface, SaysInTheLogWhyItDoesNotStart) {
  std::string text;
  EngConfig config = DefaultConfig(1);
  config.applied = 1;
  config.log_level = ENG_LOG_ERROR;
  config.log_ctx = &text;
  config.log = [](void* context, std::uint32_t, const char* line, std::size_t n) {
    static_cast<std::string*>(context)->assign(line, n);
  };
  Disk disk = FirstDisk({1});
  disk.hard_state.commit = 9;
  std::int32_t rc = ENG_OK;
  EXPECT_EQ(CreateFrom(config, disk, &rc), nullptr);
  EXPECT_EQ(rc, ENG_LOG_LOST);
  EXPECT_NE(text.find("up to 9 were committed here, and the log ends at 1"), std::string::npos)
      << text;
}

TEST(EngineSurface, GivesSortedListsWhateverTheirHistory) {
  Group g(3);
  g.Lead(1);
  ASSERT_EQ(g[1].ProposeChange({{9, ENG_ADD_LEARNER, 0}}), ENG_OK);
  g.Deliver();
  ASSERT_EQ(g[1].ProposeChange({{4, ENG_ADD_LEARNER, 0}}), ENG_OK);
  g.Deliver();
  ASSERT_EQ(g[1].ProposeChange({{7, ENG_ADD_LEARNER, 0}}), ENG_OK);
  g.Deliver();
  EXPECT_EQ(g[1].conf.learners, (Ids{4, 7, 9}));
  EXPECT_EQ(g[1].conf, g[2].conf);
  // A start from unsorted lists shows sorted ones.
  Disk disk = FirstDisk({3, 1, 2});
  disk.conf.learners = {8, 5};
  EngConfig config = DefaultConfig(1);
  config.applied = 1;
  std::int32_t rc = ENG_OK;
  Engine* const engine = CreateFrom(config, disk, &rc);
  ASSERT_NE(engine, nullptr);
  EngConf conf{};
  eng_conf(engine, &conf);
  EXPECT_EQ(Conf::Of(conf), (Conf{{1, 2, 3}, {5, 8}, {}, {}, false}));
  eng_free(engine);
}

TEST(EngineSurface, OrdersABatchAsAWhole) {
  Group g(3);
  g.Lead(2);
  const EngBytes batch[] = {Bytes("a"), Bytes("b"), Bytes("c")};
  std::uint64_t first = 0;
  std::uint64_t term = 0;
  const EngStatus before = g[2].status();
  ASSERT_EQ(eng_propose(g[2].engine(), batch, 3, &first, &term), ENG_OK);
  EXPECT_EQ(first, before.last_index + 1);
  EXPECT_EQ(term, before.term);
  EXPECT_EQ(eng_propose(g[2].engine(), nullptr, 0, &first, &term), ENG_OK);
  EXPECT_EQ(g[2].status().last_index, before.last_index + 3);
  EXPECT_EQ(g[1].Propose("no leader"), ENG_NOT_LEADER);
  g[2].Pump();
  g.Deliver();
  for (std::uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(AppliedData(g[id]), (std::vector<std::string>{"a", "b", "c"})) << id;
    EXPECT_EQ(g[id].disk.log, g[2].disk.log) << id;
  }
}

TEST(EngineSurface, NumbersItsReadysAndTheirBytesOutliveIt) {
  Group g(1);
  g.Lead(1);
  Member& m = g[1];
  const EngBytes payload = Bytes("kept");
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  ASSERT_EQ(eng_propose(m.engine(), &payload, 1, &index, &term), ENG_OK);
  ASSERT_EQ(eng_has_ready(m.engine()), 1);
  EngReady first{};
  ASSERT_EQ(eng_ready(m.engine(), &first), 1);
  EXPECT_EQ(first.must_sync, 1);
  ASSERT_EQ(eng_propose(m.engine(), &payload, 1, &index, &term), ENG_OK);
  EngReady second{};
  ASSERT_EQ(eng_ready(m.engine(), &second), 1);
  EXPECT_EQ(second.number, first.number + 1);
  // One report for both.
  EXPECT_EQ(eng_on_persisted(m.engine(), second.number), ENG_OK);
  m.Crash();
  ASSERT_EQ(first.n_entries, 1U);
  EXPECT_EQ(String(first.entries[0].data), "kept");
  eng_ready_free(first.handle);
  eng_ready_free(second.handle);
}

// Who relies on a commit being durable (a removed member) can tell such a Ready and sync it.
TEST(EngineSurface, ShowsACommitThatNeedsNoSync) {
  Group g(2);
  g.Lead(1);
  Member& m = g[1];
  g.drop = [](const Message& message) { return message.type == kAppendResponse; };
  std::vector<Message> acknowledgements;
  g.drop = [&](const Message& message) {
    if (message.type == kAppendResponse) acknowledgements.push_back(message);
    return message.type == kAppendResponse;
  };
  ASSERT_EQ(m.Propose("x"), ENG_OK);
  g.Deliver();
  ASSERT_EQ(acknowledgements.size(), 1U);
  ASSERT_EQ(eng_step(m.engine(), Bytes(acknowledgements[0].bytes)), ENG_OK);
  EngReady ready{};
  ASSERT_EQ(eng_ready(m.engine(), &ready), 1);
  EXPECT_EQ(ready.has_hard_state, 1);
  EXPECT_EQ(ready.must_sync, 0);
  EXPECT_EQ(ready.n_entries, 0U);
  eng_ready_free(ready.handle);
}

TEST(EngineSurface, HoldsACommitBackUntilItIsToldOrEntriesFollow) {
  Group g(3);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    g[id].Crash();
    g[id].config.skip_bcast_commit = 1;
    g[id].Start();
  }
  g.Lead(1);
  ASSERT_EQ(g[1].Propose("first"), ENG_OK);
  g.Deliver();
  EXPECT_EQ(AppliedData(g[1]), std::vector<std::string>{"first"});
  EXPECT_EQ(AppliedData(g[2]), std::vector<std::string>{});
  ASSERT_EQ(g[1].Propose("second"), ENG_OK);
  g.Deliver();
  EXPECT_EQ(AppliedData(g[2]), std::vector<std::string>{"first"});
  eng_tell_commit(g[2].engine());  // Does not lead: nothing.
  g[2].Pump();
  EXPECT_TRUE(g[2].outbox.empty());
  eng_tell_commit(g[1].engine());
  g[1].Pump();
  g.Deliver();
  const std::vector<std::string> both{"first", "second"};
  EXPECT_EQ(AppliedData(g[2]), both);
  EXPECT_EQ(AppliedData(g[3]), both);
}

TEST(EngineSurface, RefusesMoreThanMayBeUncommittedAndRecovers) {
  Group g(3);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    g[id].Crash();
    g[id].config.max_size_per_msg = 1000;
    g[id].config.max_uncommitted_size = 5000;
    g[id].Start();
  }
  g.Lead(1);
  g.drop = [](const Message&) { return true; };
  const std::string payload(400, 'x');
  int taken = 0;
  int refused = 0;
  for (int i = 0; i < 60; ++i) {
    const std::int32_t rc = g[1].Propose(payload);
    ASSERT_TRUE(rc == ENG_OK || rc == ENG_DROPPED) << rc;
    ++(rc == ENG_OK ? taken : refused);
  }
  EXPECT_GT(taken, 5);
  EXPECT_GT(refused, 40);
  EXPECT_GT(g[1].status().uncommitted_bytes, 0U);
  g.drop = nullptr;
  g.Tick(3);
  EXPECT_EQ(g[1].Propose(payload), ENG_OK);
  g.Deliver();
  EXPECT_EQ(AppliedData(g[3]).size(), static_cast<std::size_t>(taken + 1));
  EXPECT_EQ(g[1].status().uncommitted_bytes, 0U);
}

TEST(EngineSurface, GoesOnWhereItsDiskLeftOff) {
  Group g(3);
  g.Lead(1);
  for (int i = 0; i < 5; ++i) ASSERT_EQ(g[1].Propose("x"), ENG_OK);
  g.Deliver();
  g.Tick(3);
  const EngStatus before = g[2].status();
  g[2].Crash();
  g[2].Start();
  const EngStatus after = g[2].status();
  EXPECT_EQ(after.term, before.term);
  EXPECT_EQ(after.vote, before.vote);
  EXPECT_EQ(after.last_index, before.last_index);
  EXPECT_EQ(after.persisted, before.last_index);
  EXPECT_EQ(AppliedData(g[2]).size(), 5U);
}

// A crash that kept entries of a new term and lost the hard state behind them.
TEST(EngineSurface, TakesATermOverThatOnlyEntriesProve) {
  Disk disk = FirstDisk({1, 2, 3});
  disk.log = {{2, 1, ENG_ENTRY_NORMAL, ""}, {3, 4, ENG_ENTRY_NORMAL, ""}};
  disk.hard_state.vote = 2;
  EngConfig config = DefaultConfig(1);
  config.applied = 1;
  std::int32_t rc = ENG_OK;
  Engine* const engine = CreateFrom(config, disk, &rc);
  ASSERT_NE(engine, nullptr) << rc;
  EngStatus status{};
  eng_status(engine, &status);
  EXPECT_EQ(status.term, 4U);
  EXPECT_EQ(status.vote, 0U);
  eng_free(engine);
}

TEST(EngineSurface, SendsASnapshotToWhomTheLogHasLeftBehind) {
  Group g(3);
  g.Lead(1);
  g[3].Crash();
  for (int i = 0; i < 20; ++i) ASSERT_EQ(g[1].Propose("x"), ENG_OK);
  g.Deliver();
  g[1].Compact();
  EXPECT_GT(g[1].status().first_index, 20U);
  g[3].Start();
  bool was_snapshot = false;
  g.on_deliver = [&](const Message& message) {
    if (!message.is_snapshot) return;
    was_snapshot = true;
    EngPeek peek{};
    ASSERT_EQ(eng_msg_peek(Bytes(message.bytes), &peek), ENG_OK);
    EXPECT_EQ(peek.is_snapshot, 1U);
    EXPECT_EQ(peek.snapshot_index, g[1].disk.snapshot_index);
    EXPECT_EQ(peek.snapshot_term, g[1].disk.snapshot_term);
    EXPECT_EQ(peek.from, 1U);
    EXPECT_EQ(peek.to, 3U);
  };
  g.Tick(10);
  EXPECT_TRUE(was_snapshot);
  EXPECT_EQ(g[3].status().applied, g[1].status().applied);
  EXPECT_EQ(g[3].conf, g[1].conf);
  const EngPeer* peers = nullptr;
  ASSERT_EQ(eng_peers(g[1].engine(), &peers), 3U);
  for (std::size_t i = 0; i < 3; ++i) {
    EXPECT_EQ(peers[i].id, i + 1);
    EXPECT_EQ(peers[i].state, ENG_PEER_REPLICATE);
    EXPECT_EQ(peers[i].learner, 0);
    EXPECT_EQ(peers[i].matched, g[1].status().last_index);
  }
}

TEST(EngineSurface, HandsLeadershipToAVoterOnly) {
  Group g(3);
  g.Lead(1);
  g.Add(4, {});
  ASSERT_EQ(g[1].ProposeChange({{4, ENG_ADD_LEARNER, 0}}), ENG_OK);
  g.Deliver();
  EXPECT_EQ(eng_transfer(g[2].engine(), 3), ENG_NOT_LEADER);
  EXPECT_EQ(eng_transfer(g[1].engine(), 4), ENG_UNKNOWN_PEER);
  EXPECT_EQ(eng_transfer(g[1].engine(), 5), ENG_UNKNOWN_PEER);
  EXPECT_EQ(eng_transfer(g[1].engine(), 1), ENG_UNKNOWN_PEER);
  // While it waits for the target, proposals are dropped.
  g.drop = [](const Message& message) { return message.to == 3; };
  ASSERT_EQ(g[1].Propose("x"), ENG_OK);
  ASSERT_EQ(eng_transfer(g[1].engine(), 3), ENG_OK);
  EXPECT_EQ(g[1].status().transferee, 3U);
  EXPECT_EQ(g[1].Propose("y"), ENG_DROPPED);
  g.drop = nullptr;
  g.Tick(5);
  EXPECT_EQ(g.Leader(), 3U);
}

TEST(EngineSurface, EntersAndLeavesAJointConfiguration) {
  Group g(3);
  g.Lead(1);
  EXPECT_EQ(g[1].ProposeChange({}), ENG_BAD_CONF) << "nothing to leave";
  EXPECT_EQ(g[1].ProposeChange({{1, ENG_REMOVE, 0}, {2, ENG_REMOVE, 0}, {3, ENG_REMOVE, 0}}),
            ENG_BAD_CONF)
      << "nobody would be left";
  EXPECT_EQ(g[1].ProposeChange({{0, ENG_ADD_VOTER, 0}}), ENG_BAD_CONF);
  EXPECT_EQ(g[1].ProposeChange({{4, 3, 0}}), ENG_BAD_CONF);
  g.Add(4, {});
  ASSERT_EQ(g[1].ProposeChange({{4, ENG_ADD_VOTER, 0}, {3, ENG_REMOVE, 0}},
                               ENG_TRANSITION_JOINT_EXPLICIT),
            ENG_OK);
  g.Tick(5);
  EXPECT_EQ(g[1].conf.voters, (Ids{1, 2, 4}));
  EXPECT_EQ(g[1].conf.outgoing, (Ids{1, 2, 3}));
  EXPECT_EQ(g[1].ProposeChange({{5, ENG_ADD_LEARNER, 0}}), ENG_BAD_CONF) << "leave first";
  ASSERT_EQ(g[1].ProposeChange({}), ENG_OK);
  g.Tick(5);
  EXPECT_EQ(g[1].conf, (Conf{{1, 2, 4}, {}, {}, {}, false}));
  EXPECT_EQ(g[4].conf, g[1].conf);
}

TEST(EngineSurface, ProvesReads) {
  Group g(3);
  g.Lead(1);
  ASSERT_EQ(g[1].Propose("x"), ENG_OK);
  g.Deliver();
  EXPECT_EQ(g[2].Read("a"), ENG_NOT_LEADER);
  ASSERT_EQ(g[1].Read("a"), ENG_OK);
  EXPECT_TRUE(g[1].reads.empty());
  g.Deliver();
  ASSERT_EQ(g[1].reads.size(), 1U);
  EXPECT_EQ(g[1].reads[0].context, "a");
  EXPECT_EQ(g[1].reads[0].index, g[1].status().commit);
}

TEST(EngineSurface, CompactsOnlyWhatIsAppliedAndItsOwn) {
  Group g(3);
  g.Lead(1);
  for (int i = 0; i < 5; ++i) ASSERT_EQ(g[1].Propose("x"), ENG_OK);
  g.Deliver();
  const EngStatus before = g[1].status();
  const Conf conf = g[1].conf;
  const auto compact = [&](std::uint64_t index, std::uint64_t term, std::uint64_t to) {
    EngSnapshot snapshot{};
    snapshot.index = index;
    snapshot.term = term;
    snapshot.conf = conf.View();
    return eng_compact(g[1].engine(), &snapshot, to);
  };
  const std::uint64_t applied = before.applied;
  EXPECT_EQ(compact(0, 0, 0), ENG_RANGE);
  EXPECT_EQ(compact(applied + 1, before.term, 1), ENG_RANGE);
  EXPECT_EQ(compact(applied, before.term, applied + 1), ENG_RANGE);
  EXPECT_EQ(compact(applied, before.term + 1, applied), ENG_RANGE) << "of another history";
  EngSnapshot nobody{};
  nobody.index = applied;
  nobody.term = before.term;
  EXPECT_EQ(eng_compact(g[1].engine(), &nobody, 0), ENG_BAD_CONF);
  EXPECT_EQ(g[1].status().first_index, before.first_index);
  EXPECT_EQ(compact(applied, before.term, 0), ENG_OK);
  EXPECT_EQ(g[1].status().first_index, before.first_index);
  EXPECT_EQ(compact(applied, before.term, applied), ENG_OK);
  EXPECT_EQ(g[1].status().first_index, applied + 1);
  EXPECT_EQ(compact(applied - 1, before.term, applied - 1), ENG_OK)
      << "an older one is nothing new";
}

TEST(EngineSurface, OnlyVotersStandForElection) {
  Group g(1);
  g.Lead(1);
  Member& joins = g.Add(2, {});
  EXPECT_EQ(eng_campaign(joins.engine()), ENG_NOT_READY);
  ASSERT_EQ(g[1].ProposeChange({{2, ENG_ADD_LEARNER, 0}}), ENG_OK);
  g.Tick(5);
  EXPECT_EQ(joins.status().promotable, 0);
  EXPECT_EQ(eng_campaign(joins.engine()), ENG_NOT_READY);
  joins.Tick(100);
  EXPECT_EQ(joins.status().role, static_cast<std::uint32_t>(ENG_FOLLOWER));
}

/// Ticks `member` through its quiet ticks and the one behind them, which has to send something or
/// to change its role. Returns how many were quiet.
int TickUntilItActs(Member& member) {
  const EngStatus before = member.status();
  member.outbox.clear();
  member.Tick(before.quiet_ticks);
  EXPECT_TRUE(member.outbox.empty());
  EXPECT_EQ(member.status().role, before.role);
  EXPECT_EQ(member.status().quiet_ticks, 0);
  member.Tick(1);
  EXPECT_TRUE(!member.outbox.empty() || member.status().role != before.role);
  return before.quiet_ticks;
}

TEST(EngineSurface, SaysExactlyHowManyTicksAreQuiet) {
  Group g(3);
  g.Lead(1);
  EXPECT_GE(TickUntilItActs(g[2]), 19) << "a follower, until it asks for votes";
  EXPECT_GE(TickUntilItActs(g[2]), 19) << "and until it asks again";
  EXPECT_EQ(TickUntilItActs(g[1]), 1) << "a leader, between heartbeats";
  // A handover restarts one of the leader's two counts: it looks for its quorum between heartbeats.
  g[1].Tick(1);
  ASSERT_EQ(eng_transfer(g[1].engine(), 3), ENG_OK);
  g[1].Pump();
  int ticks = 0;
  while (g[1].status().role == ENG_LEADER && ticks < 100) {
    const int quiet = g[1].status().quiet_ticks;
    g[1].outbox.clear();
    g[1].Tick(quiet);
    ASSERT_TRUE(g[1].outbox.empty());
    ASSERT_EQ(g[1].status().role, ENG_LEADER);
    g[1].Tick(1);
    ticks += quiet + 1;
  }
  EXPECT_EQ(ticks, 40) << "nobody has answered in its second election timeout";
}

/// All messages of a group that elects, loses its leader and elects anew.
std::vector<std::string> Trace(std::uint64_t seed) {
  Group g(3);
  for (std::uint64_t id = 1; id <= 3; ++id) {
    g[id].Crash();
    g[id].config.seed = seed + id * 100;
    g[id].Start();
  }
  std::vector<std::string> trace;
  g.on_deliver = [&trace](const Message& message) { trace.push_back(message.bytes); };
  g.Tick(60);
  Require(g.Leader() != 0, "somebody leads");
  g[g.Leader()].Crash();
  g.Tick(100);
  Require(g.Leader() != 0, "another one leads");
  return trace;
}

TEST(EngineSurface, RepeatsItselfFromASeed) {
  std::set<std::vector<std::string>> different;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    const std::vector<std::string> trace = Trace(seed);
    EXPECT_EQ(trace, Trace(seed));
    different.insert(trace);
  }
  EXPECT_GT(different.size(), 5U);
}

}  // namespace
}  // namespace almanac::engine_test
