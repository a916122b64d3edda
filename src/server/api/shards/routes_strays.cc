// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Routes for copies on nodes that do not own them: /strays, /strays/merge, /strays/delete.
#include <boost/json.hpp>
#include <ranges>

#include "base/numbers.h"
#include "model/jobs/copy_records.h"
#include "model/lookups.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "supervisor/census/census.h"
#include "supervisor/orders/job_starter.h"

namespace almanac::server::routes {
namespace {

constexpr std::size_t kUnownedListedMax = 10'000;

boost::json::object UnownedCopiesJson(const supervisor::CensusReport& report) {
  boost::json::array copies;
  boost::json::array unlisted;
  std::size_t total = 0;
  std::string warning;
  for (const supervisor::DataNodeReport& node : report.nodes) {
    if (warning.empty()) warning = supervisor::WarnOfNewerCopies(node.unowned);
    if (!node.is_listed()) unlisted.emplace_back(node.node.tcp_address);
    for (const supervisor::UnownedCopy& copy : node.unowned) {
      if (++total > kUnownedListedMax) continue;
      const model::ShardView shard = model::FindShard(*report.cluster, copy.shard);
      copies.push_back(
          boost::json::object{{"node", node.node.tcp_address},
                              {"shard", copy.shard.value()},
                              {"database", shard ? shard.database->name : ""},
                              {"policy", shard ? shard.policy->name : ""},
                              {"bytes", copy.bytes},
                              {"origin", copy.origin ? model::Name(*copy.origin) : "unknown"},
                              {"stray", copy.is_stray()}});
    }
  }
  return {{"total", total},
          {"copies", std::move(copies)},
          {"unlisted-nodes", std::move(unlisted)},
          {"warning", warning}};
}

void OrderStrays(const CallPtr& call, supervisor::OrderKind kind) {
  JobParameters parameters(call);
  supervisor::ShardOrder order{kind, {parameters.Node("node")}};
  std::vector<ShardId>& shards = order.strays;
  const std::string list = call->Parameter("shards");
  for (const auto word : std::views::split(list, ',')) {
    shards.emplace_back(ParseUnsigned(std::string_view(word.begin(), word.end())).value_or(0));
  }
  // An empty list must not select every copy.
  if (std::ranges::contains(shards, ShardId()) || (parameters.Has("shards") && shards.empty())) {
    parameters.Reject("'shards' must be shard ids, separated by commas");
  }
  SubmitOrder(call, &parameters, std::move(order));
}

}  // namespace

void ShowStrays(const CallPtr& call) {
  OnDataWorker(call, [call] {
    const auto report = call->context().data.census.Refresh();
    if (!report) return call->Fail(report.error());
    if (!(*report)->is_current) {
      return call->Fail(503,
                        "this server has no leader or has not caught up, so live replicas could "
                        "look like stray copies; retry when influxd-ctl health reports it ready");
    }
    call->Json(boost::json::serialize(UnownedCopiesJson(**report)));
  });
}

void MergeStrays(const CallPtr& call) { OrderStrays(call, supervisor::OrderKind::kMergeStrays); }

void DeleteStrays(const CallPtr& call) { OrderStrays(call, supervisor::OrderKind::kDeleteStrays); }

}  // namespace almanac::server::routes
