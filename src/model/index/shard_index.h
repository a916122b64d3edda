// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Where a shard is and who has it: an index by shard ids.
//
// Layer: model. Derived from the databases; in no digest and in no snapshot.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/strong_id.h"
#include "model/database.h"
#include "model/index/shard_table.h"

namespace almanac::model {

/// A shard with the way to its group. The pointers live as long as the databases and the index that
/// were asked. False: there is none.
struct ShardPlace {
  Ordinal database;
  Ordinal policy;
  const ShardGroup* group = nullptr;
  const ShardOwners* owners = nullptr;
  bool is_live = false;  ///< The group is.
  explicit operator bool() const { return group != nullptr; }
};

/// A value like PersistentSequence: copies are snapshots.
///
/// It has the shards' owners itself, and points to the groups of the databases that it belongs to,
/// so that a look-up reads nothing but the index: whoever replaces a group there tells it here.
///
/// Shard ids are unique unless SetData brought others; then the index is given up, and look-ups
/// scan in stored order, until it is built anew from a state without duplicates. Thread-compatible.
class ShardIndex {
 public:
  ShardIndex() = default;
  [[nodiscard]] static ShardIndex Build(const NamedList<Database>& databases);

  /// The first shard of that id, by scan order.
  [[nodiscard]] ShardPlace Find(const NamedList<Database>& databases, ShardId id) const;

  void AddGroup(Ordinal database, Ordinal policy, const ShardGroup& group);
  void RemoveGroup(const ShardGroup& group);
  /// `next` has no shard that `before` hasn't.
  void ReplaceGroup(const ShardGroup& before, const ShardGroup& next);
  /// All groups of one policy, by a pass over the whole index.
  void RemoveAll(Ordinal database, Ordinal policy);

  /// Shards; 0 once it has been given up.
  [[nodiscard]] std::size_t size() const { return table_.size(); }

  /// Whether ids are unique, so that look-ups are logarithmic.
  [[nodiscard]] bool is_exact() const { return is_exact_; }

 private:
  void GiveUp();

  ShardTable table_;
  bool is_exact_ = true;
};

}  // namespace almanac::model
