// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// HTTP/1.1 by hand, as cheap as it can be: requests that are ready-made, answers of which little
// more than the length is looked at.
//
// Layer: bench.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/os/socket.h"

namespace almanac::bench {

[[nodiscard]] std::string GetRequest(std::string_view target);
[[nodiscard]] std::string ExecuteRequest(std::string_view command);

/// The head of an answer, as far as anybody cares.
struct AnswerHead {
  int status = 0;
  std::size_t head_bytes = 0;
  std::size_t body_bytes = 0;
};
/// Nothing while the head isn't complete.
[[nodiscard]] std::optional<AnswerHead> ParseHead(std::string_view bytes);

struct RawAnswer {
  int status = 0;
  std::string body;
};

/// One connection to 127.0.0.1, one request at a time. Thread-compatible.
class RawConnection {
 public:
  /// Blocks for at most `patience`; not open if nobody listens.
  RawConnection(std::uint16_t port, Duration patience);
  [[nodiscard]] bool is_open() const { return fd_.valid(); }
  [[nodiscard]] int fd() const { return fd_.get(); }

  /// Sends and waits. Nothing, and the connection is closed, if no answer comes within `patience`.
  [[nodiscard]] std::optional<RawAnswer> Ask(std::string_view request, Duration patience);

 private:
  [[nodiscard]] std::optional<RawAnswer> Exchange(std::string_view request, Deadline until);
  [[nodiscard]] bool Wait(short events, Deadline until);

  const SystemClock clock_;
  UniqueFd fd_;
};

}  // namespace almanac::bench
