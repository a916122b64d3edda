// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Records in announcements which nodes sign with a previous secret, and which are refused.
//
// Layer: server/announcements. A node announces itself to one server only. Gossip carries these
// marks to the others, and they expire like any announcement.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "server/announcements/announcement.h"

namespace almanac::server {

/// Replaces Announcement::status if the node's token was signed with a previous secret.
inline constexpr std::string_view kPreviousSecretStatus = "previous-secret";

/// Records that the node at this address was refused. The record has a key of its own, so that it
/// does not count as an announcement by that node.
[[nodiscard]] Announcement RefusalMark(std::string_view tcp_address);

/// The record that a poll from this node's host was refused. A node that starts with a wrong token
/// only polls, and a poll does not name its sender.
[[nodiscard]] Announcement RefusedPollMark(std::string_view tcp_address);

enum class SecretUse { kUnremarkable, kPrevious, kRefused };

/// By the node's latest announcement. `live` is AnnouncementTable::All().
[[nodiscard]] SecretUse SecretUseOf(std::string_view tcp_address,
                                    const std::vector<Announcement>& live);

}  // namespace almanac::server
