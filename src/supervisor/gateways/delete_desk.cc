// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gateways/delete_desk.h"

#include <algorithm>

#include "model/lookups.h"

namespace almanac::supervisor {

namespace {

/// A gateway reports once in wire::kReadVerdictHold, and keeps a guard for four times as long.
constexpr Duration kReportLife = 2 * wire::kReadVerdictHold;

}  // namespace

void DeleteDesk::Note(NodeId node, const wire::DeleteReport& report, const model::Cluster& cluster,
                      const Clock& clock) {
  const std::int64_t now = clock.WallNow().unix_nanos;
  const std::lock_guard lock(mutex_);
  GatewayAccount& account = accounts_.gateways[node];
  if (account.process != report.process) {
    account = {report.process, now - Duration(report.uptime).count()};
  }
  // A request that the gateway has given up can arrive after the next one.
  if (report.sequence < account.sequence) return;
  const bool has_news = report.sequence > account.sequence;
  account.heard_at = clock.Now();
  account.sequence = report.sequence;
  account.guard = report.guard;
  account.running.clear();
  for (const wire::DeleteReport::Entry& entry : report.entries) {
    // If the shard is gone, the entry that has dropped it has recorded its database.
    const model::ShardView shard = model::FindShard(cluster, ShardId(entry.shard));
    if (entry.shard != 0 && !shard) continue;
    const std::string& database = shard ? shard.database->name : entry.database;
    if (entry.is_running) account.running.insert(database);
    if (!has_news) continue;
    std::int64_t& time = accounts_.deletions[database];
    time = std::max(time, entry.is_running ? now : now - Duration(entry.age).count());
  }
}

DeleteAccounts DeleteDesk::accounts() const {
  const std::lock_guard lock(mutex_);
  return accounts_;
}

void DeleteDesk::NoteRecorded(const DeleteAccounts& taken) {
  const std::lock_guard lock(mutex_);
  for (const auto& [database, time] : taken.deletions) {
    if (accounts_.deletions[database] <= time) accounts_.deletions.erase(database);
  }
  for (const auto& [node, then] : taken.gateways) {
    GatewayAccount& account = accounts_.gateways.at(node);
    if (account.process == then.process) account.recorded = then.sequence;
  }
}

std::uint64_t DeleteDesk::RecordedOf(NodeId node, std::uint64_t process) const {
  const std::lock_guard lock(mutex_);
  const auto found = accounts_.gateways.find(node);
  return found != accounts_.gateways.end() && found->second.process == process
             ? found->second.recorded
             : 0;
}

wire::DeleteGuard DeleteDesk::guard() const {
  const std::lock_guard lock(mutex_);
  wire::DeleteGuard all{last_guard_};
  for (const auto& [id, databases] : guards_) all.databases.append_range(databases);
  return all;
}

std::uint64_t DeleteDesk::Guard(const std::set<std::string>& databases, std::uint64_t first_id) {
  const std::lock_guard lock(mutex_);
  last_guard_ = last_guard_ == 0 ? first_id : last_guard_ + 1;
  guards_[last_guard_] = databases;
  return last_guard_;
}

void DeleteDesk::Release(std::uint64_t id) {
  const std::lock_guard lock(mutex_);
  guards_.erase(id);
  ++last_guard_;
}

bool DeleteDesk::IsGuarded(std::uint64_t id, const std::vector<NodeId>& nodes, Instant now) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::all_of(nodes, [&](NodeId node) {
    const auto found = accounts_.gateways.find(node);
    return found != accounts_.gateways.end() && found->second.guard >= id &&
           found->second.guard <= last_guard_ && now - found->second.heard_at < kReportLife;
  });
}

bool DeleteDesk::HasDelete(const std::set<std::string>& databases, Instant now) const {
  const auto is_meant = [&](const std::string& name) {
    return name.empty() || databases.contains(name);
  };
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(accounts_.deletions,
                             [&](const auto& each) { return is_meant(each.first); }) ||
         std::ranges::any_of(accounts_.gateways, [&](const auto& each) {
           return now - each.second.heard_at < kReportLife &&
                  std::ranges::any_of(each.second.running, is_meant);
         });
}

}  // namespace almanac::supervisor
