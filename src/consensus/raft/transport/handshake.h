// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The handshake that stands before every connection between members: both sides prove the shared
// secret over everything that they said, before a byte of Raft is parsed (contracts 33).
//
// Layer: consensus/raft/transport. Pure: bytes in, bytes out; no sockets, no clock. All messages
// are of fixed size but the refusal, which is bounded, so nothing is allocated for a stranger
// beyond a few hundred bytes.
//
//   caller -> callee   hello      magic 8, version 4, kind 1, group 16, from 8, to 8, boot 8, epoch
//   8, nonce 32 callee -> caller   challenge  tag 1, nonce 32, mac 32          mac over hello,
//   callee's nonce caller -> callee   proof      mac 32                           over the same,
//   under another label callee -> caller   verdict    tag 1, code 1, text length 2, text, mac 32
//
// In place of the challenge the callee may send a verdict with a zero mac (a version that it
// doesn't speak, say): it is reported as not authenticated. Fresh nonces of both sides are inside
// every mac, so nothing can be replayed; the label names the direction, so nothing can be
// reflected. Where the connection is a TLS session, every mac also covers a secret of that session
// (BindTo), so nothing can be passed on into another.
#pragma once

#include <array>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "consensus/raft/transport/peer_identity.h"

namespace almanac::consensus::raft {

inline constexpr std::uint32_t kHandshakeVersion = 1;
inline constexpr std::size_t kNonceBytes = 32;
inline constexpr std::size_t kMacBytes = 32;
inline constexpr std::size_t kHelloBytes = 8 + 4 + 1 + 16 + 4 * 8 + kNonceBytes;
/// Magic and version: what every version of the handshake starts with.
inline constexpr std::size_t kHelloPrefixBytes = 12;
inline constexpr std::size_t kChallengeBytes = 1 + kNonceBytes + kMacBytes;
inline constexpr std::size_t kRefusalTextMax = 256;

using Mac = std::array<char, kMacBytes>;

/// `raft-shared-secret` as a key. The empty secret is a secret like any other. Immutable; has no
/// formatter.
class PeerSecret {
 public:
  /// Verify() also accepts the `previous` secrets; Sign() never uses them.
  explicit PeerSecret(std::string_view secret, const std::vector<std::string>& previous = {});
  /// HMAC-SHA-256 over the label and the parts.
  [[nodiscard]] Mac Sign(std::string_view label, std::string_view transcript) const;
  /// In time that does not depend on where the two differ.
  [[nodiscard]] bool Verify(std::string_view label, std::string_view transcript,
                            std::string_view mac) const;

 private:
  std::vector<Mac> keys_;  ///< The first one signs.
};

/// What a side of the handshake wants next.
enum class HandshakeStep {
  kNeedBytes,  ///< Send output(), then feed exactly needed() bytes.
  kProven,     ///< Callee only: the caller proved itself; Accept() or Refuse() ends it.
  kAccepted,   ///< The connection is open. The callee has output() to send first.
  kRefused,    ///< refusal() says why; send output() if there is any, then close.
};

/// The calling side. Thread-compatible.
class CallerHandshake {
 public:
  CallerHandshake(const PeerSecret& secret, const Hello& hello, Random& random);
  /// Before the first Feed().
  void BindTo(std::string channel) { channel_ = std::move(channel); }
  /// Takes exactly needed() bytes.
  HandshakeStep Feed(std::string_view bytes);
  [[nodiscard]] std::size_t needed() const { return needed_; }
  /// What is to be sent now; cleared by the call.
  [[nodiscard]] std::string TakeOutput() { return std::exchange(output_, {}); }
  [[nodiscard]] const Refusal& refusal() const { return refusal_; }

 private:
  enum class State { kTag, kChallenge, kVerdictHead, kVerdictTail, kOver };
  HandshakeStep OnChallenge(std::string_view bytes);
  HandshakeStep OnVerdict(std::string_view tail);
  HandshakeStep RefuseLocally(RefusalCode code, std::string text);

  const PeerSecret& secret_;
  std::string channel_;     ///< Empty: plain TCP.
  std::string transcript_;  ///< The hello, and the callee's nonce once it is known.
  std::string output_;
  std::string verdict_head_;
  State state_ = State::kTag;
  std::size_t needed_ = 1;
  bool callee_is_proven_ = false;
  Refusal refusal_;
};

/// The answering side. Thread-compatible.
class CalleeHandshake {
 public:
  CalleeHandshake(const PeerSecret& secret, Random& random);
  /// Before the first Feed().
  void BindTo(std::string channel) { channel_ = std::move(channel); }
  HandshakeStep Feed(std::string_view bytes);
  [[nodiscard]] std::size_t needed() const { return needed_; }
  [[nodiscard]] std::string TakeOutput() { return std::exchange(output_, {}); }
  /// Whole once the step is kProven.
  [[nodiscard]] const Hello& hello() const { return hello_; }
  [[nodiscard]] const Refusal& refusal() const { return refusal_; }
  /// After kProven.
  void Accept();
  void Refuse(RefusalCode code, std::string_view text);

 private:
  enum class State { kPrefix, kHello, kProof, kProven, kOver };
  HandshakeStep OnPrefix(std::string_view bytes);
  HandshakeStep OnHello(std::string_view bytes);
  HandshakeStep OnProof(std::string_view bytes);
  HandshakeStep RefuseEarly(RefusalCode code, std::string_view text);
  void WriteVerdict(bool is_accepted, RefusalCode code, std::string_view text, bool sign);

  const PeerSecret& secret_;
  Random& random_;
  std::string channel_;  ///< Empty: plain TCP.
  std::string transcript_;
  std::string output_;
  State state_ = State::kPrefix;
  std::size_t needed_ = kHelloPrefixBytes;
  Hello hello_;
  Refusal refusal_;
};

/// Whether a connection's first bytes can be a member's, with or without TLS.
[[nodiscard]] bool BeginsLikePeer(std::string_view first_bytes);

}  // namespace almanac::consensus::raft
