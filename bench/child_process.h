// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A program started by this one, and lines of text to and from it.
//
// Layer: bench.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <sys/types.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/socket.h"

namespace almanac::bench {

/// Ends with its parent, and with this object. Thread-compatible.
class ChildProcess {
 public:
  /// Runs `arguments` (the program is the first); its standard input and output are ours.
  [[nodiscard]] static Result<std::unique_ptr<ChildProcess>> Start(
      const std::vector<std::string>& arguments);
  ~ChildProcess();
  ChildProcess(const ChildProcess&) = delete;
  ChildProcess& operator=(const ChildProcess&) = delete;

  /// Sends a line and waits for the answer, one line: "ok ..." or "error ...". The result is what
  /// stands behind "ok ".
  [[nodiscard]] Result<std::string> Ask(const std::string& line, Duration timeout);

 private:
  ChildProcess(pid_t pid, UniqueFd to, UniqueFd from);
  [[nodiscard]] Result<std::string> ReadLine(Duration timeout);

  const pid_t pid_;
  const UniqueFd to_;
  const UniqueFd from_;
  std::string unread_;
};

}  // namespace almanac::bench
