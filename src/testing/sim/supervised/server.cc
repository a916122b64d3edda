// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/sim/supervised/server.h"

#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "http/form.h"

namespace almanac::testing::sim {
namespace {

std::string JsonOf(const supervisor::ReadVerdict& verdict) {
  const auto list = [](const std::vector<ShardId>& shards) {
    boost::json::array numbers;
    for (const ShardId shard : shards) numbers.emplace_back(shard.value());
    return numbers;
  };
  return boost::json::serialize(boost::json::object{{"id", std::to_string(verdict.id)},
                                                    {"behind", list(verdict.behind)},
                                                    {"covered", list(verdict.covered)}});
}

}  // namespace

SupervisingServer::SupervisingServer(SimHosts& its_hosts, const Clock& clock,
                                     const server::ShardsConfig& config, Duration step_down_time,
                                     RaftId self, ModelledReplica::Order order)
    : hosts(its_hosts),
      replica(self, clock, hosts.random(), std::move(order)),
      observer(
          clock, hosts,
          [this] { return supervisor::AddressesOfDataNodes(*replica.store().view()->cluster); }),
      parts(
          config, step_down_time,
          {.store = replica.store(),
           .announced =
               [this](const std::string& address) {
                 return supervisor::Announced{hosts.now() < hosts.HostAt(address).announced_until};
               },
           .clock = clock,
           .random = hosts.random(),
           .background = background,
           .nodes = observer,
           .copies = hosts,
           .paced_copies = hosts,
           .disks = hosts.DiskCalls(),
           .ping = std::bind_front(&SimHosts::Ping, &hosts),
           // A modelled delete takes no time.
           .list_deletes =
               [](const std::string& /*address*/) {
                 return std::vector<datanode::RunningDelete>();
               },
           .is_current = [this] { return replica.leadership().leader != RaftId(); },
           .stop = stop.get_token()}),
      starter({replica.store(), parts.census(), parts.jobs(), parts.verifier(), clock,
               config.capacity_percent}) {}

void SupervisingServer::Handle(const std::shared_ptr<http::Exchange>& exchange) {
  const auto respond = [exchange](const Result<supervisor::ReadVerdict>& verdict) {
    http::Response response;
    response.status = verdict ? 200 : 503;
    if (verdict) response.body = http::Body(JsonOf(*verdict));
    exchange->Respond(std::move(response));
  };
  const http::Form form = http::QueryParameters(exchange->request().raw_query);
  const auto number = [&](const char* name) { return ParseUnsigned(form.Get(name).value_or("")); };
  const NodeId id = hosts.HostAt(std::string(form.Get("node").value_or(""))).id;
  if (!replica.leadership().is_serving || id == NodeId()) {
    return respond(Fail(ErrorCode::kUnavailable, "cannot judge the node"));
  }
  parts.verdicts().Hold({id, {number("start").value_or(0)}, number("known"), respond});
}

void SupervisingServer::Stop() {
  stop.request_stop();
  parts.Stop();
  starter.Stop();
  background.Stop();
}

}  // namespace almanac::testing::sim
