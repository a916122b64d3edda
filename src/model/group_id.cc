// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/group_id.h"

#include <algorithm>

#include "base/text/hex.h"

namespace almanac::model {

std::string GroupIdText(const GroupId& group) {
  return HexEncode(std::string_view(reinterpret_cast<const char*>(group.data()), group.size()));
}

Result<GroupId> ParseGroupId(std::string_view text) {
  const auto bytes = HexDecode(text);
  GroupId group{};
  if (!bytes || bytes->size() != group.size()) {
    return Fail(ErrorCode::kInvalid, "group_id is not 32 hexadecimal digits");
  }
  std::ranges::transform(*bytes, group.begin(),
                         [](char c) { return static_cast<std::uint8_t>(c); });
  return group;
}

}  // namespace almanac::model
