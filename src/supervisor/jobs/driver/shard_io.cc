// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/shard_io.h"

#include <utility>

#include "base/check.h"
#include "base/planted.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observation_commands.h"
#include "model/lookups.h"
#include "supervisor/fitness/judge.h"
#include "supervisor/jobs/driver/best_donor.h"
#include "supervisor/jobs/removal_window.h"
#include "supervisor/placement/capacity.h"

namespace almanac::supervisor {
namespace {

using OperationKind = ShardOperation::Kind;
using OperationCode = ShardObservation::Code;

/// Stops a job's uploads to a node, because each can fill its disk and make client writes fail.
constexpr unsigned kUnacceptedUploadsMax = 3;
/// Ten seconds of writing at the default rate. A replica that lacks more is replaced with files.
constexpr std::uint64_t kMergedValuesMax = 1'000'000;

ShardObservation Observed(OperationCode code, std::string reason) {
  return {.code = code, .reason = std::move(reason)};
}

std::vector<model::ShardOwner> OwnersOfTask(const model::Cluster& cluster, ShardId id) {
  const model::ShardView shard = model::FindShard(cluster, id);
  return shard && shard.is_live ? shard.owners->list() : std::vector<model::ShardOwner>();
}

/// Undoing a task is optional work that the sweep can finish, so it does not wait for the timeout
/// of an operation that the census shows to be hopeless. Empty if the operation may succeed.
std::string WhyUndoingFails(const TaskInCluster& at, const ShardOperation& operation,
                            const CensusReport& census) {
  using enum fitness::Condition;
  const fitness::Judge judge(fitness::Evidence{census, at.cluster});
  for (const NodeId id : {operation.node, operation.target}) {
    const model::Node* node = model::FindDataNode(at.cluster.public_state(), id);
    if (node == nullptr) continue;
    const fitness::Conditions is = judge.OfNode(id);
    if (is.Has(kHung)) return Describe(kHung, node->tcp_address);
    if (is.Has(kWritesFailing) && operation.kind == OperationKind::kMerge) {
      return Describe(kWritesFailing, node->tcp_address);
    }
  }
  return "";
}

copies::ShardIdentity IdentityOfTask(const TaskInCluster& at) {
  return IdentityWithOwners(at.cluster, at.task().shard);
}

}  // namespace

std::string DescribeOperation(const model::Cluster& cluster, const ShardOperation& operation) {
  const auto address = [&](NodeId id) {
    const model::Node* node = model::FindDataNode(cluster.public_state(), id);
    return node != nullptr ? node->tcp_address : std::string();
  };
  const std::string node = address(operation.node);
  switch (operation.kind) {
    case OperationKind::kBarrier:
      return "waiting for the data nodes to install the metadata";
    case OperationKind::kGrace:
      return "waiting for earlier writes to land (move-grace)";
    case OperationKind::kHandoff:
      return "checking the handoff queues for " + node;
    case OperationKind::kList:
      return "listing the shards of " + node;
    case OperationKind::kTurn:
    case OperationKind::kWindow:
      if (operation.takes_merge_turn) return "waiting for its turn to merge a busy shard";
      return "waiting for another copy or deletion on " + node +
             (operation.target == NodeId() ? "" : " or " + address(operation.target));
    case OperationKind::kVerify:
      return "verifying the replicas";
    case OperationKind::kVerifyLater:
      return "noting the shard for verification";
    case OperationKind::kConfirm:
      return "checking that " + node + " responds";
    case OperationKind::kIdentify:
      return "checking the disks of the owners";
    case OperationKind::kRank:
      return "choosing the replica to copy";
    case OperationKind::kProbe:
      return "checking that " + node + " has no earlier copy";
    case OperationKind::kUpload:
      return "copying files from " + node + " to " + address(operation.target);
    case OperationKind::kMerge:
      return operation.mode == copies::Mode::kCompare
                 ? "comparing " + node + " with " + address(operation.target)
                 : "merging " + node + " into " + address(operation.target);
    case OperationKind::kRemove:
      return "deleting the files on " + node;
    case OperationKind::kIndex:
      return "checking the index on " + node;
    case OperationKind::kIndexesAfterDeletion:
      return "checking the indexes of the shards on " + node + " that took writes";
  }
  return "";
}

// NextAction names only nodes of `at.cluster`, and uploads and merges only live shards.
ShardObservation ShardIo::Perform(const TaskInCluster& at, const ShardOperation& operation,
                                  Freshness& freshness, copies::Progress& progress,
                                  const std::stop_token& stop) {
  const OperationKind kind = operation.kind;
  const model::Node* node = model::FindDataNode(at.cluster.public_state(), operation.node);
  const Instant began = env_.clock.Now();
  ShardObservation seen;
  const bool is_undoing =
      at.task().result != model::TaskResult::kNone && kind != OperationKind::kIdentify;
  if (std::string why = is_undoing ? WhyUndoingFails(at, operation, *env_.census.report()) : "";
      !why.empty()) {
    seen = Observed(OperationCode::kFailed, std::move(why));
  } else if (kind == OperationKind::kBarrier) {
    seen = probes_.Barrier(at, operation.reach, freshness.index, stop);
  } else if (kind == OperationKind::kHandoff) {
    seen = probes_.Handoff(at, operation, freshness, stop);
  } else if (kind == OperationKind::kVerify) {
    if (verifies_) verdicts_.Verify(at, VerifiedCopiesOf(at), progress, stop);
  } else if (kind == OperationKind::kVerifyLater) {
    if (verifies_) verdicts_.Defer(at, progress, stop);
  } else if (kind != OperationKind::kGrace && kind != OperationKind::kTurn) {
    CHECK(node != nullptr);
    const Request request{
        at,       operation,
        *node,    model::FindDataNode(at.cluster.public_state(), operation.target),
        progress, stop};
    if (kind == OperationKind::kList) {
      seen = probes_.List(*node, at.task().shard, freshness.since, stop);
    } else if (kind == OperationKind::kWindow) {
      seen = Window(request);
    } else if (kind == OperationKind::kIdentify) {
      seen = IdentifyOwners(request);
    } else if (kind == OperationKind::kRank) {
      seen.best = BestDonor(at.cluster, *env_.census.report(), at.task().shard, node->id);
    } else {
      seen = UseCopies(request, freshness);
      // The probe's empty copy counts as unlisted, so it needs no new listing.
      if (kind != OperationKind::kProbe) freshness.since = env_.clock.Now();
    }
  }
  seen.operation = operation;
  seen.took = env_.clock.Now() - began;
  return seen;
}

std::string ShardIo::WhyOtherDisk(const Request& request) const {
  for (const model::Node* node : {request.target, &request.node}) {
    if (node == nullptr) continue;
    if (std::string why = env_.WhyUnconfirmed(node->id); !why.empty()) return why;
  }
  // This comes second, because the record of a changed disk also confirms that disk.
  const NodeId changed = model::FindChangedDisk(*env_.store.cluster(), request.at.task(),
                                                model::DisksAsOf(request.at.cluster));
  return changed == NodeId() ? "" : "a data node has changed its disk";
}

ShardObservation ShardIo::IdentifyOwners(const Request& request) {
  const TaskInCluster& at = request.at;
  for (const model::ShardOwner& owner : OwnersOfTask(at.cluster, at.task().shard)) {
    const model::Node* node = model::FindDataNode(at.cluster.public_state(), owner.node_id);
    if (node == nullptr || node == &request.node ||
        std::ranges::contains(at.job.absent, node->id)) {
      continue;
    }
    // A deletion also waits for an owner that has stopped since its proof.
    const bool must_run = request.operation.purpose == ShardOperation::Purpose::kProof;
    std::string why = env_.WhyUnconfirmed(node->id);
    if (!why.empty() && (must_run || !probes_.FindDown(*node, request.stop))) {
      return Observed(OperationCode::kFailed, std::move(why));
    }
  }
  return {};
}

ShardObservation ShardIo::UseCopies(const Request& request, Freshness& freshness) {
  if (std::string why = WhyOtherDisk(request); !why.empty()) {
    return DownNode(request, true).value_or(Observed(OperationCode::kFailed, std::move(why)));
  }
  switch (request.operation.kind) {
    case OperationKind::kUpload:
      return Upload(request);
    case OperationKind::kMerge: {
      const auto is_behind = [&](bool has_responded) {
        return request.operation.mode == copies::Mode::kTail &&
               IsDonorBehind(*env_.store.cluster(), *env_.census.report(), request.at.task().shard,
                             request.node.id, has_responded);
      };
      // The donor can catch up during the merge, or the census can notice its absence only then.
      const bool was_behind = is_behind(/*has_responded=*/false);
      ShardObservation seen = Merge(request, freshness.landed_by);
      seen.is_donor_behind = was_behind || is_behind(seen.code == OperationCode::kOk);
      return seen;
    }
    case OperationKind::kProbe:
      return Probe(request, freshness);
    case OperationKind::kConfirm:
      return probes_.FindDown(request.node, request.stop).value_or(ShardObservation());
    case OperationKind::kIndex:
      return CheckIndex(request);
    case OperationKind::kIndexesAfterDeletion:
      return RepairIndexes(request);
    default:
      CHECK(request.operation.kind == OperationKind::kRemove);
      return Remove(request);
  }
}

ShardObservation ShardIo::Window(const Request& request) const {
  const auto cluster = env_.store.cluster();
  const ShardId shard = request.at.task().shard;
  const WallTime now = env_.census.report()->TimeOn(request.node.id, env_.clock.WallNow());
  const Duration margin = LongGrace(move_grace_);
  const std::string why = WhyNotRemoveNow(*cluster, shard, request.node.id, now, margin);
  if (why.empty()) return {};
  ShardObservation seen = Observed(OperationCode::kOutOfWindow,
                                   "a deletion on " + request.node.tcp_address +
                                       " could hide series from its index now, because " + why);
  const WallTime opens =
      NextRemovalTime(*cluster, shard, request.node.id, now, margin).value_or(now);
  seen.window_opens_in = Duration(opens.unix_nanos - now.unix_nanos);
  return seen;
}

ShardObservation ShardIo::Fence(const TaskInCluster& at) {
  const model::ShardTask& task = at.task();
  // Commit a no-op step. Unlike a read barrier, it is ordered after any step still in flight.
  model::AdvanceTask step{at.job.id, at.position, task.step, task.step, task.result};
  step.disks_as_of = model::DisksAsOf(at.cluster);
  const auto fenced = env_.store.Execute(step);
  if (!fenced) return Observed(OperationCode::kFailed, fenced.error().message);
  if (OwnersOfTask(*env_.store.cluster(), task.shard) == OwnersOfTask(at.cluster, task.shard)) {
    return {};
  }
  return Observed(OperationCode::kChanged, "the owners have changed");
}

std::optional<ShardObservation> ShardIo::DownNode(const Request& request, bool asks) {
  for (const model::Node* node : {request.target, &request.node}) {
    if (node == nullptr) continue;
    auto down = asks ? probes_.FindDown(*node, request.stop) : probes_.KnownDown(node->id);
    if (down && node == &request.node) down->code = OperationCode::kNodeDown;
    if (down) return down;
  }
  return std::nullopt;
}

void ShardIo::MarkFull(NodeId node, const std::string& cause) {
  if (placement::IsMarkedFull(*env_.store.cluster(), node)) return;
  // If this fails, as it does during an upgrade, the limit on unaccepted uploads still applies.
  static_cast<void>(
      env_.store.Execute(model::NoteNode{node, model::NodeCondition::kFull, true, cause}));
}

ShardObservation ShardIo::Judge(const Request& request, copies::Outcome outcome,
                                const std::string& reason) {
  using enum copies::Outcome;
  const auto unflushed = [&](const model::Node& node) {
    if (!placement::IsMarkedFull(request.at.cluster, node.id)) return reason;
    return node.tcp_address +
           " cannot flush the shard: " + std::string(datanode::kStorageFailureText) +
           "; remove the cause, and restart it";
  };
  switch (outcome) {
    case kDone:
    case kOutrun:
      return {};
    case kSourceUnlisted:
      return Observed(OperationCode::kUnlisted, reason);
    case kNeedsUpload:
      return Observed(OperationCode::kNeedsUpload, reason);
    case kTombstones:
      return Observed(OperationCode::kTombstones,
                      "waiting for " + request.node.tcp_address + " to compact deleted points");
    case kCut:
      return Observed(OperationCode::kCut, reason);
    case kTypeConflict:
      return Observed(OperationCode::kTypeConflict, reason);
    case kRefused:
      return Observed(OperationCode::kRefused, reason);
    case kSourceUnflushed:
      return DownNode(request, true)
          .value_or(Observed(OperationCode::kUnflushed, unflushed(request.node)));
    case kDestinationUnflushed:
      return DownNode(request, true)
          .value_or(Observed(OperationCode::kFailed, unflushed(*request.target)));
    case kNoSpace:
      MarkFull(request.target->id, reason);
      return Observed(OperationCode::kFailed, reason);
    case kPartlyRead:
    case kNotAccepted:
    case kHung:
    case kRetry:
    case kStopped:
      break;
  }
  return DownNode(request, true).value_or(Observed(OperationCode::kFailed, reason));
}

ShardObservation ShardIo::Upload(const Request& request) {
  CHECK(request.target != nullptr);
  const model::Node& target = *request.target;
  const TaskInCluster& at = request.at;
  const std::pair key(at.job.id, target.id);
  if (const std::lock_guard lock(mutex_); unaccepted_[key] >= kUnacceptedUploadsMax) {
    return Observed(OperationCode::kExhausted,
                    target.tcp_address + " has not accepted the last " +
                        std::to_string(kUnacceptedUploadsMax) +
                        " copies; remove the cause that its log names, and repeat the command");
  }
  if (auto down = DownNode(request, false)) return *down;
  if (auto fenced = Fence(at); fenced.code != OperationCode::kOk) return fenced;
  const auto census = env_.census.report();
  probes_.BeginUpload(target.id);
  // An upload cannot skip misdated values, and its copy could never be compared with them.
  copies::ShardIdentity strict = IdentityOfTask(at);
  strict.first_owners.clear();
  const copies::UploadReport report = env_.copies.Upload(
      {std::move(strict), request.node.tcp_address, target.tcp_address},
      {request.operation.omits_tombstoned,
       UpcomingShards(at.cluster, target.id, census->TimeOn(target.id, env_.clock.WallNow())),
       CheckedDigestOf(at, *census, request.node.id)},
      request.progress, request.stop);
  probes_.EndUpload(target, request.stop);
  ShardObservation seen = Judge(request, report.outcome, report.reason);
  seen.copy_bytes = report.bytes;
  seen.has_touched_target = !report.is_destination_untouched;
  if (report.outcome == copies::Outcome::kDone) {
    probes_.CountUpload(target.id, report.bytes);
    const std::lock_guard lock(mutex_);
    unaccepted_.erase(key);
    return seen;
  }
  if (request.stop.stop_requested() || probes_.KnownDown(target.id) ||
      report.outcome == copies::Outcome::kHung) {
    return seen;
  }
  if (report.outcome == copies::Outcome::kNotAccepted ||
      report.outcome == copies::Outcome::kNoSpace) {
    const std::lock_guard lock(mutex_);
    ++unaccepted_[key];
  }
  if (report.is_destination_untouched) return seen;
  if (!env_.WhyUnconfirmed(target.id).empty()) return seen;
  // Remove the partial upload at once, because it may fill the disk. It needs no removal window:
  // its files were never indexed, so the deletion drops no series.
  if (auto fenced = Fence(at); fenced.code != OperationCode::kOk) return fenced;
  const Status removed = env_.copies.Remove(target.tcp_address, at.task().shard, request.stop);
  return removed ? seen : Observed(OperationCode::kFailed, removed.error().message);
}

ShardObservation ShardIo::Merge(const Request& request, Instant landed_by) {
  using Purpose = ShardOperation::Purpose;
  CHECK(request.target != nullptr);
  if (PLANTED(MoveWithoutMerge)) return {.merge = {copies::Outcome::kDone}};
  if (auto down = DownNode(request, false)) return *down;
  const Purpose purpose = request.operation.purpose;
  const std::vector<model::VerifiedCopy> verified = VerifiedCopiesOf(request.at);
  request.progress.why_not_write = [&] { return WhyOtherDisk(request); };
  copies::MergeReport report = env_.copies.Merge(
      {IdentityOfTask(request.at), request.node.tcp_address, request.target->tcp_address},
      {.mode = request.operation.mode,
       .is_proof = purpose == Purpose::kProof,
       .missing_max = purpose == Purpose::kMergeOrUpload ? kMergedValuesMax : 0,
       .explains_missing = purpose == Purpose::kCheckUpload,
       .counts_surplus = request.operation.counts_surplus,
       .is_provisional = request.operation.is_provisional,
       .since = landed_by,
       .may_reopen = purpose == Purpose::kProof && !request.operation.is_own_copy,
       .distrusts_log = request.operation.distrusts_log,
       .is_round = purpose == Purpose::kRound,
       .verified = verified,
       .samples_differences = request.operation.samples_differences},
      request.progress, request.stop);
  request.progress.why_not_write = nullptr;
  if (std::string why = WhyOtherDisk(request); !why.empty()) {
    report = {
        .reason = std::move(why), .has_created = report.has_created, .written = report.written};
  }
  if (const auto misdated = request.progress.misdated.load()) report.misdated = *misdated;
  ShardObservation seen = Judge(request, report.outcome, report.reason);
  seen.merge = std::move(report);
  return seen;
}

ShardObservation ShardIo::Remove(const Request& request) {
  const std::string& address = request.node.tcp_address;
  const auto failed = [&](const Error& error) {
    return DownNode(request, true)
        .value_or(Observed(OperationCode::kFailed,
                           "cannot delete the files on " + address + ": " + error.message));
  };
  if (auto down = DownNode(request, false)) return *down;
  if (request.operation.purpose == ShardOperation::Purpose::kProof && !PLANTED(MoveWithoutMerge)) {
    const auto is_same = env_.copies.IsUnchanged(address, IdentityOfTask(request.at),
                                                 request.operation.version, request.stop);
    if (!is_same) return failed(is_same.error());
    if (!*is_same) {
      return Observed(OperationCode::kChanged, "the copy on " + address + " is still changing");
    }
  }
  const ShardId shard = request.at.task().shard;
  if (request.operation.is_own_copy || !model::FindShard(request.at.cluster, shard)) {
    // A copy that was created during a DROP DATABASE can stay listed without its directory, and
    // deleting it can crash the node. So test whether the node can stream it. No file matches the
    // empty database name, so the test ends at the first file.
    const copies::MergeReport checked =
        env_.copies.Merge({{shard, "", ""}, address, address}, {.mode = copies::Mode::kCompare},
                          request.progress, request.stop);
    if (checked.outcome == copies::Outcome::kRetry ||
        checked.outcome == copies::Outcome::kPartlyRead)
      return failed({ErrorCode::kUnavailable, checked.reason});
    if (request.operation.is_own_copy && checked.outcome == copies::Outcome::kRefused) {
      return Observed(OperationCode::kChanged, "the copy on " + address + " is no longer empty");
    }
    if (checked.outcome == copies::Outcome::kSourceUnflushed) {
      return Observed(OperationCode::kRefused,
                      address +
                          " lists the copy but cannot read it, and deleting it could crash the "
                          "node; restart the node first");
    }
  }
  if (auto owners = IdentifyOwners(request); owners.code != OperationCode::kOk) return owners;
  if (std::string why = WhyOtherDisk(request); !why.empty())
    return failed({ErrorCode::kUnavailable, std::move(why)});
  if (auto fenced = Fence(request.at); fenced.code != OperationCode::kOk) return fenced;
  const Status removed = env_.copies.Remove(address, shard, request.stop);
  return removed ? ShardObservation() : failed(removed.error());
}

ShardObservation ShardIo::CheckIndex(const Request& request) {
  if (auto down = DownNode(request, false)) return *down;
  const bool repairs = request.operation.mode != copies::Mode::kCompare;
  copies::IndexReport report =
      env_.copies.CheckIndex(request.node.tcp_address, IdentityOfTask(request.at),
                             repairs ? copies::IndexMode::kRepair : copies::IndexMode::kCheck,
                             request.progress, request.stop);
  ShardObservation seen = Judge(request, report.outcome, report.reason);
  seen.index = std::move(report);
  return seen;
}

}  // namespace almanac::supervisor
