// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The newest values of a long sequence, beside its tree.
//
// Layer: model. Part of the persistent sequence.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "base/derived.h"
#include "base/rope.h"
#include "base/shared.h"
#include "model/containers/search_column.h"

namespace almanac::model {

/// One version of up to kCapacity values, never of none. The next version, with a value more, takes
/// a free slot of the memory that all of them share: no version reads beyond its own size.
///
/// Immutable; several threads may go on from one version, and the first one gets the free slot.
template <typename T, typename Traits, std::size_t kCapacity>
class SequenceTail {
 public:
  using Summary = typename Traits::Summary;

  /// Of one to kCapacity values.
  explicit SequenceTail(std::vector<T> values) : slots_(Shared<Slots>::Make()) {
    slots_->taken = values.size();
    for (T& value : values) Put(std::move(value));
  }
  /// `before`, which must not be full, with `value` behind it.
  SequenceTail(const SequenceTail& before, T value)
      : slots_(before.slots_), size_(before.size_), summary_(before.summary_) {
    std::size_t free = size_;
    if (!slots_->taken.compare_exchange_strong(free, size_ + 1)) {
      slots_ = Shared<Slots>::Make();
      slots_->taken = size_ + 1;
      std::copy_n(before.slots_->slots.begin(), size_, slots_->slots.begin());
    }
    Put(std::move(value));
  }

  [[nodiscard]] std::size_t size() const { return size_; }
  [[nodiscard]] bool is_full() const { return size_ == kCapacity; }
  [[nodiscard]] const Summary& summary() const { return summary_; }
  [[nodiscard]] const T& operator[](std::size_t index) const { return slots_->slots[index]->value; }
  [[nodiscard]] std::vector<T> values() const {
    std::vector<T> values;
    values.reserve(size_ + 1);
    for (std::size_t i = 0; i < size_; ++i) values.push_back((*this)[i]);
    return values;
  }

  /// The number of leading values for which below(value) holds, where those come first.
  template <typename Below>
  [[nodiscard]] std::size_t PartitionPoint(Below&& below) const {
    const auto begin = slots_->slots.begin();
    const auto end = begin + static_cast<std::ptrdiff_t>(size_);
    return static_cast<std::size_t>(
        std::partition_point(begin, end, [&](const auto& slot) { return below(slot->value); }) -
        begin);
  }

  /// SearchColumn's Find().
  template <HasSearchKey Searched = Traits>
  [[nodiscard]] const typename Searched::Target* Find(std::uint64_t key) const {
    if (!Traits::KeyRangeOf(summary_).Contains(key)) return nullptr;
    for (std::size_t i = 0; i < size_; ++i) {
      if (slots_->slots[i]->key.Contains(key)) return Traits::TargetOf((*this)[i]);
    }
    return nullptr;
  }

  /// These values as PersistentSequence::PutEncoded() puts them.
  template <typename Writer, typename Encode>
  [[nodiscard]] Rope Encoded(Encode& encode) const {
    if (const Rope* known = encoded_.Get()) return *known;
    Writer writer;
    for (std::size_t i = size_; i > 0; --i) encode((*this)[i - 1], writer);
    Rope rope = writer.Take();
    // As in SequenceTree::EncodedIn(): few bytes are copied, and not worth the memory twice.
    return rope.size() < Writer::kSharedBytesMin ? rope : encoded_.Set(std::move(rope));
  }

 private:
  struct NoKey {};
  static auto KeyOf(const Summary& summary) {
    if constexpr (HasSearchKey<Traits>) {
      return Traits::KeyRangeOf(summary);
    } else {
      return NoKey{};
    }
  }
  struct Slot {
    T value;
    [[no_unique_address]] decltype(KeyOf(std::declval<const Summary&>())) key;
  };
  /// Written in turn, each by who has taken it.
  struct Slots {
    mutable std::array<std::optional<Slot>, kCapacity> slots;
    mutable std::atomic<std::size_t> taken{0};
  };

  void Put(T value) {
    std::optional<Slot>& slot = slots_->slots[size_];
    slot.emplace(Slot{std::move(value), {}});
    const Summary summary = Traits::Of(slot->value);
    slot->key = KeyOf(summary);
    if (size_ == 0) {
      summary_ = summary;
    } else {
      Traits::Extend(summary_, summary);
    }
    ++size_;
  }

  Shared<Slots> slots_;
  std::size_t size_ = 0;
  Summary summary_{};
  Derived<Rope> encoded_;
};

}  // namespace almanac::model
