// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/jobs/driver/job_verdicts.h"

#include <algorithm>
#include <utility>

#include "datanode/listing_hash.h"
#include "model/conditions/doubts.h"
#include "model/conditions/evidence.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"
#include "supervisor/census/census_report.h"
#include "supervisor/jobs/removal_window.h"

namespace almanac::supervisor {
namespace {

bool HasComparedTheOwners(const model::Cluster& cluster, const model::ShardVerdict& verdict) {
  const model::ShardView shard = model::FindShard(cluster, verdict.shard);
  return shard && shard.is_live && model::DoubtsAsOf(cluster, verdict.shard) == LogIndex() &&
         std::ranges::equal(shard.owners->list(), verdict.copies, {}, &model::ShardOwner::node_id,
                            &model::VerifiedCopy::node);
}

}  // namespace

std::vector<model::VerifiedCopy> VerifiedCopiesOf(const TaskInCluster& at) {
  const model::ShardTask& task = at.task();
  const model::ShardVerdict* verdict = model::ObservationsOf(at.cluster).verdicts.Find(task.shard);
  if (verdict == nullptr || task.kind == model::TaskKind::kCompare ||
      task.kind == model::TaskKind::kRepair) {
    return {};
  }
  return verdict->copies;
}

std::optional<std::uint64_t> CheckedDigestOf(const TaskInCluster& at, const CensusReport& census,
                                             NodeId donor) {
  const std::uint64_t listed = census.BytesOf(donor, at.task().shard).value_or(0);
  for (const model::VerifiedCopy& copy : VerifiedCopiesOf(at)) {
    if (copy.node == donor && copy.is_checked && datanode::IsExactSize(listed, copy.bytes)) {
      return copy.digest;
    }
  }
  return std::nullopt;
}

std::optional<std::uint64_t> JobVerdicts::HashListings(const ReplicaCheck& check,
                                                       const std::stop_token& stop) const {
  datanode::ListingHash hash;
  for (const CheckedOwner& owner : check.owners) {
    const auto listing = env_.nodes.List(owner.address, datanode::kNow, stop);
    if (!listing || !listing->value->contains(check.shard.id) ||
        (env_.why_unconfirmed && !env_.why_unconfirmed(owner.id).empty())) {
      return std::nullopt;
    }
    hash.Add(owner.id, datanode::ListedVersion(listing->value->at(check.shard.id)));
  }
  return hash.Finish();
}

void JobVerdicts::Verify(const TaskInCluster& at, copies::Progress& progress,
                         const std::stop_token& stop) {
  const model::ShardTask& task = at.task();
  const model::ShardView shard = model::FindShard(at.cluster, task.shard);
  ReplicaCheck check{IdentityOf(task.shard, shard), {}};
  const model::CopyStates& record = model::ObservationsOf(at.cluster).copies;
  for (const model::ShardOwner& owner : *shard.owners) {
    if (owner.node_id == task.replaced && owner.node_id != task.destination) continue;
    const model::Node* node = model::FindDataNode(at.cluster.public_state(), owner.node_id);
    if (node == nullptr || std::ranges::count(at.job.absent, node->id) > 0 ||
        model::DisksOf(at.cluster).IsDisplaced(task.shard, node->id) ||
        !model::StateOfCopy(record, task.shard, node->id).doubts.empty()) {
      return;
    }
    check.owners.push_back({.id = node->id, .address = node->tcp_address});
  }
  if (check.owners.size() < 2) return;
  const WallTime began = env_.clock.WallNow();
  check.listed_at = env_.clock.Now();
  const std::optional<std::uint64_t> listings = HashListings(check, stop);
  if (!listings) return;
  check.listings = *listings;
  check.disks_as_of = model::DisksAsOf(at.cluster);
  check.is_at_rest = check.may_check_index = true;
  check.verified = VerifiedCopiesOf(at);
  std::optional<model::ShardVerdict> verdict = CompareReplicas(check, env_.copies, progress, stop);
  if (!verdict || verdict->copies.empty() || HashListings(check, stop) != listings) return;
  verdict->compared_at = began.unix_nanos;
  const std::lock_guard lock(mutex_);
  pending_[task.shard] = {at.job.id, at.position, *std::move(verdict)};
}

void JobVerdicts::Record() {
  model::RecordVerdicts command;
  {
    const std::lock_guard lock(mutex_);
    const auto cluster = env_.store.cluster();
    std::erase_if(pending_, [&](const auto& entry) {
      const Pending& pending = entry.second;
      const model::ShardJob* job = model::FindJob(*cluster, pending.job);
      if (job == nullptr) return true;
      const model::ShardTask& task = *job->tasks.at(pending.position);
      if (task.step != model::TaskStep::kFinished) return false;
      if (task.result == model::TaskResult::kDone &&
          HasComparedTheOwners(*cluster, pending.verdict)) {
        command.verdicts.push_back(pending.verdict);
      }
      return true;
    });
  }
  // If this fails, verification compares the shards again.
  if (!command.verdicts.empty()) static_cast<void>(env_.store.Execute(command));
}

}  // namespace almanac::supervisor
