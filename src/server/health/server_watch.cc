// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/server_watch.h"

#include <algorithm>
#include <numeric>
#include <vector>

#include "base/log.h"
#include "model/conditions/maintenance.h"
#include "server/health/cluster_status.h"
#include "server/membership/cluster_members.h"
#include "supervisor/census/census.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kClockRoundInterval{3};
constexpr std::chrono::seconds kClockSuspicionTime{30};
/// The leader compares the clocks if a server announces a time that is ahead by this much.
constexpr Duration kSuspiciousLead = std::chrono::minutes(1);
/// Bounds the duration of a round in a large cluster.
constexpr std::size_t kDataClocksMax = 9;

bool IsAboutToStop(const model::Cluster& cluster, const model::Member& member, WallTime now) {
  return IsBeingRemoved(cluster, member.http_address) ||
         model::IsInMaintenance(cluster, MetaNodeIdOf(cluster, member), now);
}

}  // namespace

void ServerWatch::Tick() {
  const Instant now = env_.self.clock.Now();
  const auto counts = env_.measurements.log_sync.counts();
  const auto own =
      recent_writes_.Next(std::accumulate(counts.begin(), counts.end(), std::uint64_t{0}),
                          env_.measurements.log_sync.sum(), now);
  std::vector<ServerWrites> writes;
  bool is_any_ahead = false;
  if (env_.self.member.leadership().is_serving) {
    if (own) writes.push_back({env_.self.member.options().http_address, *own, now});
    const auto view = env_.self.store.view();
    for (const model::Member& member : MembersOf(*view->cluster)) {
      const auto heard = env_.announcements.FindHeard(member.raft_address);
      if (!heard) continue;
      is_any_ahead |= heard->announcement.clock_offset > kSuspiciousLead;
      if (const auto times = heard->announcement.log_writes) {
        writes.push_back({member.http_address, *times, heard->at});
      }
    }
  }
  std::unique_lock lock(mutex_);
  own_writes_ = own;
  slow_disks_ = disk_check_.Next(writes, now);
  if (!env_.checks_tokens || now < next_round_) return;
  if (!is_any_ahead && now >= suspects_until_) return clocks_.reset();
  next_round_ = Instant::max();
  lock.unlock();
  if (env_.pool.Submit([this] { RunClockRound(); })) return;
  lock.lock();
  next_round_ = now + kClockRoundInterval;
}

ServerWatch::Offsets ServerWatch::ReadOffsets() const {
  const TransferEnvironment& self = env_.self;
  if (self.member.is_stopping()) return {};
  const auto view = self.store.view();
  const auto& members = MembersOf(*view->cluster);
  const std::string& own = self.member.options().http_address;
  std::vector<ClockRequest> requests;
  for (const model::Member& member : members) {
    // /ready would not do: a restarted server stays unready while the leader refuses its token.
    if (member.http_address != own)
      requests.push_back({&env_.servers, member.http_address, "/health"});
  }
  const auto census = env_.census.report();
  std::size_t asked = 0;
  for (const supervisor::DataNodeReport& node : census->nodes) {
    if (node.state == supervisor::DataNodeState::kDown) continue;
    if (++asked > kDataClocksMax) break;
    requests.push_back({&env_.data_nodes, node.node.tcp_address, "/status"});
  }
  const auto readings = ReadClocks(self.clock, requests);
  std::size_t next = 0;
  const auto take = [&]() -> std::optional<ServerClock> {
    const std::string& address = requests[next].address;
    const auto& read = readings[next++];
    if (!read) return std::nullopt;
    const Duration offset(read->At(self.clock.Now()).unix_nanos - self.clock.WallNow().unix_nanos);
    return ServerClock{address, offset, read->status == 200};
  };
  Offsets found;
  for (const model::Member& member : members) {
    auto server = member.http_address == own ? std::optional(ServerClock{own, {}, true}) : take();
    if (!server) continue;
    server->is_healthy &= self.member.configuration().HasVoter(member.raft_id) &&
                          !IsAboutToStop(*view->cluster, member, self.clock.WallNow());
    found.servers.push_back(std::move(*server));
  }
  while (next < readings.size()) {
    if (const auto node = take()) found.data_nodes.push_back(node->offset);
  }
  // A data node responds only once a server has given it the metadata. After a restart of the whole
  // cluster, the wrong clock can prevent that, and then the majority of the servers stands in.
  if (asked == 0 && !view->cluster->public_state().data_nodes->nodes.empty()) {
    for (const ServerClock& server : found.servers) found.data_nodes.push_back(server.offset);
  }
  return found;
}

