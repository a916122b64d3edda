// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /read-verdict: which reads a data node's gateway should refuse.
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "server/api/routes.h"
#include "server/api/shards/job_parameters.h"

namespace almanac::server::routes {

void AwaitReadVerdict(const CallPtr& call) {
  JobParameters parameters(call);
  VerdictRequest request{parameters.Node("node"), parameters.Number("start"),
                         ParseUnsigned(call->Parameter("known"))};
  if (!parameters.Accept()) return;
  request.done = [call](const Result<ReadVerdict>& verdict) {
    if (!verdict) return call->Fail(verdict.error());
    const auto list = [](const std::vector<ShardId>& shards) {
      boost::json::array out;
      for (const ShardId shard : shards) out.emplace_back(shard.value());
      return out;
    };
    call->Json(boost::json::serialize(boost::json::object{
        {"id", std::to_string(verdict->id)},
        {"behind", list(verdict->behind)},
        {"covered", list(verdict->covered)},
        {"down-servers", boost::json::value_from(verdict->down.servers)},
        {"down-data-nodes", boost::json::value_from(verdict->down.data_nodes)}}));
  };
  call->context().data.verdicts.Hold(std::move(request));
}

}  // namespace almanac::server::routes
