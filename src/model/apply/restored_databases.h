// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The effect of `influxd restore`. A data node appends the restored databases to its cached
// metadata and sends all of it as SetData, which would undo every change since that cache.
//
// Layer: model.
#pragma once

#include "model/apply/draft.h"
#include "model/outcome.h"

namespace almanac::model {

/// Adds the databases that a restore appended to `stale`, an older version of the draft's state,
/// and changes nothing else. Rejects the restore if a name or an id of these databases has been
/// taken since, or if they cannot be told from dropped databases.
[[nodiscard]] Outcome AddRestoredDatabases(Draft& draft, const PublicState& stale);

}  // namespace almanac::model
