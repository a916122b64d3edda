// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands of ours on removals of members: each step is one entry, so that there is nothing
// between two of them (contracts 18).
//
// Layer: model.
#include <algorithm>
#include <utility>

#include "base/limits.h"
#include "base/planted.h"
#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"

namespace almanac::model {
namespace {

RemovalJob* Find(RemovalJobs& list, RaftId id) {
  const auto job = std::ranges::find(list.jobs, id, &RemovalJob::raft_id);
  return job == list.jobs.end() ? nullptr : &*job;
}

bool IsFinished(const RemovalJob& job) { return job.step == RemovalStep::kFinished; }

/// Deletes the meta node of the job. Whether there was one. What is at its addresses may be another
/// member's by now.
bool DeleteMetaNodeOf(PublicState& state, const RemovalJob& job, const MemberList& members) {
  const bool is_taken = std::ranges::any_of(members.members, [&](const Member& member) {
    return member.raft_id != job.raft_id && member.http_address == job.http_address &&
           member.raft_address == job.raft_address;
  });
  NodeList next = *state.meta_nodes;
  const bool deleted = std::erase_if(next.nodes, [&](const Node& node) {
                         return (job.node_id != NodeId() && node.id == job.node_id) ||
                                (!is_taken && node.http_address == job.http_address &&
                                 node.tcp_address == job.raft_address);
                       }) > 0;
  if (deleted) state.meta_nodes = Ref<NodeList>(std::move(next));
  return deleted;
}

/// Of what is finished only the newest are kept.
void DropOldest(RemovalJobs& list) {
  auto finished = std::ranges::count_if(list.jobs, IsFinished);
  std::erase_if(list.jobs, [&](const RemovalJob& job) {
    return IsFinished(job) &&
           finished-- > static_cast<std::ptrdiff_t>(limits::kFinishedRemovalsKept);
  });
}

}  // namespace

Outcome ApplyTo(Draft& draft, const BeginRemoval& command, const EntryContext& entry) {
  RemovalJobs next = *draft.internal.removals;
  if (RemovalJob* known = Find(next, command.id); known != nullptr) {
    if (IsFinished(*known)) return {};
    known->is_forced = known->is_forced || command.is_forced;
    known->request = command.request;
  } else {
    const auto under_way = static_cast<std::size_t>(
        std::ranges::count_if(next.jobs, [](const auto& job) { return !IsFinished(job); }));
    if (under_way >= limits::kRemovalsMax) return Rejected(text::kTooManyRemovals);
    const auto& members = draft.internal.members->members;
    if (std::ranges::find(members, command.id, &Member::raft_id) == members.end()) {
      return Rejected(text::kMemberNotFound);
    }
    next.jobs.push_back({command.id, command.node_id, command.http_address, command.raft_address,
                         RemovalStep::kRecorded,
                         std::max(draft.internal.cluster_time, entry.cluster_time),
                         entry.wall_now.unix_nanos, command.is_forced, command.request});
  }
  draft.internal.removals = Ref<RemovalJobs>(std::move(next));
  return {};
}

Outcome ApplyTo(Draft& draft, const ConfirmMemberOut& command, const EntryContext&) {
  RemovalJobs next = *draft.internal.removals;
  RemovalJob* job = Find(next, command.id);
  if (job == nullptr) return Rejected(text::kRemovalNotFound);
  if (job->step != RemovalStep::kRecorded) return {};
  job->step = RemovalStep::kMemberOut;
  draft.internal.removals = Ref<RemovalJobs>(std::move(next));
  return {};
}

Outcome ApplyTo(Draft& draft, const FinishRemoval& command, const EntryContext&) {
  RemovalJobs next = *draft.internal.removals;
  RemovalJob* job = Find(next, command.id);
  if (job == nullptr) return Rejected(text::kRemovalNotFound);
  if (IsFinished(*job)) return {};
  draft.advances_index =
      !PLANTED(RemovedStaysListed) && DeleteMetaNodeOf(draft.state, *job, *draft.internal.members);
  MemberList members = *draft.internal.members;
  std::erase_if(members.members, [&](const Member& m) { return m.raft_id == command.id; });
  draft.internal.members = Ref<MemberList>(std::move(members));
  job->step = RemovalStep::kFinished;
  DropOldest(next);
  draft.internal.removals = Ref<RemovalJobs>(std::move(next));
  return {};
}

Outcome ApplyTo(Draft& draft, const AbandonRemoval& command, const EntryContext&) {
  RemovalJobs next = *draft.internal.removals;
  const RemovalJob* job = Find(next, command.id);
  if (job == nullptr) return Rejected(text::kRemovalNotFound);
  if (job->step != RemovalStep::kRecorded) return Rejected(text::kRemovalTooFar);
  std::erase_if(next.jobs, [&](const RemovalJob& j) { return j.raft_id == command.id; });
  draft.internal.removals = Ref<RemovalJobs>(std::move(next));
  return {};
}

}  // namespace almanac::model
