// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The writing half of snapshot_codec.h.
//
// Layer: wire.
#include <cstdint>
#include <string>

#include "base/limits.h"
#include "base/planted.h"
#include "model/events/event_history.h"
#include "model/jobs/copy_records.h"
#include "wire/schema/data_conversions.h"
#include "wire/schema/snapshot_layouts.h"
#include "wire/snapshot_codec.h"

namespace almanac::wire {
namespace {

/// Frames records and hands them on in chunks. Once the sink has failed nothing more is written.
class RecordWriter {
 public:
  RecordWriter(const SnapshotSink& sink, std::uint32_t version) : sink_(sink) {
    out_.VarintField(kSnapshotVersionField, version);
    chunk_.append(out_.view());
  }

  /// One record; encode(out) writes the fields of its message.
  template <typename EncodeOne>
  void Write(RecordKind kind, EncodeOne encode) {
    if (!status_) return;
    out_.Clear();
    encode(out_);
    out_.CloseMessage(static_cast<std::uint32_t>(kind), 0);
    out_.CloseMessage(kSnapshotRecordField, 0);
    chunk_.append(out_.view());
    ++records_;
    if (chunk_.size() >= limits::kSnapshotChunkBytes) Flush();
  }

  [[nodiscard]] Status Finish() {
    if (status_ && !chunk_.empty()) Flush();
    return status_;
  }

  [[nodiscard]] std::uint64_t records() const { return records_; }

 private:
  void Flush() {
    status_ = sink_(chunk_);
    chunk_.clear();
  }

