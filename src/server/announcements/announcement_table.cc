// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/announcements/announcement_table.h"

#include <algorithm>
#include <utility>

#include "base/limits.h"

namespace almanac::server {
namespace {

constexpr std::chrono::hours kGoneAfter{1};

}  // namespace

Status AnnouncementTable::Hear(Announcement announcement) {
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  if (PutLocked(std::move(announcement), now, now)) return {};
  return Fail(ErrorCode::kExhausted,
              "more than " + std::to_string(limits::kAnnouncementsMax) +
                  " nodes are sending announcements; entries expire after announcement-expiration");
}

void AnnouncementTable::Merge(std::vector<Announcement> heard) {
  const Instant now = clock_.Now();
  const std::int64_t wall = clock_.WallNow().unix_nanos;
  const std::lock_guard lock(mutex_);
  for (Announcement& announcement : heard) {
    // Without a time there is no telling how old it is.
    if (!announcement.time) continue;
    const std::int64_t time = std::min(announcement.time->unix_nanos, wall);
    // Compared before anything is subtracted: the time may be any number.
    if (time < wall - expiration_.count()) continue;
    const Instant at = now - Duration(wall - time);
    static_cast<void>(PutLocked(std::move(announcement), at, now));
  }
}

bool AnnouncementTable::PutLocked(Announcement announcement, Instant at, Instant now) {
  if (announcement.tcp_address.empty() || announcement.tcp_address == self_) return true;
  const auto found = by_address_.find(announcement.tcp_address);
  if (found != by_address_.end()) {
    if (!announcement.clock_offset)
      announcement.clock_offset = found->second.announcement.clock_offset;
    if (found->second.at <= at) found->second = Heard{std::move(announcement), at};
    return true;
  }
  if (!MakeRoomLocked(announcement.tcp_address, now)) return false;
  std::string key = announcement.tcp_address;
  by_address_.emplace(std::move(key), Heard{std::move(announcement), at});
  return true;
}

bool AnnouncementTable::MakeRoomLocked(std::string_view tcp_address, Instant now) {
  if (by_address_.size() < limits::kAnnouncementsMax) return true;
  ExpireLocked(now);
  if (by_address_.size() < limits::kAnnouncementsMax) return true;
  const Addresses registered = registered_();
  if (!registered.contains(tcp_address)) return false;
  auto oldest = by_address_.end();
  for (auto each = by_address_.begin(); each != by_address_.end(); ++each) {
    if (registered.contains(each->first)) continue;
    if (oldest == by_address_.end() || each->second.at < oldest->second.at) oldest = each;
  }
  if (oldest == by_address_.end()) return false;
  by_address_.erase(oldest);
  return true;
}

std::optional<Announcement> AnnouncementTable::Find(std::string_view tcp_address) const {
  std::optional<Heard> heard = FindHeard(tcp_address);
  if (!heard) return std::nullopt;
  return std::move(heard->announcement);
}

std::optional<AnnouncementTable::Heard> AnnouncementTable::FindHeard(
    std::string_view tcp_address) const {
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  const auto found = by_address_.find(tcp_address);
  if (found == by_address_.end() || !IsLive(found->second, now)) return std::nullopt;
  return found->second;
}

std::optional<Duration> AnnouncementTable::SilenceOf(std::string_view tcp_address) const {
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  const auto heard = by_address_.find(tcp_address);
  if (heard != by_address_.end() && IsLive(heard->second, now)) return std::nullopt;
  const auto sign = last_sign_.find(tcp_address);
  if (sign == last_sign_.end()) return std::nullopt;
  return now - sign->second;
}

bool AnnouncementTable::IsSilent(std::string_view tcp_address) const {
  return SilenceOf(tcp_address) > expiration_;
}

bool AnnouncementTable::IsGone(std::string_view tcp_address, Duration down_for) const {
  const std::optional<Duration> silence = SilenceOf(tcp_address);
  return silence && std::max(*silence, down_for) > std::max<Duration>(kGoneAfter, expiration_);
}

std::vector<Announcement> AnnouncementTable::All() const {
  const Instant now = clock_.Now();
  const std::int64_t wall = clock_.WallNow().unix_nanos;
  std::vector<Heard> live;
  {
    const std::lock_guard lock(mutex_);
    for (const auto& [address, heard] : by_address_) {
      if (IsLive(heard, now)) live.push_back(heard);
    }
  }
  std::ranges::stable_sort(live, std::ranges::greater(), &Heard::at);
  const Addresses registered = registered_();
  std::ranges::stable_partition(live, [&](const Heard& heard) {
    return registered.contains(heard.announcement.tcp_address);
  });
  std::vector<Announcement> out;
  out.reserve(live.size());
  for (Heard& heard : live) {
    heard.announcement.time = WallTime{wall - Duration(now - heard.at).count()};
    out.push_back(std::move(heard.announcement));
  }
  return out;
}

void AnnouncementTable::Expire() {
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  ExpireLocked(now);
}

void AnnouncementTable::NoteNodes() {
  const Instant now = clock_.Now();
  const Addresses registered = registered_();
  const std::lock_guard lock(mutex_);
  std::erase_if(last_sign_, [&](const auto& node) { return !registered.contains(node.first); });
  for (const std::string& address : registered) {
    const auto heard = by_address_.find(address);
    if (heard != by_address_.end()) {
      last_sign_.insert_or_assign(address, heard->second.at);
    } else {
      last_sign_.try_emplace(address, now);
    }
  }
}

void AnnouncementTable::ExpireLocked(Instant now) {
  std::erase_if(by_address_, [&](const auto& entry) { return !IsLive(entry.second, now); });
}

}  // namespace almanac::server
