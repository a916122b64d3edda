// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds fields to which two copies of a shard give different types. Each node fixes a field's type
// at its first value, so two clients that begin at the same moment can set one type on each.
//
// Layer: server/shards. Blocking: for worker threads.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "server/shards/copies/operation.h"
#include "server/shards/copies/value_run.h"

namespace almanac::server::copies {

/// Asks the nodes once for each field. Thread-compatible.
class TypeCheck {
 public:
  TypeCheck(const Operation& operation, const Pair& pair)
      : operation_(operation), nodes_{pair.source, pair.destination} {}

  /// Whether the copy on the other side would reject this column of the copy on `side`. False if a
  /// node does not respond; a write of the column then shows the conflict.
  [[nodiscard]] bool IsConflicting(const ColumnName& column, Side side);
  /// The first conflict, the number of others, and the steps that end them. Empty without any.
  [[nodiscard]] std::string finding() const;

 private:
  const Operation& operation_;
  const Both<std::string> nodes_;
  /// By measurement and field.
  std::map<std::pair<std::string, std::string>, bool> is_conflicting_;
  // Of the first conflict, as the finding words them.
  std::string first_field_;
  std::string first_types_;
};

}  // namespace almanac::server::copies
