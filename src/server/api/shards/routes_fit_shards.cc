// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /fit-shards: the shards whose replicas the leader has no reason to think different.
// `backup -skip-compare` reads only one replica of those.
#include <utility>

#include <boost/json.hpp>

#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/fit_shards.h"

namespace almanac::server::routes {

void ShowFitShards(const CallPtr& call) {
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  OnDataWorker(call, [call] {
    const ApiContext& context = call->context();
    supervisor::Census& census = context.data.census;
    // A backup must hold the points of its last seconds too, so earlier observations do not count.
    const Instant asked = context.clock.Now();
    const auto report = census.Refresh().and_then(
        [&](const auto&) { return census.RefreshActivity(asked, supervisor::Urgency::kAtOnce); });
    if (!report) return call->Fail(report.error());
    const auto cluster = context.store.view()->cluster;
    const supervisor::fitness::Judge judge(
        supervisor::fitness::Evidence{**report, *cluster, context.clock.WallNow(), asked});
    boost::json::array fit;
    for (const ShardId shard : FitShards(judge)) fit.emplace_back(shard.value());
    call->Json(boost::json::serialize(boost::json::object{{"shards", std::move(fit)}}));
  });
}

}  // namespace almanac::server::routes
