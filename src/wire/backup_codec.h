// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a metadata backup: the body of GET /?index=0, saved to a file or fetched from a server.
//
// Layer: wire.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "model/cluster.h"

namespace almanac::wire {

/// The name of a user without a password hash. Almanac removes the hashes for every caller except
/// the cluster token.
[[nodiscard]] std::optional<std::string> FindUserWithoutHash(const model::PublicState& state);

/// Decodes a backup and checks that a cluster can run on it. `origin` names the file or server in
/// errors. kInvalid: not metadata, truncated, or with a duplicate id or name. kPrecondition: empty,
/// or without password hashes.
[[nodiscard]] Result<model::PublicState> DecodeBackup(std::string_view bytes,
                                                      const std::string& origin);

}  // namespace almanac::wire
