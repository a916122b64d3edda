// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/meta_node.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "base/numbers.h"
#include "daemon/data_node_parts.h"
#include "daemon/membership_parts.h"
#include "daemon/read_parts.h"
#include "daemon/tick_pace.h"
#include "http/error_kind.h"
#include "model/conditions/observations.h"
#include "server/announcements/gossip.h"
#include "server/api/api.h"
#include "server/failover/data_node_requests.h"
#include "server/health/expiry_guard.h"
#include "server/health/server_watch.h"
#include "server/leases/leases.h"
#include "server/membership/cluster_members.h"
#include "server/membership/peer/http_peer_api.h"
#include "server/nodes/poll_survey.h"
#include "server/tie_breaker/tie_breakers.h"
#include "server/upgrade/upgrade_gate.h"
#include "store/store.h"
#include "supervisor/fitness/readiness_desk.h"
#include "supervisor/orders/minimum_keeper.h"
#include "supervisor/orders/self_healer.h"

namespace almanac::apps {
namespace {

/// Beyond the bootstrap delay: time to survey a join list, bootstrap and elect.
constexpr std::chrono::seconds kHoldMargin{15};
constexpr std::chrono::milliseconds kHoldStep{20};

/// A new single server holds requests until it has bootstrapped, except for the liveness probe and
/// the requests by which other servers find out that it is empty.
bool IsExemptFromHold(const http::Request& request) {
  const bool is_peer = request.headers.Get("User-Agent") == server::kPeerUserAgent;
  return request.path == "/live" ||
         (is_peer && (request.path == "/status" || request.path == "/enlist"));
}

server::MemberOptions MemberOf(const MetaNodeOptions& options, const server::MetaConfig& meta) {
  server::MemberOptions out;
  out.http_address = options.http_address;
  out.raft_address = options.raft_address;
  out.single_server = options.single_server;
  out.join = meta.join;
  out.bootstrap_delay =
      meta.election_timeout * static_cast<Duration::rep>(meta.bootstrap_delay_elections);
  return out;
}

server::Announcement OwnAnnouncement(const MetaNodeOptions& options, const MetaNodeEnvironment& env,
                                     const server::ServerWatch& servers,
                                     const server::MetaConfig& meta) {
  server::Announcement own;
  own.tcp_address = options.raft_address;
  own.http_address = options.http_address;
  own.http_scheme = options.scheme;
  own.node_type = "meta";
  own.version = options.version;
  own.log_writes = servers.own_writes();
  own.is_tie_breaker = meta.tie_breaker;
  if (const auto disk = env.disk()) own.disk = DiskSpace{disk->size, disk->free};
  if (const auto expiry = env.certificate_expiry()) {
    // Certificates can outlast the year 2262, and WallTime cannot.
    const auto last = std::chrono::duration_cast<std::chrono::seconds>(Duration::max());
    own.certificate_expiry = WallTime{Duration(std::min(expiry->time_since_epoch(), last)).count()};
  }
  return own;
}

server::AnnouncementTable::Addresses AddressesIn(const model::Cluster& cluster) {
  server::AnnouncementTable::Addresses out;
  for (const model::Node& node : server::MetaNodesOf(cluster)) out.insert(node.tcp_address);
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    out.insert(node.tcp_address);
  }
  return out;
}

}  // namespace

http::Response NotOpenYet(const http::Request& request) {
  http::Response response;
  response.status = 503;
  response.headers.Set("Influxdb-Metaindex", "0");
  response.headers.Set(http::kErrorKindHeader, http::HeaderValue(http::ErrorKind::kStarting));
  response.body = http::Body(std::string("not open yet\n"));
  server::AdaptToDataNode(request, response);
  return response;
}

/// In the order of construction. Members are destroyed in reverse.
struct MetaNode::Parts {
  Parts(const server::Config& server_config, MetaNodeOptions node_options,
        const MetaNodeEnvironment& env);

  [[nodiscard]] server::HealthSources HealthFrom();
  [[nodiscard]] server::MetricsSources MetricsFrom();
  [[nodiscard]] std::vector<NodeId> SilentDataNodes(const model::Cluster& cluster) const;
  [[nodiscard]] Duration PauseAfterTick();

