// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether the node may be read now.
//
// Layer: gateway. Pure.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "gateway/rules.h"

namespace almanac::gateway {

/// How long reads wait for a verdict, from the node's first answer.
inline constexpr std::chrono::seconds kVerdictWaitMax{2};
/// A verdict expires this long after the request for it. That covers an election.
inline constexpr std::chrono::seconds kVerdictLife{20};

enum class Admission : std::uint8_t {
  kServe,
  kHold,    ///< Ask again when the gate has changed.
  kBehind,  ///< Other owners have points that this node lacks.
  kAbsent,  ///< The node is down, or it is still starting and other owners can answer.
};

/// Thread-compatible.
class ReadGate {
 public:
  /// `first_start` is random, so that no two gateway processes give the same name to a start.
  explicit ReadGate(std::uint64_t first_start) : start_(first_start) {}

  /// Names the node's present process, or the next one while the node is down.
  [[nodiscard]] std::string start() const { return std::to_string(start_); }

  void NoteListening() { is_listening_ = true; }
  void NoteFirstAnswer(Instant now) { answered_at_ = now; }
  void NoteEnd() { *this = ReadGate(start_ + 1); }
  /// A verdict on an earlier start is ignored.
  void NoteVerdict(const std::string& start_name, ReadVerdict verdict, Instant asked_at) {
    if (start_name != start()) return;
    verdict_ = std::move(verdict);
    expires_at_ = asked_at + kVerdictLife;
  }

  [[nodiscard]] bool is_listening() const { return is_listening_; }
  [[nodiscard]] bool has_answered() const { return answered_at_.has_value(); }
  /// Null if there is none, or it has expired.
  [[nodiscard]] const ReadVerdict* VerdictAt(Instant now) const {
    return now < expires_at_ ? &verdict_ : nullptr;
  }

  [[nodiscard]] Admission Admit(const ReadRequest& request, Instant now) const {
    if (!request.is_for_points) return Admission::kServe;
    if (!is_listening_) return Admission::kAbsent;
    const ReadVerdict* verdict = VerdictAt(now);
    if (verdict != nullptr && verdict->Refuses(request.shards)) {
      return answered_at_ ? Admission::kBehind : Admission::kAbsent;
    }
    // A node can take minutes to start, and the verdict can change meanwhile.
    const bool waits =
        !answered_at_ || (verdict == nullptr && now < *answered_at_ + kVerdictWaitMax);
    return waits ? Admission::kHold : Admission::kServe;
  }

 private:
  std::uint64_t start_;
  bool is_listening_ = false;
  std::optional<Instant> answered_at_;
  ReadVerdict verdict_;
  Instant expires_at_ = Instant::min();
};

}  // namespace almanac::gateway
