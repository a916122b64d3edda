// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes that take members out: /remove, /leave, /remove-meta, /confirm-removal.
#include <string>
#include <utility>

#include "base/limits.h"
#include "base/numbers.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/membership/peer/membership_json.h"
#include "server/membership/remove/removal.h"
#include "server/membership/remove/retirement.h"

namespace almanac::server::routes {
namespace {

std::string Joined(const std::vector<std::string>& warnings) {
  std::string out;
  for (const std::string& warning : warnings) out += (out.empty() ? "" : "; ") + warning;
  return out;
}

/// Refused for a reason that the operator can do something about: 409; the rest as the table says.
void FailRemoval(const CallPtr& call, const Error& error) {
  const bool lacks_leader =
      error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kUnknownOutcome;
  if (lacks_leader && !call->context().member.IsUnjoined()) {
    call->SetHeader(
        kWarningHeader,
        "a removal needs a majority of the meta nodes; if the other servers are permanently lost, "
        "run `influxd-meta recover` on the server with the newest state");
  }
  if (error.code == ErrorCode::kPrecondition) {
    call->Fail(409, error.message);
  } else {
    call->Fail(error);
  }
}

}  // namespace

void Remove(const CallPtr& call) {
  const http::Form& form = call->form();
  const auto raft_id = ParseUnsigned(form.Get("raftId").value_or("0"));
  if (!raft_id) {
    call->Fail(400, "raftId is not a number");
    return;
  }
  RemovalRequest request{std::string(form.Get("httpAddr").value_or("")),
                         form.Get("force") == "true", std::string(form.Get("request").value_or("")),
                         RaftId(*raft_id), form.Get("others") == "true"};
  request.origin = call->origin();
  if (request.http_address.empty()) {
    call->Fail(400, "httpAddr is required");
    return;
  }
  if (request.name.size() > limits::kRequestNameBytesMax) {
    call->Fail(400, "request is longer than 64 bytes");
    return;
  }
  OnWorker(call, [call, request = std::move(request)] {
    const auto removed = call->context().membership.removals.Remove(request);
    if (!removed) {
      FailRemoval(call, removed.error());
      return;
    }
    if (!removed->warnings.empty()) call->SetHeader(kWarningHeader, Joined(removed->warnings));
    call->Empty(204);
  });
}

void Leave(const CallPtr& call) {
  OnWorker(call, [call] {
    const Status left = call->context().membership.removals.Leave(call->origin());
    if (left) {
      call->Empty(204);
    } else if (left.error().code == ErrorCode::kUnknownOutcome) {
      call->Fail(left.error());
    } else {
      call->Fail(503, left.error().message);
    }
  });
}

void RemoveMeta(const CallPtr& call) {
  OnWorker(call, [call] {
    const Status retired = call->context().membership.retirement.Retire();
    if (retired) {
      call->Reply(200, "text/plain; charset=utf-8", "OK");
    } else if (retired.error().code == ErrorCode::kExists) {
      call->Fail(409, retired.error().message);
    } else {
      call->Fail(500, retired.error().message);
    }
  });
}

void ConfirmRemoval(const CallPtr& call) {
  const auto request = ParseConfirmRemovalRequest(call->request().body);
  if (!request) {
    call->Fail(request.error());
    return;
  }
  OnWorker(call, [call, request = *request] {
    const Status out = call->context().membership.removals.ConfirmOut(request);
    if (out) {
      call->Empty(204);
    } else if (out.error().code == ErrorCode::kPrecondition ||
               out.error().code == ErrorCode::kRejected) {
      call->Fail(503, out.error().message);
    } else if (out.error().code == ErrorCode::kNotFound) {
      call->Fail(410, out.error().message);
    } else {
      call->Fail(out.error());
    }
  });
}

}  // namespace almanac::server::routes
