// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The parts of the private state that a backup carries beside the protocol's Data.
//
// Layer: model.
#pragma once

#include <vector>

#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::model {

/// One command per part, which replaces that part with its content in `state`. The list has the
/// same commands in the same order for every state, also for empty parts.
[[nodiscard]] std::vector<Command> BackupExtras(const PrivateState& state);

/// `user` with the grants that `account` holds directly, and none that it inherits.
[[nodiscard]] User WithDirectGrantsOnly(User user, const Grantee& account);

/// Removes the inherited grants from a backup's `state`. They return with its `extras`; until then
/// they would count as direct, and would stay so if the restore were interrupted.
void RemoveInheritedGrants(PublicState& state, const std::vector<Command>& extras);

}  // namespace almanac::model
