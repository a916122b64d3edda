// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A counted B-tree of immutable nodes: each change makes a path of new ones.
//
// Layer: model. Part of the persistent sequence; the one tree of the state.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <iterator>
#include <optional>
#include <span>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/derived.h"
#include "base/rope.h"
#include "base/shared.h"
#include "model/containers/search_column.h"

namespace almanac::model {

/// What Transform() does to one value.
template <typename T>
class Edit {
 public:
  static Edit Keep() { return Edit(Kind::kKeep, std::nullopt); }
  static Edit Erase() { return Edit(Kind::kErase, std::nullopt); }
  static Edit Replace(T value) { return Edit(Kind::kReplace, std::move(value)); }

  [[nodiscard]] bool keeps() const { return kind_ == Kind::kKeep; }
  [[nodiscard]] bool erases() const { return kind_ == Kind::kErase; }
  /// What it becomes; neither kept nor erased.
  [[nodiscard]] const T& value() const { return *value_; }
  [[nodiscard]] T Take() && { return std::move(*value_); }

 private:
  enum class Kind { kKeep, kErase, kReplace };
  Edit(Kind kind, std::optional<T> value) : kind_(kind), value_(std::move(value)) {}
  Kind kind_;
  std::optional<T> value_;
};

/// What can be done to a Child, which is a whole tree, or none: all functions leave what they are
/// given as it is. Traits are those of PersistentSequence.
///
/// Shape: all leaves at one depth, no node empty. Nodes that shrink below a quarter are joined with
/// a neighbour; nodes at the right edge may be small.
template <typename T, typename Traits, std::size_t kLeafCapacity, std::size_t kInnerCapacity>
class SequenceTree {
  static_assert(kLeafCapacity >= 4 && kInnerCapacity >= 4);

 public:
  using Summary = typename Traits::Summary;
  struct Node;
  struct NoColumn {};
  using Column = std::conditional_t<HasSearchKey<Traits>, SearchColumn, NoColumn>;

  /// A subtree with what its parent keeps about it, so that scans don't touch nodes that they pass
  /// over.
  struct Child {
    Shared<Node> node;
    std::size_t count = 0;
    Summary summary{};
  };

  /// Either values or children, never both, never neither. Summaries may point into `values`: it
  /// never moves.
  struct Node {
    Node(std::vector<T> v, std::vector<Child> c, Column k)
        : column(std::move(k)), values(std::move(v)), children(std::move(c)) {}
    [[no_unique_address]] Column column;
    std::vector<T> values;
    std::vector<Child> children;
    Derived<Rope> encoded;
    [[nodiscard]] bool is_leaf() const { return children.empty(); }
  };

  struct Split {
    Child left;
    Child right;  ///< Without a node: there was no need to split.
  };

  /// Full nodes, in one pass.
  static Child Build(std::vector<T> values) {
    std::vector<Child> level;
    for (std::size_t begin = 0; begin < values.size(); begin += kLeafCapacity) {
      const std::size_t end = std::min(values.size(), begin + kLeafCapacity);
      level.push_back(MakeLeaf(MoveSlice(values, begin, end)));
    }
    while (level.size() > 1) level = MakeParents(std::move(level));
    return level.empty() ? Child() : std::move(level.front());
  }

  static Child Joined(Split split) {
    if (!split.right.node) return std::move(split.left);
    return MakeInner(Pair(std::move(split.left), std::move(split.right)));
  }
  static std::vector<Child> Pair(Child left, Child right) {
    std::vector<Child> pair;
    pair.reserve(2);
    pair.push_back(std::move(left));
    pair.push_back(std::move(right));
    return pair;
  }

  template <typename V>
  static std::vector<V> MoveSlice(std::vector<V>& from, std::size_t begin, std::size_t end) {
    const auto first = from.begin() + static_cast<std::ptrdiff_t>(begin);
    const auto last = from.begin() + static_cast<std::ptrdiff_t>(end);
    return std::vector<V>(std::make_move_iterator(first), std::make_move_iterator(last));
  }

  template <typename V>
  static void PrefetchAll(const std::vector<V>& all) {
    PrefetchBytes(all.data(), all.size() * sizeof(V));
  }
  /// The values of a leaf that is about to be read or copied whole (a copy of a pointer writes to
  /// what it points to): all on their way from memory at once, not one after the other.
  static const std::vector<T>& ValuesAhead(const Child& leaf) {
    if constexpr (requires(const T& value) { value.Prefetch(); }) {
      PrefetchAll(leaf.node->values);
      for (const T& value : leaf.node->values) value.Prefetch();
    }
    return leaf.node->values;
  }
  static const std::vector<Child>& ChildrenAhead(const Child& inner) {
    PrefetchAll(inner.node->children);
    for (const Child& child : inner.node->children) child.node.Prefetch();
    return inner.node->children;
  }

