// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The probe for a copy that its node does not list. It creates the shard, and then needs a listing,
// whose cost grows with the node's shards. So a task can wait between the two, and share a listing.
#include "model/lookups.h"
#include "supervisor/jobs/driver/shard_io.h"
#include "supervisor/jobs/removal_window.h"

namespace almanac::supervisor {
namespace {

/// In a smaller job, the wait would cost more than the listings that it saves.
constexpr std::size_t kTasksThatShareProbesMin = 10;

/// Without a pause, the task still lends its slot, so that the tasks keep their order.
ShardObservation WaitingProbe(Duration pause = Duration(1)) {
  return {.code = ShardObservation::Code::kNotYet, .pause = pause, .may_have_opened_copy = true};
}

}  // namespace

ShardObservation ShardIo::Probe(const Request& request, Freshness& freshness) {
  using enum ShardObservation::Code;
  if (auto down = DownNode(request, false)) return *down;
  if (freshness.probed_process) {
    const Duration pause = probes_.PauseBeforeProbeListing(request.node, freshness.since);
    return pause > Duration::zero() ? WaitingProbe(pause) : EndProbe(request, freshness);
  }
  if (auto fenced = Fence(request.at); fenced.code != kOk) return fenced;
  const std::string& address = request.node.tcp_address;
  const ShardId shard = request.at.task().shard;
  const datanode::Incarnation process = env_.nodes.Link(address);
  const Status created = env_.copies.BeginProbe(
      address, IdentityOf(shard, model::FindShard(request.at.cluster, shard)), request.stop);
  freshness.since = env_.clock.Now();
  freshness.probed_process = process;
  if (created) {
    // A restart would go unnoticed while the node's process is unknown.
    if (process == datanode::Incarnation() ||
        request.at.job.tasks.size() < kTasksThatShareProbesMin) {
      return EndProbe(request, freshness);
    }
    probes_.CountWaitingProbe(request.node.id);
    return WaitingProbe();
  }
  const Error& error = created.error();
  if (error.code == ErrorCode::kInvalid) return {.code = kRefused, .reason = error.message};
  if (error.code == ErrorCode::kPrecondition) {
    // On a full disk, the node can open the copy before the request fails. The upload fails too.
    if (auto ended = EndProbe(request, freshness); ended.code == kOk || ended.code == kNotYet) {
      return ended;
    }
    MarkFull(request.node.id, error.message);
  }
  ShardObservation seen =
      DownNode(request, true).value_or(ShardObservation{.code = kFailed, .reason = error.message});
  seen.may_have_opened_copy = error.code != ErrorCode::kExists;
  return seen;
}

ShardObservation ShardIo::EndProbe(const Request& request, const Freshness& freshness) {
  using enum ShardObservation::Code;
  const std::string& address = request.node.tcp_address;
  const ShardId shard = request.at.task().shard;
  const auto failed = [&](std::string why) {
    ShardObservation seen =
        DownNode(request, true)
            .value_or(ShardObservation{.code = kFailed, .reason = std::move(why)});
    seen.may_have_opened_copy = true;
    return seen;
  };
  const auto listing = env_.nodes.List(address, freshness.since, request.stop);
  // An interrupted task still finishes its probe, because only then may it delete the empty copy.
  if (!listing && request.stop.stop_requested()) return WaitingProbe();
  if (!listing) return failed(listing.error().message);
  const auto held = listing->value->find(shard);
  const Status is_empty =
      listing->incarnation != freshness.probed_process
          ? Fail(ErrorCode::kUnavailable,
                 address + " may have restarted since it created the shard")
          : env_.copies.EndProbe(address, shard,
                                 held == listing->value->end() ? nullptr : &held->second);
  return is_empty ? ShardObservation{.may_have_opened_copy = true}
                  : failed(is_empty.error().message);
}

}  // namespace almanac::supervisor
