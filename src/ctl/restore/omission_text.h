// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How the plan and the result of a restore name what it leaves out.
//
// Layer: ctl.
#pragma once

#include <string>
#include <vector>

#include "backup/restore/omissions.h"
#include "ctl/invocation.h"

namespace almanac::ctl {

/// `ReadData on database "db" to user ann`
[[nodiscard]] std::string SavedGrantText(const backup::SavedGrant& grant);
[[nodiscard]] std::string GrantCommand(const Invocation& invocation,
                                       const backup::SavedGrant& grant);

/// One phrase for each omission, with the command that makes up for it.
[[nodiscard]] std::vector<std::string> OmissionTexts(const Invocation& invocation,
                                                     const backup::Omissions& omissions);

}  // namespace almanac::ctl
