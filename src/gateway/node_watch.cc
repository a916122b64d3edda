// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/node_watch.h"

#include <array>
#include <chrono>
#include <utility>

#include "base/log.h"

namespace almanac::gateway {
namespace {

/// A starting node needs longer than this from listening to its first answer.
constexpr std::chrono::milliseconds kBetweenNodeDials{50};
/// The header byte, and a MapType request without a shard, a measurement or a field. A node listens
/// while it loads its shards, but answers only afterwards.
constexpr std::string_view kHarmlessQuestion("\x02\x1b\0\0\0\0\0\0\0\x04\x12\0\x1a\0", 14);

}  // namespace

void NodeWatch::Connect() {
  link_ = std::make_unique<Channel>(loop_, node_, [this] { Advance(); });
  question_.Append(kHarmlessQuestion);
  Advance();
}

void NodeWatch::Advance() {
  const Channel::State state = link_->Open();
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
    loop_.RunAt(loop_.clock().Now() + kVerdictWaitMax, on_change_);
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
  loop_.RunAt(loop_.clock().Now() + kBetweenNodeDials, [this] { Connect(); });
  if (!shared_.gate.is_listening()) return;
  shared_.gate.NoteEnd();
  on_change_();
}

}  // namespace almanac::gateway
