// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /data-ready: whether a data node should get clients. A node is reported as not ready only if
// the leader has decided so.
#include <string>

#include <boost/json.hpp>

#include "server/api/routes.h"
#include "server/shards/losses/return_watch.h"

namespace almanac::server::routes {
namespace {

/// How long a follower waits for the leader. It is shorter than the timeout of a readiness probe.
constexpr std::chrono::milliseconds kLeaderReadinessPatience{1500};
/// Longer than any host name with a port.
constexpr std::size_t kReadinessNameBytesMax = 300;
/// Only a node that is not ready gets this status, so a probe can treat any other as ready.
constexpr int kGetsNoClientsStatus = 409;

void ReplyReadiness(const CallPtr& call, Readiness readiness) {
  const boost::json::object body{{"ready", GetsClients(readiness)},
                                 {"reason", std::string(Name(readiness))}};
  call->Reply(GetsClients(readiness) ? 200 : kGetsNoClientsStatus, "application/json",
              boost::json::serialize(body) + "\n");
}

}  // namespace

void DataReady(const CallPtr& call) {
  const std::string node = call->Parameter("node");
  if (node.empty() || node.size() > kReadinessNameBytesMax) {
    return call->Fail(400,
                      "node must be the TCP address, the HTTP address or the id of a data node");
  }
  const ApiContext& context = call->context();
  const Readiness own = context.data.losses.ReadinessOf(node);
  const std::string leader = context.member.LeaderAddress().http;
  if (own != Readiness::kUndecided || leader.empty() || call->Parameter("relayed") == "true") {
    return ReplyReadiness(call, own);
  }
  // Ask the leader on the caller's behalf, because a load balancer follows no redirect.
  const Deadline deadline = context.clock.Now() + kLeaderReadinessPatience;
  const bool is_submitted = context.workers.questions.Submit([call, node, leader, deadline] {
    const auto reason = call->context().membership.peers.DataNodeReadiness(leader, node, deadline);
    ReplyReadiness(call, ParseReadiness(reason.value_or("")));
  });
  if (!is_submitted) ReplyReadiness(call, own);
}

}  // namespace almanac::server::routes
