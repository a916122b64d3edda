// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/version_history.h"

#include <algorithm>
#include <utility>

#include "server/watch/unshared.h"

namespace almanac::server {
namespace {

/// Bounds the work of Publish(), on the Raft loop. A larger change counts as filling the history.
constexpr std::size_t kWeighedMax = 16'384;

}  // namespace

template <typename IsOld>
void VersionHistory::DropWhile(Dropped& dropped, IsOld is_old) {
  for (std::deque<VersionPtr>* versions : {&sent_, &recent_}) {
    while (!versions->empty() && is_old(*versions->front())) {
      dropped.push_back(std::move(versions->front()));
      versions->pop_front();
    }
  }
}

void VersionHistory::Add(const std::shared_ptr<const model::Cluster>& cluster) {
  VersionPtr dropped;
  const std::lock_guard lock(mutex_);
  if (!recent_.empty() && cluster->index() <= recent_.back()->cluster->index()) return;
  Version& version = *recent_.emplace_back(std::make_shared<Version>());
  version.cluster = cluster;
  version.unshared_before = unshared_total_;
  if (recent_.size() <= kRecentMax) return;
  dropped = std::move(recent_.front());
  recent_.pop_front();
  if (!dropped->was_sent.load()) return;
  sent_.push_back(dropped);
  if (sent_.size() <= kSentMax) return;
  dropped = std::move(sent_.front());
  sent_.pop_front();
}

void VersionHistory::Publish(const std::shared_ptr<const model::Cluster>& cluster, Instant now) {
  Add(cluster);
  Dropped dropped;
  std::unique_lock lock(mutex_);
  const auto before = std::exchange(published_, cluster);
  published_at_ = now;
  if (before == nullptr) return;
  lock.unlock();
  const auto unshared = CountUnshared(before->public_state(), cluster->public_state(), kWeighedMax);
  lock.lock();
  // Drop before counting this change, so that even a large one can still be sent as a delta.
  DropWhile(dropped, [&](const Version& version) {
    return unshared_total_ - version.unshared_before > kUnsharedMax;
  });
  unshared_total_ += unshared.value_or(kUnsharedMax + 1);
  for (auto version = recent_.rbegin();
       version != recent_.rend() && (*version)->cluster->index() >= cluster->index(); ++version) {
    (*version)->unshared_before = unshared_total_;
  }
}

void VersionHistory::Expire(Instant now) {
  Dropped dropped;
  const std::lock_guard lock(mutex_);
  if (published_ == nullptr || now - published_at_ < kQuietMax) return;
  DropWhile(dropped,
            [&](const Version& version) { return version.cluster->index() < published_->index(); });
}

void VersionHistory::Clear() {
  Dropped dropped;
  const std::lock_guard lock(mutex_);
  DropWhile(dropped, [](const Version&) { return true; });
  published_ = nullptr;
}

VersionHistory::VersionPtr VersionHistory::Find(MetaIndex index) const {
  const std::lock_guard lock(mutex_);
  // Fast path: every response looks up the newest version.
  if (!recent_.empty() && recent_.back()->cluster->index() == index) return recent_.back();
  for (const std::deque<VersionPtr>* versions : {&recent_, &sent_}) {
    const auto found = std::partition_point(
        versions->begin(), versions->end(),
        [&](const VersionPtr& version) { return version->cluster->index() < index; });
    if (found != versions->end() && (*found)->cluster->index() == index) return *found;
  }
  return nullptr;
}

}  // namespace almanac::server
