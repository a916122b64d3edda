// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One process of a meta server, with its calls to the modelled hosts. It has the production census,
// desk of verdicts, watch of returns, and verifier with its ledger.
//
// Layer: testing/sim.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "http/form.h"
#include "server/fitness/standing.h"
#include "server/gateways/verdict_desk.h"
#include "server/shards/verify/verifier.h"
#include "testing/sim/absences/disk_calls.h"

namespace almanac::testing::sim::absences {

struct Settings {
  bool reads_statistics = true;
  bool verifies = true;
  model::FeatureLevel level = model::kSupportedLevel;
};

/// What the servers have in common.
struct ServerEnvironment {
  SimWorld& world;
  store::Store& store;
  store::TermWatch& terms;
  const server::AnnouncementTable& announcements;
  std::deque<Host>& hosts;
  Settings settings;
  std::function<Result<store::Executed>(const model::Command&)> execute;
};

enum class Role : std::uint8_t { kOutdated, kFollower, kLeader };

class Server final : public datanode::NodeCalls, public server::JobStore {
 public:
  Server(ServerEnvironment environment, std::function<Role()> role)
      : env_(std::move(environment)),
        clock_(env_.world.clock()),
        role_(std::move(role)),
        observer_(clock_, *this, [this] { return server::AddressesOfDataNodes(*cluster()); }),
        census_(
            {.store = env_.store,
             .announcements = env_.announcements,
             .nodes = observer_,
             .ping = [this](const std::string& address) { return Ping(address); },
             .clock = clock_,
             .tally = server::fitness::UpdateTally,
             .is_current = [this] { return role_() != Role::kOutdated; },
             .term = [this] { return role_() == Role::kLeader ? env_.terms.current() : nullptr; },
             .watches_activity = env_.settings.reads_statistics}),
        desk_(env_.store, census_, clock_),
        returns_(/*refills=*/false,
                 {*this, census_, observer_, CallsTo(env_.hosts), clock_, env_.world.random()}),
        comparisons_(env_.hosts),
        verifier_(ConfigOf(env_.settings),
                  {*this, comparisons_, comparisons_, clock_, [this] { return census_.report(); },
                   [this] { census_.Hurry(); },
                   [this](Instant since, bool is_urgent) {
                     using enum server::Urgency;
                     return census_.RefreshActivity(since, is_urgent ? kAtOnce : kSparing);
                   }}) {}

  [[nodiscard]] std::shared_ptr<const model::Cluster> cluster() const override {
    return env_.store.view()->cluster;
  }
  [[nodiscard]] std::optional<Term> leading_term() const override {
    if (role_() != Role::kLeader) return std::nullopt;
    return env_.store.consensus()->leadership().term;
  }
  Result<store::Executed> Execute(const model::Command& command) override {
    SleepFor(clock_, Between(env_.world.random(), {}, milliseconds(50)));
    if (!leading_term()) return Fail(ErrorCode::kNotLeader, "this server does not lead");
    return env_.execute(command);
  }

  [[nodiscard]] server::Census& census() { return census_; }
  void Tick() {
    census_.Tick();
    desk_.Tick();
    returns_.Tick();
    verifier_.Tick();
  }
  /// Its running calls still end, but it commits nothing more.
  void Kill() {
    role_ = [] { return Role::kOutdated; };
    verifier_.Tick();
  }
  void Stop() {
    verifier_.Stop();
    returns_.Stop();
    desk_.Stop();
    census_.Stop();
  }

  /// Plays GET /read-verdict.
  void Handle(const std::shared_ptr<http::Exchange>& exchange) {
    const auto respond = [exchange](const Result<server::ReadVerdict>& verdict) {
      http::Response response;
      response.status = verdict ? 200 : 503;
      if (verdict) response.body = http::Body(JsonOf(*verdict));
      exchange->Respond(std::move(response));
    };
    const http::Form form = http::QueryParameters(exchange->request().raw_query);
    const auto number = [&](const char* name) {
      return ParseUnsigned(form.Get(name).value_or(""));
    };
    const NodeId id = HostAt(std::string(form.Get("node").value_or(""))).id;
    if (role_() != Role::kLeader || id == NodeId()) {
      return respond(Fail(ErrorCode::kUnavailable, "cannot judge the node"));
    }
    desk_.Hold({id, number("start").value_or(0), number("known"), respond});
  }

