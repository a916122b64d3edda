// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /data-ready: whether a data node should get clients. A node is reported as not ready only if
// a leader has decided so, or has recorded a reason.
#include <string>

#include <boost/json.hpp>

#include "server/api/routes.h"
#include "supervisor/fitness/readiness_desk.h"
#include "supervisor/fitness/readiness_question.h"

namespace almanac::server::routes {
namespace {

namespace fitness = supervisor::fitness;

/// Longer than any host name with a port.
constexpr std::size_t kReadinessNameBytesMax = 300;
/// Only a node that is not ready gets this status, so a probe can treat any other as ready.
constexpr int kGetsNoClientsStatus = 409;

fitness::AskedServer AskedServerOf(const ApiContext& context) {
  const Member& member = context.member;
  return {context.store,
          context.data.census,
          context.data.readiness.last_verdicts(),
          context.clock,
          context.opened_at,
          [&member] { return member.leadership().is_serving; },
          [&member] { return !member.LeaderAddress().http.empty(); },
          [&context](const std::string& node, Deadline deadline) {
            const std::string leader = context.member.LeaderAddress().http;
            if (leader.empty()) return fitness::Readiness();
            return fitness::ParseReadiness(
                context.membership.peers.DataNodeReadiness(leader, node, deadline).value_or(""));
          },
          [&member] { return member.is_stopping(); }};
}

void ReplyReadiness(const CallPtr& call, fitness::Readiness readiness) {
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
  const fitness::ReadinessQuestion question(AskedServerOf(context), node);
  if (call->Parameter("relayed") == "true" || !question.NeedsLeader()) {
    return ReplyReadiness(call, question.OwnAnswer());
  }
  // Ask the leader on the caller's behalf, because a load balancer follows no redirect.
  context.data.readiness.Ask(node, question, context.workers.questions,
                             [call](fitness::Readiness answer) { ReplyReadiness(call, answer); });
}

}  // namespace almanac::server::routes
