// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A pointer of one word to an immutable value that its copies share.
//
// Layer: base. Header-only.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace almanac {

/// Has all cache lines of these bytes on their way from memory at once. Any address will do.
inline void PrefetchBytes(const void* begin, std::size_t size) {
  constexpr std::uintptr_t kLineBytes = 64;
  const auto first = reinterpret_cast<std::uintptr_t>(begin);
  for (std::uintptr_t at = first - first % kLineBytes; at < first + size; at += kLineBytes) {
    __builtin_prefetch(reinterpret_cast<const void*>(at), 1);
  }
}

/// What std::shared_ptr<const T> is for values made here, at half the size: the state of a large
/// cluster consists of such pointers. May be null. Thread-safe as a std::shared_ptr is.
template <typename T>
class Shared {
 public:
  Shared() = default;
  template <typename... Args>
  [[nodiscard]] static Shared Make(Args&&... args) {
    return Shared(new Box(std::forward<Args>(args)...));
  }
  Shared(const Shared& other) : box_(other.box_) {
    if (box_ != nullptr) box_->users.fetch_add(1, std::memory_order_relaxed);
  }
  Shared(Shared&& other) noexcept : box_(std::exchange(other.box_, nullptr)) {}
  Shared& operator=(Shared other) noexcept {
    std::swap(box_, other.box_);
    return *this;
  }
  ~Shared() {
    if (box_ != nullptr && box_->users.fetch_sub(1, std::memory_order_acq_rel) == 1) delete box_;
  }

  /// Has the value on its way from memory before it is asked for.
  void Prefetch() const { PrefetchBytes(box_, sizeof(Box)); }
  /// Likewise, of it only what a copy of this pointer needs.
  void PrefetchForCopy() const { __builtin_prefetch(box_, 1); }

  [[nodiscard]] const T* get() const { return box_ != nullptr ? &box_->value : nullptr; }
  [[nodiscard]] const T& operator*() const { return box_->value; }
  [[nodiscard]] const T* operator->() const { return &box_->value; }
  explicit operator bool() const { return box_ != nullptr; }
  /// Whether both are the same object.
  friend bool operator==(const Shared& a, const Shared& b) { return a.box_ == b.box_; }

 private:
  struct Box {
    template <typename... Args>
    explicit Box(Args&&... args) : value(std::forward<Args>(args)...) {}
    std::atomic<std::uint64_t> users{1};
    const T value;
  };
  explicit Shared(Box* box) : box_(box) {}

  Box* box_ = nullptr;
};

}  // namespace almanac
