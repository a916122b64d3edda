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

/// Whether the job is about to upload a shard. A paused job is not.
bool HasUploadsLeft(const model::ShardJob& job) {
  bool has_uploads = false;
  if (job.state != model::JobState::kRunning) return false;
  job.ForEachUnfinished([&](std::size_t, const model::ShardTask& task) {
    return has_uploads = model::AddsOwner(task.kind) && task.step <= model::TaskStep::kCopy;
  });
  return has_uploads;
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
        !env_.WhyUnconfirmed(owner.id).empty()) {
      return std::nullopt;
    }
    hash.Add(owner.id, datanode::ListedVersion(listing->value->at(check.shard.id)));
  }
  return hash.Finish();
}

void JobVerdicts::Verify(const TaskInCluster& at, std::vector<model::VerifiedCopy> verified,
                         copies::Progress& progress, const std::stop_token& stop) {
  const model::ShardTask& task = at.task();
  const model::ShardView shard = model::FindShard(at.cluster, task.shard);
  ReplicaCheck check{IdentityOf(task.shard, shard), {}};
  const model::CopyStates& record = model::ObservationsOf(at.cluster).copies;
  for (const model::ShardOwner& owner : *shard.owners) {
    if (owner.node_id == task.replaced && owner.node_id != task.destination) continue;
    const model::Node* node = model::FindDataNode(at.cluster.public_state(), owner.node_id);
    if (node == nullptr || std::ranges::contains(at.job.absent, node->id) ||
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
  check.is_at_rest = true;
  check.verified = std::move(verified);
  std::optional<model::ShardVerdict> verdict = CompareReplicas(check, env_.copies, progress, stop);
  if (!verdict || verdict->copies.empty() || HashListings(check, stop) != listings) return;
  verdict->compared_at = began.unix_nanos;
  const std::lock_guard lock(mutex_);
  pending_[task.shard] = {at.job.id, at.position, *std::move(verdict)};
}

void JobVerdicts::Defer(const TaskInCluster& at, copies::Progress& progress,
                        const std::stop_token& stop) {
  const model::ShardTask& task = at.task();
  const model::Node* source = model::FindDataNode(at.cluster.public_state(), task.source);
  if (source == nullptr) return;
  const CheckedOwner owner{.id = source->id, .address = source->tcp_address};
  const std::optional<std::uint64_t> listing = HashListings({{task.shard, "", ""}, {owner}}, stop);
  if (!listing) return;
  const std::lock_guard lock(mutex_);
  deferred_[task.shard] = {
      at.job.id, at.position,          owner,
      *listing,  VerifiedCopiesOf(at), std::exchange(progress.memory, nullptr)};
}

std::optional<std::pair<ShardId, JobVerdicts::Deferred>> JobVerdicts::FindDue(
    const model::Cluster& cluster) {
  const std::lock_guard lock(mutex_);
  std::map<model::JobId, bool> has_uploads;
  for (const auto& entry : deferred_) {
    const model::ShardJob* job = model::FindJob(cluster, entry.second.job);
    if (job == nullptr) return entry;
    if (!has_uploads.contains(job->id)) has_uploads[job->id] = HasUploadsLeft(*job);
    const bool has_ended = job->tasks.at(entry.second.position)->step == model::TaskStep::kFinished;
    if (has_ended && !has_uploads[job->id]) return entry;
  }
  return std::nullopt;
}

bool JobVerdicts::VerifyNextDeferred(copies::Progress& progress, const std::stop_token& stop) {
  const auto cluster = env_.store.cluster();
  auto due = FindDue(*cluster);
  if (!due) return false;
  auto& [shard, deferred] = *due;
  const model::ShardJob* job = model::FindJob(*cluster, deferred.job);
  const model::ShardView view = model::FindShard(*cluster, shard);
  if (job != nullptr && job->tasks.at(deferred.position)->result == model::TaskResult::kDone &&
      view && view.is_live && !model::BusyShards(model::JobsOf(*cluster)).contains(shard) &&
      HashListings({{shard, "", ""}, {deferred.source}}, stop) == deferred.listing) {
    progress.memory = deferred.memory;
    Verify({*cluster, *job, deferred.position}, std::move(deferred.verified), progress, stop);
    Record();
  }
  const std::lock_guard lock(mutex_);
  // A later task may have replaced the entry.
  if (deferred_.at(shard).job == deferred.job) deferred_.erase(shard);
  return true;
}

std::set<ShardId> JobVerdicts::DeferredShards() const {
  const std::lock_guard lock(mutex_);
  std::set<ShardId> shards;
  for (const auto& entry : deferred_) shards.insert(entry.first);
  return shards;
}

bool JobVerdicts::has_deferred() const {
  const std::lock_guard lock(mutex_);
  return !deferred_.empty();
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