  Result<datanode::HeldShards> List(const std::string& address, Duration patience,
                                    const std::stop_token& /*stop*/) override {
    const Host& host = HostAt(address);
    return host.Reach(address, patience).map([&] { return host.disk.List(); });
  }

  datanode::NodeStatistics Read(const std::string& address, Duration patience,
                                const std::stop_token& /*stop*/) override {
    using State = datanode::HandoffQueues::State;
    Host& host = HostAt(address);
    host.has_failed_reading = !host.Reach(address, patience) || !host.is_attached();
    if (host.has_failed_reading) return {{State::kUnreachable, {}, "no response"}};
    datanode::NodeStatistics statistics{{State::kListed, {}, ""}, host.disk.Count()};
    statistics.clock = clock_.WallNow();
    statistics.started = host.started();
    if (host.disk.rejected_writes > 0) {
      statistics.write_errors = statistics.points_offered = host.disk.rejected_writes;
      for (const auto& [id, copy] : statistics.shards) statistics.points_offered += copy.points;
    }
    for (const auto& [key, queue] : host.queues) statistics.handoff.queues[key] = queue.counters;
    return statistics;
  }

  std::unique_ptr<datanode::Connection> Connect(const std::string& address) override {
    const Host& host = HostAt(address);
    return host.Reach(address, seconds(1)) ? std::make_unique<Link>(host.closing()) : nullptr;
  }

 private:
  class Link final : public datanode::Connection {
   public:
    explicit Link(std::shared_ptr<const bool> is_closed) : is_closed_(std::move(is_closed)) {}
    Status Write(std::string_view /*bytes*/, Duration /*patience*/) override { return {}; }
    Result<std::size_t> ReadSome(std::span<char> /*into*/, Duration /*patience*/) override {
      if (*is_closed_) return 0;
      return Fail(ErrorCode::kTimeout, "idle");
    }

   private:
    const std::shared_ptr<const bool> is_closed_;
  };

  static server::ShardsConfig ConfigOf(const Settings& settings) {
    server::ShardsConfig config;
    if (!settings.verifies) config.verify_interval = Duration::zero();
    return config;
  }

  static std::string JsonOf(const server::ReadVerdict& verdict) {
    const auto list = [](const std::vector<ShardId>& shards) {
      boost::json::array numbers;
      for (const ShardId shard : shards) numbers.emplace_back(shard.value());
      return numbers;
    };
    return boost::json::serialize(boost::json::object{{"id", std::to_string(verdict.id)},
                                                      {"behind", list(verdict.behind)},
                                                      {"covered", list(verdict.covered)}});
  }

  [[nodiscard]] Host& HostAt(const std::string& address) const {
    return absences::HostAt(env_.hosts, address);
  }

  [[nodiscard]] datanode::PingResult Ping(const std::string& address) const {
    const Host& host = HostAt(address);
    if (const Status reached = host.Reach(address, seconds(5)); !reached) {
      return {tl::unexpected(reached.error()), reached.error().code == ErrorCode::kUnavailable};
    }
    if (address != host.tcp()) return {datanode::Pong()};
    return {datanode::Pong{!host.is_attached(), ParseUnsigned(host.gateway_start())}};
  }

  const ServerEnvironment env_;
  const Clock& clock_;
  std::function<Role()> role_;
  datanode::NodeObserver observer_;
  server::Census census_;
  server::VerdictDesk desk_;
  server::ReturnWatch returns_;
  Comparisons comparisons_;
  server::Verifier verifier_;
};

}  // namespace almanac::testing::sim::absences
