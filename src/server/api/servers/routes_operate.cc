// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes for those who operate the server: /live, /ready, /health, /metrics.
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "http/error_body.h"
#include "server/api/routes.h"

namespace almanac::server::routes {
namespace {

/// Probes need no credentials, and get the verdict; names and addresses are for callers who have
/// said who they are.
bool MaySeeReasons(const CallPtr& call) {
  return call->principal().kind != PrincipalKind::kStranger;
}

void ReplyHealth(const CallPtr& call, const HealthFacts& facts) {
  const int status = Assess(facts).verdict == Verdict::kFail ? 503 : 200;
  call->Reply(status, "application/json", HealthJson(facts, MaySeeReasons(call)) + "\n");
}

}  // namespace

void Live(const CallPtr& call) {
  const HealthSources& sources = call->context().observed.health;
  if (sources.consensus.IsLoopStalled(sources.clock.Now())) {
    call->Fail(503, "the Raft loop has stopped making progress");
  } else {
    call->Json(R"({"live":true})");
  }
}

void Ready(const CallPtr& call) {
  const auto reason = WhyNotReady(GatherHealth(call->context().observed.health));
  if (!reason) {
    call->Json(R"({"ready":true})");
    return;
  }
  boost::json::object body{{"ready", false}, {"code", reason->code}};
  if (MaySeeReasons(call)) {
    body["text"] = reason->text;
    body["do"] = reason->advice;
  }
  call->Reply(503, "application/json", boost::json::serialize(body) + "\n");
}

void GetHealth(const CallPtr& call) {
  const HealthFacts facts = GatherHealth(call->context().observed.health);
  const bool has_leader = facts.raft && facts.raft->leadership.leader != RaftId();
  if (!MaySeeReasons(call) || has_leader || facts.members.empty()) {
    ReplyHealth(call, facts);
    return;
  }
  // Which voters are up is what the operator has to know now.
  const auto ask = [call, asked = facts]() mutable {
    AskMembers(call->context().observed.health, &asked);
    ReplyHealth(call, asked);
  };
  // Whoever asks often must not hold up those by whom the members find each other again; then the
  // answer has what is known here.
  if (!call->context().workers.questions.Submit(ask)) ReplyHealth(call, facts);
}

void Metrics(const CallPtr& call) {
  call->Reply(200, kMetricsContentType, MetricsText(call->context().observed.metrics));
}

}  // namespace almanac::server::routes
