// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// POST /transfer-leader (ours): another voter leads from now on.
#include <set>
#include <sstream>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include <boost/json.hpp>

#include "base/numbers.h"
#include "http/error_body.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/membership/leadership_transfer.h"
#include "server/tie_breaker/tie_breakers.h"

namespace almanac::server::routes {
namespace {

void FailTransfer(const CallPtr& call, const Error& error) {
  switch (error.code) {
    case ErrorCode::kNotFound:
      return call->Fail(404, error.message);
    case ErrorCode::kPrecondition:
      return call->Fail(409, error.message);
    default:
      return call->Fail(error);
  }
}

}  // namespace

void TransferLeader(const CallPtr& call) {
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  OnWorker(call, [call, address = call->Parameter("addr")] {
    const ApiContext& context = call->context();
    const auto leader = TransferLeadership(
        {context.member, context.store, context.membership.peers, context.clock}, address);
    if (!leader) return FailTransfer(call, leader.error());
    boost::json::object body{{"id", leader->id.value()}, {"addr", leader->http}};
    if (context.membership.tie_breakers.Has(leader->raft)) body["tie-breaker"] = true;
    call->Json(boost::json::serialize(body));
  });
}

void ReportCandidacy(const CallPtr& call) {
  std::set<RaftId> voters;
  std::istringstream list(call->Parameter("voters"));
  for (std::string word; std::getline(list, word, ',');) {
    const auto id = ParseUnsigned(word);
    if (!id) return call->Fail(400, "'voters' must be a list of raft ids, such as 1,2");
    voters.emplace(*id);
  }
  const auto answer = [call, voters] {
    const Candidacy report = call->context().membership.tie_breakers.Report(voters);
    boost::json::object reaches;
    for (const RaftId id : voters)
      reaches[std::to_string(id.value())] = report.reaches.contains(id);
    call->Json(boost::json::serialize(
        boost::json::object{{"willing", report.is_willing}, {"reaches", std::move(reaches)}}));
  };
  OnWorkerOf(call->context().workers.questions, call, answer,
             "too many requests to other servers are queued; retry later");
}

}  // namespace almanac::server::routes
