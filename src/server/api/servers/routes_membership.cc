// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes that bring members in and move them: /join, /enlist, /readdress.
#include <string>
#include <utility>

#include "http/error_body.h"
#include "http/url.h"
#include "model/group_id.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/membership/peer/membership_json.h"

namespace almanac::server::routes {
namespace {

std::string MetaNodeJson(const MetaNodeAddress& node) {
  return "{\"id\":" + std::to_string(node.id.value()) + ",\"addr\":" + http::JsonQuote(node.http) +
         ",\"httpScheme\":\"\",\"tcpAddr\":" + http::JsonQuote(node.raft) + ",\"version\":\"\"}";
}

/// 204, or the error with 500 for what the sequence ran into, as recorded.
void Finish(const CallPtr& call, const Status& status) {
  if (status) {
    call->Empty(204);
  } else {
    call->Fail(status.error());
  }
}

/// The caller names the group that it means ("any": whichever this node is in), and this node
/// belongs to none or to another one: it must not found one for a caller who has only lost sight of
/// its own.
bool IsMeantForOthers(const CallPtr& call) {
  const std::string wanted = call->Parameter("group");
  if (wanted.empty()) return false;
  if (wanted == "any") return !call->context().member.group();
  return !call->IsOfGroup(wanted);
}

/// A member without a leader can't add anybody, and doesn't found another group.
bool IsDangling(const Member& member) {
  return !member.IsUnjoined() && member.LeaderAddress().raft.empty() &&
         !member.configuration().voters.empty();
}

/// It has been enlisted, and nothing of the group has come here yet.
bool IsJustJoining(const Member& member) {
  return !member.IsUnjoined() && member.configuration().voters.empty();
}

void FailJoin(const CallPtr& call, const std::string& address, const Error& error) {
  switch (error.code) {
    case ErrorCode::kNotLeader:
      if (IsJustJoining(call->context().member)) {
        return call->Fail(409, "this server is still joining a cluster; try again");
      }
      if (!IsDangling(call->context().member)) return call->Fail(error);
      // The recorded text below is for a server that is asked to add itself.
      if (address != call->context().member.options().http_address) {
        return call->Fail(
            400,
            "this server's cluster has no quorum, so it cannot add a meta node. Keep "
            "this server's meta directory: it may hold the only copy of the metadata. "
            "Start the other members, or run `influxd-meta recover` here if their "
            "state is lost");
      }
      return call->Fail(400, "dangled meta node at \"" +
                                 std::string(call->request().headers.Get("Host").value_or("")) +
                                 "\" already has state present, cannot add another meta node");
    case ErrorCode::kExists:
    case ErrorCode::kExhausted:
    case ErrorCode::kUnknownOutcome:
      return call->Fail(error);
    default:
      return call->Fail(500, error.message);
  }
}

}  // namespace

void Join(const CallPtr& call) {
  std::string address = call->Parameter("addr");
  if (address.empty()) {
    call->Fail(400, "addr is required");
    return;
  }
  if (address.starts_with(':')) address.insert(0, "localhost");
  if (IsMeantForOthers(call)) {
    call->Fail(
        503,
        "no leader of the requested cluster: this server belongs to another cluster, or to none");
    return;
  }
  // Checked before anything is dialled: the address goes into a URL.
  if (const auto parsed = http::ParseHostPort(address); !parsed) {
    call->Fail(500, parsed.error().message);
    return;
  }
  OnWorker(call, [call, address] {
    const auto joined = call->context().membership.admission.Join(address, call->origin());
    if (joined) {
      call->Json(MetaNodeJson(*joined));
    } else {
      FailJoin(call, address, joined.error());
    }
  });
}

void Enlist(const CallPtr& call) {
  auto request = ParseEnlistRequest(call->request().body);
  if (!request) {
    call->Fail(request.error());
    return;
  }
  OnWorker(call, [call, request = std::move(*request)] {
    const auto& membership = call->context().membership;
    // A member says by itself that it is one, and who asks remembers that.
    const bool is_promise =
        request.step == EnlistStep::kPromise && call->context().member.IsUnjoined();
    Status enlisted = is_promise ? membership.admission.CheckPromise() : Status{};
    if (enlisted) enlisted = membership.retirement.Enlist(request);
    if (!enlisted && enlisted.error().code == ErrorCode::kPrecondition) {
      call->Fail(409, enlisted.error().message);
    } else {
      Finish(call, enlisted);
    }
  });
}

void Readdress(const CallPtr& call) {
  auto request = ParseReaddressRequest(call->request().body);
  if (!request) {
    call->Fail(request.error());
    return;
  }
  OnWorker(call, [call, request = std::move(*request)] {
    const auto members = call->context().membership.admission.Readdress(request);
    if (members) {
      call->Json(FormatMembers(*members));
    } else if (members.error().code == ErrorCode::kPrecondition) {
      call->Fail(409, members.error().message);
    } else {
      call->Fail(members.error());
    }
  });
}

}  // namespace almanac::server::routes
