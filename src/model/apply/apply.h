// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The state machine: one pure function from a cluster and an entry to the next cluster.
//
// Layer: model.
#pragma once

#include <memory>
#include <string>

#include "model/commands.h"
#include "model/entry_context.h"
#include "model/outcome.h"

namespace almanac::model {

class Cluster;

/// Applies one entry. Pure: equal arguments give equal digests, on every replica and in every
/// process.
///
/// A command of the protocol (types 1-34) adds 1 to the Index and takes over the entry's term,
/// whatever its outcome. RegisterMember and ForgetMember leave both alone; UpdateMember does so
/// unless it changed a meta node. Cluster time never runs back. Never fails: a rejected command
/// changes nothing else and its text is in the outcome.
///
/// A command whose id is known is not executed again: it has the first attempt's outcome and Index,
/// and adds nothing to the cluster's own (exactly_once.h).
[[nodiscard]] Applied Apply(const std::shared_ptr<const Cluster>& cluster, const Command& command,
                            const EntryContext& entry);

/// Applies an entry that holds no command we can read: recorded as a rejection with `error`, Index
/// + 1, so that replicas which can't read it agree with each other.
[[nodiscard]] Applied ApplyUnknown(const std::shared_ptr<const Cluster>& cluster, std::string error,
                                   const EntryContext& entry);

}  // namespace almanac::model
