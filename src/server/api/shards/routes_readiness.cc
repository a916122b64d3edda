// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /data-ready: whether a data node should get clients. A node is reported as not ready only if
// the leader has decided so, or has recorded that the node is owed handoff.
#include <string>

#include <boost/json.hpp>

#include "base/os/waiting.h"
#include "server/api/routes.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/live_readiness.h"

namespace almanac::server::routes {
namespace {

/// How long a follower waits for the leader. It is shorter than the timeout of a readiness probe.
constexpr std::chrono::milliseconds kLeaderReadinessPatience{1500};
constexpr std::chrono::milliseconds kBetweenReadinessQuestions{50};
/// Longer than any host name with a port.
constexpr std::size_t kReadinessNameBytesMax = 300;
/// Only a node that is not ready gets this status, so a probe can treat any other as ready.
constexpr int kGetsNoClientsStatus = 409;

/// For the data node with this TCP address, HTTP address or id.
supervisor::fitness::Readiness OwnReadiness(const ApiContext& context, const std::string& name) {
  // Read the report before the metadata. Then, if the report no longer shows a displaced copy, the
  // metadata already has its refill.
  const auto report = context.data.census.report();
  const auto cluster = context.store.view()->cluster;
  NodeId asked;
  for (const model::Node& node : cluster->public_state().data_nodes->nodes) {
    if (name == node.tcp_address || name == node.http_address ||
        name == std::to_string(node.id.value())) {
      asked = node.id;
    }
  }
  const supervisor::fitness::Evidence evidence{*report, *cluster, context.clock.WallNow()};
  return context.member.leadership().is_serving
             ? ReadinessNow(context.data.census, evidence, asked)
             : ReadinessWithoutLeader(context.data.census, evidence, asked, context.clock.Now());
}

/// Such a server may have neither a leader nor the record yet, although the cluster has both.
bool HasJustOpened(const ApiContext& context) {
  return context.clock.Now() < context.opened_at + supervisor::fitness::kRefusalWithoutLeaderMax;
}

/// Blocks until the deadline at most.
supervisor::fitness::Readiness AskForReadiness(const ApiContext& context, const std::string& name,
                                               Deadline deadline) {
  using enum supervisor::fitness::Readiness::Kind;
  while (true) {
    supervisor::fitness::Readiness answer;
    if (const std::string leader = context.member.LeaderAddress().http; !leader.empty()) {
      answer = supervisor::fitness::ParseReadiness(
          context.membership.peers.DataNodeReadiness(leader, name, deadline).value_or(""));
    }
    if (answer.kind == kUndecided) answer = OwnReadiness(context, name);
    if (answer.kind != kUndecided || !HasJustOpened(context) ||
        context.clock.Now() + kBetweenReadinessQuestions >= deadline) {
      return answer;
    }
    SleepFor(context.clock, kBetweenReadinessQuestions);
  }
}

void ReplyReadiness(const CallPtr& call, supervisor::fitness::Readiness readiness) {
  const boost::json::object body{{"ready", readiness.gets_clients()},
                                 {"reason", std::string(Name(readiness))}};
  call->Reply(readiness.gets_clients() ? 200 : kGetsNoClientsStatus, "application/json",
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
  const bool has_leader = !context.member.LeaderAddress().http.empty();
  const bool asks = !context.member.leadership().is_serving &&
                    call->Parameter("relayed") != "true" && (has_leader || HasJustOpened(context));
  // Ask the leader on the caller's behalf, because a load balancer follows no redirect.
  const Deadline deadline = context.clock.Now() + kLeaderReadinessPatience;
  const bool is_submitted = asks && context.workers.questions.Submit([call, node, deadline] {
    ReplyReadiness(call, AskForReadiness(call->context(), node, deadline));
  });
  if (!is_submitted) ReplyReadiness(call, OwnReadiness(context, node));
}

}  // namespace almanac::server::routes
