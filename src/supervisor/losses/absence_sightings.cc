// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/losses/absence_sightings.h"

#include <algorithm>
#include <utility>

#include "model/conditions/observations.h"

namespace almanac::supervisor {

bool IsStartRecorded(const model::Cluster& cluster, NodeId node, std::int64_t start) {
  const model::NodeDisk* disk = model::DisksOf(cluster).Find(node);
  return start != 0 && ((disk != nullptr && disk->started == start) ||
                        model::ObservationsOf(cluster).AbsenceOf(node).started == start);
}

void AbsenceSightings::Update(const CensusReport& report, bool leads) {
  std::erase_if(nodes_, [&](const auto& entry) { return report.Find(entry.first) == nullptr; });
  led_since_ = report.is_current && !leads ? std::optional(led_since_.value_or(report.taken_at))
                                           : std::nullopt;
  for (const DataNodeReport& node : report.nodes) {
    const NodeId id = node.node.id;
    Followed& followed = nodes_[id];
    SeenAbsence& seen = followed.seen;
    const Presence& presence = node.presence;
    const model::Absence record = model::ObservationsOf(*report.cluster).AbsenceOf(id);
    const bool was_away = seen.is_away;
    // A server's first reading can reveal a restart that an earlier leader has dealt with.
    const bool is_old = !followed.returned_at && presence.returned_at < report.leads_since &&
                        IsStartRecorded(*report.cluster, id, presence.start.shown);
    const bool has_returned =
        std::exchange(followed.returned_at, presence.returned_at) != presence.returned_at &&
        presence.returned_at && !is_old;
    seen.is_away = node.state == DataNodeState::kDown || presence.has_left || node.is_detached;
    seen.is_new = has_returned || seen.is_away != was_away;
    if (seen.is_new && !was_away) seen.is_unrecorded = true;
    const bool has_leader_passed =
        !seen.is_away && led_since_ &&
        report.taken_at - std::max(*led_since_, presence.returned_at.value_or(Instant::min())) >=
            kAbsenceRecordedWithin;
    if (has_leader_passed || followed.earlier_absence != record.left_at) {
      seen.is_unrecorded = false;
    }
    if (seen.is_away || seen.is_new || seen.is_unrecorded) continue;
    seen.present_at = node.last_contact;
    // A leader may notice the absence before this server does.
    followed.earlier_absence = record.is_away() ? -1 : record.left_at;
  }
}

}  // namespace almanac::supervisor