  const SnapshotSink& sink_;
  BackwardWriter out_{4096};
  std::string chunk_;
  std::uint64_t records_ = 0;
  Status status_;
};

void WriteDatabase(const model::Database& database, RecordWriter& writer) {
  writer.Write(RecordKind::kDatabase,
               [&](auto& out) { EncodeFields(database, Extent::kHead, out); });
  database.retention_policies.ForEach([&](const model::RetentionPolicy& policy) {
    writer.Write(RecordKind::kRetentionPolicy,
                 [&](auto& out) { EncodeFields(policy, Extent::kHead, out); });
    policy.shard_groups.ForEach([&](const model::Ref<model::ShardGroup>& group) {
      writer.Write(RecordKind::kShardGroup,
                   [&](auto& out) { EncodeFields(*group, Form::kSnapshot, out); });
    });
  });
}

void WriteShardJobs(const model::PrivateState& state, RecordWriter& writer) {
  if (state.placement) {
    writer.Write(RecordKind::kPlacement, [&](auto& out) { EncodeMessage(*state.placement, out); });
  }
  if (state.disks) {
    writer.Write(RecordKind::kDisks, [&](auto& out) { EncodeMessage(*state.disks, out); });
  }
  if (state.rules) {
    writer.Write(RecordKind::kPlacementRules, [&](auto& out) { EncodeMessage(*state.rules, out); });
  }
  if (const auto& marks = state.maintenance) {
    writer.Write(RecordKind::kMaintenance, [&](auto& out) { EncodeMessage(*marks, out); });
  }
  if (const auto& gaps = state.gaps) {
    writer.Write(RecordKind::kGaps, [&](auto& out) { EncodeMessage(*gaps, out); });
  }
  model::CopyRecordsOf(state).by_copy.ForEach([&](const auto&, const model::CopyRecord& record) {
    writer.Write(RecordKind::kCopyRecord, [&](auto& out) { EncodeMessage(record, out); });
  });
  if (!state.shard_jobs) return;
  writer.Write(RecordKind::kShardJobs, [&](auto& out) { EncodeMessage(*state.shard_jobs, out); });
  for (const model::Ref<model::ShardJob>& job : state.shard_jobs->jobs) {
    writer.Write(RecordKind::kShardJob, [&](auto& out) { EncodeMessage(*job, out); });
    job->tasks.ForEach([&](const model::Ref<model::ShardTask>& task) {
      writer.Write(RecordKind::kShardTask, [&](auto& out) { EncodeMessage(*task, out); });
    });
  }
}

void WriteAccess(const model::Access& access, RecordWriter& writer) {
  access.accounts.ForEach([&](const model::Grantee& account) {
    writer.Write(RecordKind::kAccount, [&](auto& out) { EncodeMessage(account, out); });
  });
  access.roles.ForEach([&](const model::Grantee& role) {
    writer.Write(RecordKind::kRole, [&](auto& out) { EncodeMessage(role, out); });
  });
}

void WriteRestores(const model::Restores& restores, RecordWriter& writer) {
  writer.Write(RecordKind::kRestores, [&](auto& out) { EncodeMessage(restores, out); });
  for (const model::OpenRestore& restore : restores.open) {
    writer.Write(RecordKind::kOpenRestore, [&](auto& out) { EncodeMessage(restore, out); });
    writer.Write(RecordKind::kRestorePlan, [&](auto& out) { EncodeMessage(*restore.plan, out); });
  }
}

void WriteObservations(const model::Observations& observations, RecordWriter& writer) {
  writer.Write(RecordKind::kObservations, [&](auto& out) { EncodeMessage(observations, out); });
  observations.verdicts.ForEach([&](ShardId, const model::ShardVerdict& verdict) {
    writer.Write(RecordKind::kShardVerdict, [&](auto& out) { EncodeMessage(verdict, out); });
  });
  observations.notes.ForEach([&](ShardId, const model::ShardNote& note) {
    writer.Write(RecordKind::kShardNote, [&](auto& out) { EncodeMessage(note, out); });
  });
  observations.copies.ForEach([&](const auto&, const model::CopyState& state) {
    writer.Write(RecordKind::kCopyState, [&](auto& out) { EncodeMessage(state, out); });
  });
}

PrivateStateMessage MessageOf(const model::PrivateState& state) {
  return {state.group_id, state.cluster_time, state.next_raft_id, state.members->members,
          state.meta_node_order};
}

}  // namespace

Status EncodeSnapshot(const model::Cluster& cluster, const SnapshotSink& sink) {
  RecordWriter writer(sink, SnapshotVersionOf(cluster.feature_level()));
  const model::PublicState& state = cluster.public_state();
  writer.Write(RecordKind::kData, [&](auto& out) { EncodeFields(state, Extent::kHead, out); });
  state.databases.ForEach([&](const auto& database) { WriteDatabase(database, writer); });
  state.users.ForEach([&](const model::User& user) {
    writer.Write(RecordKind::kUser, [&](auto& out) { EncodeFields(user, out); });
  });
  writer.Write(RecordKind::kPrivateState,
               [&](auto& out) { EncodeMessage(MessageOf(cluster.private_state()), out); });
  WriteAccess(cluster.private_state().access, writer);
  cluster.private_state().sessions.ForEach([&](const model::ClientSession& session) {
    if (PLANTED(SnapshotWithoutSessions)) return;
    writer.Write(RecordKind::kClientSession, [&](auto& out) { EncodeMessage(session, out); });
  });
  for (const model::Event* event : model::EventsOf(cluster.private_state()).Select({})) {
    writer.Write(RecordKind::kEvent, [&](auto& out) { EncodeMessage(*event, out); });
  }
  for (const model::Lease& lease : cluster.private_state().leases->leases) {
    writer.Write(RecordKind::kLease, [&](auto& out) { EncodeMessage(lease, out); });
  }
  WriteShardJobs(cluster.private_state(), writer);
  if (const auto& restores = cluster.private_state().restores) WriteRestores(*restores, writer);
  if (const auto& seen = cluster.private_state().observations) WriteObservations(*seen, writer);
  for (const model::RemovalJob& job : cluster.private_state().removals->jobs) {
    writer.Write(RecordKind::kRemovalJob, [&](auto& out) { EncodeMessage(job, out); });
  }
  const SnapshotEndMessage end{writer.records(), cluster.full_digest()};
  writer.Write(RecordKind::kEnd, [&](auto& out) { EncodeMessage(end, out); });
  return writer.Finish();
}

}  // namespace almanac::wire
