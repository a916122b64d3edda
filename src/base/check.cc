// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "base/check.h"

#include <cstdlib>
#include <string>

#include "base/log_queue.h"

namespace almanac {

void Panic(const char* file, int line, std::string_view what, std::string_view detail) {
  std::string text = std::string(file) + ":" + std::to_string(line) + ": check failed: ";
  text.append(what).append(detail.empty() ? "" : ": ").append(detail).append("\n");
  log::WriteToStderr(text);
  log::FlushQueue();
  std::abort();
}

}  // namespace almanac
