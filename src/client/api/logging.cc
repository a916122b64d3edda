// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "almanac/logging.h"

#include <utility>

#include "base/log.h"

namespace almanac {
namespace {

// The public header can't name the layer below, so that the levels are there twice.
static_assert(static_cast<int>(LogLevel::kDebug) == static_cast<int>(log::Level::kDebug));
static_assert(static_cast<int>(LogLevel::kInfo) == static_cast<int>(log::Level::kInfo));
static_assert(static_cast<int>(LogLevel::kWarn) == static_cast<int>(log::Level::kWarn));
static_assert(static_cast<int>(LogLevel::kError) == static_cast<int>(log::Level::kError));

}  // namespace

void SetLogSink(LogSink sink, LogLevel least) {
  log::Sink receiver;
  if (sink) {
    receiver = [sink = std::move(sink)](log::Level level, std::string_view line) {
      sink(static_cast<LogLevel>(level), line);
    };
  }
  log::SetSink(std::move(receiver), static_cast<log::Level>(least));
}

}  // namespace almanac
