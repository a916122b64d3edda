// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A shared, immutable value together with its digest: what the persistent trees hold.
//
// Layer: model.
#pragma once

#include <utility>

#include "base/digest.h"
#include "base/shared.h"

namespace almanac::model {

/// An immutable T that versions of the state share. Its digest is taken once, when the value is put
/// in here, by the overload `Digest StateDigest(const T&)`. To change one, copy the value out,
/// edit, and make a new Ref. Immutable.
template <typename T>
class Ref {
 public:
  Ref() : Ref(T{}) {}
  explicit Ref(T value) : box_(Shared<Box>::Make(std::move(value))) {}

  [[nodiscard]] const T& operator*() const { return box_->value; }
  [[nodiscard]] const T* operator->() const { return &box_->value; }
  [[nodiscard]] const T* get() const { return &box_->value; }
  [[nodiscard]] Digest digest() const { return box_->digest; }
  void Prefetch() const { box_.Prefetch(); }

  /// By content, with sharing as the short cut.
  friend bool operator==(const Ref& a, const Ref& b) {
    return a.box_ == b.box_ || (a.digest() == b.digest() && *a == *b);
  }

 private:
  struct Box {
    explicit Box(T v) : value(std::move(v)), digest(StateDigest(value)) {}
    T value;
    Digest digest;
  };
  Shared<Box> box_;
};

}  // namespace almanac::model
