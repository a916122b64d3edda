// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Messages between peers on loopback: order, refusals, hostile callers, reconnecting, limits.
#include "consensus/raft/transport/tcp_transport.h"

#include <memory>
#include <string>

#include "testing/kits/transport_test_kit.h"

namespace almanac::consensus::raft {
namespace {

using Log = RecordedEvents::Log;

PeerSetup SetupOf(RaftId id) {
  PeerSetup setup;
  setup.id = id;
  return setup;
}

class TcpTransportTest : public ::testing::Test {
 protected:
  [[nodiscard]] Hello HelloTo(RaftId to, std::uint64_t epoch) const {
    return Hello{LinkKind::kMessages, GroupId{{'g'}}, kOne, to, 99, epoch};
  }
  /// Sends until a message has arrived: the first ones may be dropped while there is no connection.
  static bool SendUntilHeard(TestPeer& from, RaftId to, TestPeer& at, const std::string& message) {
    const auto heard = [&](const Log& log) {
      return std::ranges::any_of(log.frames, [&](const auto& f) { return f.second == message; });
    };
    SystemClock clock;
    return PollUntil(clock, clock.Now() + kPatience, std::chrono::milliseconds(20), [&] {
      from.Send(to, message);
      return heard(at.events.log());
    });
  }
  SystemRandom random_;
  const PeerSecret secret_{"secret"};
};

TEST_F(TcpTransportTest, KeepsTheOrderAndTheBytesBothWays) {
  TestPeer one(SetupOf(kOne));
  TestPeer two(SetupOf(kTwo));
  one.Knows(kTwo, two.address());
  two.Knows(kOne, one.address());
  constexpr std::size_t kCount = 2000;
  for (std::size_t i = 0; i < kCount; ++i) {
    // Sent while the connection is still being made, too.
    const std::string tail(i % 50 == 0 ? 100'000 : i % 300, 't');
    one.Send(kTwo, std::to_string(i) + tail);
    two.Send(kOne, std::to_string(i) + tail);
  }
  for (TestPeer* peer : {&one, &two}) {
    ASSERT_TRUE(peer->events.Wait([&](const Log& log) { return log.frames.size() == kCount; }));
    const Log log = peer->events.log();
    for (std::size_t i = 0; i < kCount; ++i) {
      EXPECT_EQ(log.frames[i].first, peer == &one ? kTwo : kOne);
      EXPECT_TRUE(log.frames[i].second.starts_with(std::to_string(i)));
    }
    EXPECT_EQ(log.unreachable, 0);
  }
}

TEST_F(TcpTransportTest, APeerWithoutAddressIsUnreachable) {
  TestPeer one(SetupOf(kOne));
  one.Send(kTwo, "x");
  EXPECT_TRUE(one.events.Wait([](const Log& log) { return log.unreachable == 1; }));
}

TEST_F(TcpTransportTest, ANameIsLookedUpAndABadOneDoesNoHarm) {
  TestPeer one(SetupOf(kOne));
  TestPeer two(SetupOf(kTwo));
  one.Knows(RaftId(3), "no such host:1");
  one.Knows(kTwo, "localhost:" + two.address().substr(two.address().find(':') + 1));
  EXPECT_TRUE(SendUntilHeard(one, kTwo, two, "by name"));
}

/// Returns once `from` has made at least one more attempt to connect, and has failed.
bool AwaitFailedDial(TestPeer& from) {
  const int before = from.events.log().unreachable;
  return from.events.Wait([&](const Log& log) { return log.unreachable >= before + 3; });
}

TEST_F(TcpTransportTest, APeerIsGoneOnceForEachClosedConnection) {
  TestPeer one(SetupOf(kOne));
  PeerSetup setup = SetupOf(kTwo);
  setup.bind = TestPeer(setup).address();
  one.Knows(kTwo, setup.bind);
  for (int exits = 0; exits < 2; ++exits) {
    ASSERT_TRUE(AwaitFailedDial(one));
    EXPECT_EQ(one.events.log().gone, exits);
    {
      TestPeer two(setup);
      ASSERT_TRUE(SendUntilHeard(one, kTwo, two, "connected"));
    }
    ASSERT_TRUE(one.events.Wait([&](const Log& log) { return log.gone == exits + 1; }));
  }
}

TEST_F(TcpTransportTest, APeerWhosePortStaysOpenIsNotGone) {
  TestPeer one(SetupOf(kOne));
  TestPeer two(SetupOf(kTwo));
  one.Knows(kTwo, two.address());
  ASSERT_TRUE(SendUntilHeard(one, kTwo, two, "connected"));
  two.Leave();
  ASSERT_TRUE(AwaitFailedDial(one));
  EXPECT_EQ(one.events.log().gone, 0);
}

TEST_F(TcpTransportTest, APeerIsNotGoneWhileItsOwnConnectionIsOpen) {
  TestPeer one(SetupOf(kOne));
  TestPeer sending(SetupOf(kTwo));
  sending.Knows(kOne, one.address());
  ASSERT_TRUE(SendUntilHeard(sending, kOne, one, "alive"));
  {
    TestPeer listening(SetupOf(kTwo));
    one.Knows(kTwo, listening.address());
    ASSERT_TRUE(SendUntilHeard(one, kTwo, listening, "connected"));
  }
  ASSERT_TRUE(AwaitFailedDial(one));
  EXPECT_EQ(one.events.log().gone, 0);
  sending.Leave();
  EXPECT_TRUE(one.events.Wait([](const Log& log) { return log.gone == 1; }));
}

struct RefusalCase {
  std::string name;
  PeerSetup caller;
  PeerSetup callee;
  std::optional<Refusal> policy;
  RefusalCode expected;
  bool is_authenticated = true;
  friend void PrintTo(const RefusalCase& each, std::ostream* out) { *out << each.name; }
};

class RefusalTest : public ::testing::TestWithParam<RefusalCase> {};

TEST_P(RefusalTest, IsToldToTheCallerAndNoMessageGetsThrough) {
  const RefusalCase& each = GetParam();
  TestPeer caller(each.caller);
  TestPeer callee(each.callee);
  callee.events.SetAdmits(each.policy);
  caller.Knows(kTwo, callee.address());
  caller.Send(kTwo, "must not arrive");
  ASSERT_TRUE(caller.events.Wait([](const Log& log) { return !log.refusals.empty(); }));
  const Refusal refusal = caller.events.log().refusals.front();
  EXPECT_EQ(refusal.code, each.expected) << refusal.text;
  EXPECT_EQ(refusal.is_authenticated, each.is_authenticated);
  EXPECT_TRUE(caller.events.Wait([](const Log& log) { return log.unreachable > 0; }));
  EXPECT_TRUE(callee.events.log().frames.empty());
}

std::vector<RefusalCase> RefusalCases() {
  const PeerSetup one = SetupOf(kOne);
  const PeerSetup two = SetupOf(kTwo);
  PeerSetup other_group = one;
  other_group.group = GroupId{{'h'}};
  PeerSetup other_secret = one;
  other_secret.secret = "another";
  PeerSetup no_secret = one;
  no_secret.secret = "";
  PeerSetup not_joined = two;
  not_joined.is_member = false;
  return {
      {"WrongGroup", other_group, two, {}, RefusalCode::kWrongGroup},
      {"WrongTarget", one, SetupOf(RaftId(3)), {}, RefusalCode::kWrongTarget},
      {"BadSecret", other_secret, two, {}, RefusalCode::kBadSecret, false},
      {"EmptySecret", no_secret, two, {}, RefusalCode::kBadSecret, false},
      {"NotJoined", one, not_joined, {}, RefusalCode::kNotJoined},
      {"Removed", one, two, Refusal{RefusalCode::kRemovedMember, "out"},
       RefusalCode::kRemovedMember},
      {"Unknown", one, two, Refusal{RefusalCode::kUnknownMember, "who"},
       RefusalCode::kUnknownMember},
  };
}

INSTANTIATE_TEST_SUITE_P(All, RefusalTest, ::testing::ValuesIn(RefusalCases()),
                         [](const auto& each) { return each.param.name; });

TEST_F(TcpTransportTest, AStrangersBytesAreNeverParsedAsFrames) {
  TestPeer two(SetupOf(kTwo));
  FrameQueue frame;
  frame.Append(FrameType::kMessage, "raft");
  for (const std::string& bytes :
       {std::string("GET / HTTP/1.1\r\n\r\n"), RawCaller::FrontOf(frame), std::string(1000, '\0'),
        std::string(1 << 20, 'x'), "almaraft" + std::string(1 << 20, '\xff')}) {
    RawCaller caller(two.address());
    caller.Write(bytes);
    // Wrong versions get a short answer, everything else none.
    EXPECT_LT(caller.Read(10'000).size(), 400U);
  }
  RawCaller honest(two.address());
  ASSERT_TRUE(honest.ShakeHands(secret_, HelloTo(kTwo, 1), random_));
  honest.SendFrame(FrameType::kMessage, "after them");
  ASSERT_TRUE(two.events.Wait([](const Log& log) { return !log.frames.empty(); }));
  EXPECT_EQ(two.events.log().frames.front().second, "after them");
}

TEST_F(TcpTransportTest, AReplayedHandshakeIsRefused) {
  TestPeer two(SetupOf(kTwo));
  CallerHandshake handshake(secret_, HelloTo(kTwo, 1), random_);
  const std::string hello = handshake.TakeOutput();
  RawCaller first(two.address());
  handshake.BindTo(first.channel);
  first.Write(hello);
  for (int i = 0; i < 2; ++i) (void)handshake.Feed(first.Read(handshake.needed()));
  const std::string proof = handshake.TakeOutput();
  first.Write(proof);
  ASSERT_EQ(handshake.Feed(first.Read(1)), HandshakeStep::kNeedBytes);
  RawCaller replay(two.address());
  replay.Write(hello + proof);
  FrameQueue frame;
  frame.Append(FrameType::kMessage, "replayed");
  replay.Write(RawCaller::FrontOf(frame));
  // The challenge, a refusal, the end.
  EXPECT_LT(replay.Read(10'000).size(), kChallengeBytes + 100);
  EXPECT_TRUE(two.events.log().frames.empty());
}

TEST_F(TcpTransportTest, SlowStrangersAreDroppedAndKeepNobodyOut) {
  TestPeer two(SetupOf(kTwo));
  std::vector<std::unique_ptr<RawCaller>> slow;
  for (std::size_t i = 0; i < 2 * limits::kHandshakesPendingMax; ++i) {
    slow.push_back(std::make_unique<RawCaller>(two.address()));
    slow.back()->Write("almar");
  }
  // The oldest had to go for the limit.
  EXPECT_TRUE(slow.front()->IsClosedByPeer());
  RawCaller honest(two.address());
  EXPECT_TRUE(honest.ShakeHands(secret_, HelloTo(kTwo, 1), random_));
  // The rest goes at the deadline.
  EXPECT_TRUE(slow.back()->IsClosedByPeer());
  // And one that comes when nobody else is left to wait for.
  EXPECT_TRUE(RawCaller(two.address()).IsClosedByPeer());
}

TEST_F(TcpTransportTest, ADamagedFrameEndsTheConnectionUnread) {
  TestPeer two(SetupOf(kTwo));
  RawCaller caller(two.address());
  ASSERT_TRUE(caller.ShakeHands(secret_, HelloTo(kTwo, 1), random_));
  caller.SendFrame(FrameType::kMessage, "good");
  FrameQueue queue;
  queue.Append(FrameType::kMessage, "damaged");
  std::string bytes = RawCaller::FrontOf(queue);
  bytes.back() ^= 4;
  caller.Write(bytes);
  caller.SendFrame(FrameType::kMessage, "behind it");
  EXPECT_TRUE(caller.IsClosedByPeer());
  ASSERT_EQ(two.events.log().frames.size(), 1U);
  EXPECT_EQ(two.events.log().frames.front().second, "good");
}

TEST_F(TcpTransportTest, AFrameOfAnotherPurposeOrAMessageThatTheEngineDislikesEndsTheConnection) {
  TestPeer two(SetupOf(kTwo));
  RawCaller caller(two.address());
  ASSERT_TRUE(caller.ShakeHands(secret_, HelloTo(kTwo, 1), random_));
  caller.SendFrame(FrameType::kSnapshotChunk, "x");
  EXPECT_TRUE(caller.IsClosedByPeer());
  RawCaller next(two.address());
  ASSERT_TRUE(next.ShakeHands(secret_, HelloTo(kTwo, 2), random_));
  next.SendFrame(FrameType::kMessage, "poison");
  EXPECT_TRUE(next.IsClosedByPeer());
}

TEST_F(TcpTransportTest, NothingOfAnOldConnectionIsDeliveredOnceANewerOneIsOpen) {
  TestPeer two(SetupOf(kTwo));
  RawCaller old_one(two.address());
  ASSERT_TRUE(old_one.ShakeHands(secret_, HelloTo(kTwo, 5), random_));
  RawCaller new_one(two.address());
  ASSERT_TRUE(new_one.ShakeHands(secret_, HelloTo(kTwo, 6), random_));
  old_one.SendFrame(FrameType::kMessage, "late");
  EXPECT_TRUE(old_one.IsClosedByPeer());
  new_one.SendFrame(FrameType::kMessage, "in time");
  ASSERT_TRUE(two.events.Wait([](const Log& log) { return !log.frames.empty(); }));
  EXPECT_EQ(two.events.log().frames.front().second, "in time");

  RawCaller stale(two.address());
  EXPECT_FALSE(stale.ShakeHands(secret_, HelloTo(kTwo, 5), random_));
  EXPECT_EQ(stale.refusal.code, RefusalCode::kStale);
  // Another start of the same member counts anew.
  Hello restarted = HelloTo(kTwo, 1);
  restarted.boot = 100;
  RawCaller fresh(two.address());
  EXPECT_TRUE(fresh.ShakeHands(secret_, restarted, random_));
  EXPECT_TRUE(new_one.IsClosedByPeer());
}

TEST_F(TcpTransportTest, ConnectsAgainToAPeerThatWasAway) {
  TestPeer one(SetupOf(kOne));
  auto two = std::make_unique<TestPeer>(SetupOf(kTwo));
  const std::string address = two->address();
  one.Knows(kTwo, address);
  ASSERT_TRUE(SendUntilHeard(one, kTwo, *two, "before"));
  two.reset();
  ASSERT_TRUE(one.events.Wait([](const Log& log) { return log.unreachable > 0; }));
  PeerSetup again = SetupOf(kTwo);
  again.bind = address;
  two = std::make_unique<TestPeer>(again);
  EXPECT_TRUE(SendUntilHeard(one, kTwo, *two, "after"));
}

TEST_F(TcpTransportTest, APeerThatCannotBeAnsweredIsNotHeardUntilItCanBe) {
  TestPeer one(SetupOf(kOne));
  TestPeer two(SetupOf(kTwo));
  TestPeer wrong(SetupOf(RaftId(3)));
  one.Knows(kTwo, two.address());
  two.Knows(kOne, wrong.address());
  ASSERT_TRUE(SendUntilHeard(one, kTwo, two, "before"));
  SystemClock clock;
  std::size_t heard = 0;
  ASSERT_TRUE(PollUntil(clock, clock.Now() + kPatience, std::chrono::milliseconds(500), [&] {
    const std::size_t earlier = std::exchange(heard, two.events.log().frames.size());
    one.Send(kTwo, "heartbeat");
    return heard == earlier;
  }));
  two.Knows(kOne, one.address());
  EXPECT_TRUE(SendUntilHeard(one, kTwo, two, "after"));
}

TEST_F(TcpTransportTest, AnAddressThatChangesMovesTheConnection) {
  TestPeer one(SetupOf(kOne));
  TestPeer two(SetupOf(kTwo));
  TestPeer two_elsewhere(SetupOf(kTwo));
  one.Knows(kTwo, two.address());
  ASSERT_TRUE(SendUntilHeard(one, kTwo, two, "here"));
  one.Knows(kTwo, two_elsewhere.address());
  EXPECT_TRUE(SendUntilHeard(one, kTwo, two_elsewhere, "there"));
}

TEST_F(TcpTransportTest, ACallerThatClaimsToBeTheCalleeItselfOrNobodyIsRefused) {
  TestPeer two(SetupOf(kTwo));
  for (const RaftId claimed : {kTwo, RaftId()}) {
    Hello hello = HelloTo(kTwo, 1);
    hello.from = claimed;
    RawCaller caller(two.address());
    EXPECT_FALSE(caller.ShakeHands(secret_, hello, random_));
    EXPECT_EQ(caller.refusal.code, RefusalCode::kMalformed);
  }
}

TEST_F(TcpTransportTest, AFullQueueDropsAndReports) {
  PeerSetup setup = SetupOf(kOne);
  setup.queue_bytes_max = limits::kMiB;
  TestPeer one(setup);
  // Accepts, and reads nothing: the kernel's buffers fill up, then the queue.
  SystemClock clock;
  auto listener =
      PeerListener::Open("127.0.0.1:0", "secret", clock, random_, SharedPeerTls()).value();
  std::promise<std::shared_ptr<AuthenticatedLink>> accepted;
  listener->Attach([&](std::shared_ptr<AuthenticatedLink> link) {
    link->handshake.Accept();
    EXPECT_TRUE(HandshakeIo::Send(*link->stream, link->handshake.TakeOutput()).has_value());
    accepted.set_value(std::move(link));
  });
  one.Knows(kTwo, "127.0.0.1:" + std::to_string(listener->port()));
  const auto link = accepted.get_future().get();
  const std::string message(100'000, 'm');
  EXPECT_TRUE(PollUntil(clock, clock.Now() + kPatience, Duration(), [&] {
    one.Send(kTwo, message);
    return one.events.log().unreachable > 0;
  }));
}

TEST_F(TcpTransportTest, WhatWaitsForAConnectionIsBoundedToo) {
  PeerSetup setup = SetupOf(kOne);
  setup.queue_bytes_max = limits::kMiB;
  TestPeer one(setup);
  // Takes connections, and never answers a handshake.
  UniqueFd listener = ListenTcp({"127.0.0.1", 0}).value();
  one.Knows(kTwo, LocalAddress(listener.get()).value().ToString());
  for (int i = 0; i < 20; ++i) one.Send(kTwo, std::string(100'000, 'm'));
  EXPECT_TRUE(one.events.Wait([](const Log& log) { return log.unreachable > 0; }));
}

}  // namespace
}  // namespace almanac::consensus::raft
