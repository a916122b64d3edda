// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether the actor of a ChangeAccess may make that change.
//
// Layer: model. Inside of Apply().
#pragma once

#include "model/access/access_commands.h"
#include "model/apply/draft.h"

namespace almanac::model {

/// Admins and the cluster token may make any change, and users may change their own password.
/// Anything else needs CreateUserAndRole, must not touch an admin, and must not hand out a
/// permission that the actor lacks. A rejection has the value ChangeAccess::kDenied.
[[nodiscard]] Outcome CheckAuthority(const Draft& draft, const ChangeAccess& command);

}  // namespace almanac::model
