// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Refusals of POST /execute that apply to every caller. They precede the proposal, so stored log
// entries replay unchanged.
//
// Layer: server/api.
#pragma once

#include <cstddef>
#include <memory>
#include <string_view>

#include "base/error.h"
#include "base/limits.h"
#include "server/api/call.h"

namespace almanac::server {

/// Of a new user, continuous query or subscription, and of a renamed retention policy. Recorded
/// exchanges create a user name of 1,000 bytes.
inline constexpr std::size_t kNewNameBytesMax = 1024;

/// kRejected for a name beyond kNewNameBytesMax. `kind` is "user", for example.
[[nodiscard]] Status CheckNewName(std::string_view kind, std::string_view name);

/// Data nodes receive these texts again with each change of the metadata.
inline constexpr std::size_t kNewTextBytesMax = 64 * limits::kKiB;
[[nodiscard]] Status CheckNewHash(std::string_view hash);

/// kRejected with the reason, or kNotLeader if only the leader can decide. The caller keeps the
/// result until the command's outcome is known (AdminRemovals).
[[nodiscard]] Result<std::shared_ptr<void>> GuardCommand(const Call& call);

}  // namespace almanac::server
