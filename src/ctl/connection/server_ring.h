// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The meta servers that a command asks in turn.
//
// Layer: ctl.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace almanac::ctl {

/// Thread-compatible.
class ServerRing {
 public:
  explicit ServerRing(std::string first) : current_(std::move(first)) {}

  [[nodiscard]] const std::string& current() const { return current_; }
  /// Returns the number of members, which is 0 until SetMembers() is called.
  [[nodiscard]] std::size_t size() const { return members_.size(); }

  /// Sets the servers to ask, without changing the current one. If that is not among `members`,
  /// Advance() continues with the first member.
  void SetMembers(std::vector<std::string> members) {
    members_ = std::move(members);
    const auto found = std::ranges::find(members_, current_);
    next_ = found == members_.end() ? 0 : static_cast<std::size_t>(found - members_.begin()) + 1;
  }

  void Advance() {
    if (!members_.empty()) current_ = members_[next_++ % members_.size()];
  }

 private:
  std::string current_;
  std::vector<std::string> members_;
  std::size_t next_ = 0;
};

}  // namespace almanac::ctl
