// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /read-verdict: which reads a data node's gateway should refuse.
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "base/text/hex.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "supervisor/gateways/down_members.h"
#include "wire/gateway_protocol.h"

namespace almanac::server::routes {
namespace {

void ReplyWithReadVerdict(const CallPtr& call, const std::string& id,
                          const supervisor::ReadVerdict& verdict) {
  const auto list = [](const std::vector<ShardId>& shards) {
    boost::json::array out;
    for (const ShardId shard : shards) out.emplace_back(shard.value());
    return out;
  };
  boost::json::array guarded;
  for (const std::string& database : verdict.guard.databases)
    guarded.emplace_back(HexEncode(database));
  call->Json(boost::json::serialize(
      boost::json::object{{"id", id},
                          {"behind", list(verdict.behind)},
                          {"covered", list(verdict.covered)},
                          {"changing", list(verdict.changing)},
                          {"down-servers", boost::json::value_from(verdict.down.servers)},
                          {"down-data-nodes", boost::json::value_from(verdict.down.data_nodes)},
                          {"guard", std::to_string(verdict.guard.id)},
                          {"guarded", std::move(guarded)},
                          {"recorded-deletes", verdict.recorded_deletes},
                          {"recorded-damage", list(verdict.recorded_damage)}}));
}

}  // namespace

void AwaitReadVerdict(const CallPtr& call) {
  JobParameters parameters(call);
  if (call->Parameter("down-only") == "true") {
    if (!parameters.Accept()) return;
    const ApiContext& context = call->context();
    supervisor::ReadVerdict none;
    if (const auto replica = context.store.consensus()) {
      none.down = supervisor::FindDownMembers(*context.store.view()->cluster, replica->status(),
                                              context.data.census);
    }
    return ReplyWithReadVerdict(call, "", none);
  }
  supervisor::VerdictRequest request{parameters.Node("node"), parameters.Number("start"),
                                     ParseUnsigned(call->Parameter("known"))};
  if (!parameters.Accept()) return;
  request.has_long_pool = call->request().headers.Get(wire::kLongPoolHeader).has_value();
  request.damaged_writes = wire::ParseHeaderNumbers(
      call->request().headers.Get(wire::kDamagedWritesHeader).value_or(""));
  request.deletes =
      wire::ParseDeleteReport(call->request().headers.Get(wire::kDeletesHeader).value_or(""));
  request.done = [call](const Result<supervisor::ReadVerdict>& verdict) {
    if (!verdict) return call->Fail(verdict.error());
    ReplyWithReadVerdict(call, std::to_string(verdict->id), *verdict);
  };
  call->context().data.verdicts.Hold(std::move(request));
}

}  // namespace almanac::server::routes
