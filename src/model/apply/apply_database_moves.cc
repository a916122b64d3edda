// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The commands of database_moves.h.
//
// Layer: model.
#include "model/apply/apply_to.h"

namespace almanac::model {

Outcome ApplyTo(Draft&, const HoldTask&, const EntryContext&) {
  return Rejected("the task belongs to no move");
}

Outcome ApplyTo(Draft&, const MoveDatabase&, const EntryContext&) {
  return Rejected("the job has no such move");
}

}  // namespace almanac::model
