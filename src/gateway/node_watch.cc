// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/node_watch.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>

#include "base/log.h"

namespace almanac::gateway {
namespace {

/// A starting node needs longer than this from listening to its first answer.
constexpr std::chrono::milliseconds kBetweenNodeDials{50};
/// A node with Flux listens for many seconds before it takes requests, and logs each one that it
/// drops. So the delay before the question doubles up to this limit. An idle link is not logged.
constexpr std::chrono::seconds kQuestionDelayMax{2};

}  // namespace

void NodeWatch::Connect() {
  link_ = std::make_unique<Channel>(loop_, node_, [this] { Advance(); });
  question_timer_ = loop_.RunAt(loop_.clock().Now() + question_delay_, [this] {
    question_.Append(kHarmlessQuestion);
    Advance();
  });
  Advance();
}

void NodeWatch::Advance() {
  const Channel::State state = link_->Open();
  shared_.gate.NoteDial(link_->is_refused());
  if (state == Channel::State::kFailed) return Retry(link_->failure());
  if (state != Channel::State::kOpen) return link_->Wait();
  ReadGate& gate = shared_.gate;
  if (!gate.is_listening()) {
    gate.NoteListening();
    on_change_();
  }
  link_->Send(question_);
  for (std::array<char, 256> reply{};;) {
    const IoOutcome::Kind got = link_->Read(reply).kind;
    if (got == IoOutcome::Kind::kWouldBlock) return link_->Wait();
    if (got != IoOutcome::Kind::kMoved) return Retry("it has closed the connection");
    if (gate.has_answered()) continue;
    log::Info("The data node answers", {{"node", node_.address.ToString()}});
    last_failure_.clear();
    gate.NoteFirstAnswer(loop_.clock().Now());
    on_change_();
  }
}

void NodeWatch::Retry(const std::string& why) {
  if (std::exchange(last_failure_, why) != why) {
    log::Warn("Cannot reach the data node; refusing connections until it listens",
              {{"node", node_.address.ToString()}, {"error", why}});
  }
  link_.reset();
  question_.Clear();
  loop_.Cancel(question_timer_);
  const bool was_dropped = shared_.gate.is_listening() && !shared_.gate.has_answered();
  question_delay_ = was_dropped ? std::clamp<Duration>(2 * question_delay_, 2 * kBetweenNodeDials,
                                                       kQuestionDelayMax)
                                : Duration();
  loop_.RunAt(loop_.clock().Now() + kBetweenNodeDials, [this] { Connect(); });
  if (!shared_.gate.is_listening()) return;
  shared_.gate.NoteEnd();
  on_change_();
}

}  // namespace almanac::gateway
