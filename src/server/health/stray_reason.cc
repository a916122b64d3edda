// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/health/stray_reason.h"

#include <algorithm>
#include <set>
#include <utility>

#include "datanode/copy_signs.h"
#include "model/conditions/disks.h"
#include "model/events/event_history.h"
#include "server/health/losses.h"
#include "store/recovery.h"

namespace almanac::server {
namespace {

/// Whether the events show that the database or policy of each stray was dropped. Only the node's
/// statistics tell which those are.
bool AreStraysOfDrops(const supervisor::CensusReport& report,
                      const supervisor::DataNodeReport& node) {
  if (!report.cluster || !node.activity) return false;
  const model::EventHistory& events = model::EventsOf(report.cluster->private_state());
  // Replaced metadata, and a node that joins with files, leave strays whose points may be wanted.
  std::uint64_t after = 0;
  for (const model::Event* event : events.Select({.action = "metadata.replace"})) after = event->id;
  // So does a recovery. It records no event, but it raises the Index by a known gap.
  for (const model::Event* event : events.Select({.after = after})) {
    if (event->index.value() + store::kRecoveryGap <= report.cluster->index().value()) {
      after = event->id;
    }
  }
  for (const char* action : {"data-node.add", "data-node.update"}) {
    for (const model::Event* event : events.Select({.after = after, .action = action})) {
      if (event->object == model::EventText(node.node.tcp_address)) after = event->id;
    }
  }
  std::set<std::pair<std::string, std::string>> dropped;
  for (const model::Event* event : events.Select({.after = after, .action = "database.drop"})) {
    dropped.emplace(event->database, "");
  }
  for (const model::Event* event : events.Select({.after = after, .action = "policy.drop"})) {
    dropped.emplace(event->database, event->object);
  }
  return std::ranges::all_of(node.unowned, [&](const supervisor::UnownedCopy& copy) {
    if (!copy.is_stray()) return true;
    const datanode::ShardCounters* counters = node.activity->statistics.Find(copy.shard);
    if (copy.is_in_metadata || counters == nullptr) return false;
    const std::string database = model::EventText(counters->database);
    return dropped.contains({database, ""}) ||
           dropped.contains({database, model::EventText(counters->policy)});
  });
}

}  // namespace

bool IsOnOldDisk(const supervisor::CensusReport& report, const supervisor::DataNodeReport& node) {
  const model::NodeDisk* disk =
      report.cluster ? model::DisksOf(*report.cluster).Find(node.node.id) : nullptr;
  if (disk == nullptr) return false;
  const auto has_old_log = [&](const supervisor::UnownedCopy& copy) {
    const datanode::ShardCounters* counters = node.activity->statistics.Find(copy.shard);
    return copy.is_stray() && counters != nullptr && datanode::HasReplayedLog(*counters);
  };
  return disk->may_hold_deleted_points() || (disk->kind == model::DiskKind::kNew && node.activity &&
                                             std::ranges::any_of(node.unowned, has_old_log));
}

HealthReason StraysReason(const supervisor::CensusReport& report,
                          const supervisor::DataNodeReport& node, std::string text) {
  HealthReason reason{Verdict::kDegraded,
                      "stray-copies",
                      std::move(text),
                      "merge the copies that may hold points which the owners lack, deleted "
                      "points included; delete the others",
                      {"influxd-ctl strays"}};
  AddStrayCommands(node, &reason);
  if (std::ranges::any_of(node.unowned, [](const supervisor::UnownedCopy& copy) {
        return copy.origin == model::CopyOrigin::kSurplus;
      })) {
    reason.advice =
        "wait for the next sweep with all data nodes up, which deletes a surplus copy if the "
        "owners have all its values; then " +
        reason.advice;
  }
  const std::string newer = supervisor::WarnOfNewerCopies(node.unowned);
  if (!newer.empty()) reason.advice = newer + "; otherwise " + reason.advice;
  const std::string repeats =
      report.cluster ? supervisor::WarnOfRepeatingIds(*report.cluster, node.unowned) : "";
  if (!repeats.empty()) reason.advice = repeats;
  const std::string& address = node.node.tcp_address;
  if (repeats.empty() && AreStraysOfDrops(report, node)) {
    reason.advice =
        "their database or policy was dropped, and a write during a DROP leaves such copies; "
        "delete them, and restart the node if that is refused";
    reason.commands = {supervisor::StrayDeleteCommand(address, node.unowned)};
    reason.dangerous.clear();
    return reason;
  }
  if (!IsOnOldDisk(report, node)) return reason;
  reason.advice =
      "the node has returned with an old disk; " + std::string(kRepairFirst) +
      "if points were deleted since that disk was in use, "
      "delete these copies; merge them only if the owners have lost points; when that job "
      "has ended, run heal" +
      (newer.empty() ? "" : "; " + newer);
  reason.commands.resize(1);
  reason.dangerous = {{"influxd-ctl strays delete " + ShellWord(address),
                       "deletes these copies, with any points that only they hold"}};
  if (std::string merge = supervisor::StrayMergeCommand(address, node.unowned); !merge.empty()) {
    reason.dangerous.push_back({std::move(merge), "brings back the points that were deleted"});
  }
  return reason;
}

}  // namespace almanac::server
