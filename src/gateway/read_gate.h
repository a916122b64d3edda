// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Whether the node may be read now.
//
// Layer: gateway. Pure.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "gateway/rules.h"
#include "wire/gateway_protocol.h"

namespace almanac::gateway {

/// How long reads wait for a verdict. There is one such wait after the node's first answer, one
/// from the first read that needs a verdict confirmed, and one once that verdict is overdue.
inline constexpr std::chrono::seconds kVerdictWaitMax{2};
/// The next verdict is overdue this long after the last one. Then either the servers are away, or
/// this host has been, and may have missed writes.
inline constexpr std::chrono::seconds kVerdictOverdue = 2 * wire::kReadVerdictHold;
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

  /// If the host has refused the last connection, the node does not run.
  void NoteDial(bool is_refused) { is_refused_ = is_refused; }
  void NoteListening() { is_listening_ = true; }
  void NoteFirstAnswer(Instant now) {
    has_answered_ = true;
    if (now >= overdue_at_) BeginWait(now);
  }
  void NoteEnd() { *this = ReadGate(start_ + 1); }
  /// A verdict on an earlier start is ignored.
  void NoteVerdict(const std::string& start_name, ReadVerdict verdict, Instant asked_at,
                   Instant now) {
    if (start_name != start()) return;
    verdict_ = std::move(verdict);
    asked_at_ = asked_at;
    overdue_at_ = now + kVerdictOverdue;
    wait_end_.reset();
  }

  [[nodiscard]] bool is_listening() const { return is_listening_; }
  [[nodiscard]] bool is_refused() const { return is_refused_; }
  [[nodiscard]] bool has_answered() const { return has_answered_; }
  /// The end of the wait for the next verdict, if that wait has begun. Admit() can begin it.
  [[nodiscard]] std::optional<Instant> wait_end() const { return wait_end_; }
  /// Null if there is none, or it has expired.
  [[nodiscard]] const ReadVerdict* VerdictAt(Instant now) const {
    return now < asked_at_ + kVerdictLife ? &verdict_ : nullptr;
  }

  /// Whether handoff for the shard may be arriving.
  [[nodiscard]] bool MayLackPoints(ShardId shard, Instant now) const {
    return now >= overdue_at_ || std::ranges::binary_search(verdict_.behind, shard);
  }

  [[nodiscard]] Admission Admit(const ReadRequest& request, Instant now) {
    if (!request.is_for_points) return Admission::kServe;
    if (!is_listening_) return Admission::kAbsent;
    const ReadVerdict* verdict = VerdictAt(now);
    if (verdict != nullptr && verdict->Refuses(request.shards)) {
      if (!has_answered_) return Admission::kAbsent;
      // The asker may already know that the other owner has left, and would then fail the query.
      // A verdict that was asked for after its request is at least as new as its metadata.
      if (asked_at_ >= request.received_at || !verdict->IsChanging(request.shards)) {
        return Admission::kBehind;
      }
      BeginWait(now);
      return wait_end_ > now ? Admission::kHold : Admission::kBehind;
    }
    // A node can take minutes to start, and the verdict can change meanwhile.
    if (!has_answered_) return Admission::kHold;
    if (now < overdue_at_) return Admission::kServe;
    BeginWait(now);
    return wait_end_ > now ? Admission::kHold : Admission::kServe;
  }

 private:
  void BeginWait(Instant now) {
    // This host may have been paused since a wait that began before the verdict was overdue.
    if (wait_end_ && now >= overdue_at_ && *wait_end_ - kVerdictWaitMax < overdue_at_)
      wait_end_.reset();
    if (!wait_end_) wait_end_ = now + kVerdictWaitMax;
  }

  std::uint64_t start_;
  bool is_listening_ = false;
  bool is_refused_ = false;
  bool has_answered_ = false;
  ReadVerdict verdict_;
  Instant asked_at_ = Instant::min();
  Instant overdue_at_ = Instant::min();
  std::optional<Instant> wait_end_;
};

}  // namespace almanac::gateway
