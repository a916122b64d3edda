// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// `influxd-meta recover`: makes the state in one meta directory a cluster of its own, when the
// other members are lost for good (contracts 20).
//
// Layer: apps. Offline: nothing else has the directory open. May end at any moment and be run
// again: the old state stays until the new one is whole, and a server refuses to start in between.
#pragma once

#include <string>

#include "base/error.h"
#include "offline/offline.h"

namespace almanac::apps {

/// Ok also where there was nothing to do. kPrecondition and others: nothing has changed, or the
/// command has to be run again; the text says which.
[[nodiscard]] Status Recover(const std::string& meta_directory,
                             const OfflineEnvironment& environment);

}  // namespace almanac::apps
