// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a restore with -skip-errors has left out, as text and as JSON.
//
// Layer: ctl.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

#include "backup/restore/loader.h"
#include "backup/restore/saved_backup.h"
#include "ctl/errors.h"

namespace almanac::ctl {

inline constexpr std::string_view kSkipErrorsAdvice =
    "to restore everything else, add -skip-errors";

struct SkippedReport {
  std::vector<std::string> phrases;  ///< Such as "shard 3 of db.rp (... to ...): <reason>".
  boost::json::array json;           ///< The same for -o json.
  CommandResult verdict;             ///< Fails with exit status 3 unless nothing was skipped.
};

/// Describes the skipped copies, with the ids and names that their shards have in the backup.
[[nodiscard]] SkippedReport DescribeSkipped(const backup::SavedBackup& saved,
                                            std::vector<backup::SkippedCopy> skipped);

}  // namespace almanac::ctl
