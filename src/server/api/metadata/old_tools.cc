// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/api/metadata/old_tools.h"

#include <string>
#include <utility>

#include "datanode/marker.h"
#include "server/api/on_worker.h"
#include "server/membership/peer/peer_api.h"
#include "server/watch/redactor.h"
#include "supervisor/census/census.h"
#include "wire/data_codec.h"

namespace almanac::server::routes {

bool IsFromOldTool(const http::Request& request) {
  return request.headers.Get("User-Agent") == "InfluxDB Cluster Client" &&
         !request.headers.Get(kFeatureLevelHeader);
}

void PrepareOldRestore(const CallPtr& call, std::function<void()> answer) {
  OnDataWorker(call, [call, answer = std::move(answer)] {
    const auto census = call->context().data.census.Refresh();
    if (!census) return call->Fail(census.error());
    // Read after the listings, so that MaxShardID covers every shard that was created meanwhile.
    const ShardId assigned = call->context().store.view()->cluster->public_state().max_shard_id;
    for (const supervisor::DataNodeReport& node : (*census)->nodes) {
      if (!node.is_listed() || node.listing->copies.empty()) continue;
      const ShardId last = node.listing->copies.back().shard;
      if (last <= assigned) continue;
      return call->Fail(409, "data node " + node.node.tcp_address + " holds shard " +
                                 std::to_string(last.value()) +
                                 ", an id that this cluster has not assigned and that a restore "
                                 "could overwrite; stop the node, and move its data and wal "
                                 "directories away");
    }
    call->exchange().MarkConnection(true);
    answer();
  });
}

bool AnswerOldRestore(const CallPtr& call) {
  if (!IsFromOldTool(call->request()) || !call->exchange().MarkConnection(false)) return false;
  OnBulkWorker(call, [call] {
    auto cluster = call->context().store.view()->cluster;
    if (!call->principal().is_internal()) cluster = Redactor().Redact(cluster);
    model::PublicState state = cluster->public_state();
    state.max_shard_id = datanode::MarkerOf(datanode::kFirstMarkerId - 1);
    call->Reply(200, "application/octet-stream", wire::EncodeData(state));
  });
  return true;
}

}  // namespace almanac::server::routes
