// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Counts and names the values of a backup that `restore -merge` cannot store.
//
// Layer: backup. Pure.
#pragma once

#include <array>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>

namespace almanac::backup {

enum class RejectionCause : std::uint8_t {
  kFieldType,  ///< The field has another type in the live shard.
  kRetention,  ///< The values are older than the live policy's duration.
  kNodeLimit,  ///< A node dropped the values, for example at its series or tag value limit.
  kEncoding,   ///< The values cannot be encoded in a write request.
  kSetAside,   ///< The values are in a separate archive, because their field had two types.
};
/// The names of the causes in JSON output, in the order of RejectionCause.
inline constexpr std::array<std::string_view, 5> kRejectionCauseNames{
    "field-type", "retention", "node-limit", "encoding", "set-aside"};

/// The maximum number of subjects that are reported by name. The values of further subjects are
/// only counted, which bounds the memory and the output.
inline constexpr std::size_t kRejectionsNamedMax = 100;

/// Thread-compatible.
class Rejections {
 public:
  /// The key by which rejected values are grouped in the report.
  struct Subject {
    RejectionCause cause = RejectionCause::kFieldType;
    std::string policy;
    std::string measurement;
    std::string field;  ///< Empty if the cause does not depend on the field.
    friend auto operator<=>(const Subject&, const Subject&) = default;
  };
  struct Tally {
    std::uint64_t values = 0;
    std::string reason;  ///< The first reason that was given for the subject.
  };

  void Add(const Subject& subject, std::uint64_t values, std::string_view reason) {
    if (values == 0) return;
    total_ += values;
    if (named_.size() == kRejectionsNamedMax && !named_.contains(subject)) {
      unnamed_ += values;
      return;
    }
    Tally& tally = named_[subject];
    if (tally.values == 0) tally.reason = reason;
    tally.values += values;
  }

  [[nodiscard]] const std::map<Subject, Tally>& named() const { return named_; }
  [[nodiscard]] std::uint64_t unnamed() const { return unnamed_; }
  [[nodiscard]] std::uint64_t total() const { return total_; }

 private:
  std::map<Subject, Tally> named_;
  std::uint64_t unnamed_ = 0;
  std::uint64_t total_ = 0;
};

}  // namespace almanac::backup
