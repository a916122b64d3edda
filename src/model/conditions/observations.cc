// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "model/conditions/observations.h"

#include <algorithm>

#include "model/cluster.h"

namespace almanac::model {

SequenceDigest ShardVerdictTraits::Of(const ShardVerdict& verdict) {
  DigestBuilder builder;
  builder.Add(verdict.shard.value())
      .Add(verdict.listings)
      .Add(static_cast<std::uint64_t>(verdict.compared_at))
      .Add(verdict.conflicts)
      .Add(verdict.problem);
  for (const IncompleteCopy& copy : verdict.incomplete) {
    builder.Add(copy.node.value()).Add(copy.missing);
  }
  for (const IncompleteCopy& copy : verdict.unindexed) {
    builder.Add("unindexed").Add(copy.node.value()).Add(copy.missing);
  }
  if (verdict.doubts_as_of != LogIndex()) builder.Add("doubts").Add(verdict.doubts_as_of.value());
  if (verdict.disks_as_of != LogIndex()) builder.Add("disks").Add(verdict.disks_as_of.value());
  for (const VerifiedCopy& copy : verdict.copies) {
    builder.Add("copy").Add(copy.node.value()).Add(copy.digest).Add(copy.bytes);
    builder.Add(std::uint64_t{copy.is_checked});
  }
  return SequenceDigest(builder.Finish());
}

SequenceDigest ShardNoteTraits::Of(const ShardNote& note) {
  DigestBuilder builder;
  builder.Add(note.shard.value())
      .Add(std::uint64_t{static_cast<std::uint32_t>(note.presence)})
      .Add(note.bytes)
      .Add(static_cast<std::uint64_t>(note.modified_at))
      .Add(std::uint64_t{note.has_dropped_handoff})
      .Add(note.new_bytes);
  for (const NodeId node : note.missed_by) builder.Add(node.value());
  return SequenceDigest(builder.Finish());
}

const NotedCondition* Observations::Find(NodeId node, NodeCondition condition) const {
  const auto found = std::ranges::find_if(conditions, [&](const NotedCondition& noted) {
    return noted.node == node && noted.condition == condition;
  });
  return found == conditions.end() ? nullptr : &*found;
}

Absence Observations::AbsenceOf(NodeId node) const {
  const auto found = std::ranges::lower_bound(absences, node, {}, &Absence::node);
  return found != absences.end() && found->node == node ? *found : Absence{node};
}

Digest StateDigest(const Observations& observations) {
  DigestBuilder builder;
  builder.Add(observations.leader.value()).Add(observations.verdicts.summary().Finish());
  for (const NotedCondition& noted : observations.conditions) {
    builder.Add(noted.node.value())
        .Add(std::uint64_t{static_cast<std::uint32_t>(noted.condition)})
        .Add(static_cast<std::uint64_t>(noted.since));
  }
  for (const NotedProcess& process : observations.processes) {
    builder.Add("process")
        .Add(process.node.value())
        .Add(static_cast<std::uint64_t>(process.started))
        .Add(process.failed_runs);
  }
  for (const Absence& absence : observations.absences) {
    builder.Add("absence").Add(absence.node.value());
    for (const std::int64_t time : {absence.left_at, absence.returned_at, absence.started}) {
      builder.Add(static_cast<std::uint64_t>(time));
    }
    for (const Debt& debt : absence.debts) {
      builder.Add("debt").Add(debt.sender.value()).Add(debt.disks_as_of.value());
      for (const ShardId shard : debt.shards) builder.Add(shard.value());
    }
  }
  // Only where there are any, so that snapshots of earlier levels keep their digest.
  if (!observations.notes.empty()) builder.Add("notes").Add(observations.notes.summary().Finish());
  if (!observations.copies.empty()) {
    builder.Add("copies").Add(observations.copies.summary().Finish());
  }
  return builder.Finish();
}

const Observations& ObservationsOf(const PrivateState& state) {
  static const Observations none;
  return state.observations ? *state.observations : none;
}

const Observations& ObservationsOf(const Cluster& cluster) {
  return ObservationsOf(cluster.private_state());
}

std::string_view Name(NodeCondition condition) {
  switch (condition) {
    case NodeCondition::kDown:
      return "down";
    case NodeCondition::kFull:
      return "full";
  }
  return "unknown";
}

std::string_view Name(ShardPresence presence) {
  switch (presence) {
    case ShardPresence::kWritten:
      return "written";
    case ShardPresence::kLost:
      return "lost";
    case ShardPresence::kGivenUp:
      return "given-up";
  }
  return "unknown";
}

}  // namespace almanac::model
