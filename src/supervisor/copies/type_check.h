// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Finds fields to which two copies of a shard give different types. Each node fixes a field's type
// at its first value, so two clients that begin at the same moment can give the field a different
// type on each node.
//
// Layer: supervisor/copies. Blocking: for worker threads.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "supervisor/copies/operation.h"
#include "supervisor/copies/value_slice.h"

namespace almanac::supervisor::copies {

/// Asks the nodes once for each field. Thread-compatible.
class TypeCheck {
 public:
  TypeCheck(const Operation& operation, const Pair& pair)
      : client_(operation.client.ForOneOperation()),
        shard_(operation.shard.id),
        nodes_{pair.source, pair.destination} {}

  /// Returns whether the other copy would reject this column of the copy on `side`. Returns false
  /// if a node does not respond; writing the column then reveals the conflict.
  [[nodiscard]] bool IsConflicting(const ColumnName& column, Side side);
  /// Returns a message with the first conflict, the number of others, and the steps that resolve
  /// them. It is empty if there is no conflict.
  [[nodiscard]] std::string finding() const;

 private:
  const datanode::Client client_;
  const ShardId shard_;
  const Both<std::string> nodes_;
  /// By measurement and field.
  std::map<std::pair<std::string, std::string>, bool> is_conflicting_;
  // These describe the first conflict, for finding().
  std::string first_field_;
  std::string first_types_;
};

}  // namespace almanac::supervisor::copies
