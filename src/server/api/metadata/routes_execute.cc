// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// POST /execute: one command into the log, and its outcome back.
//
// access_table.cc lists the right that each command type takes.
#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>
#include <utility>

#include "base/limits.h"
#include "model/commands.h"
#include "server/api/access/access_table.h"
#include "server/api/access/command_guards.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/stall_guard.h"
#include "server/failover/data_node_requests.h"
#include "server/health/expiry_guard.h"
#include "server/watch/poll_barrier.h"
#include "store/apply_cost.h"
#include "wire/command_codec.h"
#include "wire/response_codec.h"

namespace almanac::server::routes {

namespace {

/// A data node that registers itself acts for the operator who is adding it.
model::Origin OriginOfCommand(const Call& call) {
  model::Origin origin = call.origin();
  const std::string& body = call.request().body;
  if (origin.kind != model::OriginKind::kDataNode || body.size() > limits::kKiB ||
      wire::DecodeCommandType(body, wire::Source::kClient) != model::CreateDataNode::kType) {
    return origin;
  }
  const auto command = wire::DecodeCommand(body, wire::Source::kClient);
  const auto* create = command ? std::get_if<model::CreateDataNode>(&*command) : nullptr;
  if (create == nullptr) return origin;
  const ApiContext& context = call.context();
  return context.expected_nodes->Find(create->tcp_address, context.clock.Now()).value_or(origin);
}

void Answer(const CallPtr& call, const Result<store::Executed>& executed) {
  if (!executed) {
    call->Fail(executed.error());
  } else {
    call->Reply(200, "application/octet-stream",
                wire::EncodeResponse(wire::ResponseOf(executed->outcome, executed->index)));
  }
}

/// Whether the response waits until the data nodes have the change. A person or a script that
/// changes the schema uses the result next, through any node. Programs on the library do not wait.
bool AwaitsDataNodes(const http::Request& request) {
  static constexpr auto kTypes = std::to_array<std::int32_t>(
      {model::CreateDatabase::kType, model::DropDatabase::kType,
       model::CreateRetentionPolicy::kType, model::DropRetentionPolicy::kType,
       model::SetDefaultRetentionPolicy::kType, model::UpdateRetentionPolicy::kType,
       model::CreateUser::kType, model::DropUser::kType, model::UpdateUser::kType,
       model::SetPrivilege::kType, model::SetAdminPrivilege::kType, model::SetData::kType});
  const bool is_tool = request.headers.Get("User-Agent") == "InfluxDB Cluster Client";
  if (!is_tool && !IsDataNode(request)) return false;
  const auto type = wire::DecodeCommandType(request.body, wire::Source::kClient);
  return type && std::ranges::contains(kTypes, *type);
}

/// A data node retries every status but 200, and shows its user only the error of a Response.
void RefuseCommand(const CallPtr& call, const Error& error) {
  if (error.code != ErrorCode::kRejected) return call->Fail(error);
  if (!IsDataNode(call->request())) return call->Fail(400, error.message);
  Answer(call, store::Executed{MetaIndex(), model::Rejected(error.message)});
}

void GuardAndPropose(const CallPtr& call) {
  const ApiContext& context = call->context();
  const auto hold = GuardCommand(*call);
  if (!hold) return RefuseCommand(call, hold.error());
  const StallGuard guard(call);
  context.store.Execute(
      call->request().body, OriginOfCommand(*call),
      [call, guard, held = *hold,
       awaits = AwaitsDataNodes(call->request())](Result<store::Executed> executed) {
        if (!guard.Claim()) return;
        // The raft loop has more to do than to write answers.
        http::Loop& loop = call->exchange().loop();
        if (awaits && executed && executed->outcome.ok()) {
          return call->context().reads.barrier.Await(executed->index, loop,
                                                     [call, executed] { Answer(call, executed); });
        }
        if (loop.IsCurrent()) return Answer(call, executed);
        loop.Post([call, executed = std::move(executed)] { Answer(call, executed); });
      });
}

/// Blocks while the hosts' clocks are read.
void ProposeIfExpired(const CallPtr& call) {
  const auto command = wire::DecodeCommand(call->request().body, wire::Source::kClient);
  if (const auto* deletion = command ? std::get_if<model::DeleteShardGroup>(&*command) : nullptr) {
    const model::Origin origin = call->origin();
    const bool is_named = origin.kind == model::OriginKind::kDataNode && !origin.name.empty();
    const Status expired = call->context().data.expiries.Check(
        *deletion, is_named ? origin.name : "at " + call->request().remote_address);
    if (!expired) return RefuseCommand(call, expired.error());
  }
  GuardAndPropose(call);
}

void DecodeAndPropose(const CallPtr& call) {
  const ApiContext& context = call->context();
  if (const Status may = CheckCommand(call->principal(), call->request().body, context.store);
      !may) {
    call->Fail(may.error());
    return;
  }
  if (!IsDataNode(call->request()) ||
      wire::DecodeCommandType(call->request().body, wire::Source::kClient) !=
          model::DeleteShardGroup::kType) {
    return GuardAndPropose(call);
  }
  if (!context.member.leadership().is_serving) {
    return call->Fail(Error{ErrorCode::kNotLeader, "this server is not the leader"});
  }
  OnDataWorker(call, [call] { ProposeIfExpired(call); });
}

}  // namespace

void Execute(const CallPtr& call) {
  if (call->request().body.size() <= store::kQuickCommandBytesMax) return DecodeAndPropose(call);
  OnBulkWorker(call, [call] { DecodeAndPropose(call); });
}

}  // namespace almanac::server::routes
