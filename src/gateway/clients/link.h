// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One HTTP connection, to a client or to a node.
//
// Layer: gateway.
#pragma once

#include <span>
#include <string>

#include "gateway/clients/strand.h"
#include "http/server/message_stream.h"

namespace almanac::gateway {

/// The limit of a data node.
inline constexpr std::size_t kHeadBytesMax = (std::size_t{1} << 20U) + 4096;

/// What the links of one thread share. The referenced objects must outlive them.
struct LinkEnvironment {
  EventLoop& loop;
  Budget& queues;
  std::span<char> buffer;  ///< For one read. It has at least ByteQueue::kPieceBytes.
};

/// Confined to the loop. No operation blocks; one that cannot continue ends the next pause of the
/// link's strand as soon as it can.
class Link {
 public:
  enum class Input : std::uint8_t { kOpen, kEnded, kFailed };

  /// Takes an accepted socket. `tls` may be null.
  Link(const LinkEnvironment& env, Strand& strand, UniqueFd socket, const tls::ServerContext* tls);
  Link(const LinkEnvironment& env, Strand& strand, const NodeEndpoint& node);
  ~Link() { HandTo(nullptr); }
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  /// Without a strand, the link is idle, and runs `on_end` as soon as the other side sends or
  /// closes. That may destroy the link.
  void HandTo(Strand* strand, Task on_end = nullptr);

  /// kUnavailable if the host has refused at once, and kTimeout or kRejected otherwise.
  Async<Status> Open(Instant deadline);
  /// Returns whether the parser has got further. It stops at the end of a head.
  [[nodiscard]] Result<bool> Receive(http::MessageParser& parser, const http::ByteSink& body);
  /// Keeps a few bytes that come before their time, so that input() shows the end behind them.
  void Listen();
  /// Drops the line ends at the start of the waiting bytes.
  void SkipLineEnds() { inbox_.erase(0, inbox_.find_first_not_of("\r\n")); }
  /// Drops whatever has arrived. Returns whether that was anything.
  bool Discard();
  /// Returns whether any bytes have left the outbox.
  bool Flush() { return channel_.Send(outbox_); }
  /// Small pieces wait in the outbox for Flush(). Large ones leave at once, without a copy.
  [[nodiscard]] http::ByteSink sink() {
    return [this](std::string_view bytes) {
      if (bytes.size() < ByteQueue::kPieceBytes) return outbox_.Append(bytes);
      channel_.Send(outbox_, bytes);
    };
  }

  [[nodiscard]] Channel& channel() { return channel_; }
  [[nodiscard]] Input input() const { return input_; }
  [[nodiscard]] bool is_flushed() const { return outbox_.empty(); }
  /// The bytes that have arrived, and that no parser has taken.
  [[nodiscard]] std::size_t waiting_bytes() const { return inbox_.size(); }

 private:
  void Notice();
  [[nodiscard]] std::string_view Read(std::span<char> into);

  const LinkEnvironment& env_;
  Channel channel_;
  ByteQueue outbox_{env_.queues};
  std::string inbox_;
  bool is_inbox_stale_ = false;  ///< The parser has seen all of it, and needs more.
  Input input_ = Input::kOpen;
  Strand* strand_ = nullptr;
  Task on_end_;
};

}  // namespace almanac::gateway
