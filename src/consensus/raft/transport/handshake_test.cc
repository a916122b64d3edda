// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/handshake.h"

#include <optional>
#include <string>

#include <gtest/gtest.h>

namespace almanac::consensus::raft {
namespace {

Hello SampleHello() {
  Hello hello;
  hello.kind = LinkKind::kMessages;
  hello.group = GroupId::FromHex("00112233445566778899aabbccddeeff").value();
  hello.from = RaftId(1);
  hello.to = RaftId(2);
  hello.boot = 77;
  hello.epoch = 5;
  return hello;
}

/// Feeds `bytes` as far as the side wants them.
template <typename Side>
HandshakeStep FeedAll(Side& side, std::string_view bytes) {
  HandshakeStep step = HandshakeStep::kNeedBytes;
  while (step == HandshakeStep::kNeedBytes && bytes.size() >= side.needed() && side.needed() > 0) {
    const std::string_view part = bytes.substr(0, side.needed());
    bytes.remove_prefix(part.size());
    step = side.Feed(part);
  }
  return step;
}

class HandshakeTest : public ::testing::Test {
 protected:
  SeededRandom random_{1};
  PeerSecret secret_{"open sesame"};
  CallerHandshake caller_{secret_, SampleHello(), random_};
  CalleeHandshake callee_{secret_, random_};
};

TEST_F(HandshakeTest, BothSidesProveThemselvesAndAgree) {
  EXPECT_EQ(FeedAll(callee_, caller_.TakeOutput()), HandshakeStep::kNeedBytes);
  EXPECT_EQ(FeedAll(caller_, callee_.TakeOutput()), HandshakeStep::kNeedBytes);
  EXPECT_EQ(FeedAll(callee_, caller_.TakeOutput()), HandshakeStep::kProven);
  EXPECT_EQ(callee_.hello(), SampleHello());
  callee_.Accept();
  EXPECT_EQ(FeedAll(caller_, callee_.TakeOutput()), HandshakeStep::kAccepted);
}

TEST_F(HandshakeTest, TheEmptySecretIsASecretLikeAnyOther) {
  const PeerSecret empty("");
  CallerHandshake caller(empty, SampleHello(), random_);
  CalleeHandshake callee(empty, random_);
  FeedAll(callee, caller.TakeOutput());
  FeedAll(caller, callee.TakeOutput());
  EXPECT_EQ(FeedAll(callee, caller.TakeOutput()), HandshakeStep::kProven);

  CallerHandshake other(empty, SampleHello(), random_);
  FeedAll(callee_, other.TakeOutput());
  EXPECT_EQ(FeedAll(other, callee_.TakeOutput()), HandshakeStep::kRefused);
  EXPECT_EQ(other.refusal().code, RefusalCode::kBadSecret);
}

TEST_F(HandshakeTest, PeersAgreeIfEachAcceptsTheSecretThatTheOtherSignsWith) {
  const auto agree = [&](const PeerSecret& calling, const PeerSecret& called) {
    CallerHandshake caller(calling, SampleHello(), random_);
    CalleeHandshake callee(called, random_);
    FeedAll(callee, caller.TakeOutput());
    FeedAll(caller, callee.TakeOutput());
    if (FeedAll(callee, caller.TakeOutput()) != HandshakeStep::kProven) return false;
    callee.Accept();
    return FeedAll(caller, callee.TakeOutput()) == HandshakeStep::kAccepted;
  };
  const std::array steps = {PeerSecret("old"), PeerSecret("old", {"new"}),
                            PeerSecret("new", {"old"}), PeerSecret("new")};
  for (std::size_t a = 0; a < steps.size(); ++a) {
    for (std::size_t b = 0; b < steps.size(); ++b) {
      EXPECT_EQ(agree(steps[a], steps[b]), a <= b + 1 && b <= a + 1) << a << " calls " << b;
    }
  }
}

TEST_F(HandshakeTest, ARefusalOfAProvenMemberIsAuthentic) {
  FeedAll(callee_, caller_.TakeOutput());
  FeedAll(caller_, callee_.TakeOutput());
  FeedAll(callee_, caller_.TakeOutput());
  callee_.Refuse(RefusalCode::kRemovedMember, "member 1 was removed");
  EXPECT_EQ(FeedAll(caller_, callee_.TakeOutput()), HandshakeStep::kRefused);
  EXPECT_EQ(caller_.refusal().code, RefusalCode::kRemovedMember);
  EXPECT_EQ(caller_.refusal().text, "member 1 was removed");
  EXPECT_TRUE(caller_.refusal().is_authenticated);
}

TEST_F(HandshakeTest, ALongRefusalIsCutToTheLimit) {
  FeedAll(callee_, caller_.TakeOutput());
  FeedAll(caller_, callee_.TakeOutput());
  FeedAll(callee_, caller_.TakeOutput());
  callee_.Refuse(RefusalCode::kBusy, std::string(10'000, 'x'));
  EXPECT_EQ(FeedAll(caller_, callee_.TakeOutput()), HandshakeStep::kRefused);
  EXPECT_EQ(caller_.refusal().text.size(), kRefusalTextMax);
}

TEST_F(HandshakeTest, AForgedRefusalIsNotTakenAsAuthentic) {
  CallerHandshake caller(secret_, SampleHello(), random_);
  // Tag 3, code 6 (removed member), no text, a made-up mac; at the very start.
  std::string forged("\x03\x06\x00\x00", 4);
  forged += std::string(kMacBytes, 'm');
  EXPECT_EQ(FeedAll(caller, forged), HandshakeStep::kRefused);
  EXPECT_EQ(caller.refusal().code, RefusalCode::kRemovedMember);
  EXPECT_FALSE(caller.refusal().is_authenticated);
  // And in the middle of a real handshake.
  FeedAll(callee_, caller_.TakeOutput());
  FeedAll(caller_, callee_.TakeOutput());
  EXPECT_EQ(FeedAll(caller_, forged), HandshakeStep::kRefused);
  EXPECT_FALSE(caller_.refusal().is_authenticated);
}

TEST_F(HandshakeTest, AForgedAcceptanceIsRefused) {
  std::string forged("\x02\x00\x00\x00", 4);
  forged += std::string(kMacBytes, 'm');
  CallerHandshake fresh(secret_, SampleHello(), random_);
  EXPECT_EQ(FeedAll(fresh, forged), HandshakeStep::kRefused);
  FeedAll(callee_, caller_.TakeOutput());
  FeedAll(caller_, callee_.TakeOutput());
  EXPECT_EQ(FeedAll(caller_, forged), HandshakeStep::kRefused);
}

TEST_F(HandshakeTest, AWrongSecretFailsOnBothSides) {
  const PeerSecret wrong("open barley");
  CallerHandshake stranger(wrong, SampleHello(), random_);
  FeedAll(callee_, stranger.TakeOutput());
  // The caller notices first, and proves nothing to somebody who doesn't know its secret.
  EXPECT_EQ(FeedAll(stranger, callee_.TakeOutput()), HandshakeStep::kRefused);
  EXPECT_EQ(stranger.TakeOutput(), "");
  // A caller that goes on all the same is refused.
  EXPECT_EQ(callee_.Feed(std::string(kMacBytes, 'p')), HandshakeStep::kRefused);
  EXPECT_EQ(callee_.refusal().code, RefusalCode::kBadSecret);
}

TEST_F(HandshakeTest, ARecordedHandshakeCantBeReplayed) {
  const std::string hello = caller_.TakeOutput();
  FeedAll(callee_, hello);
  FeedAll(caller_, callee_.TakeOutput());
  const std::string proof = caller_.TakeOutput();
  ASSERT_EQ(FeedAll(callee_, proof), HandshakeStep::kProven);
  CalleeHandshake again(secret_, random_);
  EXPECT_EQ(FeedAll(again, hello + proof), HandshakeStep::kRefused);
  EXPECT_EQ(again.refusal().code, RefusalCode::kBadSecret);
}

TEST_F(HandshakeTest, AProofCantBeReflected) {
  // The attacker answers a callee with the callee's own mac.
  FeedAll(callee_, caller_.TakeOutput());
  const std::string challenge = callee_.TakeOutput();
  EXPECT_EQ(callee_.Feed(challenge.substr(1 + kNonceBytes)), HandshakeStep::kRefused);
}

TEST_F(HandshakeTest, EveryChangedBitOfTheHelloIsNoticed) {
  const std::string hello = caller_.TakeOutput();
  for (std::size_t bit = 0; bit < 8 * hello.size(); ++bit) {
    std::string changed = hello;
    changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ (1 << (bit % 8)));
    CalleeHandshake callee(secret_, random_);
    if (FeedAll(callee, changed) == HandshakeStep::kRefused) continue;
    // A copy of the caller, so that each round has a fresh one with the same nonce.
    CallerHandshake caller = caller_;
    EXPECT_EQ(FeedAll(caller, callee.TakeOutput()), HandshakeStep::kRefused) << "bit " << bit;
  }
}

TEST_F(HandshakeTest, AnotherVersionIsAnsweredByName) {
  std::string hello = caller_.TakeOutput();
  hello[8] = 9;
  EXPECT_EQ(FeedAll(callee_, hello), HandshakeStep::kRefused);
  EXPECT_EQ(FeedAll(caller_, callee_.TakeOutput()), HandshakeStep::kRefused);
  EXPECT_EQ(caller_.refusal().code, RefusalCode::kWrongVersion);
  EXPECT_FALSE(caller_.refusal().is_authenticated);
}

TEST_F(HandshakeTest, GarbageGetsNoAnswerAtAll) {
  EXPECT_EQ(FeedAll(callee_, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"), HandshakeStep::kRefused);
  EXPECT_EQ(callee_.TakeOutput(), "");
  EXPECT_EQ(FeedAll(caller_, "HTTP/1.1 400 Bad Request\r\n"), HandshakeStep::kRefused);
}

TEST_F(HandshakeTest, AnOversizedRefusalIsNotRead) {
  const std::string head("\x03\x01\xff\xff", 4);
  EXPECT_EQ(FeedAll(caller_, head), HandshakeStep::kRefused);
  EXPECT_EQ(caller_.refusal().code, RefusalCode::kMalformed);
}

TEST(GroupIdText, GoesThereAndBackAndRefusesOtherLengths) {
  const auto id = GroupId::FromHex("00112233445566778899aabbccddeeff");
  ASSERT_TRUE(id.has_value());
  EXPECT_EQ(id->ToHex(), "00112233445566778899aabbccddeeff");
  EXPECT_FALSE(GroupId::FromHex("0011").has_value());
  EXPECT_FALSE(GroupId::FromHex("zz112233445566778899aabbccddeeff").has_value());
}

}  // namespace
}  // namespace almanac::consensus::raft
