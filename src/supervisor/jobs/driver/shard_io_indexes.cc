// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of ShardIo that repairs a node's indexes after a deletion.
#include "base/go/go_time.h"
#include "base/log.h"
#include "datanode/throttle.h"
#include "model/lookups.h"
#include "supervisor/census/census_report.h"
#include "supervisor/jobs/driver/shard_io.h"
#include "supervisor/jobs/removal_window.h"

namespace almanac::supervisor {
namespace {

/// Nothing repeats the repair of an index after a deletion, so it outlasts a brief failure.
constexpr int kIndexAttemptsMax = 4;
constexpr std::chrono::seconds kIndexRetryPause{1};
/// Covers the error in the known offset of a node's clock.
constexpr std::chrono::seconds kWriteTimeSlack{1};

/// Returns the result of the first attempt that `is_final` accepts, or else of the last.
template <typename Try, typename IsFinal>
auto WithIndexRetries(const Clock& clock, const std::stop_token& stop, const Try& attempt,
                      const IsFinal& is_final) {
  for (int attempts = 1;; ++attempts) {
    auto result = attempt();
    if (is_final(result) || attempts == kIndexAttemptsMax ||
        !datanode::PauseUnlessStopped(clock, kIndexRetryPause, stop)) {
      return result;
    }
  }
}

/// A copy whose time is unknown may have changed.
bool MayHaveChangedSince(const datanode::HeldShard& held, WallTime time) {
  const std::optional<WallTime> modified = ParseGoTime(held.last_modified).value_or(std::nullopt);
  return !modified || modified->unix_nanos >= time.unix_nanos - Duration(kWriteTimeSlack).count();
}

}  // namespace

std::string ShardIo::RepairIndex(const Request& request, const copies::ShardIdentity& shard) {
  using copies::Outcome;
  const copies::IndexReport report = WithIndexRetries(
      env_.clock, request.stop,
      [&] {
        return env_.copies.CheckIndex(request.node.tcp_address, shard,
                                      copies::IndexMode::kRepairAfterDeletion, request.progress,
                                      request.stop);
      },
      [](const copies::IndexReport& result) {
        return result.outcome != Outcome::kRetry && result.unindexed == 0;
      });
  if (report.repaired > 0) {
    log::Info("Repaired an index after a deletion", {{"shard", shard.id.value()},
                                                     {"node", request.node.id.value()},
                                                     {"series", report.repaired}});
  }
  if (report.unindexed > 0)
    return "its index lacks " + std::to_string(report.unindexed) + " series";
  return report.outcome == Outcome::kSourceUnlisted ? "" : report.reason;
}

ShardObservation ShardIo::RepairIndexes(const Request& request) {
  const NodeId node = request.node.id;
  const auto listing = WithIndexRetries(
      env_.clock, request.stop,
      [&] { return env_.nodes.List(request.node.tcp_address, datanode::kNow, request.stop); },
      [&](const auto& result) { return result || probes_.KnownDown(node); });
  if (!listing) {
    return {
        .code = ShardObservation::Code::kFailed,
        .reason = "run `entropy show` when it lists its shards again: " + listing.error().message};
  }
  const WallTime began = env_.census.report()->TimeOn(node, WallTime{request.at.job.started_at});
  ShardObservation seen;
  for (const auto& [id, held] : *listing->value) {
    const model::ShardView shard = model::FindShard(request.at.cluster, id);
    if (!shard || !shard.is_live || !shard.owners->Contains(node) ||
        !request.operation.databases.contains(shard.database->name) ||
        !MayHaveChangedSince(held, began)) {
      continue;
    }
    const std::string why = RepairIndex(request, IdentityOf(id, shard));
    if (why.empty()) continue;
    // After a second failure the node is at fault, and one command covers the remaining shards.
    const bool is_first = seen.code == ShardObservation::Code::kOk;
    seen = {.code = ShardObservation::Code::kFailed,
            .reason = "run `entropy repair " + (is_first ? std::to_string(id.value()) : "-all") +
                      "`, or restart the node if its index is inmem: " + why};
    if (!is_first || request.stop.stop_requested()) break;
  }
  return seen;
}

}  // namespace almanac::supervisor
