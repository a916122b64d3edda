// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Small TSM files for the tests of backups.
//
// Layer: testing.
#pragma once

#include <cstdint>
#include <string>

#include "base/check.h"
#include "tsm/file_writer.h"

namespace almanac::backup {

/// The key "k" with a value at each time from 1 to `last`.
inline std::string TsmFileUpTo(std::int64_t last) {
  tsm::Column column;
  column.Reset(tsm::ValueType::kInteger);
  for (std::int64_t time = 1; time <= last; ++time) column.Add(time, 7);
  std::string file;
  tsm::FileWriter writer(tsm::AppendTo(&file));
  CHECK(writer.Add("k", column) && writer.Finish());
  return file;
}

}  // namespace almanac::backup
