// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/conversation.h"

#include <utility>

#include "gateway/upload_watch.h"
#include "wire/data_node_codec.h"

namespace almanac::gateway {

bool Conversation::wants_asker() const {
  return is_open() && !line_.has_asker_ended && awaits() <= Exchange::Awaits::kUpload &&
         line_.to_node.empty();
}

void Conversation::BeginExchange(std::string_view* bytes) {
  if (!std::exchange(has_begun_, true)) {
    if (bytes->front() == wire::data_node::kHeaderByte)
      return line_.to_node.Append(TakeFront(bytes, 1));
    exchange_ = NewForeignRelay(line_, bytes->front());
    return;
  }
  if (IsStallProbe(*bytes)) ++line_.shared.stall_probes;
  const auto type = static_cast<std::uint8_t>(bytes->front());
  const Handling handling = HandlingOf(type);
  exchange_ = handling == Handling::kInspect ? NewRead(line_, static_cast<ReadKind>(type))
              : handling == Handling::kPass  ? NewCall(line_, type)
                                             : NewRelay(line_, type);
}

void Conversation::FromAsker(std::string_view bytes) {
  while (!bytes.empty() && is_open()) {
    if (!exchange_) {
      BeginExchange(&bytes);
    } else if (awaits() <= Exchange::Awaits::kUpload) {
      exchange_->FromAsker(&bytes);
    } else {
      early_ += std::exchange(bytes, {});
    }
  }
}

void Conversation::FromNode(std::string_view bytes) {
  while (!bytes.empty() && is_open()) {
    if (!exchange_) return line_.Refuse({Refusal::kMalformed});
    exchange_->FromNode(&bytes);
    Continue();
  }
}

void Conversation::Resume() {
  if (!exchange_ || !is_open()) return;
  exchange_->Resume();
  Continue();
}

void Conversation::Tick() {
  if (exchange_ && is_open()) exchange_->Tick();
}

void Conversation::Continue() {
  if (!is_open() || awaits() != Exchange::Awaits::kNothing) return;
  exchange_.reset();
  line_.framer.Clear();
  has_served_ = true;
  FromAsker(std::exchange(early_, {}));
}

void Conversation::AskerEnded() {
  line_.has_asker_ended = true;
  // Otherwise the node sees the close, and ends the conversation.
  if (line_.needs_header_byte || (exchange_ && awaits() == Exchange::Awaits::kRequest)) {
    line_.ending = Ending::kReset;
  }
}

void Conversation::NodeEnded(Ending how) {
  if (!is_open()) return;
  // An asker silently omits a node's rows from a SHOW if it meets a dead connection in its pool, so
  // that connection outlives the node. One without any request may be a meta server's link, which
  // must end with the node.
  if (has_served_ && (!exchange_ || exchange_->is_unsent()) && !line_.has_asker_ended) {
    line_.needs_header_byte = true;
    line_.to_node.Clear();
  } else if (exchange_) {
    exchange_->NodeEnded(how);
  } else {
    line_.ending = how;
  }
}

}  // namespace almanac::gateway
