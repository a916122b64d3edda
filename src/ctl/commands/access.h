// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What completion needs to know about influxd-ctl user and influxd-ctl role.
//
// Layer: ctl.
#pragma once

#include <string_view>

namespace almanac::ctl {

/// Whether permissions follow the name of the user or role.
[[nodiscard]] bool TakesPermissions(std::string_view action);

}  // namespace almanac::ctl
