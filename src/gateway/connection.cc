// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/connection.h"

#include <chrono>
#include <utility>

#include "gateway/upload_watch.h"

namespace almanac::gateway {
namespace {

using Awaits = Exchange::Awaits;

/// A data node allows the same time for a connection's first byte, and sets no limit afterwards.
constexpr std::chrono::seconds kFirstByteTimeout{30};
/// How often a slow stream is passed on. One that ends sooner can fail over after any cut.
constexpr std::chrono::milliseconds kStreamTick{250};

}  // namespace

Connection::Connection(const ConnectionEnvironment& env, UniqueFd socket, const Task& on_ready)
    : env_(env),
      on_ready_(on_ready),
      conversation_(env.shared, on_ready),
      asker_(env.loop, std::move(socket), env.tls, on_ready),
      node_(std::make_unique<Channel>(env.loop, env.node, on_ready)),
      opening_timer_(env.loop.RunAt(env.loop.clock().Now() + kFirstByteTimeout, [this, on_ready] {
        if (conversation_.has_begun()) return;
        has_failed_ = true;
        on_ready();
      })) {
  asker_.IssueNoTickets();  // Data nodes keep none.
}

Connection::~Connection() {
  if (!is_open_) --env_.shared.opening;
  env_.loop.Cancel(opening_timer_);
  if (tick_timer_) env_.loop.Cancel(*tick_timer_);
}

Channel::State Connection::OpenNode() {
  const Channel::State state = node_->Open(handshakes_);
  if (state == Channel::State::kOpen && !std::exchange(has_reached_node_, true)) {
    ++env_.shared.signs_of_life;
  }
  return state;
}

// An asker gives up a handshake with a frozen node after a second, and tries another owner, whereas
// it would wait for a reply without a limit. So its handshake waits for a new sign of life. That
// may come from any connection, because a busy node can need most of the second for this one.
Channel::State Connection::OpenBoth() {
  const Channel::State state = OpenNode();
  const bool is_alive =
      state != Channel::State::kFailed && env_.shared.signs_of_life > earlier_signs_;
  return is_alive ? asker_.Open(handshakes_) : state;
}

bool Connection::Advance() {
  if (!is_open_) {
    const Channel::State state = OpenBoth();
    if (state == Channel::State::kFailed) return false;
    is_open_ = state == Channel::State::kOpen;
    if (is_open_) --env_.shared.opening;
  }
  conversation_.Resume();
  MoveBytes();
  if (std::exchange(has_ticked_, false)) {
    conversation_.Tick();
    MoveBytes();
  }
  if (has_failed_ || asker_.is_broken() || Finish()) return false;
  asker_.Wait();
  if (node_) node_->Wait();
  const Awaits awaits = conversation_.awaits();
  if (awaits == Awaits::kPoints && !conversation_.has_bytes_for_asker()) AwaitTick(kStreamTick);
  if (awaits == Awaits::kUpload) AwaitTick(kUploadTick);
  return true;
}

void Connection::MoveBytes() {
  for (bool has_progress = is_open_; has_progress && !has_failed_;) {
    has_progress = ServeAsker();
    has_progress = ServeNode() || has_progress;
  }
}

void Connection::AwaitTick(Duration period) {
  if (tick_timer_) return;
  tick_timer_ = env_.loop.RunAt(env_.loop.clock().Now() + period, [this, on_ready = on_ready_] {
    tick_timer_.reset();
    has_ticked_ = true;
    if (node_) node_->TakeBatch();
    on_ready();
  });
}

std::span<char> Connection::ReadBuffer() const {
  return env_.shared.queues.is_spent() ? env_.buffer.first(ByteQueue::kPieceBytes) : env_.buffer;
}

bool Connection::ServeAsker() {
  const bool has_sent =
      conversation_.has_bytes_for_asker() && asker_.Send(conversation_.to_asker());
  if (has_sent && conversation_.awaits() == Awaits::kFiles) conversation_.Resume();
  if (!conversation_.wants_asker()) return has_sent;
  // What follows a request is kept outside the budget, so only a relay reads much at once.
  const std::span<char> buffer = conversation_.awaits() != Awaits::kRequest
                                     ? ReadBuffer()
                                     : env_.buffer.first(ByteQueue::kPieceBytes);
  const IoOutcome got = asker_.Read(buffer);
  if (got.kind == IoOutcome::Kind::kMoved) conversation_.FromAsker({buffer.data(), got.bytes});
  if (got.kind == IoOutcome::Kind::kEnded) conversation_.AskerEnded();
  if (got.kind == IoOutcome::Kind::kFailed) has_failed_ = true;
  return has_sent || got.kind != IoOutcome::Kind::kWouldBlock;
}

bool Connection::ServeNode() {
  ByteQueue& queue = conversation_.to_node();
  if (conversation_.ending() != Ending::kOpen || (!node_ && queue.empty())) return false;
  if (!node_) node_ = std::make_unique<Channel>(env_.loop, env_.node, on_ready_);
  const Channel::State state = OpenNode();
  if (state == Channel::State::kFailed) {
    if (conversation_.awaits() == Awaits::kProof) conversation_.NodeEnded(Ending::kReset);
    has_failed_ = true;
  }
  if (state != Channel::State::kOpen) return false;
  // The node makes two writes for each point, and a wake-up for each would slow it down.
  if (conversation_.awaits() == Awaits::kPoints) node_->AwaitBatches();
  const std::span<char> buffer = ReadBuffer();
  const IoOutcome got = conversation_.wants_node() ? node_->Read(buffer) : IoOutcome();
  if (got.kind == IoOutcome::Kind::kMoved) {
    conversation_.FromNode({buffer.data(), got.bytes});
  } else if (got.kind != IoOutcome::Kind::kWouldBlock) {
    // The reset that follows spares the node's side of the connection its TIME_WAIT.
    node_.reset();
    conversation_.NodeEnded(got.kind == IoOutcome::Kind::kEnded ? Ending::kClose : Ending::kReset);
    return true;
  }
  const bool has_sent = node_->Send(queue);
  if (conversation_.has_asker_ended() && queue.empty()) node_->EndSending();
  return has_sent || got.kind == IoOutcome::Kind::kMoved;
}

bool Connection::Finish() {
  if (conversation_.ending() == Ending::kOpen || conversation_.has_bytes_for_asker()) return false;
  if (conversation_.ending() == Ending::kReset) {
    return !conversation_.must_deliver() || asker_.HasDelivered();
  }
  if (!asker_.EndSending()) return false;
  asker_.AllowClose();
  return true;
}

}  // namespace almanac::gateway
