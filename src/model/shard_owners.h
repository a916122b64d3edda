// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Who owns a shard: a list of data nodes, small, because a large cluster has hundreds of thousands.
//
// Layer: model. Plain values.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "base/shared.h"
#include "base/strong_id.h"
#include "model/unknown_fields.h"

namespace almanac::model {

struct ShardOwner {
  NodeId node_id;
  UnknownFields unknown_fields;
  friend bool operator==(const ShardOwner&, const ShardOwner&) = default;
};

/// In stored order; may repeat a node, may name none that exists. To change it, change a list() and
/// assign that.
class ShardOwners {
 public:
  ShardOwners() = default;
  ShardOwners(std::vector<ShardOwner> owners);  // NOLINT(google-explicit-constructor): the same.
  /// The same without an allocation, for usual owners.
  [[nodiscard]] static ShardOwners Of(std::span<const ShardOwner> owners);
  ShardOwners(const ShardOwners& other)
      : word_(other.is_listed() ? Listed(other.listed()) : other.word_) {}
  ShardOwners(ShardOwners&& other) noexcept : word_(std::exchange(other.word_, 0)) {}
  ShardOwners& operator=(ShardOwners other) noexcept {
    std::swap(word_, other.word_);
    return *this;
  }
  ~ShardOwners() {
    if (is_listed()) delete &listed();
  }

  [[nodiscard]] std::size_t size() const {
    if (is_listed()) return listed()->size();
    std::size_t size = 0;
    while (size < kPackedMax && IdAt(size) != 0) ++size;
    return size;
  }
  [[nodiscard]] bool empty() const { return size() == 0; }
  /// `at` is below size().
  [[nodiscard]] ShardOwner operator[](std::size_t at) const {
    return is_listed() ? (*listed())[at] : ShardOwner{NodeId(IdAt(at)), {}};
  }
  /// Of owners by value.
  class Iterator {
   public:
    Iterator(const ShardOwners& owners, std::size_t at) : owners_(owners), at_(at) {}
    [[nodiscard]] ShardOwner operator*() const { return owners_[at_]; }
    Iterator& operator++() {
      ++at_;
      return *this;
    }
    friend bool operator==(const Iterator& a, const Iterator& b) { return a.at_ == b.at_; }

   private:
    const ShardOwners& owners_;
    std::size_t at_;
  };
  [[nodiscard]] Iterator begin() const { return {*this, 0}; }
  [[nodiscard]] Iterator end() const { return {*this, size()}; }
  [[nodiscard]] bool Contains(NodeId node) const;
  [[nodiscard]] std::vector<ShardOwner> list() const;
  friend bool operator==(const ShardOwners& a, const ShardOwners& b) {
    return a.word_ == b.word_ || (a.is_listed() && b.is_listed() && *a.listed() == *b.listed());
  }
  /// Equal, as far as a few steps can tell: long or unusual lists are only if one is the other's
  /// copy.
  [[nodiscard]] bool IsPlainlyEqual(const ShardOwners& other) const {
    return word_ == other.word_ || (is_listed() && other.is_listed() && IsPlainlyListedAs(other));
  }

 private:
  using List = Shared<std::vector<ShardOwner>>;
  static constexpr std::size_t kPackedMax = 3;
  static constexpr unsigned kIdBits = 21;
  static constexpr std::uint64_t kIdMax = (std::uint64_t{1} << kIdBits) - 1;

  [[nodiscard]] std::uint64_t IdAt(std::size_t at) const {
    return word_ >> (1 + at * kIdBits) & kIdMax;
  }
  [[nodiscard]] bool is_listed() const { return (word_ & 1) != 0; }
  /// Only if is_listed().
  [[nodiscard]] const List& listed() const { return *reinterpret_cast<const List*>(word_ - 1); }
  /// Both are listed.
  [[nodiscard]] bool IsPlainlyListedAs(const ShardOwners& other) const;
  /// The word for usual owners; without a value for others.
  static std::optional<std::uint64_t> Packed(std::span<const ShardOwner> owners);
  /// The word for a list.
  static std::uint64_t Listed(List list) {
    return reinterpret_cast<std::uintptr_t>(new List(std::move(list))) + 1;
  }

  /// Up to three owners from the second bit on, where there is nothing to know but usual ids. With
  /// the lowest bit set, the address of a List, which is even.
  std::uint64_t word_ = 0;
};

}  // namespace almanac::model
