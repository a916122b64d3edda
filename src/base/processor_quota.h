// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether a control group limits how much processor time this process may use.
//
// Layer: base.
#pragma once

#include "base/os/file_system.h"

namespace almanac {

/// As containers and services with CPUQuota= have it: what one thread uses up there, the others
/// lack. False where nothing can be read. Source: cgroups(7), both versions.
[[nodiscard]] bool HasProcessorQuota(FileSystem& files);

}  // namespace almanac
