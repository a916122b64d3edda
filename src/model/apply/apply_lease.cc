// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Granting and renewing leases.
//
// Layer: model.
#include <algorithm>
#include <limits>
#include <utility>

#include "base/limits.h"
#include "base/numbers.h"
#include "base/planted.h"
#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"
#include "model/lease.h"

namespace almanac::model {
namespace {

std::vector<Lease>::iterator PlaceOf(std::vector<Lease>& leases, std::string_view name) {
  return std::ranges::lower_bound(leases, name, {}, &Lease::name);
}

/// Held at once by one node, that one not counted: more than any needs, and few enough that a
/// single caller leaves room for others.
constexpr std::int64_t kOfOneNodeMax = limits::kLeasesMax / 16;

/// Whether `owner` may be granted `name`, which it doesn't hold.
bool IsWithinShare(const std::vector<Lease>& leases, std::string_view name, NodeId owner,
                   std::int64_t now) {
  if (name == kContinuousQuerier) return true;
  return std::ranges::count_if(leases, [&](const Lease& lease) {
           return lease.owner == owner && IsHeld(lease, now) && lease.name != kContinuousQuerier;
         }) < kOfOneNodeMax;
}

/// Makes room for a new name by forgetting what ran out first. False if all are held.
bool MakeRoom(std::vector<Lease>& leases, std::string_view name, std::int64_t now) {
  if (name == kContinuousQuerier) return true;
  const auto kept = PlaceOf(leases, kContinuousQuerier);
  const bool has_kept = kept != leases.end() && kept->name == kContinuousQuerier;
  if (leases.size() + (has_kept ? 0 : 1) < limits::kLeasesMax) return true;
  const auto end = [](const Lease& lease) {
    return std::pair(lease.name == kContinuousQuerier, lease.expires_at);
  };
  const auto oldest = std::ranges::min_element(leases, {}, end);
  if (IsHeld(*oldest, now)) return false;
  leases.erase(oldest);
  return true;
}

}  // namespace

const Lease* FindLease(const Leases& leases, std::string_view name) {
  const auto place = std::ranges::lower_bound(leases.leases, name, {}, &Lease::name);
  return place == leases.leases.end() || place->name != name ? nullptr : &*place;
}

const QueryRunner* Lease::FindRunner(NodeId node) const {
  const auto found = std::ranges::find(runners, node, &QueryRunner::node);
  return found == runners.end() ? nullptr : &*found;
}

Outcome ApplyTo(Draft& draft, const AcquireLease& command, const EntryContext& entry) {
  if (command.name.empty()) return Rejected(text::kLeaseNameRequired);
  if (command.name.size() > limits::kLeaseNameBytesMax) return Rejected(text::kNameTooLong);
  if (command.duration <= 0) return Rejected(text::kLeaseDurationTooLow);
  const std::int64_t now = std::max(draft.internal.cluster_time, entry.cluster_time);
  Leases next = *draft.internal.leases;
  auto lease = PlaceOf(next.leases, command.name);
  const bool is_known = lease != next.leases.end() && lease->name == command.name;
  const bool is_held = is_known && IsHeld(*lease, now) && !PLANTED(LeaseTakenAway);
  if (is_held && lease->owner != command.owner) return Rejected(text::kLeaseHeld);
  const QueryRunner* runner = is_known ? lease->FindRunner(command.owner) : nullptr;
  if (runner != nullptr && runner->is_unsafe) return Rejected(text::kLeaseHeld);
  if (!is_held && !IsWithinShare(next.leases, command.name, command.owner, now)) {
    return Rejected(text::kTooManyLeases);
  }
  if (!is_known) {
    if (!MakeRoom(next.leases, command.name, now)) return Rejected(text::kTooManyLeases);
    lease = next.leases.emplace(PlaceOf(next.leases, command.name));
    lease->name = command.name;
  }
  if (!is_known || (!is_held && !PLANTED(TokenHandedOn))) lease->token = entry.log_index;
  lease->owner = command.owner;
  lease->duration = command.duration;
  lease->expires_at = ClampedSum(now, command.duration);
  lease->expires_wall = ClampedSum(entry.wall_now.unix_nanos, command.duration);
  Outcome outcome;
  outcome.value = lease->token.value();
  draft.internal.leases = Ref<Leases>(std::move(next));
  return outcome;
}

Outcome ApplyTo(Draft& draft, const PassLease& command, const EntryContext& entry) {
  Leases next = *draft.internal.leases;
  const auto lease = PlaceOf(next.leases, kContinuousQuerier);
  if (lease == next.leases.end() || lease->name != kContinuousQuerier ||
      lease->owner != command.from) {
    return Rejected(text::kLeaseHeld);
  }
  lease->expires_at = std::numeric_limits<std::int64_t>::min();
  draft.internal.leases = Ref<Leases>(std::move(next));
  return ApplyTo(draft, AcquireLease{std::string(kContinuousQuerier), command.to, command.duration},
                 entry);
}

}  // namespace almanac::model