std::set<std::string> ServerWatch::FindFitLeaders() const {
  const Offsets offsets = ReadOffsets();
  return FindSoundServers(offsets.servers, offsets.data_nodes);
}

void ServerWatch::RunClockRound() {
  const Offsets offsets = ReadOffsets();
  const ClockVerdict verdict = JudgeClocks(offsets.servers, offsets.data_nodes);
  std::unique_lock lock(mutex_);
  clocks_ = verdict;
  if (!verdict.ahead.empty()) suspects_until_ = env_.self.clock.Now() + kClockSuspicionTime;
  lock.unlock();
  std::vector<std::string> successors(verdict.sound.begin(), verdict.sound.end());
  std::ranges::stable_partition(successors, [this](const std::string& server) {
    return !IsTieBreaker(env_.self.store, server);
  });
  for (const std::string& successor : successors) {
    if (!own_clock_lead() || !env_.self.member.leadership().is_serving) break;
    const auto leader = TransferLeadership(env_.self, successor);
    log::Warn("Yielding leadership, because this server's clock is ahead of the data nodes'",
              {{"to", successor}, {"result", leader ? std::string("ok") : leader.error().message}});
  }
  lock.lock();
  next_round_ = env_.self.clock.Now() + kClockRoundInterval;
}

void ServerWatch::NoteUntimelyToken() {
  const std::lock_guard lock(mutex_);
  suspects_until_ = env_.self.clock.Now() + kClockSuspicionTime;
}

bool ServerWatch::IsOwnClockCleared() const {
  const std::lock_guard lock(mutex_);
  return clocks_ && !clocks_->ahead.contains(env_.self.member.options().http_address);
}

std::optional<Duration> ServerWatch::own_clock_lead() const {
  const std::lock_guard lock(mutex_);
  if (!clocks_) return std::nullopt;
  const auto& ahead = clocks_->ahead;
  const auto found = ahead.find(env_.self.member.options().http_address);
  return found == ahead.end() ? std::nullopt : std::optional(found->second);
}

std::optional<WriteTimes> ServerWatch::own_writes() const {
  const std::lock_guard lock(mutex_);
  return own_writes_;
}

std::map<std::string, Duration> ServerWatch::slow_disks() const {
  const std::lock_guard lock(mutex_);
  return slow_disks_;
}

Handicaps ServerWatch::handicaps() const {
  const auto view = env_.self.store.view();
  const std::vector<model::Node>& nodes = MetaNodesOf(*view->cluster);
  Handicaps found;
  const std::lock_guard lock(mutex_);
  for (const auto& slow : slow_disks_) found[slow.first] = Handicap::kSlowDisk;
  const ClockVerdict clocks = clocks_.value_or(ClockVerdict());
  if (clocks.ahead.empty()) return found;
  for (const model::Node& node : nodes) {
    // A server loses the first place only if it refuses the data nodes, and gains it only if sound.
    const bool is_fit = &node == &nodes.front() ? !clocks.ahead.contains(node.http_address)
                                                : clocks.sound.contains(node.http_address);
    if (!is_fit) found[node.http_address] = Handicap::kWrongClock;
  }
  return found;
}

}  // namespace almanac::server
