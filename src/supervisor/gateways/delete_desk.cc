// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/delete_desk.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace almanac::supervisor {

namespace {

constexpr int kFillStopsMax = 2;
constexpr std::chrono::seconds kDeleteSeriesMax{45};
/// A node can take 10 s to begin compacting a shard that it has reopened.
constexpr std::chrono::seconds kDeleteSeriesPause{15};

}  // namespace

bool DeleteDesk::HasTurnOver(const Work& work, const std::string& database) const {
  const auto turn = turns_.find(database);
  return turn != turns_.end() && work.databases.contains(database) &&
         (work.shard == ShardId() || std::ranges::binary_search(turn->second, work.shard));
}

DeleteDesk::Claim DeleteDesk::TryClaim(Work work) {
  const std::lock_guard lock(mutex_);
  for (const std::string& database : work.databases) {
    if (HasTurnOver(work, database)) return nullptr;
  }
  const auto entry = claims_.insert(claims_.end(), std::move(work));
  return {&*entry, [desk = shared_from_this(), entry](const Work* ended) {
            const std::lock_guard ending(desk->mutex_);
            if (ended->is_fill && ended->stop.stop_requested()) {
              ++desk->stopped_fills_[ended->shard];
            } else if (ended->is_fill) {
              desk->stopped_fills_.erase(ended->shard);
            }
            desk->claims_.erase(entry);
          }};
}

DeleteDesk::Turn DeleteDesk::TryTurn(const std::string& database, std::vector<ShardId> shards) {
  const std::lock_guard lock(mutex_);
  if (!turns_.emplace(database, std::move(shards)).second) return nullptr;
  for (Work& work : claims_) {
    if (HasTurnOver(work, database)) work.stop.request_stop();
  }
  return {this, [desk = shared_from_this(), database](const DeleteDesk*) {
            const std::lock_guard ending(desk->mutex_);
            desk->turns_.erase(database);
          }};
}

bool DeleteDesk::IsClaimed(const std::string& database) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(claims_,
                             [&](const Work& work) { return HasTurnOver(work, database); });
}

ShardId DeleteDesk::FindProtectedFill(const std::vector<ShardId>& shards) const {
  const std::lock_guard lock(mutex_);
  for (const Work& work : claims_) {
    const auto stops = stopped_fills_.find(work.shard);
    if (work.is_fill && stops != stopped_fills_.end() && stops->second >= kFillStopsMax &&
        std::ranges::binary_search(shards, work.shard)) {
      return work.shard;
    }
  }
  return {};
}

bool DeleteDesk::NeedsPause(const std::string& database, Instant now) const {
  const std::lock_guard lock(mutex_);
  const auto found = series_.find(database);
  return found != series_.end() && now < found->second.ended + kDeleteSeriesPause &&
         found->second.ended - found->second.began >= kDeleteSeriesMax;
}

void DeleteDesk::NoteEnd(const std::string& database, Instant now) {
  const std::lock_guard lock(mutex_);
  std::erase_if(series_,
                [&](const auto& each) { return now >= each.second.ended + kDeleteSeriesPause; });
  series_.try_emplace(database, Series{now, now}).first->second.ended = now;
}

void DeleteDesk::NoteUnordered(const std::string& database, WallTime now) {
  const std::lock_guard lock(mutex_);
  std::int64_t& time = unordered_[database];
  time = std::max(time, now.unix_nanos);
}

DeleteDesk::Unordered DeleteDesk::unordered() const {
  const std::lock_guard lock(mutex_);
  return unordered_;
}

void DeleteDesk::NoteRecorded(const Unordered& committed) {
  const std::lock_guard lock(mutex_);
  for (const auto& [database, time] : committed) {
    if (unordered_[database] <= time) unordered_.erase(database);
  }
}

}  // namespace almanac::supervisor
