// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// POST /give-up-shards: the operator accepts the loss of shards.
#include <algorithm>
#include <ranges>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::server::routes {
namespace {

/// If `shards` is empty, gives up every lost shard.
void GiveUp(const CallPtr& call, std::vector<ShardId> shards, bool is_dry_run) {
  const ApiContext& context = call->context();
  const auto cluster = context.store.view()->cluster;
  const std::vector<ShardId> lost = supervisor::LostShards(*cluster);
  if (shards.empty()) shards = lost;
  shards.resize(std::min(shards.size(), model::kTasksPerJobMax));
  boost::json::array listed;
  for (const ShardId id : shards) {
    const model::ShardView shard = model::FindShard(*cluster, id);
    if (!shard || !(std::ranges::binary_search(lost, id) || supervisor::IsGivenUp(*cluster, id))) {
      return call->Fail(409, "shard " + std::to_string(id.value()) +
                                 " is not recorded as lost, so nothing was given up; "
                                 "influxd-ctl status lists the lost shards");
    }
    listed.push_back(boost::json::object{{"shard", id.value()},
                                         {"database", shard.database->name},
                                         {"policy", shard.policy->name},
                                         {"start", FormatGoTime(WallTime{shard.group->start_time})},
                                         {"end", FormatGoTime(WallTime{shard.group->end_time})}});
  }
  const std::string body = boost::json::serialize(
      boost::json::object{{"dry-run", is_dry_run}, {"shards", std::move(listed)}});
  if (is_dry_run || shards.empty()) return call->Json(body);
  context.store.ExecuteOwn(model::GiveUpShards{std::move(shards)}, call->origin(),
                           [call, body](const Result<store::Executed>& done) {
                             if (!done) return FailJobRequest(call, done.error());
                             if (!done->outcome.ok()) return call->Fail(409, done->outcome.error);
                             call->Json(body);
                           });
}

}  // namespace

void GiveUpShards(const CallPtr& call) {
  JobParameters parameters(call);
  std::vector<ShardId> shards;
  const std::string list = call->Parameter("shards");
  for (const auto word : std::views::split(list, ',')) {
    shards.emplace_back(ParseUnsigned(std::string_view(word.begin(), word.end())).value_or(0));
  }
  if (std::ranges::contains(shards, ShardId()) || shards.size() > model::kTasksPerJobMax ||
      parameters.Flag("all") != shards.empty()) {
    parameters.Reject("give either 'all=true', or 'shards' with up to 50000 ids between commas");
  }
  const bool is_dry_run = parameters.Flag("dry-run");
  if (!parameters.Accept()) return;
  std::ranges::sort(shards);
  shards.erase(std::ranges::unique(shards).begin(), shards.end());
  OnDataWorker(call, [call, shards, is_dry_run] { GiveUp(call, shards, is_dry_run); });
}

}  // namespace almanac::server::routes
