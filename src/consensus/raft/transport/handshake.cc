// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/handshake.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "base/bytes.h"
#include "base/check.h"
#include "base/text/hex.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::string_view kMagic = "almaraft";
constexpr std::string_view kCalleeLabel = "almanac raft v1 callee";
constexpr std::string_view kCallerLabel = "almanac raft v1 caller";
constexpr std::string_view kVerdictLabel = "almanac raft v1 verdict";

constexpr char kTagChallenge = 1;
constexpr char kTagAccepted = 2;
constexpr char kTagRefused = 3;
constexpr std::size_t kVerdictHeadBytes = 3;  // After the tag: code, text length.

std::string FreshNonce(Random& random) {
  std::string nonce(kNonceBytes, '\0');
  random.Fill(std::as_writable_bytes(std::span(nonce)));
  return nonce;
}

std::string EncodeHello(const Hello& hello, Random& random) {
  std::string out(kMagic);
  ByteWriter writer(&out);
  writer.U32(kHandshakeVersion);
  writer.U8(static_cast<std::uint8_t>(hello.kind));
  out += hello.group.view();
  writer.U64(hello.from.value());
  writer.U64(hello.to.value());
  writer.U64(hello.boot);
  writer.U64(hello.epoch);
  out += FreshNonce(random);
  CHECK(out.size() == kHelloBytes);
  return out;
}

/// `bytes` is a whole hello of our version. Nothing where the kind is none of ours.
std::optional<Hello> DecodeHello(std::string_view bytes) {
  ByteReader reader(bytes.substr(kHelloPrefixBytes));
  Hello hello;
  const std::uint8_t kind = reader.U8();
  if (kind != static_cast<std::uint8_t>(LinkKind::kMessages) &&
      kind != static_cast<std::uint8_t>(LinkKind::kSnapshot)) {
    return std::nullopt;
  }
  hello.kind = static_cast<LinkKind>(kind);
  const std::string_view group = reader.rest().substr(0, hello.group.bytes.size());
  std::ranges::copy(group, hello.group.bytes.begin());
  ByteReader ids(reader.rest().substr(group.size()));
  hello.from = RaftId(ids.U64());
  hello.to = RaftId(ids.U64());
  hello.boot = ids.U64();
  hello.epoch = ids.U64();
  return hello;
}

/// Tag, code and text: what the verdict's mac covers, behind the transcript.
std::string VerdictBody(char tag, std::uint8_t code, std::string_view text) {
  std::string body(1, tag);
  ByteWriter writer(&body);
  writer.U8(code);
  writer.U8(static_cast<std::uint8_t>(text.size() & 0xFF));
  writer.U8(static_cast<std::uint8_t>(text.size() >> 8));
  body += text;
  return body;
}

Mac KeyOfSecret(std::string_view secret) {
  // Hashed once, so that a secret of any length, none included, is a whole key.
  const std::string labelled =
      "almanac raft v1 secret" + std::string(1, '\0') + std::string(secret);
  Mac key{};
  unsigned length = 0;
  const int ok =
      ::EVP_Digest(labelled.data(), labelled.size(), reinterpret_cast<unsigned char*>(key.data()),
                   &length, ::EVP_sha256(), nullptr);
  CHECK(ok == 1 && length == kMacBytes, "SHA-256");
  return key;
}

Mac SignWithKey(const Mac& key, std::string_view label, std::string_view transcript) {
  std::string message;
  ByteWriter(&message).Bytes(label);
  message += transcript;
  Mac mac{};
  unsigned length = 0;
  const unsigned char* done =
      ::HMAC(::EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(message.data()), message.size(),
             reinterpret_cast<unsigned char*>(mac.data()), &length);
  CHECK(done != nullptr && length == kMacBytes, "HMAC-SHA-256");
  return mac;
}

}  // namespace

bool BeginsLikePeer(std::string_view first_bytes) {
  constexpr std::string_view kTlsHandshakeRecord = "\x16\x03";
  const auto matches = [&](std::string_view start) {
    return first_bytes.starts_with(start) || start.starts_with(first_bytes);
  };
  return !first_bytes.empty() && (matches(kMagic) || matches(kTlsHandshakeRecord));
}

