// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Describes what a restore leaves out, for its plan and its final report.
//
// Layer: ctl.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/unrestored_items.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// Returns a phrase such as `ReadData on database "db" to user ann`.
[[nodiscard]] std::string SavedGrantText(const backup::SavedGrant& grant);
[[nodiscard]] std::string GrantCommand(const Invocation& invocation,
                                       const backup::SavedGrant& grant);

/// Returns one phrase for each item, with the command that adds it afterwards if there is one.
[[nodiscard]] std::vector<std::string> DescribeUnrestoredItems(
    const Invocation& invocation, const backup::UnrestoredItems& unrestored);

}  // namespace almanac::ctl