  static Child MakeLeaf(std::vector<T> values) {
    Child leaf;
    if (values.empty()) return leaf;
    leaf.count = values.size();
    std::array<SearchColumn::Part, HasSearchKey<Traits> ? kLeafCapacity : 0> parts;
    for (std::size_t i = 0; i < values.size(); ++i) {
      const Summary summary = Traits::Of(values[i]);
      if constexpr (HasSearchKey<Traits>) {
        parts.at(i) = {Traits::KeyRangeOf(summary), Traits::TargetOf(values[i])};
      }
      if (i == 0) {
        leaf.summary = summary;
      } else {
        Traits::Extend(leaf.summary, summary);
      }
    }
    Column column;
    if constexpr (HasSearchKey<Traits>) {
      column = SearchColumn::OfTargets(std::span(parts).first(values.size()));
    }
    leaf.node = Shared<Node>::Make(std::move(values), std::vector<Child>(), std::move(column));
    return leaf;
  }

  static Child MakeInner(std::vector<Child> children) {
    Child inner;
    if (children.empty()) return inner;
    inner.summary = children.front().summary;
    inner.count = children.front().count;
    for (std::size_t i = 1; i < children.size(); ++i) {
      Traits::Extend(inner.summary, children[i].summary);
      inner.count += children[i].count;
    }
    Column column;
    if constexpr (HasSearchKey<Traits>) {
      std::array<SearchColumn::Part, kInnerCapacity> parts;
      for (std::size_t i = 0; i < children.size(); ++i) {
        parts.at(i) = {Traits::KeyRangeOf(children[i].summary), &children[i].node->column};
      }
      column = SearchColumn::OfColumns(std::span(parts).first(children.size()));
    }
    inner.node = Shared<Node>::Make(std::vector<T>(), std::move(children), std::move(column));
    return inner;
  }

  static std::vector<Child> MakeParents(std::vector<Child> level) {
    std::vector<Child> parents;
    for (std::size_t begin = 0; begin < level.size(); begin += kInnerCapacity) {
      const std::size_t end = std::min(level.size(), begin + kInnerCapacity);
      parents.push_back(MakeInner(MoveSlice(level, begin, end)));
    }
    return parents;
  }

  static Child SetIn(const Child& at, std::size_t index, T value) {
    if (at.node->is_leaf()) {
      std::vector<T> values = ValuesAhead(at);
      values[index] = std::move(value);
      return MakeLeaf(std::move(values));
    }
    std::vector<Child> children = ChildrenAhead(at);
    std::size_t i = 0;
    while (index >= children[i].count) index -= children[i++].count;
    children[i] = SetIn(children[i], index, std::move(value));
    return MakeInner(std::move(children));
  }

  static Split InsertIn(const Child& at, std::size_t index, T value) {
    if (at.node->is_leaf()) {
      const std::vector<T>& old = ValuesAhead(at);
      const auto place = old.begin() + static_cast<std::ptrdiff_t>(index);
      std::vector<T> values;
      values.reserve(old.size() + 1);
      values.insert(values.end(), old.begin(), place);
      values.push_back(std::move(value));
      values.insert(values.end(), place, old.end());
      return SplitIfOver(std::move(values), kLeafCapacity, false, MakeLeaf);
    }
    const std::vector<Child>& old = ChildrenAhead(at);
    std::size_t i = 0;
    while (index > old[i].count) index -= old[i++].count;
    Split split = InsertIn(old[i], index, std::move(value));
    std::vector<Child> children;
    children.reserve(old.size() + 1);
    const auto place = old.begin() + static_cast<std::ptrdiff_t>(i);
    children.insert(children.end(), old.begin(), place);
    children.push_back(std::move(split.left));
    if (split.right.node) children.push_back(std::move(split.right));
    children.insert(children.end(), place + 1, old.end());
    return SplitIfOver(std::move(children), kInnerCapacity, false, MakeInner);
  }

  /// `more`, up to a leaf's worth, behind all others; leaves full nodes behind it.
  static Split ExtendIn(const Child& at, std::vector<T> more) {
    if (at.node->is_leaf()) {
      std::vector<T> values = ValuesAhead(at);
      std::move(more.begin(), more.end(), std::back_inserter(values));
      return SplitIfOver(std::move(values), kLeafCapacity, true, MakeLeaf);
    }
    std::vector<Child> children = ChildrenAhead(at);
    Split split = ExtendIn(children.back(), std::move(more));
    children.back() = std::move(split.left);
    if (split.right.node) children.push_back(std::move(split.right));
    return SplitIfOver(std::move(children), kInnerCapacity, true, MakeInner);
  }

  template <typename V, typename Make>
  static Split SplitIfOver(std::vector<V> parts, std::size_t capacity, bool appending, Make make) {
    if (parts.size() <= capacity) return Split{make(std::move(parts)), Child{}};
    const std::size_t cut = appending ? capacity : parts.size() / 2;
    std::vector<V> right = MoveSlice(parts, cut, parts.size());
    parts.erase(parts.begin() + static_cast<std::ptrdiff_t>(cut), parts.end());
    return Split{make(std::move(parts)), make(std::move(right))};
  }

