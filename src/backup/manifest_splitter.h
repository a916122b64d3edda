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

/// The size limit of one piece: an element of "files" or "doubts", or the rest of the manifest. A
/// real piece has a few hundred bytes.
inline constexpr std::size_t kManifestPieceBytesMax = 512 << 10;

/// Thread-compatible.
class ManifestSplitter {
 public:
  /// Receives each element of the top-level lists "files" and "doubts", unchecked.
  using Visitor = std::function<Status(std::string_view list, std::string_view element)>;

  explicit ManifestSplitter(Visitor visit) : visit_(std::move(visit)) {}

  /// Consumes the next bytes of the manifest. Fails with kCorrupt if a piece exceeds the size
  /// limit. An error of the visitor is returned unchanged.
  [[nodiscard]] Status Add(std::string_view bytes);

  /// The document without the visited elements.
  [[nodiscard]] const std::string& rest() const { return rest_; }
  /// Returns the SHA-256 of the text after the first JSON member, which holds the checksum. The
  /// text is hashed as Almanac writes it: without white space between tokens, and with one final
  /// line feed. Call it only once.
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
