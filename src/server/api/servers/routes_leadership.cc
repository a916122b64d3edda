// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// POST /transfer-leader (ours): another voter leads from now on.
#include <string>

#include "http/error_body.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/membership/leadership_transfer.h"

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
    call->Json("{\"id\":" + std::to_string(leader->id.value()) +
               ",\"addr\":" + http::JsonQuote(leader->http) + "}");
  });
}

}  // namespace almanac::server::routes
