// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/exchanges/exchange.h"

#include <utility>

#include "wire/data_node_codec.h"

namespace almanac::gateway {

ByteQueue& Line::ToNode() {
  if (std::exchange(needs_header_byte, false)) to_node.Append({&wire::data_node::kHeaderByte, 1});
  return to_node;
}

bool Line::TakeRecord(std::string_view* bytes, ByteQueue* onward) {
  const std::expected<bool, Refusal> is_complete = framer.Take(bytes, onward);
  if (!is_complete) Refuse({is_complete.error()});
  return is_complete.value_or(false);
}

void Line::Refuse(RefusalReport report) {
  shared.Count(report.reason);
  refusal = std::move(report);
  ending = Ending::kReset;
  to_asker.Clear();
  to_node.Clear();
  framer.Clear();
}

void Exchange::NodeEnded(Ending how) {
  if (awaits() > Awaits::kUpload) return line_.Refuse({Refusal::kCut});
  line_.ending = how;
}

}  // namespace almanac::gateway
