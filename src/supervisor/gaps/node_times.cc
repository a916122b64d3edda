// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/gaps/node_times.h"

#include <algorithm>
#include <utility>

#include "model/conditions/maintenance.h"
#include "model/conditions/observations.h"
#include "model/lookups.h"

namespace almanac::supervisor::gaps {

namespace {

/// It bounds the fill after a stop that no running server has seen.
constexpr UnixNanos kAliveNoteEvery = 5 * kMinute;

class NodeReviewer {
 public:
  NodeReviewer(const model::Cluster& cluster, const CensusReport& report, const Clock& clock)
      : cluster_(cluster),
        record_(model::GapsOf(cluster)),
        noted_(model::ObservationsOf(cluster)),
        report_(report),
        now_(clock.WallNow().unix_nanos) {}

  NodeReview Run(const std::map<NodeId, LastHeard>& heard) && {
    for (const model::NodeTimes& times : record_.nodes) {
      if (model::FindDataNode(cluster_.public_state(), times.node) != nullptr) continue;
      out_.changes.nodes.push_back(times);  // Apply() erases it.
    }
    for (const DataNodeReport& node : report_.nodes) {
      const NodeId id = node.node.id;
      if (model::FindDataNode(cluster_.public_state(), id) == nullptr) continue;
      const LastHeard last = heard.contains(id) ? heard.at(id) : LastHeard();
      model::NodeTimes times = record_.TimesOf(id);
      FollowAbsence(times);
      if (node.state != DataNodeState::kDown && node.last_contact) FollowProcess(node, last, times);
      if (times != record_.TimesOf(id)) out_.changes.nodes.push_back(std::move(times));
    }
    return std::move(out_);
  }

 private:
  void FollowAbsence(model::NodeTimes& times) {
    const model::Absence absence = noted_.AbsenceOf(times.node);
    // An absence from before the record began is no news.
    const bool is_old = times.left_at == 0 && times.started == 0 && !absence.is_away();
    const UnixNanos present_since =
        times.left_at != 0 && times.returned_at == 0 ? absence.left_at : times.returned_at;
    if (absence.left_at != 0 && std::exchange(times.left_at, absence.left_at) != absence.left_at) {
      if (times.owed_since == 0 || times.settled_at != 0) times.owed_since = absence.left_at;
      times.settled_at = 0;
      if (!is_old && !model::IsInMaintenance(cluster_, times.node, {now_})) {
        if (times.stopped_at == 0) {
          times.stopped_at = absence.left_at;
          times.present_since = present_since;
        }
        out_.shaken.insert(times.node);
      }
    }
    if (std::exchange(times.returned_at, absence.returned_at) != absence.returned_at &&
        absence.returned_at != 0) {
      Separate(absence, times);
      if (times.stopped_at != 0) out_.shaken.insert(times.node);
    }
    if (times.owed_since != 0 && times.settled_at == 0 && !absence.is_away() &&
        absence.debts.empty()) {
      times.settled_at = now_;
    }
  }

  void Separate(const model::Absence& own, model::NodeTimes& times) const {
    const std::vector<model::Separation> earlier = std::exchange(times.separations, {});
    for (const model::Node& other : cluster_.public_state().data_nodes->nodes) {
      const model::Absence its = noted_.AbsenceOf(other.id);
      const bool was_away = its.left_at != 0 && its.left_at <= own.returned_at &&
                            (its.is_away() || its.returned_at > own.returned_at);
      UnixNanos time = !was_away ? own.returned_at : its.left_at > own.left_at ? its.left_at : 0;
      const auto before = std::ranges::find(earlier, other.id, &model::Separation::other);
      if (before != earlier.end()) time = std::max(time, before->time);
      if (other.id != times.node && time != 0) times.separations.push_back({other.id, time});
    }
  }

  void FollowProcess(const DataNodeReport& node, const LastHeard& last, model::NodeTimes& times) {
    const model::Absence absence = noted_.AbsenceOf(times.node);
    const datanode::NodeStatistics* reading = node.reading.value.get();
    if (reading == nullptr || absence.is_away() || !node.is_listed() || node.is_starting) return;
    const UnixNanos started = StartOf(*reading);
    // The reading can show a restart whose absence is not committed yet.
    if (times.started != 0 && absence.started != started && times.started != started) return;
    if (times.started != started) {
      if (times.stopped_at != 0) {
        const UnixNanos until = std::min(times.stopped_at + kMinute, started);
        const UnixNanos alive = std::max(
            {times.started, times.alive_at, last.Before(std::min(times.stopped_at, started))});
        out_.stops.push_back({times.node,
                              {std::min(alive == 0 ? times.stopped_at : alive, until), until},
                              times.present_since});
      }
      times.failed_runs = times.started == 0 ? reading->failed_runs : 0;
      times.started = started;
      times.alive_at = times.stopped_at = 0;
    }
    if (absence.started == started) times.stopped_at = 0;
    const std::optional<WorkloadRates> rates =
        node.activity ? node.activity->workload.rates : std::nullopt;
    if (node.gateway_start && rates && rates->points > 0 &&
        node.reading.asked.unix_nanos >= std::max(times.alive_at, started) + kAliveNoteEvery) {
      times.alive_at = node.reading.asked.unix_nanos;
    }
  }

  const model::Cluster& cluster_;
  const model::Gaps& record_;
  const model::Observations& noted_;
  const CensusReport& report_;
  const UnixNanos now_;
  NodeReview out_;
};

}  // namespace

void LastHeard::Update(const DataNodeReport& node) {
  if (node.state == DataNodeState::kDown || !node.last_contact) return;
  if (std::exchange(start, node.gateway_start) != node.gateway_start) before = at;
  at = node.last_contact->unix_nanos;
}

NodeReview ReviewNodes(const model::Cluster& cluster, const CensusReport& report,
                       const std::map<NodeId, LastHeard>& heard, const Clock& clock) {
  return NodeReviewer(cluster, report, clock).Run(heard);
}

bool IsAbsenceNoted(const model::Cluster& cluster, NodeId node) {
  const model::Absence absence = model::ObservationsOf(cluster).AbsenceOf(node);
  const model::NodeTimes times = model::GapsOf(cluster).TimesOf(node);
  return absence.left_at == 0 ||
         (absence.left_at == times.left_at && absence.returned_at == times.returned_at);
}

}  // namespace almanac::supervisor::gaps
