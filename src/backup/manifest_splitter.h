// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Cuts the JSON of a manifest into pieces that are small enough to parse one at a time.
//
// Layer: backup. A parsed document takes up to 25 times the size of its text.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/error.h"
#include "base/sha256.h"

namespace almanac::backup {

/// For one archive, one doubt, and the rest of the manifest. Each has a few hundred bytes.
inline constexpr std::size_t kManifestPieceBytesMax = 512 << 10;

/// Thread-compatible.
class ManifestSplitter {
 public:
  /// Receives each element of the top-level lists "files" and "doubts", unchecked.
  using Visitor = std::function<Status(std::string_view list, std::string_view element)>;

  explicit ManifestSplitter(Visitor visit) : visit_(std::move(visit)) {}

  /// kCorrupt for a piece past the limit. An error of the visitor is returned unchanged.
  [[nodiscard]] Status Add(std::string_view bytes);

  /// The document without the visited elements.
  [[nodiscard]] const std::string& rest() const { return rest_; }
  /// The SHA-256 of what follows the first member, as Almanac writes it: without white space
  /// between tokens, and with one line feed at the end. Call it once.
  [[nodiscard]] std::string FinishChecksum();

 private:
  [[nodiscard]] Status AddOutsideText(char c);
  void Keep(char c);

  const Visitor visit_;
  std::string rest_;
  std::string element_;
  std::string_view list_;  ///< Empty outside the two lists.
  bool has_elements_ = false;
  int depth_ = 0;
  bool is_in_text_ = false;
  bool is_escaped_ = false;
  bool is_past_first_member_ = false;
  std::string unhashed_;
  Sha256 hash_;
};

}  // namespace almanac::backup
