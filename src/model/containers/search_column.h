// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a search reads of a tree's node, apart from all else that is in it.
//
// Layer: model. Part of the persistent sequence. Immutable.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>

namespace almanac::model {

/// The numbers from `first` to `last`, both included; none if `last` is the smaller one.
struct KeyRange {
  std::uint64_t first = 1;
  std::uint64_t last = 0;
  [[nodiscard]] bool empty() const { return last < first; }
  [[nodiscard]] bool Contains(std::uint64_t key) const { return first <= key && key <= last; }
};

/// Traits of a sequence that is searched by key. The range of a subtree's summary includes that of
/// each value in it. TargetOf(value) is what a search finds, in the value or owned by it.
template <typename Traits>
concept HasSearchKey = requires(const typename Traits::Summary& summary) {
  { Traits::KeyRangeOf(summary) } -> std::same_as<KeyRange>;
  typename Traits::Target;
};

/// One per node, a step for each value or child that has keys.
///
/// In a large state a search costs what no cache of the processor holds, so it reads little: times,
/// ids and hashes are spread about evenly, and it begins at the step where that would put its key
/// (interpolation search). Where they are spread exactly so, as a policy's groups mostly are, that
/// is the step, and no keys are kept. At worst it is a scan of the column.
class SearchColumn {
 public:
  struct Part {
    KeyRange keys;
    const void* next = nullptr;  ///< A target, or the column of a child; outlives this column.
  };

  /// Finds nothing.
  SearchColumn() = default;
  [[nodiscard]] static SearchColumn OfTargets(std::span<const Part> parts);
  [[nodiscard]] static SearchColumn OfColumns(std::span<const Part> parts);

  /// The first target whose range contains `key`, or null.
  [[nodiscard]] const void* Find(std::uint64_t key) const { return head_.Find(key); }

 private:
  /// What a search needs to know before it reads a step.
  struct Head {
    const void* const* targets = nullptr;  ///< Of each step; or null, and
    const Head* below = nullptr;           ///< the head of its child's column.
    const KeyRange* ranges = nullptr;      ///< Of each step. Null: they follow from the next three.
    std::uint64_t first = 0;               ///< The lowest key of all.
    std::uint64_t origin = 0;              ///< The last key of the first step.
    std::uint64_t stride = 0;              ///< The usual distance of last keys. 0: there is none.
    std::size_t size = 0;

    [[nodiscard]] const void* Find(std::uint64_t key) const;
    [[nodiscard]] const void* FindIn(std::size_t step, std::uint64_t key) const;
  };

  /// With the keys of its steps, but not what they lead to.
  explicit SearchColumn(std::span<const Part> parts);

  Head head_;
  std::unique_ptr<const void*[]> targets_;
  /// Copies, side by side: each in its own node, they would be another wait for memory.
  std::unique_ptr<Head[]> below_;
  std::unique_ptr<KeyRange[]> ranges_;
};

}  // namespace almanac::model
