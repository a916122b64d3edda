// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Log entries: a command's bytes with all that its proposer decided for it.
//
// Layer: wire. On the path of every command, so nothing is copied that needn't be.
#pragma once

#include <string>
#include <string_view>

#include "base/error.h"
#include "model/entry_context.h"

namespace almanac::wire {

/// The newest version of the entry format that we read. Written is the oldest that has all of an
/// entry.
inline constexpr std::uint32_t kEntryVersion = 2;

/// `command` is kept byte by byte. The context's log_index and term aren't written: they are the
/// entry's place.
[[nodiscard]] std::string EncodeEntry(std::string_view command, const model::EntryContext& context);

struct DecodedEntry {
  model::EntryContext context;  ///< Without log_index and term.
  std::string_view command;     ///< Into the bytes that were decoded: they must outlive it.
};

/// kPrecondition for a version above ours, kCorrupt for anything that EncodeEntry can't have
/// written.
[[nodiscard]] Result<DecodedEntry> DecodeEntry(std::string_view bytes);

/// The command of an entry, without decoding or checking the other fields. Empty if there is none.
[[nodiscard]] std::string_view PeekCommand(std::string_view entry);

}  // namespace almanac::wire
