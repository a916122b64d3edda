// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the servers have heard from a data node itself, as opposed to what the census asks it.
//
// Layer: supervisor/census.
#pragma once

#include <functional>
#include <string>

namespace almanac::supervisor {

/// Each fact expires with the announcement or the request that it comes from.
struct Announced {
  bool is_live = false;  ///< The node has announced itself.
  /// It has not, although it has been a member for as long as an announcement lives.
  bool is_silent = false;
  bool was_refused = false;      ///< The token of one of its announcements was refused.
  bool is_refused = false;       ///< No later announcement was accepted.
  bool is_poll_refused = false;  ///< The token of a poll from its host was refused.

  [[nodiscard]] bool has_called() const { return is_live || was_refused || is_poll_refused; }
};

/// The argument is a node's TCP address. Thread-safe, and never blocks.
using FindAnnounced = std::function<Announced(const std::string&)>;

}  // namespace almanac::supervisor
