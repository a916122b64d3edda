// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/exchanges/framer.h"

#include <utility>

#include "wire/data_node_codec.h"

namespace almanac::gateway {

using wire::data_node::kRecordHeadBytes;

std::string_view TakeFront(std::string_view* bytes, std::uint64_t count) {
  const std::string_view front = bytes->substr(0, count);
  bytes->remove_prefix(front.size());
  return front;
}

std::expected<bool, Refusal> Framer::Take(std::string_view* bytes, ByteQueue* onward) {
  if (record_.empty()) Clear();
  if (record_.size() < kRecordHeadBytes) {
    record_ += TakeFront(bytes, kRecordHeadBytes - record_.size());
    if (record_.size() < kRecordHeadBytes) return false;
    left_ = BigEndianNumber(record().substr(1));
    if (onward != nullptr) {
      onward->Append(record_);
    } else if (left_ > kInspectedBytesMax) {
      return std::unexpected(Refusal::kTooLarge);
    }
  }
  const std::string_view part = TakeFront(bytes, left_);
  left_ -= part.size();
  if (onward != nullptr) {
    onward->Append(part);
    return left_ == 0;
  }
  record_ += part;
  if (record_.size() <= ByteQueue::kPieceBytes) return left_ == 0;
  budget_.used += record_.size() - std::exchange(charged_, record_.size());
  if (budget_.is_spent()) return std::unexpected(Refusal::kOverloaded);
  return left_ == 0;
}

void Framer::Clear() {
  budget_.used -= std::exchange(charged_, 0);
  Restart();
}

std::string_view Framer::message() const { return record().substr(kRecordHeadBytes); }

}  // namespace almanac::gateway
