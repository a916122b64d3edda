// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes on shards: /copy-shard, /remove-shard, /truncate-shards.
#include <string>
#include <utility>

#include "base/go/go_duration.h"
#include "base/numbers.h"
#include "model/lookups.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/truncation.h"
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

void TruncateShards(const CallPtr& call) {
  const auto delay = ParseGoDuration(call->Parameter("delay"));
  if (!delay) return call->Fail(400, delay.error().message);
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  const std::int64_t at = ClampedSum(call->context().clock.WallNow().unix_nanos, delay->count());
  const auto before = call->context().store.view()->cluster;
  const auto report = call->context().data.census.report();
  const std::string refusal = WhyNotTruncate(
      supervisor::fitness::Judge(supervisor::fitness::Evidence{*report, *before}), at);
  if (!refusal.empty()) return call->Fail(400, refusal);
  const auto on_truncated = [call, at, before](const Result<store::Executed>& executed) {
    if (!executed) return call->Fail(executed.error());
    if (!executed->outcome.ok()) return call->Fail(500, executed->outcome.error);
    // The truncation has succeeded, so a busy server must not report a failure.
    if (!call->context().workers.data.Submit([call, at, before] {
          ReplyCompleted(call, {WarnOfTruncation(&call->context().data.census, *before, at)});
        })) {
      ReplyCompleted(call, {WarnOfTruncation(nullptr, *before, at)});
    }
  };
  call->context().store.ExecuteOwn(model::TruncateShardGroups{at}, call->origin(), on_truncated);
}

}  // namespace almanac::server::routes