  static Child EraseIn(const Child& at, std::size_t index) {
    if (at.node->is_leaf()) {
      std::vector<T> values = ValuesAhead(at);
      values.erase(values.begin() + static_cast<std::ptrdiff_t>(index));
      return MakeLeaf(std::move(values));
    }
    std::vector<Child> children = ChildrenAhead(at);
    std::size_t i = 0;
    while (index >= children[i].count) index -= children[i++].count;
    children[i] = EraseIn(children[i], index);
    return MakeInner(WithoutSmallNodes(std::move(children)));
  }

  template <typename Skip, typename EditValue>
  static Child TransformIn(const Child& at, Skip& skip, EditValue& edit) {
    if (skip(at.summary)) return at;
    if (at.node->is_leaf()) return TransformLeaf(at, edit);
    std::vector<Child> children = at.node->children;
    bool changed = false;
    bool shrunk = false;
    for (Child& child : children) {
      Child next = TransformIn(child, skip, edit);
      if (next.node == child.node) continue;
      changed = true;
      shrunk = shrunk || next.count < child.count;
      child = std::move(next);
    }
    if (!changed) return at;
    return MakeInner(shrunk ? WithoutSmallNodes(std::move(children)) : std::move(children));
  }

  template <typename EditValue>
  static Child TransformLeaf(const Child& at, EditValue& edit) {
    std::vector<T> values;
    values.reserve(at.count);
    bool changed = false;
    for (const T& value : ValuesAhead(at)) {
      Edit<T> change = edit(value);
      changed = changed || !change.keeps();
      if (change.keeps()) {
        values.push_back(value);
      } else if (!change.erases()) {
        values.push_back(std::move(change).Take());
      }
    }
    return changed ? MakeLeaf(std::move(values)) : at;
  }

  static std::size_t Width(const Child& child) {
    return child.node->is_leaf() ? child.count : child.node->children.size();
  }
  static std::size_t Capacity(const Child& child) {
    return child.node->is_leaf() ? kLeafCapacity : kInnerCapacity;
  }
  static bool IsSmall(const Child& child) { return Width(child) < Capacity(child) / 4; }

  /// Drops empty siblings, and joins a small one with the sibling before it.
  static std::vector<Child> WithoutSmallNodes(std::vector<Child> siblings) {
    std::vector<Child> kept;
    kept.reserve(siblings.size());
    for (Child& next : siblings) {
      if (!next.node) continue;
      if (kept.empty() || !(IsSmall(kept.back()) || IsSmall(next))) {
        kept.push_back(std::move(next));
        continue;
      }
      Split joined = next.node->is_leaf() ? Join(&Node::values, kept.back(), next, MakeLeaf)
                                          : Join(&Node::children, kept.back(), next, MakeInner);
      kept.back() = std::move(joined.left);
      if (joined.right.node) kept.push_back(std::move(joined.right));
    }
    return kept;
  }

  template <typename V, typename Make>
  static Split Join(std::vector<V> Node::* part, const Child& left, const Child& right, Make make) {
    std::vector<V> all = (*left.node).*part;
    const std::vector<V>& more = (*right.node).*part;
    all.insert(all.end(), more.begin(), more.end());
    return SplitIfOver(std::move(all), Capacity(left), false, make);
  }

  static Child WithoutThinRoot(Child root) {
    while (root.node && root.node->children.size() == 1) {
      Child only = root.node->children.front();
      root = std::move(only);
    }
    return root;
  }

  template <typename Writer, typename Encode>
  static Rope EncodedIn(const Node& node, Encode& encode) {
    if (const Rope* known = node.encoded.Get()) return *known;
    Writer writer;
    for (auto value = node.values.rbegin(); value != node.values.rend(); ++value) {
      encode(*value, writer);
    }
    for (auto child = node.children.rbegin(); child != node.children.rend(); ++child) {
      writer.Put(EncodedIn<Writer>(*child->node, encode));
    }
    Rope rope = writer.Take();
    // What is copied into what stands above it is not worth the memory twice.
    return rope.size() < Writer::kSharedBytesMin ? rope : node.encoded.Set(std::move(rope));
  }

  template <typename Enter, typename Visit>
  static bool ScanIn(const Child& at, std::size_t index, Enter& enter, Visit& visit) {
    if (!enter(at.summary)) return false;
    for (const T& value : ValuesAhead(at)) {
      if (visit(index++, value)) return true;
    }
    PrefetchAll(at.node->children);
    for (const Child& child : at.node->children) {
      if (ScanIn(child, index, enter, visit)) return true;
      index += child.count;
    }
    return false;
  }
};

}  // namespace almanac::model
