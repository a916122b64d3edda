// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The `import` command: chooses the source, then checks (-dry-run) or imports.
//
// Layer: apps.
#pragma once

#include "apps/influxd_meta/command_line.h"
#include "base/error.h"
#include "config/config.h"
#include "offline/offline.h"

namespace almanac::apps {

[[nodiscard]] Status RunImportCommand(const ImportFlags& flags, const server::Config& config,
                                      const OfflineEnvironment& environment);

}  // namespace almanac::apps
