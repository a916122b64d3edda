// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Ends an open restore without adding its databases.
//
// Layer: ctl.
#pragma once

#include <cstdint>

#include "ctl/command_line/command_flags.h"
#include "ctl/errors.h"
#include "ctl/restore/restore_client.h"
#include "datanode/client.h"

namespace almanac::ctl {

/// Returns a random nonzero id that distinguishes this process from others that work on the same
/// restore.
[[nodiscard]] std::uint64_t NewRestoreRunnerId();

/// Deletes the loaded copies from the data nodes, and aborts the restore. `meta` must already have
/// begun the restore or taken it over.
[[nodiscard]] CommandResult RemoveRestore(Invocation& invocation, const datanode::Client& client,
                                          RestoreClient& meta);

/// For -abort: asks for confirmation, takes the restore over, and removes it.
[[nodiscard]] CommandResult AbandonRestore(Invocation& invocation, const CommandFlags& flags,
                                           const datanode::Client& client, std::uint64_t id);

}  // namespace almanac::ctl
