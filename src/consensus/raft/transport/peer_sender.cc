// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/peer_sender.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "base/log.h"

namespace almanac::consensus::raft {
namespace {

/// With an election timeout, well within limits::kStaleReadAfter.
constexpr std::chrono::seconds kCutOffAfter{3};

}  // namespace

PeerSender::PeerSender(const DialEnvironment& environment, std::string address,
                       std::size_t queue_bytes_max, Callbacks callbacks)
    : environment_(environment),
      address_(std::move(address)),
      queue_bytes_max_(queue_bytes_max),
      callbacks_(std::move(callbacks)),
      next_pause_(limits::kReconnectPauseMin) {
  Connect();
}

PeerSender::~PeerSender() {
  if (pause_) environment_.loop->Cancel(*pause_);
  if (dial_) dial_->Abandon();
  if (link_) link_->Close();
}

void PeerSender::Send(std::string_view message, const std::shared_ptr<void>& owner) {
  if (link_ && link_->queued_bytes() + message.size() <= queue_bytes_max_) {
    link_->Append(FrameType::kMessage, message, owner);
  } else if (dial_ && waiting_.bytes() + message.size() <= queue_bytes_max_) {
    waiting_.Append(FrameType::kMessage, message, owner);
  } else {
    callbacks_.on_unreachable();
  }
}

void PeerSender::Flush() {
  if (link_) link_->Flush();
}

bool PeerSender::TakeSignOfExit() {
  return is_port_closed_ && std::exchange(has_lost_link_, false);
}

void PeerSender::ConnectNow() {
  is_port_closed_ = false;
  failing_since_.reset();
  is_cut_off_ = false;
  if (pause_) {
    environment_.loop->Cancel(*std::exchange(pause_, std::nullopt));
    Connect();
  } else if (dial_ && dial_->is_knocking()) {
    // Knocks that nobody heard are repeated after seconds.
    std::exchange(dial_, nullptr)->Abandon();
    Connect();
  }
}

void PeerSender::Connect() {
  dial_ = Dial::Start(environment_, address_, callbacks_.next_hello(),
                      [this](DialOutcome outcome) { OnDialled(std::move(outcome)); });
}

void PeerSender::OnDialled(DialOutcome outcome) {
  dial_.reset();
  is_port_closed_ = outcome.is_port_closed;
  if (outcome.stream) return OnOpen(std::move(*outcome.stream));
  const Error& why = outcome.stream.error();
  if (why.code == ErrorCode::kDenied && !outcome.refusal && why.message != last_denial_) {
    last_denial_ = why.message;
    log::Warn("raft peer not accepted", {{"address", address_}, {"error", why.message}});
  } else {
    log::Debug("raft peer not connected", {{"address", address_}, {"error", why.message}});
  }
  const Instant now = environment_.loop->clock().Now();
  failing_since_ = failing_since_.value_or(now);
  is_cut_off_ = now - *failing_since_ >= kCutOffAfter;
  waiting_.Clear();
  callbacks_.on_unreachable();
  ScheduleConnect(outcome.refusal.has_value());
  if (outcome.refusal) callbacks_.on_refused(*outcome.refusal);
}

void PeerSender::OnOpen(std::unique_ptr<ByteStream> stream) {
  Link::Events events;
  // Nothing comes back on this connection but its end.
  events.on_frame = [](const Frame&) { return false; };
  events.on_closed = [this](const Error& why) {
    log::Debug("raft peer disconnected", {{"address", address_}, {"error", why.message}});
    const std::shared_ptr<Link> keep = std::exchange(link_, nullptr);
    has_lost_link_ = true;
    callbacks_.on_unreachable();
    ScheduleConnect(false);
  };
  auto link = Link::Open(*environment_.loop, std::move(stream),
                         std::exchange(waiting_, FrameQueue()), std::move(events));
  if (!link) {
    callbacks_.on_unreachable();
    return ScheduleConnect(false);
  }
  link_ = std::move(*link);
  last_denial_.clear();
  failing_since_.reset();
  is_cut_off_ = false;
  next_pause_ = limits::kReconnectPauseMin;
}

void PeerSender::ScheduleConnect(bool was_refused) {
  if (was_refused) next_pause_ = limits::kReconnectPauseMax;
  // Half to all of it, so that members which lost each other at once don't come back at once.
  const auto half = std::min<Duration>(next_pause_, environment_.redial_time) / 2;
  const Duration pause =
      half + Duration(environment_.random.Below(static_cast<std::uint64_t>(half.count())));
  next_pause_ = std::min<Duration>(2 * next_pause_, limits::kReconnectPauseMax);
  EventLoop& loop = *environment_.loop;
  pause_ = loop.RunAt(loop.clock().Now() + pause, [this] {
    pause_.reset();
    Connect();
  });
}

}  // namespace almanac::consensus::raft
