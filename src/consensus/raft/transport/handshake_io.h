// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Moves a handshake over a byte stream: reads exactly what it needs, writes what it says.
//
// Layer: consensus/raft/transport.
#pragma once

#include <algorithm>
#include <array>
#include <string>

#include "consensus/raft/transport/byte_stream.h"
#include "consensus/raft/transport/handshake.h"

namespace almanac::consensus::raft {

/// Bytes of one handshake on their way. Confined to the loop that watches the stream.
class HandshakeIo {
 public:
  /// Drives `handshake` as far as the stream lets it. kNeedBytes: wait for the stream to be
  /// readable. kUnavailable when the stream ended or failed. What the handshake wanted to say last
  /// has been sent when this returns.
  template <typename Handshake>
  [[nodiscard]] Result<HandshakeStep> Drive(ByteStream& stream, Handshake& handshake) {
    for (;;) {
      if (Status sent = Send(stream, handshake.TakeOutput()); !sent) {
        return std::unexpected(sent.error());
      }
      std::array<char, kReadMax> into;
      const std::size_t missing = handshake.needed() - partial_.size();
      const IoOutcome io = stream.Read(std::span(into).first(std::min(missing, into.size())));
      if (io.kind == IoOutcome::Kind::kWouldBlock) return HandshakeStep::kNeedBytes;
      if (io.kind != IoOutcome::Kind::kMoved) {
        return Fail(ErrorCode::kUnavailable, "the connection was closed during the handshake");
      }
      partial_.append(into.data(), io.bytes);
      if (partial_.size() < handshake.needed()) continue;
      const std::string whole = std::exchange(partial_, {});
      const HandshakeStep step = handshake.Feed(whole);
      if (step == HandshakeStep::kNeedBytes) continue;
      if (Status sent = Send(stream, handshake.TakeOutput()); !sent) {
        return std::unexpected(sent.error());
      }
      return step;
    }
  }

  /// The few hundred bytes of a handshake always fit into a fresh socket's buffer; a peer for which
  /// they don't is no peer.
  [[nodiscard]] static Status Send(ByteStream& stream, std::string_view bytes) {
    while (!bytes.empty()) {
      const IoOutcome io = stream.Write(std::array{bytes});
      if (io.kind != IoOutcome::Kind::kMoved) {
        return Fail(ErrorCode::kUnavailable, "cannot write to the connection");
      }
      bytes.remove_prefix(io.bytes);
    }
    return {};
  }

 private:
  static constexpr std::size_t kReadMax = 512;
  std::string partial_;
};

}  // namespace almanac::consensus::raft
