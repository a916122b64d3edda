// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the routes work with, by what it is for.
//
// Layer: server/api.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "base/os/thread.h"
#include "base/random.h"
#include "server/announcements/announcement_table.h"
#include "server/api/access/admin_removals.h"
#include "server/api/expected_nodes.h"
#include "server/api/relay.h"
#include "server/api/shared_question.h"
#include "server/auth/authenticator.h"
#include "server/failover/failover.h"
#include "server/health/gather.h"
#include "server/leases/leases.h"
#include "server/membership/join/admission.h"
#include "server/membership/member.h"
#include "server/membership/remove/removal.h"
#include "server/membership/remove/retirement.h"
#include "server/metrics/metrics_text.h"
#include "server/nodes/data_nodes.h"
#include "server/watch/departed_hosts.h"
#include "server/watch/encoded_view.h"
#include "server/watch/first_reads.h"
#include "server/watch/watch_hub.h"
#include "store/store.h"
#include "supervisor/census/inventory.h"
#include "supervisor/deletes/delete_driver.h"
#include "supervisor/gateways/verdict_desk.h"
#include "supervisor/orders/shard_moves.h"

namespace almanac::supervisor {
class JobStarter;
class SelfHealer;
namespace fitness {
class ReadinessDesk;
}  // namespace fitness
}  // namespace almanac::supervisor

namespace almanac::server {

class PollBarrier;
class TieBreakers;

/// Who comes, who goes, and how other members are asked.
struct MembershipServices {
  Admission& admission;
  Removals& removals;
  Retirement& retirement;
  PeerApi& peers;
  const TieBreakers& tie_breakers;
};

/// The Index that the group has surely reached, asked of the leader.
using GroupIndex = SharedQuestion<std::optional<MetaIndex>>;

/// What all data nodes say of their copies. Null: nobody has time to ask them.
using HeldCopiesQuestion = SharedQuestion<std::shared_ptr<const Result<supervisor::Inventory>>>;

/// The metadata as it is read and followed.
struct ReadServices {
  WatchHub& hub;
  FirstReads& first_reads;
  GroupIndex& group_index;
  const DepartedHosts& departed;
  EncodedView& encoded;
  EncodedView& encoded_for_users;  ///< Without hashes.
  Failover& failover;
  PollBarrier& barrier;
};

/// Who may do what.
struct AccessServices {
  Authenticator& auth;
  PasswordChecks& passwords;
  bool are_new_users_admins = false;  ///< new-user-rights
};

class ExpiryGuard;

/// What data nodes are asked for, and what they ask for.
struct DataServices {
  DataNodes& nodes;
  supervisor::ShardMoves& shards;
  HeldCopiesQuestion& held;
  Leases& leases;
  supervisor::Census& census;
  supervisor::Verifier& verifier;
  std::function<Status(NodeId)> renew_marker;  ///< ReturnWatch::RenewMarker().
  supervisor::VerdictDesk& verdicts;
  supervisor::deletes::DeleteDriver& deletes;
  store::TermWatch& terms;
  ExpiryGuard& expiries;
  supervisor::fitness::ReadinessDesk& readiness;
};

/// Plans, and the jobs that carry them out.
struct JobServices {
  supervisor::JobStarter& starter;
  const supervisor::SelfHealer& healer;
};

/// How the cluster and this server are seen to be doing.
struct ObservedServices {
  AnnouncementTable& announcements;
  HealthSources health;
  MetricsSources metrics;
  RequestCounters& requests;
};

/// For calls that block.
struct WorkerServices {
  WorkerPool& changes;    ///< Of the group.
  WorkerPool& questions;  ///< To other members, which anybody may cause many of.
  WorkerPool& data;       ///< That wait for data nodes.
  WorkerPool& copies;     ///< Of shards: these may take hours.
  WorkerPool& bulk;  ///< For work in proportion to the metadata; it must not wait for anything.
};

/// Borrowed for the process's life.
struct ApiContext {
  store::Store& store;
  Member& member;
  MembershipServices membership;
  ReadServices reads;
  AccessServices access;
  DataServices data;
  JobServices jobs;
  ObservedServices observed;
  WorkerServices workers;
  const Clock& clock;
  Random& random;
  std::string version;  ///< 1.8.11-almanac0.1.0
  std::string scheme;   ///< http or https: this node's own.
  Relay relay;
  std::shared_ptr<ExpectedNodes> expected_nodes = std::make_shared<ExpectedNodes>();
  std::shared_ptr<AdminRemovals> admin_removals = std::make_shared<AdminRemovals>();
  Instant opened_at = clock.Now();
};

}  // namespace almanac::server
