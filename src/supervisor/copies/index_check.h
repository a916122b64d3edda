// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds and repairs series that a copy has in its files, but not in its index. Queries do not
// return such series. A node reports only how many series its index has, so the check compares that
// number with the number in the files. It leaves uncertain series out of the count of the files, so
// that it raises no false alarm.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <string>

#include "supervisor/copies/operation.h"

namespace almanac::supervisor::copies {

/// See ShardCopies::CheckIndex().
[[nodiscard]] IndexReport CheckIndexOfCopy(const Operation& operation, const std::string& node,
                                           IndexMode mode);

}  // namespace almanac::supervisor::copies
