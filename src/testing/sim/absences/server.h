// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One process of a meta server, with its calls to the modelled hosts. It has a store of its own,
// and the production supervisor.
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
#include "supervisor/supervisor.h"
#include "testing/sim/absences/disk_calls.h"
#include "testing/sim/absences/replica.h"

namespace almanac::testing::sim::absences {

struct Settings {
  bool reads_statistics = true;
  bool verifies = true;
  model::FeatureLevel level = model::kSupportedLevel;
};

/// What the servers have in common.
struct ServerEnvironment {
  SimWorld& world;
  std::deque<Host>& hosts;
  Settings settings;
};

class Server final : public datanode::NodeCalls {
 public:
  Server(ServerEnvironment environment, RaftId self, Replica::Order order)
      : env_(environment),
        clock_(env_.world.clock()),
        replica_(self, clock_, env_.world.random(), std::move(order)),
        observer_(
            clock_, *this,
            [this] { return supervisor::AddressesOfDataNodes(*replica_.store().view()->cluster); }),
        copies_(env_.hosts, clock_),
        supervisor_(ConfigOf(env_.settings), /*step_down_time=*/{},
                    {.store = replica_.store(),
                     .announced =
                         [this](const std::string& address) {
                           return supervisor::Announced{
                               .is_live = std::ranges::any_of(env_.hosts, [&](const Host& host) {
                                 return host.tcp() == address &&
                                        clock_.Now() < host.announced_until;
                               })};
                         },
                     .clock = clock_,
                     .random = env_.world.random(),
                     .background = background_,
                     .nodes = observer_,
                     .copies = copies_,
                     .paced_copies = copies_,
                     .disks = CallsTo(env_.hosts),
                     .ping = [this](const std::string& address) { return Ping(address); },
                     // A modelled delete takes no time.
                     .list_deletes =
                         [](const std::string& /*address*/) {
                           return std::vector<datanode::RunningDelete>();
                         },
                     .is_current = [this] { return replica_.leadership().leader != RaftId(); }}) {}

  [[nodiscard]] Instant started_at() const { return started_at_; }
  [[nodiscard]] Replica& replica() { return replica_; }
  [[nodiscard]] supervisor::Census& census() { return supervisor_.census(); }
  void Tick() { supervisor_.Tick(); }
  void Stop() {
    supervisor_.Stop();
    background_.Stop();
  }

  /// Plays GET /read-verdict.
  void Handle(const std::shared_ptr<http::Exchange>& exchange) {
    const auto respond = [exchange](const Result<supervisor::ReadVerdict>& verdict) {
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
    if (!replica_.leadership().is_serving || id == NodeId()) {
      return respond(Fail(ErrorCode::kUnavailable, "cannot judge the node"));
    }
    supervisor_.verdicts().Hold({id, number("start").value_or(0), number("known"), respond});
  }

  Result<datanode::HeldShards> List(const std::string& address, Duration patience,
                                    const std::stop_token& /*stop*/) override {
    const Host& host = HostAt(address);
    return host.Reach(address, patience).map([&] { return host.disk.List(); });
  }

  datanode::NodeStatistics Read(const std::string& address, Duration patience,
                                const std::stop_token& /*stop*/) override {
    using State = datanode::HandoffQueues::State;
    const Host& host = HostAt(address);
    if (!host.Reach(address, patience) || !host.is_attached()) {
      return {{State::kUnreachable, {}, "no response"}};
    }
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
    config.move_grace = seconds(10);
    config.node_statistics = settings.reads_statistics ? "on" : "off";
    if (!settings.verifies) config.verify_interval = Duration::zero();
    return config;
  }

  static std::string JsonOf(const supervisor::ReadVerdict& verdict) {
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
  const Instant started_at_ = clock_.Now();
  Replica replica_;
  datanode::NodeObserver observer_;
  Copies copies_;
  WorkerPool background_{"worker", 2, 2};
  supervisor::Supervisor supervisor_;
};

}  // namespace almanac::testing::sim::absences
