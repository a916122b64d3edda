// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Peers over TLS: who is let in, who is believed, and that a proof holds in its own session only.
#include <memory>
#include <string>

#include "testing/kits/transport_test_kit.h"

namespace almanac::consensus::raft {
namespace {

using Log = RecordedEvents::Log;

PeerSetup SetupOf(RaftId id, PeerTls tls) {
  PeerSetup setup;
  setup.id = id;
  setup.tls = std::move(tls);
  return setup;
}

/// Sends until a message has arrived, or the sender has found its peer out of reach some times.
bool Arrives(TestPeer& from, RaftId to, TestPeer& at) {
  const SystemClock clock;
  bool heard = false;
  (void)PollUntil(clock, clock.Now() + kPatience, std::chrono::milliseconds(20), [&] {
    from.Send(to, "message");
    heard = !at.events.log().frames.empty();
    return heard || from.events.log().unreachable > 5;
  });
  return heard;
}

class TlsTransportTest : public ::testing::Test {
 protected:
  const PeerTls ours_ = MakePeerTls("ours");
  const PeerTls foreign_ = MakePeerTls("foreign");
  const PeerSecret secret_{"secret"};
  const Hello hello_{LinkKind::kMessages, GroupId{{'g'}}, kOne, kTwo, 99, 1};
  SystemRandom random_;
};

TEST_F(TlsTransportTest, M25_PeersOfOneAuthorityTalk) {
  TestPeer one(SetupOf(kOne, ours_));
  TestPeer two(SetupOf(kTwo, ours_));
  one.Knows(kTwo, two.address());
  EXPECT_TRUE(Arrives(one, kTwo, two));
}

TEST_F(TlsTransportTest, M25_APeerWithAForeignAuthorityIsNotBelieved) {
  TestPeer one(SetupOf(kOne, ours_));
  TestPeer two(SetupOf(kTwo, foreign_));
  one.Knows(kTwo, two.address());
  EXPECT_FALSE(Arrives(one, kTwo, two));
  RawCaller caller(two.address(), ours_);
  EXPECT_NE(caller.tls_failure.find("unknown authority"), std::string::npos) << caller.tls_failure;
}

TEST_F(TlsTransportTest, M25_TlsMustBeOnAtBothEndsOrAtNone) {
  TestPeer plain(SetupOf(kOne, {}));
  TestPeer secure(SetupOf(kTwo, ours_));
  plain.Knows(kTwo, secure.address());
  secure.Knows(kOne, plain.address());
  EXPECT_FALSE(Arrives(plain, kTwo, secure));
  EXPECT_FALSE(Arrives(secure, kOne, plain));
}

TEST_F(TlsTransportTest, M25_TheSecretIsStillAskedFor) {
  TestPeer two(SetupOf(kTwo, ours_));
  RawCaller stranger(two.address(), ours_);
  EXPECT_FALSE(stranger.ShakeHands(PeerSecret("wrong"), hello_, random_));
  RawCaller friendly(two.address(), ours_);
  EXPECT_TRUE(friendly.ShakeHands(secret_, hello_, random_));
}

TEST_F(TlsTransportTest, M25_AProofIsWorthNothingInAnotherSession) {
  TestPeer two(SetupOf(kTwo, ours_));
  RawCaller relay(two.address(), ours_);
  // Who stands in between, with a certificate of its own, has other sessions with both ends.
  relay.channel[0] = static_cast<char>(relay.channel[0] ^ 1);
  EXPECT_FALSE(relay.ShakeHands(secret_, hello_, random_));
  EXPECT_EQ(relay.refusal.code, RefusalCode::kBadSecret);

  CallerHandshake caller(secret_, hello_, random_);
  CalleeHandshake callee(secret_, random_);
  caller.BindTo("one session");
  callee.BindTo("another session");
  std::string bytes = caller.TakeOutput();
  (void)callee.Feed(bytes.substr(0, callee.needed()));
  (void)callee.Feed(bytes.substr(kHelloPrefixBytes));
  bytes = callee.TakeOutput();
  (void)caller.Feed(bytes.substr(0, 1));
  EXPECT_EQ(caller.Feed(bytes.substr(1)), HandshakeStep::kRefused);
  EXPECT_EQ(caller.refusal().code, RefusalCode::kBadSecret);
}

}  // namespace
}  // namespace almanac::consensus::raft