Result<GroupId> GroupId::FromHex(std::string_view hex) {
  auto raw = HexDecode(hex);
  if (!raw) return std::unexpected(raw.error());
  GroupId id;
  if (raw->size() != id.bytes.size()) {
    return Fail(ErrorCode::kInvalid, "a group id has 32 hexadecimal digits");
  }
  std::ranges::copy(*raw, id.bytes.begin());
  return id;
}

std::string GroupId::ToHex() const { return HexEncode(view()); }

std::string_view Name(RefusalCode code) {
  switch (code) {
    case RefusalCode::kWrongVersion:
      return "wrong_version";
    case RefusalCode::kBadSecret:
      return "bad_secret";
    case RefusalCode::kWrongGroup:
      return "wrong_group";
    case RefusalCode::kWrongTarget:
      return "wrong_target";
    case RefusalCode::kUnknownMember:
      return "unknown_member";
    case RefusalCode::kRemovedMember:
      return "removed_member";
    case RefusalCode::kNotJoined:
      return "not_joined";
    case RefusalCode::kStale:
      return "stale";
    case RefusalCode::kMalformed:
      return "malformed";
    case RefusalCode::kBusy:
      return "busy";
  }
  return "unknown";
}

PeerSecret::PeerSecret(std::string_view secret, const std::vector<std::string>& previous) {
  keys_.push_back(KeyOfSecret(secret));
  for (const std::string& each : previous) keys_.push_back(KeyOfSecret(each));
}

Mac PeerSecret::Sign(std::string_view label, std::string_view transcript) const {
  return SignWithKey(keys_.front(), label, transcript);
}

bool PeerSecret::Verify(std::string_view label, std::string_view transcript,
                        std::string_view mac) const {
  return std::ranges::any_of(keys_, [&](const Mac& key) {
    const Mac expected = SignWithKey(key, label, transcript);
    return mac.size() == expected.size() &&
           ::CRYPTO_memcmp(mac.data(), expected.data(), expected.size()) == 0;
  });
}

CallerHandshake::CallerHandshake(const PeerSecret& secret, const Hello& hello, Random& random)
    : secret_(secret), transcript_(EncodeHello(hello, random)), output_(transcript_) {}

HandshakeStep CallerHandshake::Feed(std::string_view bytes) {
  CHECK(bytes.size() == needed_ && state_ != State::kOver);
  switch (state_) {
    case State::kTag:
      verdict_head_ = bytes;
      if (bytes.front() == kTagChallenge && !callee_is_proven_) {
        state_ = State::kChallenge;
        needed_ = kChallengeBytes - 1;
      } else if (bytes.front() == kTagRefused ||
                 (bytes.front() == kTagAccepted && callee_is_proven_)) {
        state_ = State::kVerdictHead;
        needed_ = kVerdictHeadBytes;
      } else {
        return RefuseLocally(RefusalCode::kMalformed, "the peer does not speak this protocol");
      }
      return HandshakeStep::kNeedBytes;
    case State::kChallenge:
      return OnChallenge(bytes);
    case State::kVerdictHead: {
      verdict_head_ += bytes;
      const std::size_t text =
          static_cast<unsigned char>(bytes[1]) + 256U * static_cast<unsigned char>(bytes[2]);
      if (text > kRefusalTextMax) {
        return RefuseLocally(RefusalCode::kMalformed, "the peer's answer is too long");
      }
      state_ = State::kVerdictTail;
      needed_ = text + kMacBytes;
      return HandshakeStep::kNeedBytes;
    }
    case State::kVerdictTail:
      return OnVerdict(bytes);
    case State::kOver:
      break;
  }
  return HandshakeStep::kRefused;
}

HandshakeStep CallerHandshake::OnChallenge(std::string_view bytes) {
  transcript_ += bytes.substr(0, kNonceBytes);
  if (!secret_.Verify(kCalleeLabel, channel_ + transcript_, bytes.substr(kNonceBytes))) {
    return RefuseLocally(RefusalCode::kBadSecret, "the peer does not know our raft-shared-secret");
  }
  callee_is_proven_ = true;
  const Mac proof = secret_.Sign(kCallerLabel, channel_ + transcript_);
  output_.assign(proof.data(), proof.size());
  state_ = State::kTag;
  needed_ = 1;
  return HandshakeStep::kNeedBytes;
}

