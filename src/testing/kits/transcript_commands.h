// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands as they stand in transcripts.
//
// Layer: model (test).
#pragma once

#include <optional>
#include <string>

#include "model/commands.h"
#include "model/entry_context.h"
#include "testing/kits/transcript_text.h"

namespace almanac::model::transcript {

/// The command that a line asks for. Throws ScriptError if there is none. SetData's state comes in
/// lines of its own, and is the caller's to fill in.
[[nodiscard]] Command ParseCommand(Line& line);

/// client/sequence, or client/sequence/acked_below, all numbers; or none.
[[nodiscard]] std::optional<CommandId> ParseCommandId(const std::string& text);

}  // namespace almanac::model::transcript
