// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The text of transcripts: lines of words, `key=value` arguments, times and durations that a person
// can read.
//
// Layer: model (test). Mistakes in a script throw ScriptError, which the runner shows with the
// line.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "model/shard_group.h"

namespace almanac::model::transcript {

class ScriptError : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

/// A value as it stands in a script: bare where it can be, else quoted, with \xNN for what isn't
/// printable ASCII.
[[nodiscard]] std::string Quote(std::string_view value);

/// "0", "168h" or nanoseconds with "ns"; negative ones too.
[[nodiscard]] std::string FormatDuration(std::int64_t nanos);
[[nodiscard]] std::int64_t ParseDuration(const std::string& text);

/// "2023-11-13T00:00:00Z", with nine decimals where there are nanoseconds; "min" and "max" at the
/// ends of the range.
[[nodiscard]] std::string FormatTime(UnixNanos time);
/// Also plain nanoseconds with "ns".
[[nodiscard]] UnixNanos ParseTime(const std::string& text);

/// One line: a word, then arguments `key=value`, of which a key may come more than once.
class Line {
 public:
  explicit Line(std::string_view text);

  [[nodiscard]] const std::string& word() const { return word_; }
  /// The argument must be there.
  [[nodiscard]] std::string Text(const std::string& key);
  [[nodiscard]] std::optional<std::string> MaybeText(const std::string& key);
  [[nodiscard]] std::vector<std::string> Texts(const std::string& key);
  [[nodiscard]] std::uint64_t Number(const std::string& key);
  [[nodiscard]] std::optional<std::uint64_t> MaybeNumber(const std::string& key);
  [[nodiscard]] std::uint64_t NumberOr(const std::string& key, std::uint64_t otherwise);
  [[nodiscard]] bool Flag(const std::string& key);  ///< "true"; absent is false.
  [[nodiscard]] std::optional<std::int64_t> MaybeDuration(const std::string& key);
  [[nodiscard]] UnixNanos Time(const std::string& key);
  [[nodiscard]] std::optional<UnixNanos> MaybeTime(const std::string& key);

  /// Throws if an argument was never asked for: a misspelt key must not pass.
  void ExpectAllUsed() const;

 private:
  std::string word_;
  std::vector<std::pair<std::string, std::string>> arguments_;
  std::set<std::string> used_;
};

[[nodiscard]] std::uint64_t ParseNumber(const std::string& text);

}  // namespace almanac::model::transcript