HandshakeStep CallerHandshake::OnVerdict(std::string_view tail) {
  const std::string_view text = tail.substr(0, tail.size() - kMacBytes);
  const std::string body = verdict_head_ + std::string(text);
  const bool is_signed =
      callee_is_proven_ &&
      secret_.Verify(kVerdictLabel, channel_ + transcript_ + body, tail.substr(text.size()));
  state_ = State::kOver;
  if (verdict_head_[0] == kTagAccepted) {
    if (is_signed) return HandshakeStep::kAccepted;
    return RefuseLocally(RefusalCode::kMalformed, "the peer's answer is not authentic");
  }
  refusal_ = Refusal{static_cast<RefusalCode>(verdict_head_[1]), std::string(text), is_signed};
  return HandshakeStep::kRefused;
}

HandshakeStep CallerHandshake::RefuseLocally(RefusalCode code, std::string text) {
  state_ = State::kOver;
  refusal_ = Refusal{code, std::move(text), false};
  return HandshakeStep::kRefused;
}

CalleeHandshake::CalleeHandshake(const PeerSecret& secret, Random& random)
    : secret_(secret), random_(random) {}

HandshakeStep CalleeHandshake::Feed(std::string_view bytes) {
  CHECK(bytes.size() == needed_);
  switch (state_) {
    case State::kPrefix:
      return OnPrefix(bytes);
    case State::kHello:
      return OnHello(bytes);
    case State::kProof:
      return OnProof(bytes);
    case State::kProven:
    case State::kOver:
      break;
  }
  PANIC("a handshake that is over takes no bytes");
}

HandshakeStep CalleeHandshake::OnPrefix(std::string_view bytes) {
  if (!bytes.starts_with(kMagic)) {
    // Nothing is said to a stranger that doesn't even know the protocol.
    state_ = State::kOver;
    refusal_ = Refusal{RefusalCode::kMalformed, "not an Almanac Raft handshake", false};
    return HandshakeStep::kRefused;
  }
  if (ByteReader(bytes.substr(kMagic.size())).U32() != kHandshakeVersion) {
    return RefuseEarly(RefusalCode::kWrongVersion,
                       "this member speaks version " + std::to_string(kHandshakeVersion));
  }
  transcript_ = bytes;
  state_ = State::kHello;
  needed_ = kHelloBytes - kHelloPrefixBytes;
  return HandshakeStep::kNeedBytes;
}

HandshakeStep CalleeHandshake::OnHello(std::string_view bytes) {
  transcript_ += bytes;
  const std::optional<Hello> hello = DecodeHello(transcript_);
  if (!hello) return RefuseEarly(RefusalCode::kMalformed, "unknown kind of connection");
  hello_ = *hello;
  const std::string nonce = FreshNonce(random_);
  transcript_ += nonce;
  const Mac mac = secret_.Sign(kCalleeLabel, channel_ + transcript_);
  output_.assign(1, kTagChallenge);
  output_ += nonce;
  output_.append(mac.data(), mac.size());
  state_ = State::kProof;
  needed_ = kMacBytes;
  return HandshakeStep::kNeedBytes;
}

HandshakeStep CalleeHandshake::OnProof(std::string_view bytes) {
  if (!secret_.Verify(kCallerLabel, channel_ + transcript_, bytes)) {
    return RefuseEarly(RefusalCode::kBadSecret, "raft-shared-secret differs");
  }
  state_ = State::kProven;
  needed_ = 0;
  return HandshakeStep::kProven;
}

HandshakeStep CalleeHandshake::RefuseEarly(RefusalCode code, std::string_view text) {
  WriteVerdict(false, code, text, false);
  refusal_ = Refusal{code, std::string(text), false};
  return HandshakeStep::kRefused;
}

void CalleeHandshake::Accept() {
  CHECK(state_ == State::kProven);
  WriteVerdict(true, RefusalCode{}, "", true);
}

void CalleeHandshake::Refuse(RefusalCode code, std::string_view text) {
  CHECK(state_ == State::kProven);
  WriteVerdict(false, code, text.substr(0, kRefusalTextMax), true);
}

void CalleeHandshake::WriteVerdict(bool is_accepted, RefusalCode code, std::string_view text,
                                   bool sign) {
  output_ =
      VerdictBody(is_accepted ? kTagAccepted : kTagRefused, static_cast<std::uint8_t>(code), text);
  const Mac mac = sign ? secret_.Sign(kVerdictLabel, channel_ + transcript_ + output_) : Mac{};
  output_.append(mac.data(), mac.size());
  state_ = State::kOver;
}

}  // namespace almanac::consensus::raft
