// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells the service manager that started this process how it is getting on: sd_notify(3) without
// its library.
//
// Layer: base.
#pragma once

#include <string>
#include <string_view>

namespace almanac {

/// Thread-safe.
class ServiceManager {
 public:
  /// `socket`: $NOTIFY_SOCKET, a path or "@name"; empty: there is no manager, and nothing happens.
  explicit ServiceManager(std::string socket) : socket_(std::move(socket)) {}

  /// "READY=1", "STATUS=..", "STOPPING=1"; several on lines of their own. False where a manager
  /// exists and didn't get it: try again later.
  bool Tell(std::string_view state) const;
  [[nodiscard]] bool exists() const { return !socket_.empty(); }

 private:
  const std::string socket_;
};

}  // namespace almanac