  const server::Config& config;
  const MetaNodeOptions options;
  const MetaNodeEnvironment environment;
  server::InternalCredential credential;  ///< Shown to other nodes.
  server::HttpPeerApi peers;
  store::Store store;
  server::PollBarrier barrier;
  server::PasswordChecks passwords;
  server::Authenticator auth;
  server::AnnouncementTable announcements;
  MembershipParts membership;
  server::UpgradeGate upgrade;
  ReadParts reads;
  server::HostClockReader host_clocks;
  DataNodeParts data_nodes;
  supervisor::Supervisor& supervisor;
  server::Leases leases;
  supervisor::JobStarter job_starter;
  supervisor::SelfHealer healer;
  supervisor::MinimumKeeper minimum_keeper;
  server::ServerWatch servers;
  server::TieBreakers tie_breakers;
  server::ExpiryGuard expiries;
  supervisor::fitness::ReadinessDesk readiness;
  server::Gossip gossip;
  server::RequestCounters requests;
  server::Api api;
  std::atomic<bool> open{false};
  /// Until then, requests wait for `open` instead of being refused.
  std::atomic<Instant> holds_until{Instant::min()};
  TickPace pace;  ///< Confined to the thread of Tick().

  std::mutex mutex;
  Status resumed;  ///< Guarded by mutex.
};

MetaNode::Parts::Parts(const server::Config& server_config, MetaNodeOptions node_options,
                       const MetaNodeEnvironment& env)
    : config(server_config),
      options(std::move(node_options)),
      environment(env),
      credential(config.meta.internal_shared_secret, env.clock),
      peers(env.peers, options.scheme, credential),
      store({config.meta.retention_autocreate,
             [this](const model::Cluster& cluster) { return SilentDataNodes(cluster); },
             [this] { return upgrade.blockers(); }},
            env.clock, env.random, &env.pools.own),
      barrier({[this] {
                 return server::SurveyPolls(*store.view()->cluster, *supervisor.census().report(),
                                            options.http_address);
               },
               env.peers, options.scheme, credential, env.clock}),
      passwords(env.pools.passwords, env.random),
      auth({config.meta.auth_enabled, config.meta.shared_secret, config.meta.internal_shared_secret,
            config.Names(), config.meta.previous_shared_secrets},
           {store, passwords, env.clock}),
      announcements(options.raft_address, config.meta.announcement_expiration, env.clock,
                    [this] { return AddressesIn(*store.view()->cluster); }),
      membership(MemberOf(options, config.meta),
                 {store, env.replicas, env.directory, env.node_file, peers, env.pools.own,
                  env.clock, env.random, env.resolve, env.probe, env.peers, options.scheme}),
      upgrade({store, membership.member(), membership.actions(), peers, env.pools.own, env.clock}),
      reads({store, membership.member(), peers, env.pools.questions, env.clock}, env.loops),
      host_clocks({store,
                   membership.member(),
                   [this](const model::Node& node) { return supervisor.census().IsKnown(node); },
                   {env.peers, options.scheme},
                   {env.data_nodes, config.meta.data_use_tls ? "https" : "http"},
                   env.clock}),
      data_nodes(config.meta,
                 {store, membership.member(), announcements, env.data_nodes, env.clock, env.look_up,
                  config.shards, env.random, env.pools.own,
                  [this] { return FindWrongClocks(host_clocks.Read()); }, env.is_dns_failing,
                  [this](MetaIndex index) { barrier.Await(index); }}),
      supervisor(data_nodes.supervisor()),
      leases(store, supervisor.terms(), config.meta.lease_duration, env.clock,
             [this] { return supervisor.census().report(); }),
      job_starter({store, supervisor.census(), supervisor.jobs(), supervisor.verifier(), env.clock,
                   config.shards.capacity_percent, data_nodes.connection_probe()}),
      healer(config.shards.heal_after,
             {store, [this] { return membership.member().leadership().is_serving; },
              supervisor.census(), job_starter, env.clock}),
      minimum_keeper(
          store, [this] { return membership.member().leadership().is_serving; }, job_starter,
          env.clock),
      servers({{membership.member(), store, peers, env.clock},
               announcements,
               supervisor.census(),
               env.measurements,
               {env.peers, options.scheme},
               {env.data_nodes, config.meta.data_use_tls ? "https" : "http"},
               env.pools.own,
               config.meta.auth_enabled}),
      tie_breakers({{membership.member(), store, peers, env.clock},
                    membership.actions(),
                    announcements,
                    servers,
                    env.pools.own,
                    env.resolve,
                    env.probe,
                    config.meta.tie_breaker}),
      expiries({store, supervisor.census(), host_clocks, env.pools.own, env.clock}),
      gossip({[this] { return OwnAnnouncement(options, environment, servers, config.meta); },
              options.scheme, config.meta.gossip_frequency},
             {store, announcements, env.peers, credential, env.pools.own, env.clock, env.random}),
      requests(env.clock),
      api(server::ApiContext{
          .store = store,
          .member = membership.member(),
          .membership = {membership.admission(), membership.removals(), membership.retirement(),
                         peers, tie_breakers},
          .reads = {reads.hub(), reads.first_reads(), reads.group_index(), data_nodes.departed(),
                    reads.encoded(), reads.encoded_for_users(), reads.failover(), barrier},
          .access = {auth, passwords, config.meta.new_user_rights == "admin"},
          .data = {data_nodes.nodes(), data_nodes.shards(), data_nodes.held(), leases,
                   supervisor.census(), supervisor.verifier(),
                   std::bind_front(&supervisor::ReturnWatch::RenewMarker, &supervisor.disks()),
                   supervisor.verdicts(), supervisor.delete_driver(), supervisor.terms(), expiries,
                   readiness},
          .jobs = {job_starter, healer},
          .observed = {announcements, HealthFrom(), MetricsFrom(), requests},
          .workers = {env.pools.changes, env.pools.questions, data_nodes.pool(),
                      data_nodes.copies(), env.pools.bulk},
          .clock = env.clock,
          .random = env.random,
          .version = options.version,
          .scheme = options.scheme,
          .relay = server::Relay(env.peers, env.clock, options.scheme),
      }) {}

