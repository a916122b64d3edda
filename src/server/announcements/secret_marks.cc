// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/announcements/secret_marks.h"

#include <algorithm>

#include "base/limits.h"

namespace almanac::server {

Announcement RefusalMark(std::string_view tcp_address) {
  Announcement mark;
  mark.node_type = "refused";
  mark.tcp_address =
      ("refused/" + std::string(tcp_address)).substr(0, limits::kAnnouncementTextBytesMax);
  return mark;
}

Announcement RefusedPollMark(std::string_view tcp_address) {
  return RefusalMark("poll/" + std::string(tcp_address));
}

SecretUse SecretUseOf(std::string_view tcp_address, const std::vector<Announcement>& live) {
  const Announcement mark = RefusalMark(tcp_address);
  const auto heard = std::ranges::find(live, tcp_address, &Announcement::tcp_address);
  const auto refused = std::ranges::find(live, mark.tcp_address, &Announcement::tcp_address);
  if (refused != live.end() && refused->node_type == mark.node_type &&
      (heard == live.end() || heard->time < refused->time)) {
    return SecretUse::kRefused;
  }
  const bool is_previous = heard != live.end() && heard->status == kPreviousSecretStatus;
  return is_previous ? SecretUse::kPrevious : SecretUse::kUnremarkable;
}

}  // namespace almanac::server
