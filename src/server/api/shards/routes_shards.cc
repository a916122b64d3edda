// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes on shards: /copy-shard, /remove-shard, /truncate-shards.
#include <functional>
#include <string>
#include <utility>

#include "base/go/go_duration.h"
#include "base/numbers.h"
#include "model/lookups.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/truncation.h"
#include "store/execute_and_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/standing.h"

namespace almanac::server::routes {
namespace {

/// The checks that both routes on one shard make, in the recorded order; answers and returns none
/// where one fails.
std::optional<ShardId> CheckedShard(const CallPtr& call) {
  const std::string text = call->Parameter("shard");
  const auto id = ParseUnsigned(text);
  if (!id) {
    call->Fail(400, "error converting shard to int: " + text);
    return std::nullopt;
  }
  if (*id == 0) {
    call->Fail(400, "invalid parameter value for 'shard': shard id must be greater than 0");
    return std::nullopt;
  }
  if (!model::FindShard(*call->context().store.view()->cluster, ShardId(*id))) {
    call->Fail(400, "shard not found for id: " + std::to_string(*id));
    return std::nullopt;
  }
  return ShardId(*id);
}

bool IsOwner(const model::Cluster& cluster, ShardId shard, NodeId node) {
  const auto found = model::FindShard(cluster, shard);
  return found && found.owners->Contains(node);
}

void AnswerStatus(const CallPtr& call, const Result<supervisor::Completion>& status) {
  if (status) return ReplyCompleted(call, *status);
  const ErrorCode code = status.error().code;
  const bool is_ours = code == ErrorCode::kNotLeader || code == ErrorCode::kUnknownOutcome ||
                       code == ErrorCode::kExhausted || code == ErrorCode::kClosed;
  if (is_ours) return call->Fail(status.error());
  if (code == ErrorCode::kPrecondition) return call->Fail(409, status.error().message);
  call->Fail(500, status.error().message);
}

}  // namespace

void CopyShard(const CallPtr& call) {
  std::string from = call->Parameter("src");
  std::string to = call->Parameter("dest");
  if (from.empty()) return call->Fail(400, "'src' is a required parameter");
  if (to.empty()) return call->Fail(400, "'dest' is a required parameter");
  if (from == to) return call->Fail(400, "dest and src are the same");
  const auto source = call->context().data.nodes.FindByTcpAddress(from);
  if (!source) return call->Fail(400, "unable to find node for \"" + from + "\"");
  if (!call->context().data.nodes.FindByTcpAddress(to)) {
    return call->Fail(400, "unable to find node for \"" + to + "\"");
  }
  const auto shard = CheckedShard(call);
  if (!shard) return;
  if (!IsOwner(*call->context().store.view()->cluster, *shard, source->id)) {
    return call->Fail(
        400, "\"" + from + "\" is not an owner of shard " + std::to_string(shard->value()));
  }
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  OnCopyWorker(call, [call, from = std::move(from), to = std::move(to), shard = *shard] {
    AnswerStatus(call, call->context().data.shards.Copy(from, to, shard, call->origin()));
  });
}

void RemoveShard(const CallPtr& call) {
  std::string from = call->Parameter("src");
  if (from.empty()) return call->Fail(400, "'src' is a required parameter");
  if (!call->context().data.nodes.FindByTcpAddress(from)) {
    return call->Fail(400, "unable to find node for \"" + from + "\"");
  }
  const auto shard = CheckedShard(call);
  if (!shard) return;
  const supervisor::Force force = ForceOf(call);
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  OnCopyWorker(call, [call, from = std::move(from), shard = *shard, force] {
    AnswerStatus(call, call->context().data.shards.Remove(from, shard, force, call->origin()));
  });
}

void WithTruncationPlan(const CallPtr& call, bool needs_leader,
                        std::function<void(const TruncationPlan&)> use) {
  const auto delay = ParseGoDuration(call->Parameter("delay"));
  if (!delay) return call->Fail(400, delay.error().message);
  if (needs_leader && !call->context().member.leadership().is_serving) {
    return call->RedirectToLeader();
  }
  OnDataWorker(call, [call, delay = *delay, use = std::move(use)] {
    const ApiContext& context = call->context();
    const auto report = context.data.census.Refresh().value_or(context.data.census.report());
    const auto cluster = context.store.view()->cluster;
    use(PlanTruncation(
        cluster, *report,
        {ClampedSum(context.clock.WallNow().unix_nanos, delay.count()), call->Parameter("db"),
         call->Parameter("force") == "true", context.store.SilentDataNodes()}));
  });
}

void TruncateShards(const CallPtr& call) {
  WithTruncationPlan(call, /*needs_leader=*/true, [call](const TruncationPlan& plan) {
    if (!plan.refusal.empty()) return call->Fail(400, plan.refusal);
    if (plan.cuts_all || !plan.groups.empty()) {
      const auto executed = store::ExecuteAndWait(call->context().store, call->context().clock,
                                                  plan.ToCommand(), call->origin());
      if (!executed) return call->Fail(executed.error());
    } else {
      call->SetHeader("Almanac-Unchanged", "true");
    }
    ReplyCompleted(call, {plan.warning});
  });
}

}  // namespace almanac::server::routes
