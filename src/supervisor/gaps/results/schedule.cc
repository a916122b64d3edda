// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/results/schedule.h"

#include <algorithm>

namespace almanac::supervisor::gaps {

namespace {

/// Longer durations are cut to this, so that no sum of a few of them and a time overflows.
constexpr UnixNanos kScheduledMax = 30 * 365 * kDay;

UnixNanos FloorTo(UnixNanos time, UnixNanos step) { return time - ((time % step) + step) % step; }

}  // namespace

Schedule::Schedule(const model::QueryReach& reach, UnixNanos offset,
                   const std::chrono::time_zone* zone)
    : interval_(std::clamp<UnixNanos>(reach.interval, 1, kScheduledMax)),
      every_(std::min(reach.resample_every != 0 ? reach.resample_every : interval_, kScheduledMax)),
      offset_(offset % interval_),
      zone_(zone) {
  // By default, a node runs once a second, and then computes all shorter intervals together.
  if (every_ < kSecond && interval_ < kSecond) every_ = FloorTo(kSecond + interval_ - 1, interval_);
  span_ = std::clamp(reach.resample_for, std::max(interval_, every_), kScheduledMax);
}

UnixNanos Schedule::Local(UnixNanos time) const {
  if (zone_ == nullptr) return time - offset_;
  const auto local = zone_->to_local(std::chrono::sys_time<Duration>(Duration(time)));
  return local.time_since_epoch().count() - offset_;
}

// When the clock is set back, an hour repeats. Each pass has its own intervals if they are no
// longer than that, and otherwise one interval spans both.
UnixNanos Schedule::FromLocal(UnixNanos local, UnixNanos latest) const {
  if (zone_ == nullptr) return local + offset_;
  const std::chrono::local_time<Duration> shown{Duration(local + offset_)};
  const UnixNanos first =
      zone_->to_sys(shown, std::chrono::choose::earliest).time_since_epoch().count();
  const UnixNanos second =
      zone_->to_sys(shown, std::chrono::choose::latest).time_since_epoch().count();
  return interval_ <= second - first && second <= latest ? second : first;
}

UnixNanos Schedule::Floor(UnixNanos time) const {
  return FromLocal(FloorTo(Local(time), interval_), time);
}

UnixNanos Schedule::Ceil(UnixNanos time) const {
  const UnixNanos floor = Floor(time);
  UnixNanos bound = floor;
  for (std::int64_t count = 1; bound < time; ++count) bound = Move(floor, count);
  return bound;
}

UnixNanos Schedule::Move(UnixNanos time, std::int64_t count) const {
  if (interval_ <= kHour) return Floor(time + count * interval_);
  return FromLocal(FloorTo(Local(time), interval_) + count * interval_, model::kMinTime);
}

Range Schedule::LocalWindow(UnixNanos run) const {
  return {FloorTo(run + interval_ - span_ - 1, interval_),
          FloorTo(run + interval_ - std::min(every_, interval_), interval_)};
}

UnixNanos Schedule::NextRunFrom(UnixNanos time) const {
  const UnixNanos local = Local(time);
  const Range next = LocalWindow(FloorTo(local, every_) + every_);
  return Move(Floor(time), (next.from - FloorTo(local, interval_)) / interval_);
}

Range Schedule::WindowFrom(UnixNanos time) const {
  const UnixNanos bound = Ceil(time);
  const UnixNanos local = FloorTo(Local(bound), interval_);
  const UnixNanos run = FloorTo(local + span_, every_);
  Range window = LocalWindow(run);
  if (window.from < local) window = LocalWindow(run + every_);
  const UnixNanos from = std::max(bound, Move(bound, (window.from - local) / interval_));
  // A window of fewer intervals would leave one out, where runs and intervals do not divide evenly.
  return {from, std::max(Move(bound, (window.until - local) / interval_), Ceil(from + 1))};
}

Schedule::Step Schedule::StepFrom(UnixNanos time) const {
  const Range window = WindowFrom(time);
  if (window.from > time) return {{time, window.from}, window.from};
  return {window, WindowFrom(time + 1).from};
}

std::uint64_t Schedule::CountRuns(Range range) const {
  const UnixNanos first = FloorTo(Local(range.from), every_);
  return static_cast<std::uint64_t>(std::max<UnixNanos>(0, (Local(range.until) - first) / every_));
}

UnixNanos Schedule::FirstWindowWith(UnixNanos time) const { return NextRunFrom(Floor(time)); }

std::uint64_t Schedule::CountWindows(Range range) const {
  const UnixNanos step = std::max(interval_, every_);
  if (range.empty()) return 0;
  return static_cast<std::uint64_t>(
      std::max<UnixNanos>(1, (range.until - range.from + step / 2) / step));
}

}  // namespace almanac::supervisor::gaps
