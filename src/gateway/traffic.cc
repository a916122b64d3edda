// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/traffic.h"

#include <algorithm>
#include <utility>

namespace almanac::gateway {
namespace {

bool Concerns(const Traffic::Scope& passing, const Traffic::Scope& sorted) {
  const auto is_listed = [&](ShardId id) { return std::ranges::binary_search(sorted.shards, id); };
  return passing.kind == sorted.kind &&
         ((passing.databases.empty() && passing.shards.empty()) ||
          std::ranges::any_of(passing.shards, is_listed) ||
          std::ranges::find_first_of(passing.databases, sorted.databases) !=
              passing.databases.end());
}

}  // namespace

Traffic::Ticket Traffic::Pass(Scope scope, bool ignores_bars) {
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  if (!ignores_bars && FindBar(scope)) return {};
  return {this, {this, &passes_, passes_.insert(passes_.end(), {std::move(scope), now, now})}};
}

Traffic::Ticket Traffic::Bar(Scope scope, Instant until) {
  const std::lock_guard lock(mutex_);
  return {this, {this, &bars_, bars_.insert(bars_.end(), {std::move(scope), clock_.Now(), until})}};
}

void Traffic::End(std::list<Entry>& list, std::list<Entry>::iterator entry) {
  {
    const std::lock_guard lock(mutex_);
    if (&list == &passes_ && entry->scope.kind == Kind::kClientWrite) {
      if (entry->scope.databases.empty()) written_at_.fill(clock_.Now());
      for (const std::string& name : entry->scope.databases)
        written_at_.at(std::hash<std::string>()(name) % written_at_.size()) = clock_.Now();
    }
    list.erase(entry);
  }
  if (&list == &bars_) on_lift();
}

std::optional<Instant> Traffic::FindBar(const Scope& scope) const {
  for (const Entry& bar : bars_) {
    if (Concerns(scope, bar.scope) && clock_.Now() < bar.until) return bar.began;
  }
  return std::nullopt;
}

std::optional<Instant> Traffic::BarredSince(const Scope& scope) const {
  const std::lock_guard lock(mutex_);
  return FindBar(scope);
}

bool Traffic::HasPassFrom(const Scope& scope, Instant latest) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(passes_, [&](const Entry& pass) {
    return pass.began <= latest && Concerns(pass.scope, scope);
  });
}

Instant Traffic::LastWriteTo(const std::string& database) const {
  if (HasPassFrom({Kind::kClientWrite, {database}}, Instant::max())) return clock_.Now();
  const std::lock_guard lock(mutex_);
  return written_at_.at(std::hash<std::string>()(database) % written_at_.size());
}

void Traffic::Watch(const std::vector<ShardId>& shards, const PointFilter& filter) {
  const std::lock_guard lock(mutex_);
  for (const ShardId shard : shards) watched_[shard] = {false, filter};
}

Traffic::PointFilter Traffic::FilterOf(ShardId shard) const {
  const std::lock_guard lock(mutex_);
  const auto found = watched_.find(shard);
  return found == watched_.end() ? nullptr : found->second.filter;
}

void Traffic::NotePeerWrite(ShardId shard, const PointFilter& passed) {
  const std::lock_guard lock(mutex_);
  const auto found = watched_.find(shard);
  if (found != watched_.end() && (!passed || passed != found->second.filter))
    found->second.is_written = true;
}

std::vector<ShardId> Traffic::TakeWritten(const std::vector<ShardId>& shards, bool watches) {
  std::vector<ShardId> written;
  const std::lock_guard lock(mutex_);
  for (const ShardId shard : shards) {
    if (std::exchange(watched_[shard].is_written, false)) written.push_back(shard);
    if (!watches) watched_.erase(shard);
  }
  return written;
}

}  // namespace almanac::gateway
