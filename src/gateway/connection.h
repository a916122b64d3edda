// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Moves the bytes of one conversation between the caller's socket and the node's.
//
// Layer: gateway.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "gateway/channel.h"
#include "gateway/conversation.h"

namespace almanac::gateway {

/// The referenced objects must outlive every connection.
struct ConnectionEnvironment {
  EventLoop& loop;
  SharedState& shared;
  const NodeEndpoint& node;
  WorkerPool& handshakes;
  const tls::ServerContext* tls = nullptr;
  std::span<char> buffer{};  ///< For one read. It has at least ByteQueue::kPieceBytes.
};

/// Confined to the loop.
class Connection {
 public:
  /// `on_ready` must call Advance(), and so must the creator.
  Connection(const ConnectionEnvironment& env, UniqueFd socket, const Task& on_ready);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  /// Does what is possible without waiting. If it returns false, destroy the connection.
  [[nodiscard]] bool Advance();
  [[nodiscard]] const Conversation& conversation() const { return conversation_; }

 private:
  void MoveBytes();
  void AwaitTick(Duration period);
  /// These two return whether they have made progress.
  [[nodiscard]] bool ServeAsker();
  [[nodiscard]] bool ServeNode();
  [[nodiscard]] Channel::State OpenNode();
  [[nodiscard]] Channel::State OpenBoth();
  /// Returns whether the conversation has ended, and the asker has been told.
  [[nodiscard]] bool Finish();
  [[nodiscard]] std::span<char> ReadBuffer() const;

  const ConnectionEnvironment& env_;
  const Task on_ready_;
  Conversation conversation_;
  Channel asker_;
  std::unique_ptr<Channel> node_;  ///< Null after the node has ended it.
  EventLoop::TimerId opening_timer_;
  std::optional<EventLoop::TimerId> tick_timer_;
  const std::uint64_t earlier_signs_ = env_.shared.signs_of_life;
  /// Null if no other connection was opening, because a handover would then only add a delay.
  WorkerPool* const handshakes_ = env_.shared.opening++ > 0 ? &env_.handshakes : nullptr;
  bool has_reached_node_ = false;
  bool has_ticked_ = false;
  bool is_open_ = false;
  bool has_failed_ = false;
};

}  // namespace almanac::gateway
