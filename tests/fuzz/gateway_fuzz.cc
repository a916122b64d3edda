// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The bytes that a gateway gets from a caller and from its node. The input is a series of steps:
// one byte for the kind, one for a length, and that many bytes.
#include <string_view>

#include "base/check.h"
#include "fuzz_target.h"
#include "gateway/conversation.h"
#include "testing/manual_clock.h"

namespace almanac::fuzz {

void RunOne(std::string_view input) {
  const testing::ManualClock clock;
  gateway::SharedState shared{clock, gateway::ReadGate(1)};
  shared.gate.NoteListening();
  shared.gate.NoteFirstAnswer(clock.Now());
  shared.gate.NoteVerdict("1", {{ShardId(2)}, {ShardId(1), ShardId(2)}}, clock.Now(), clock.Now());
  bool may_close = input.contains("G");
  for (gateway::Conversation talk(shared); input.size() >= 2;) {
    const char kind = input[0];
    const std::string_view bytes = input.substr(2, static_cast<unsigned char>(input[1]));
    input.remove_prefix(2 + bytes.size());
    if (kind == 'a' && talk.wants_asker()) talk.FromAsker(bytes);
    if (kind == 'e' && talk.wants_asker()) talk.AskerEnded();
    if (kind == 'n') talk.FromNode(bytes);
    if (kind == 't') talk.Tick();
    if (kind == 'c') talk.NodeEnded(gateway::Ending::kClose);
    if (kind == 'r') talk.NodeEnded(gateway::Ending::kReset);
    may_close = may_close || kind == 'c';
    CHECK(may_close || talk.ending() != gateway::Ending::kClose);
    talk.to_node().Clear();
    if (talk.has_bytes_for_asker()) talk.to_asker().Clear();
  }
  CHECK(shared.queues.used == 0 && shared.large_messages.used == 0);
}

}  // namespace almanac::fuzz
