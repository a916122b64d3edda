// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Bugs that are planted on purpose, to see that the simulation catches them: one at a time, and
// only in a test that is built for it. docs/internals/testing.md says how to add one.
//
// Layer: base. In .cc files only: a test links other objects of these, never other headers.
#pragma once

#if defined(ALMANAC_PLANTED)
#include <string_view>

namespace almanac::planted {
/// Whether this one is switched on (tests/sim/cluster/planted.cc).
[[nodiscard]] bool IsOn(std::string_view bug);
}  // namespace almanac::planted
/// Everywhere else a constant: `if (PLANTED(name)) ...` leaves nothing behind.
#define PLANTED(bug) ::almanac::planted::IsOn(#bug)
#else
#define PLANTED(bug) false
#endif