server::HealthSources MetaNode::Parts::HealthFrom() {
  return {store,
          membership.member(),
          announcements,
          environment.measurements,
          peers,
          environment.clock,
          environment.is_directory_gone,
          [this] { return upgrade.blockers(); },
          supervisor.census(),
          servers,
          [this] { return OwnAnnouncement(options, environment, servers, config.meta); },
          config.shards.capacity_percent,
          [this] { return leases.querier_silence(); },
          [this] { return leases.FindUnsafe(); },
          config.shards.verifies(),
          [this] { return supervisor.deletes().running(); },
          [this] { return supervisor.jobs().DelayedDeletions(); },
          [this] { return supervisor.jobs().SlowMerges(); },
          [this] { return expiries.warnings(); },
          config.shards.expect_gateways};
}

server::MetricsSources MetaNode::Parts::MetricsFrom() {
  return {store,
          membership.member(),
          reads.hub(),
          announcements,
          supervisor.census(),
          supervisor.jobs(),
          supervisor.verifier(),
          HealthFrom(),
          environment.measurements,
          requests,
          environment.certificate_expiry,
          environment.open_connections,
          options.version,
          environment.clock.WallNow(),
          [this] { return environment.clock.WallNow(); }};
}

std::vector<NodeId> MetaNode::Parts::SilentDataNodes(const model::Cluster& cluster) const {
  std::vector<NodeId> silent;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    const auto* down = model::ObservationsOf(cluster).Find(node.id, model::NodeCondition::kDown);
    const Duration down_for(
        down == nullptr ? 0 : ClampedSum(environment.clock.WallNow().unix_nanos, -down->since));
    if (announcements.IsGone(node.tcp_address, down_for)) silent.push_back(node.id);
  }
  return silent;
}

Duration MetaNode::Parts::PauseAfterTick() {
  const server::Member& member = membership.member();
  const Instant now = environment.clock.Now();
  const Duration longest =
      pace.PauseAfter({member.identity(), member.leadership(), member.configuration()}, now);
  if (reads.first_reads().waiting() > 0) return TickPace::kBrisk;
  return std::clamp<Duration>(gossip.next_round() - now, TickPace::kBrisk, longest);
}

MetaNode::MetaNode(const server::Config& config, MetaNodeOptions options,
                   const MetaNodeEnvironment& environment)
    : parts_(std::make_unique<Parts>(config, std::move(options), environment)) {}

