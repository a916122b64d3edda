// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keep-alive connections that each ask again as soon as they are answered, on one thread.
//
// Layer: bench.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>

#include "base/clock.h"
#include "base/error.h"

namespace almanac::bench {

/// For HTTP/1.1 with a Content-Length.
[[nodiscard]] std::optional<int> HttpStatusOf(std::string_view bytes);

struct HttpLoadPlan {
  std::uint16_t port = 0;
  unsigned connections = 1;
  Duration warm_up{};
  Duration window{};
  /// The bytes of the n-th request, before which its connection has sent `earlier` others. Valid
  /// until the next call.
  std::function<std::string_view(std::uint64_t n, std::uint32_t earlier)> request;
  /// The status of the response in `bytes`; nothing while it is incomplete.
  std::function<std::optional<int>(std::string_view bytes)> status_of = HttpStatusOf;
  /// Asked at the end of the window: whether it is to last a second longer.
  std::function<bool()> goes_on = [] { return false; };
  /// Called at the ends of the window.
  std::function<void()> on_begin = [] {};
  std::function<void()> on_end = [] {};
};

struct HttpLoadResult {
  double seconds = 0;         ///< Of the window, as long as it came to be.
  double per_second = 0;      ///< In the window.
  std::uint64_t counted = 0;  ///< In the window.
  std::uint64_t all = 0;      ///< Answered 200, warm-up and end included.
  std::uint64_t failures = 0;
  double p50_ms = 0;
  double p99_ms = 0;
};

/// An error where a connection breaks.
[[nodiscard]] Result<HttpLoadResult> RunHttpLoad(const HttpLoadPlan& plan, const Clock& clock);

}  // namespace almanac::bench
