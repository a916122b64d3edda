// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// GET /lease: who may do what only one data node shall do at a time. GET /leases: all of them.
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "http/error_body.h"
#include "http/url.h"
#include "model/lookups.h"
#include "server/api/access/access_table.h"
#include "server/api/routes.h"
#include "server/api/stall_guard.h"
#include "server/auth/web_pages.h"

namespace almanac::server::routes {
namespace {

/// Its holder runs the continuous queries, so any other holder stops them.
constexpr std::string_view kQuerierLease = "continuous_querier";
constexpr std::string_view kTokenHeader = "Almanac-Fencing-Token";

/// The texts of this route's own checks are plain, not JSON, as recorded.
void RefusePlainly(const CallPtr& call, std::string_view text) {
  call->SetHeader("X-Content-Type-Options", "nosniff");
  call->Reply(400, "text/plain; charset=utf-8", std::string(text) + "\n");
}

std::string LeaseJson(const model::Lease& lease) {
  return "{\"name\":" + http::JsonQuote(lease.name) + ",\"expiration\":\"" +
         FormatGoTime(WallTime{lease.expires_wall}) +
         "\",\"owner\":" + std::to_string(lease.owner.value()) + "}";
}

void AnswerLease(const CallPtr& call, const Result<LeaseAnswer>& answer) {
  if (!answer) {
    call->Fail(answer.error());
    return;
  }
  call->SetHeader(kTokenHeader, std::to_string(answer->lease.token.value()));
  // The type that the reference's clients have always got: guessed from the body, which happens
  // only where it goes out plain.
  const bool is_packed = answer->is_granted && call->WantsGzip();
  call->Reply(answer->is_granted ? 200 : 409, is_packed ? "" : "text/plain; charset=utf-8",
              LeaseJson(answer->lease));
}

/// For people, so with what /lease leaves to a header, and with those that have run out.
boost::json::object ListedLeaseJson(const model::Lease& lease, bool is_held,
                                    const model::Node* owner) {
  boost::json::object listed{{"name", lease.name}, {"owner", lease.owner.value()}};
  if (owner != nullptr) listed["address"] = owner->tcp_address;
  listed["token"] = lease.token.value();
  listed["expiration"] = FormatGoTime(WallTime{lease.expires_wall});
  listed["held"] = is_held;
  return listed;
}

}  // namespace

void Lease(const CallPtr& call) {
  const ApiContext& context = call->context();
  if (const Status wanted = CheckChangeByGet(call->request().headers); !wanted) {
    return call->Fail(wanted.error());
  }
  const std::string_view name = call->form().Get("name").value_or("");
  const std::string_view node = call->form().Get("nodeid").value_or("");
  if (name.empty()) return RefusePlainly(call, "lease name required");
  if (node.empty()) return RefusePlainly(call, "node ID required");
  if (name == kQuerierLease) {
    const Status may = CheckCase(call->principal(), Case::kTakeQuerierLease);
    if (!may) return call->Fail(may.error());
  }
  if (!context.member.leadership().is_serving) {
    // As recorded: encoded anew, keys sorted.
    call->RedirectToLeader("/lease?" + http::SortedQuery(call->request().raw_query));
    return;
  }
  const auto id = ParseUnsigned(node);
  if (!id) return RefusePlainly(call, "invalid node ID");
  const StallGuard guard(call);
  context.data.leases.Acquire(std::string(name), NodeId(*id),
                              [call, guard](const Result<LeaseAnswer>& answer) {
                                if (guard.Claim()) AnswerLease(call, answer);
                              });
}

void ListLeases(const CallPtr& call) {
  const ApiContext& context = call->context();
  // Cluster time goes on at the leader only.
  if (!context.member.leadership().is_serving) return call->RedirectToLeader();
  const auto view = context.store.view();
  const std::int64_t now = context.store.ClusterTimeNow();
  boost::json::array leases;
  for (const model::Lease& lease : view->cluster->private_state().leases->leases) {
    const model::Node* owner = model::FindDataNode(view->cluster->public_state(), lease.owner);
    leases.push_back(ListedLeaseJson(lease, model::IsHeld(lease, now), owner));
  }
  call->Json(boost::json::serialize(boost::json::object{{"leases", leases}}));
}

}  // namespace almanac::server::routes
