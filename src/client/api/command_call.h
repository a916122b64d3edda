// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The shape that most methods of MetaClient have: one command, and nothing to look up afterwards.
//
// Layer: client.
#pragma once

#include "client/core.h"

namespace almanac::client {

[[nodiscard]] inline Expected<void> RunCommand(Core& core, const model::Command& command,
                                               Timeout timeout) {
  const auto metadata = core.Execute(command, core.DeadlineOf(timeout));
  if (!metadata) return metadata.error();
  return {};
}

}  // namespace almanac::client
