// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One process of a meta server, reduced to the production census and desk of verdicts, with its
// calls to the modelled hosts.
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
#include "datanode/marker.h"
#include "http/form.h"
#include "server/fitness/standing.h"
#include "server/gateways/verdict_desk.h"
#include "testing/sim/absences/host.h"

namespace almanac::testing::sim::absences {

inline constexpr std::uint64_t kPointBytes = 64;

class Server final : public datanode::NodeCalls {
 public:
  Server(const Clock& clock, store::Store& store, const server::AnnouncementTable& announcements,
         std::deque<Host>& hosts, const std::function<server::CensusRole()>& role)
      : clock_(clock),
        hosts_(hosts),
        role_(role),
        observer_(clock, *this,
                  [&store] { return server::AddressesOfDataNodes(*store.view()->cluster); }),
        census_({.store = store,
                 .announcements = announcements,
                 .nodes = observer_,
                 .ping = [this](const std::string& address) { return Ping(address); },
                 .clock = clock,
                 .tally = server::fitness::UpdateTally,
                 .role = role,
                 .watches_activity = true}),
        desk_(store, census_, clock) {}

  [[nodiscard]] server::Census& census() { return census_; }
  void Tick() {
    census_.Tick();
    desk_.Tick();
  }
  void Stop() {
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
    if (role_() != server::CensusRole::kLeader || id == NodeId()) {
      return respond(Fail(ErrorCode::kUnavailable, "cannot judge the node"));
    }
    desk_.Hold({id, number("start").value_or(0), number("known"), respond});
  }

  Result<datanode::HeldShards> List(const std::string& address, Duration patience,
                                    const std::stop_token& /*stop*/) override {
    const Host& host = HostAt(address);
    return host.Reach(address, patience).map([&] {
      datanode::HeldShards held;
      for (const auto& [shard, points] : host.copies) {
        held[shard].size_bytes = points.count() * kPointBytes;
      }
      if (host.marker != 0) held[datanode::MarkerOf(host.marker)].size_bytes = kPointBytes;
      return held;
    });
  }

  datanode::NodeStatistics Read(const std::string& address, Duration patience,
                                const std::stop_token& /*stop*/) override {
    using State = datanode::HandoffQueues::State;
    Host& host = HostAt(address);
    host.has_failed_reading = !host.Reach(address, patience) || !host.is_attached();
    if (host.has_failed_reading) return {{State::kUnreachable, {}, "no response"}};
    datanode::NodeStatistics statistics{{State::kListed, {}, ""}};
    statistics.clock = clock_.WallNow();
    statistics.started = host.started();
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
    return *std::ranges::find(hosts_, address.substr(0, address.find(':')), &Host::name);
  }

  [[nodiscard]] datanode::PingResult Ping(const std::string& address) const {
    const Host& host = HostAt(address);
    if (const Status reached = host.Reach(address, seconds(5)); !reached) {
      return {tl::unexpected(reached.error()), reached.error().code == ErrorCode::kUnavailable};
    }
    if (address != host.tcp()) return {datanode::Pong()};
    return {datanode::Pong{!host.is_attached(), ParseUnsigned(host.gateway_start())}};
  }

  const Clock& clock_;
  std::deque<Host>& hosts_;
  const std::function<server::CensusRole()> role_;
  datanode::NodeObserver observer_;
  server::Census census_;
  server::VerdictDesk desk_;
};

}  // namespace almanac::testing::sim::absences
