// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Field tables for the record of copies, in commands and in snapshots.
//
// Layer: wire, private to the codecs.
#pragma once

#include <tuple>

#include "model/conditions/doubt_commands.h"
#include "wire/schema/node_layouts.h"
#include "wire/schema/observation_layouts.h"

namespace almanac::wire {

template <>
struct Value<model::DoubtCause> : Varint<model::DoubtCause> {};

template <>
struct Layout<model::Doubt> {
  using T = model::Doubt;
  static constexpr auto kRows =
      std::tuple{Required(1, "cause", &T::cause),     Required(2, "opened_in", &T::opened_in),
                 Required(3, "seen_at", &T::seen_at), Required(4, "last_job", &T::last_job),
                 Required(5, "started", &T::started), Required(6, "bytes", &T::bytes)};
};

template <>
struct Layout<model::CopyState> {
  using T = model::CopyState;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard), Required(2, "node", &T::node),
                 Required(3, "reset_in", &T::reset_in), Required(4, "held_at", &T::held_at),
                 Repeated(5, "doubts", &T::doubts)};
};

template <>
struct Layout<model::CopyChange> {
  using T = model::CopyChange;
  static constexpr auto kRows =
      std::tuple{Required(1, "shard", &T::shard),       Required(2, "node", &T::node),
                 Required(3, "reset_in", &T::reset_in), Optional(4, "held_at", &T::held_at),
                 Repeated(5, "opened", &T::opened),     Repeated(6, "closed", &T::closed)};
};

template <>
struct Layout<model::NoteCopies> {
  using T = model::NoteCopies;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "changes", &T::changes), Repeated(2, "files", &T::files),
                 Required(3, "shards", &T::shards), Repeated(4, "absences", &T::absences)};
};

}  // namespace almanac::wire