MetaNode::~MetaNode() = default;

Status MetaNode::Load() {
  if (Status loaded = member().Load(); !loaded) return loaded;
  if (member().identity().state == server::NodeState::kMember) parts_->gossip.NoteRestart();
  const server::MemberOptions& self = member().options();
  if (self.single_server && self.bootstrap_delay != Duration::zero() &&
      member().identity().state == server::NodeState::kNew) {
    parts_->holds_until.store(parts_->environment.clock.Now() + self.bootstrap_delay + kHoldMargin);
  }
  return {};
}

void MetaNode::Resume() {
  // Waits for the log of this member, and with -single-server for a leader: not on the main thread,
  // which takes signals.
  const bool submitted = parts_->environment.pools.own.Submit([&parts = *parts_] {
    server::Member& member = parts.membership.member();
    const bool founds = member.IsUnjoined();
    Status started = member.Start();
    // A single server that founds its group now shows nothing of a node without one before; one
    // that waits for other voters must be seen.
    const auto open = [&parts] { parts.open.store(true, std::memory_order_release); };
    if (started && !founds) open();
    if (started) started = member.BootstrapSingleServer(open);
    if (started) started = member.RegisterSingleServer(Deadline::max());
    if (started) open();
    const std::lock_guard lock(parts.mutex);
    parts.resumed = std::move(started);
  });
  if (submitted) return;
  const std::lock_guard lock(parts_->mutex);
  parts_->resumed = Fail(ErrorCode::kInternal,
                         "cannot start a worker thread; raise the limit of threads (ulimit -u)");
}

Result<Duration> MetaNode::Tick() {
  parts_->store.ExpireProposals();
  parts_->membership.Tick();
  parts_->upgrade.Tick();
  parts_->servers.Tick();
  parts_->tie_breakers.Tick();
  parts_->expiries.Tick();
  parts_->reads.Tick(parts_->servers.handicaps());
  parts_->supervisor.Tick();
  parts_->leases.Tick();
  parts_->healer.Tick();
  parts_->minimum_keeper.Tick();
  parts_->gossip.Tick(!parts_->membership.member().LeaderAddress().raft.empty());
  const Duration pause = parts_->PauseAfterTick();
  const std::lock_guard lock(parts_->mutex);
  if (!parts_->resumed) return std::unexpected(parts_->resumed.error());
  return pause;
}

void MetaNode::Handle(std::shared_ptr<http::Exchange> exchange) {
  if (is_open()) return parts_->api.Handle(std::move(exchange));
  if (parts_->environment.clock.Now() >= parts_->holds_until.load()) {
    return exchange->Respond(NotOpenYet(exchange->request()));
  }
  if (member().has_started() && IsExemptFromHold(exchange->request())) {
    return parts_->api.Handle(std::move(exchange));
  }
  exchange->loop().PostAfter(kHoldStep, [this, exchange] { Handle(exchange); });
}

bool MetaNode::is_open() const { return parts_->open.load(std::memory_order_acquire); }

std::optional<std::string> MetaNode::WhyNotUp() const {
  // Whatever the member could do already: nobody is let in before that.
  if (!is_open()) return "starting";
  const server::HealthFacts facts = server::GatherHealth(parts_->HealthFrom());
  const bool is_alone = facts.has_started && parts_->membership.member().IsUnjoined();
  const auto reason = server::WhyNotReady(facts);
  if (!reason || is_alone) return std::nullopt;
  return reason->text;
}

server::Authenticator& MetaNode::auth() { return parts_->auth; }

server::Member& MetaNode::member() { return parts_->membership.member(); }

store::Store& MetaNode::store() { return parts_->store; }

void MetaNode::BeginStop() {
  parts_->holds_until.store(Instant::min());
  // First: writers are sent to the successor until they are told that this server is closed.
  parts_->membership.Stop(parts_->environment.clock.Now() + limits::kHandoverTimeout);
  parts_->api.BeginClosing();
  parts_->passwords.Close();
  parts_->reads.Close();
  parts_->supervisor.verdicts().Stop();
}

void MetaNode::EndCalls() {
  parts_->data_nodes.Stop();
  parts_->job_starter.Stop();
}

}  // namespace almanac::apps
