// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps leadership away from the servers that have `[meta] tie-breaker` (decision 0055).
//
// Layer: server/tie_breaker. The decisions are in failover/handover_check.h.
#pragma once

#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "base/os/thread.h"
#include "server/announcements/announcement_table.h"
#include "server/failover/handover_check.h"
#include "server/health/server_watch.h"
#include "server/membership/join/reachability.h"
#include "server/membership/leadership_transfer.h"
#include "server/membership/membership_actions.h"

namespace almanac::server {

/// Borrowed. The pool must be stopped before TieBreakers is destroyed.
struct TieBreakerEnvironment {
  TransferEnvironment self;
  MembershipActions& actions;
  const AnnouncementTable& announcements;
  const ServerWatch& servers;
  WorkerPool& pool;
  ResolveHost resolve;
  ProbeHost probe;
  bool is_tie_breaker = false;  ///< This server's own setting.
};

/// Runs on every server. Thread-safe, except that Tick() is confined to one thread.
class TieBreakers {
 public:
  explicit TieBreakers(TieBreakerEnvironment environment) : env_(std::move(environment)) {}

  /// Tells Raft which members are tie-breakers. If this server is one and leads, starts the search
  /// for a successor. Never blocks.
  void Tick();
  /// Whether the server at this Raft address has announced the role. Never blocks.
  [[nodiscard]] bool Has(const std::string& raft_address) const;
  /// This server's report to a tie-breaker. Blocks for up to a second for each address of `voters`.
  [[nodiscard]] Candidacy Report(const std::set<RaftId>& voters) const;

 private:
  /// Returns an HTTP address, or an empty string if this server should keep the lead. Blocks.
  [[nodiscard]] std::string FindSuccessor() const;
  /// Returns whether it has tried a transfer. Blocks.
  [[nodiscard]] bool HandOver() const;
  void EndSearch(bool has_tried_transfer);

  const TieBreakerEnvironment env_;
  std::weak_ptr<consensus::Consensus> told_replica_;  ///< Confined to Tick(), as is the next.
  std::set<RaftId> told_members_;

  std::mutex mutex_;  ///< Leaf; guards the field below.
  HandoverPace pace_;
};

}  // namespace almanac::server
