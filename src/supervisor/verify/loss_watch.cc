// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/verify/loss_watch.h"

#include <algorithm>
#include <utility>

namespace almanac::supervisor {
namespace {

/// While a handoff queue explains a gap, every round requests new statistics for the first 3
/// minutes (by default). After that, statistics may be up to a minute old.
constexpr int kTicksOfAttention = 18;
constexpr int kTicksOfStatistics = 6;

std::uint64_t OtherFileBytes(const ReplicaCheck& check, const CheckedOwner& owner) {
  std::uint64_t bytes = 0;
  for (const CheckedOwner& other : check.owners) {
    if (other.id != owner.id) bytes = std::max(bytes, other.file_bytes.value_or(0));
  }
  return bytes;
}

/// Returns whether this copy may be smaller without lacking points. Its node may have flushed or
/// compacted at a different time, or logged the same points in fewer bytes, as happens with hinted
/// handoff.
bool IsStoredDifferently(const ReplicaCheck& check, const CheckedOwner& owner) {
  if (!owner.file_bytes || !owner.cache_bytes) return false;
  const CheckedOwner& largest = *std::ranges::max_element(check.owners, {}, &CheckedOwner::bytes);
  if (!largest.file_bytes || !largest.cache_bytes) return false;
  // Count the cache as future files. With few points per series, a TSM file is larger than the
  // write-ahead log that it replaces.
  const std::uint64_t unflushed =
      *owner.cache_bytes > *largest.cache_bytes ? *owner.cache_bytes : 0;
  return *owner.file_bytes + unflushed > *largest.file_bytes / 4 ||
         (*largest.file_bytes == 0 && *owner.cache_bytes > *largest.cache_bytes / 8 * 7);
}

}  // namespace

// Detects files lost in a restart: this copy's files have shrunk, and the others' have not.
void LossWatch::ObserveFiles(const ReplicaCheck& check, const CheckedOwner& owner, Copy* copy) {
  if (!owner.file_bytes) return;
  const std::uint64_t others = OtherFileBytes(check, owner);
  const bool has_restarted =
      std::exchange(copy->restarted_at, owner.restarted_at) != owner.restarted_at;
  if (has_restarted && *owner.file_bytes < copy->file_bytes.value_or(0) / 8 * 7 &&
      *owner.file_bytes < others && others >= copy->other_file_bytes) {
    copy->has_lost_points = true;
  }
  copy->file_bytes = owner.file_bytes;
  copy->other_file_bytes = others;
}

// Detects a copy that falls behind. Replicas with the same writes keep their difference in size.
void LossWatch::ObserveSize(const ReplicaCheck& check, const CheckedOwner& owner,
                            Copy* copy) const {
  const std::uint64_t largest = check.largest();
  const std::uint64_t gap = largest - owner.bytes;
  // Allow for growth between the owners' listings, which are not taken at the same instant.
  const std::uint64_t in_flight = (largest - std::min(largest, largest_.value_or(largest))) / 4;
  if (copy->even_size == 0 || largest < copy->even_size) copy->even_size = largest;
  copy->accepted_gap = std::min(copy->accepted_gap, gap);
  // Until the first flush, the logs of equal replicas have nearly equal sizes.
  const bool has_only_logs = std::ranges::all_of(
      check.owners, [](const CheckedOwner& each) { return each.file_bytes == 0U; });
  if (gap <= copy->accepted_gap + std::max(copy->even_size / (has_only_logs ? 8 : 2), in_flight)) {
    copy->even_size = largest;
    copy->behind_since = copy->unexplained_at = std::nullopt;
  } else if (!copy->behind_since) {
    copy->behind_since = check.listed_at;
    copy->bytes_then = owner.bytes;
    copy->largest_then = largest;
  }
}

LossSign LossWatch::Observe(const ReplicaCheck& check, Instant statistics_at, Duration tick) {
  const bool is_new_listing = std::exchange(listed_at_, check.listed_at) != check.listed_at;
  LossSign sign = LossSign::kNone;
  for (const CheckedOwner& owner : check.owners) {
    Copy& copy = copies_[owner.id];
    ObserveFiles(check, owner, &copy);
    if (is_new_listing) ObserveSize(check, owner, &copy);
    if (copy.has_lost_points) sign = LossSign::kEvident;
    if (!copy.behind_since) continue;
    const bool gets_no_writes =
        owner.bytes == copy.bytes_then && check.largest() > copy.largest_then;
    if (statistics_at < *copy.behind_since) {
      sign = std::max(sign, LossSign::kNeedsStatistics);
    } else if (owner.has_queue) {
      copy.unexplained_at.reset();
      if (check.listed_at < *copy.behind_since + tick * kTicksOfAttention ||
          check.listed_at > statistics_at + tick * kTicksOfStatistics) {
        sign = std::max(sign, LossSign::kNeedsStatistics);
      }
    } else if (!copy.unexplained_at) {
      // The listing may predate the queue's last delivery, so wait for the next listing.
      copy.unexplained_at = std::max(statistics_at, check.listed_at);
    } else if (check.listed_at > *copy.unexplained_at) {
      if (gets_no_writes || !IsStoredDifferently(check, owner)) {
        sign = LossSign::kEvident;
      } else {
        copy.accepted_gap = check.largest() - owner.bytes;
        copy.behind_since = copy.unexplained_at = std::nullopt;
      }
    }
  }
  largest_ = check.largest();
  return sign;
}

void LossWatch::Accept(const ReplicaCheck& check) {
  for (const CheckedOwner& owner : check.owners) {
    Copy& copy = copies_[owner.id];
    copy.accepted_gap = check.largest() - owner.bytes;
    copy.even_size = check.largest();
    copy.behind_since = copy.unexplained_at = std::nullopt;
    copy.has_lost_points = false;
  }
}

}  // namespace almanac::supervisor
