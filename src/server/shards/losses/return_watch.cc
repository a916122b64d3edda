// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/losses/return_watch.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "datanode/marker.h"
#include "server/census/census.h"
#include "server/shards/losses/refill_plan.h"

namespace almanac::server {
namespace {

/// The pause after a marker or a refill job has failed, as on a full disk or at the limit of jobs.
constexpr std::chrono::seconds kReturnRetryPause{5};

}  // namespace

void ReturnWatch::Tick() {
  if (is_reviewing_ || !env_.store.leading_term() ||
      env_.store.cluster()->feature_level() < model::RecordDisk::kLevel) {
    return;
  }
  auto report = env_.census.report();
  const bool has_link = std::ranges::any_of(report->nodes, &DataNodeReport::is_linked);
  if (!has_link || !report->is_current || report == reviewed_) return;
  reviewed_ = std::move(report);
  is_reviewing_ = true;
  const bool is_submitted = pool_.Submit([this] {
    Review();
    is_reviewing_ = false;
  });
  if (!is_submitted) is_reviewing_ = false;
}

void ReturnWatch::Review() {
  const auto report = env_.census.report();
  std::erase_if(processes_,
                [&](const auto& entry) { return report->Find(entry.first) == nullptr; });
  bool has_changed = false;
  for (const DataNodeReport& node : report->nodes)
    has_changed = IdentifyAndMarkDisk(node) || has_changed;
  // Refresh at once: refills are planned only from listings taken after the change was recorded,
  // and queries miss points until then.
  if (has_changed) static_cast<void>(env_.census.Refresh());
  Refill();
}

std::optional<WallTime> ReturnWatch::ProcessStartTime(const DataNodeReport& node) {
  const auto report = env_.census.RefreshActivity(node.listing->asked_at);
  const DataNodeReport* read = report ? (*report)->Find(node.node.id) : nullptr;
  if (read == nullptr || !read->activity || read->activity->asked_at < node.listing->asked_at) {
    return std::nullopt;
  }
  return read->activity->statistics.started;
}

bool ReturnWatch::IdentifyAndMarkDisk(const DataNodeReport& node) {
  using model::DiskKind;
  const std::string& address = node.node.tcp_address;
  if (!node.is_linked || !node.is_listed() || env_.census.HasRestartedSince(node)) return false;
  DiskFinding found = node.listing->disk;
  if (found.recorded != RecordedEpoch(*env_.store.cluster(), node.node.id)) return false;
  Process& process = processes_[node.node.id];
  if (process.address != address || process.returned_at != node.returned_at) {
    process = {address, node.returned_at};
  }
  const Instant now = env_.client.clock().Now();
  const bool shows_marker = found.recorded != 0 && found.shown == found.recorded;
  process.has_shown_marker = process.has_shown_marker || shows_marker;
  // A node that creates or deletes a shard during an upload stops all its writes.
  const bool is_receiving = node.uploaded_at > now - kReturnRetryPause;
  if (now < process.next_attempt || (is_receiving && found.kind < DiskKind::kNew)) return false;
  // Each start of a node gets a new epoch, so that a disk snapshot from before that start is
  // recognized as an old disk.
  if (shows_marker && found.kind == DiskKind::kSame && (process.is_marked || !node.returned_at)) {
    for (const ListedCopy& marker : node.listing->markers) {
      if (marker.shard == datanode::MarkerOf(found.recorded)) continue;
      if (!env_.client.EnsureRemoved(address, marker.shard)) break;
    }
    return false;
  }
  if (!shows_marker && process.has_shown_marker) {
    found.kind = DiskKind::kSame;  // No disk changes under a running process.
  } else if (found.recorded != 0 && found.shown == 0 && found.kind != DiskKind::kNew) {
    found = IdentifyDisk(found.recorded, *node.listing, ProcessStartTime(node));
  }
  if (const Status marked = Mark(node, found, process); !marked) {
    if (std::exchange(process.next_attempt, now + kReturnRetryPause) == Instant::min()) {
      log::Warn("Cannot mark the disk of a data node; will retry",
                {{"addr", address}, {"error", marked.error().message}});
    }
    return false;
  }
  if (found.kind == DiskKind::kSame) return false;
  log::Warn("A data node has returned without its files as they were",
            {{"addr", address}, {"disk", model::Name(found.kind)}});
  return true;
}

Status ReturnWatch::Mark(const DataNodeReport& node, const DiskFinding& found, Process& process) {
  if (process.epoch == 0 || process.epoch == found.recorded) {
    process.epoch = NextEpoch(found.recorded, env_.random.Next());
  }
  const Status created =
      env_.client.CreateShard(node.node.tcp_address, {std::string(datanode::kMarkerDatabase),
                                                      std::string(datanode::kMarkerPolicy),
                                                      datanode::MarkerOf(process.epoch)});
  if (!created) return created;
  if (env_.census.HasRestartedSince(node)) {
    return Fail(ErrorCode::kUnavailable, "it has restarted meanwhile");
  }
  const auto recorded = env_.store.Execute(
      model::RecordDisk{node.node.id, found.recorded, process.epoch, found.kind, found.shown});
  if (!recorded) return tl::unexpected(recorded.error());
  process.epoch = 0;
  process.is_marked = process.has_shown_marker = true;
  return {};
}

void ReturnWatch::Refill() {
  const Clock& clock = env_.client.clock();
  if (clock.Now() < next_refill_) return;
  const auto report = env_.census.report();
  const model::SettleCopies plan =
      PlanRefills(*env_.store.cluster(), *report, refills_ ? Refiller::kLeader : Refiller::kNobody,
                  clock.WallNow());
  if (plan.job.tasks.empty() && plan.sound.empty() && plan.outdated.empty()) return;
  const auto has_restarted = [&](const DataNodeReport& node) {
    return node.is_listed() && !node.is_starting && env_.census.HasRestartedSince(node);
  };
  if (std::ranges::any_of(report->nodes, has_restarted)) return;
  const auto settled = env_.store.Execute(plan);
  if (!settled) {
    next_refill_ = clock.Now() + kReturnRetryPause;
    log::Warn("Cannot start the refill of lost copies; will retry",
              {{"error", settled.error().message}});
  } else if (!plan.job.tasks.empty()) {
    log::Warn("Started the refill of copies that a data node has lost",
              {{"job", settled->outcome.value}, {"shards", std::uint64_t{plan.job.tasks.size()}}});
  }
}

std::string ReturnWatch::WhyUnconfirmed(NodeId id) const {
  const auto report = env_.census.report();
  const auto cluster = env_.store.cluster();
  const DataNodeReport* node = report->Find(id);
  if (node == nullptr || RecordedEpoch(*cluster, id) == 0) return "";
  if (node->listing && !env_.census.HasRestartedSince(*node) &&
      !HasUnrecordedDisk(*cluster, *node)) {
    return "";
  }
  return "the leader has not identified the disk of " + node->node.tcp_address +
         " since its start; if this lasts, check that node's log and free space";
}

}  // namespace almanac::server
