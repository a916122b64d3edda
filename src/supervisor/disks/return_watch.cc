// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "supervisor/disks/return_watch.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include <vector>
#include "base/log.h"
#include "datanode/marker.h"
#include "datanode/shard_stream.h"
#include "model/jobs/shard_jobs.h"
#include "model/lookups.h"
#include "supervisor/census/census.h"
#include "supervisor/census/shard_notes.h"
#include "supervisor/disks/refill_plan.h"
#include "supervisor/losses/copy_review.h"
#include "supervisor/losses/loss_rules.h"
#include "supervisor/losses/unseen_copies.h"

namespace almanac::supervisor {
namespace {

/// The pause after a marker or a refill job has failed, as on a full disk or at the limit of jobs.
constexpr std::chrono::seconds kReturnRetryPause{5};
/// For one copy and process. Each check flushes the copy.
constexpr int kFileCheckAttempts = 3;
/// For one node, so that the checks do not hold up the markers of other nodes.
constexpr int kFileChecksPerReview = 8;

Result<bool> HasFileFrom(const datanode::Client& client, const std::string& address,
                         const datanode::ShardPath& shard, WallTime time) {
  const auto first_after = [&](std::int64_t since) -> Result<datanode::ShardFile> {
    const auto stream = datanode::ShardStream::Open(client, address, shard,
                                                    {.since = since,
                                                     .proves_flush = false,
                                                     .flush_patience = Duration::zero(),
                                                     .confirms_end = false});
    if (!stream) return std::unexpected(stream.error());
    const auto next = (*stream)->Next();
    if (!next) return std::unexpected(next.error());
    const std::optional<datanode::ShardFile>& file = *next;
    if (!file) return Fail(ErrorCode::kUnavailable, "the node has sent no file");
    return *file;
  };
  // A stream rounds its times to seconds, but selects its files exactly.
  constexpr std::int64_t kRounding = 500'000'000;
  const auto first = first_after(0);
  if (!first) return std::unexpected(first.error());
  if (first->modified_ns <= time.unix_nanos - kRounding) return true;
  if (first->modified_ns - kRounding > time.unix_nanos) return false;
  const auto newer = first_after(time.unix_nanos);
  if (!newer) return std::unexpected(newer.error());
  if (newer->name == first->name) return false;
  // A compaction between the two streams would also change the first name.
  return first_after(0).transform([&](const auto& again) { return again.name == first->name; });
}

}  // namespace

DiskCalls DiskCalls::Through(const datanode::Client& client) {
  return {std::bind_front(datanode::CreateMarker, client),
          std::bind_front(datanode::MeasureMarkerFiles, client),
          [client](const std::string& address, ShardId marker) {
            return client.EnsureRemoved(address, marker);
          },
          std::bind_front(&datanode::Client::CreateShard, client),
          std::bind_front(HasFileFrom, client)};
}

void ReturnWatch::Tick() {
  if (review_.is_running() || !env_.store.term()) return;
  auto report = env_.census.report();
  const bool has_link = std::ranges::any_of(report->nodes, [](const DataNodeReport& node) {
    return node.incarnation != datanode::Incarnation();
  });
  if (!has_link || !report->is_current || report == reviewed_) return;
  reviewed_ = std::move(report);
  review_.Start([this] {
    Review();
    return Duration::zero();
  });
}

void ReturnWatch::Review() {
  const std::lock_guard turn(turn_);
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
  ReadStatistics();
  std::vector<ShardId> lost = LostShards(*report->cluster);
  if (!lost.empty()) {
    const auto busy = model::BusyShards(model::JobsOf(*report->cluster));
    std::erase_if(lost, [&](ShardId shard) { return busy.contains(shard); });
  }
  for (const DataNodeReport& node : report->nodes) {
    ProbeUnseenCopies(*report, node);
    FindReturnedFiles(*report, node, lost);
  }
}

datanode::Observed<datanode::NodeStatistics> ReturnWatch::StatisticsOf(const DataNodeReport& node,
                                                                       Instant since) {
  return env_.nodes.Read(node.node.tcp_address, since, env_.stop)
      .value_or(datanode::Observed<datanode::NodeStatistics>{
          std::make_shared<const datanode::NodeStatistics>()});
}

ReturnWatch::Process& ReturnWatch::ProcessOf(const DataNodeReport& node) {
  Process& process = processes_[node.node.id];
  if (process.address != node.node.tcp_address || process.incarnation != node.incarnation) {
    process = {node.node.tcp_address, node.incarnation,
               env_.store.cluster()->public_state().max_shard_id};
  }
  return process;
}

// Each start of a node gets a new epoch, so that a snapshot of its disk from before that start is
// recognized as an old disk. A process counts the writes with which it has created a marker.
bool ReturnWatch::NeedsNewMarker(const DataNodeReport& node, Process& process) {
  if (process.is_marked) return false;
  if (node.presence.returned_at) return true;
  if (env_.clock.Now() < process.next_read) return false;
  const auto statistics = StatisticsOf(node).value;
  const datanode::ShardCounters* marker =
      statistics->Find(datanode::MarkerOf(node.listing->disk.recorded));
  if (!statistics->is_listed()) {
    process.next_read = env_.clock.Now() + kActivityInterval;
    DiskFinding found = node.listing->disk;
    return Examine(node, process, &found) && found.kind != model::DiskKind::kSame;
  }
  if (marker == nullptr) return false;
  return marker->requests == 0 || marker->files == 0;
}

Status ReturnWatch::Examine(const DataNodeReport& node, const Process& process,
                            DiskFinding* found) {
  using model::DiskKind;
  if (process.has_shown_marker && found->shown != found->recorded) {
    // A host that loses its power closes no link, so this may be another process.
    const std::int64_t known = node.presence.start.shown;
    const auto statistics = StatisticsOf(node, node.listing->asked_at).value;
    if (known != 0 && (!statistics->started || StartOf(*statistics) != known)) {
      if (statistics->started) env_.nodes.Unlink(node.node.tcp_address);
      return Fail(ErrorCode::kUnavailable, "it may have restarted meanwhile");
    }
  }
  const auto cluster = env_.store.cluster();
  const model::NodeDisk* disk = model::DisksOf(*cluster).Find(node.node.id);
  if (disk != nullptr && disk->kind == DiskKind::kNew && !disk->displaced.empty() &&
      found->shown == found->recorded) {
    if (const std::uint64_t hidden = FindHiddenMarker(found->recorded, *node.listing)) {
      *found = {DiskKind::kOld, hidden, found->recorded};
      return {};
    }
  }
  if (found->recorded == 0 || process.has_shown_marker) {
    // No disk changes under a running process.
    if (found->shown != found->recorded) found->kind = DiskKind::kSame;
  } else if (found->shown == 0 && found->kind != DiskKind::kNew) {
    *found = IdentifyDisk(found->recorded, *node.listing, StatisticsOf(node).value->started);
  }
  const auto marker = std::ranges::find(node.listing->markers, datanode::MarkerOf(found->recorded),
                                        &ListedCopy::shard);
  if (marker == node.listing->markers.end() || !marker->has_points()) return {};
  return env_.calls.measure_marker(node.node.tcp_address, found->recorded)
      .transform([&](std::uint64_t file_bytes) {
        if (marker->bytes == file_bytes) found->kind = DiskKind::kLostLog;
      });
}

void ReturnWatch::ReadStatistics() {
  const auto report = env_.census.report();
  if (!report->review) return;
  // Only the other owners' statistics can tell a delete from a loss, so all nodes are read again.
  Instant since = report->leads_since;
  std::vector<const DataNodeReport*> nodes;
  for (const auto& [id, files] : report->review->files) {
    const DataNodeReport& node = *report->Find(id);
    Process& process = ProcessOf(node);
    if (!files.unloaded.empty() && node.reading.value && !process.unloaded_at) {
      process.unloaded_at = env_.clock.Now();
      log::Warn(
          "A data node has opened copies without their files; see `influxd-ctl status`",
          {{"addr", node.node.tcp_address},
           {"shards", NameShards(std::vector(files.unloaded.begin(), files.unloaded.end()))}});
    }
    since = std::max(since, process.unloaded_at.value_or(since));
    if (process.has_shown_marker && node.is_listed() && env_.clock.Now() >= process.next_read) {
      nodes.push_back(&node);
    }
  }
  bool has_news = false;
  for (const DataNodeReport* node : nodes) {
    const Instant began = env_.clock.Now();
    auto read = StatisticsOf(*node, std::max(since, node->presence.returned_at.value_or(since)));
    if (const Instant listed_at = node->listing->asked_at;
        env_.census.watches_activity() && read.value->is_listed() && read.asked_at < listed_at &&
        MayHaveNewFiles(report->review->files.at(node->node.id), *node->listing, *read.value) &&
        env_.nodes.PauseBefore(datanode::NodeObserver::Report::kStatistics, node->node.tcp_address,
                               listed_at) == Duration::zero()) {
      read = StatisticsOf(*node, listed_at);
    }
    if (!read.value->is_listed()) ProcessOf(*node).next_read = env_.clock.Now() + kActivityInterval;
    has_news = has_news || (read.value->is_listed() && read.asked_at >= began);
  }
  if (has_news) env_.census.Publish();
}

void ReturnWatch::ProbeUnseenCopies(const CensusReport& report, const DataNodeReport& node) {
  Process& process = ProcessOf(node);
  const NodeId id = node.node.id;
  if (!process.has_shown_marker || !node.is_listed() ||
      node.uploaded_at > env_.clock.Now() - kReturnRetryPause) {
    return;
  }
  // A write has created each copy that fails to open. With that baseline, it counts as missing.
  model::NoteCopies held;
  std::set<ShardId> probed;
  for (const datanode::ShardPath& shard :
       FindUnseenCopies(report, node, process.last_shard, process.probed)) {
    probed.insert(shard.id);
    const Status created = env_.calls.create_shard(node.node.tcp_address, shard);
    if (created) continue;
    if (created.error().code != ErrorCode::kInvalid) break;
    log::Warn("A data node rejects writes to a copy that has failed to open",
              {{"addr", node.node.tcp_address}, {"shard", shard.id.value()}});
    model::CopyChange change{shard.id, id,
                             StateOfCopy(report, *report.cluster, shard.id, id).reset_in};
    if (model::ObservationsOf(*report.cluster).notes.Find(shard.id) == nullptr) change.held_at = 1;
    change.opened = {NewRejection(report, StartOf(*node.reading.value))};
    held.changes.push_back(std::move(change));
  }
  if (held.changes.empty() || env_.ledger.Record(held)) process.probed.merge(probed);
}

void ReturnWatch::FindReturnedFiles(const CensusReport& report, const DataNodeReport& node,
                                    const std::vector<ShardId>& lost) {
  if (node.uploaded_at > env_.clock.Now() - kReturnRetryPause) return;
  const auto may_have_restarted = [&] {
    return env_.census.AbsenceSince(node) >= Certainty::kSuspected;
  };
  int checks = 0;
  for (const ShardId id : lost) {
    const model::ShardNote& note = *model::ObservationsOf(*report.cluster).notes.Find(id);
    if (!MayHoldLostFiles(report, node, note)) continue;
    int& attempts = ProcessOf(node).file_checks[id];
    if (attempts >= kFileCheckAttempts) continue;
    if (++checks > kFileChecksPerReview || may_have_restarted()) return;
    const model::ShardView shard = model::FindShard(*report.cluster, id);
    const Result<bool> is_older = env_.calls.has_file_from(
        node.node.tcp_address, {shard.database->name, shard.policy->name, id},
        WallTime{note.modified_at});
    ++attempts;
    if (!is_older || may_have_restarted()) return;
    const auto cluster = env_.store.cluster();
    const model::ShardNote* current = model::ObservationsOf(*cluster).notes.Find(id);
    if (!*is_older) {
      attempts = kFileCheckAttempts;
    } else if (current != nullptr && current->presence == note.presence &&
               current->modified_at == note.modified_at) {
      model::NoteShards found;
      found.notes.push_back(NoteOfOlderFile(*current, *node.listing->Find(id)));
      if (!env_.ledger.Record(found)) return;
    }
  }
}

Status ReturnWatch::RenewMarker(NodeId id) {
  const std::lock_guard turn(turn_);
  const std::uint64_t recorded = RecordedEpoch(*env_.store.cluster(), id);
  const auto report = env_.census.report();
  const DataNodeReport* node = report->Find(id);
  if (recorded == 0 || node == nullptr) return {};
  Process& process = ProcessOf(*node);
  if (!process.has_shown_marker) {
    return Fail(ErrorCode::kUnavailable, "the leader has not identified its disk yet");
  }
  // Only the first marker of a process follows a look at the old one, which may show lost logs.
  DiskFinding found{model::DiskKind::kSame, recorded, recorded};
  if (!process.is_marked && node->listing->disk.recorded == recorded) {
    found = node->listing->disk;
    if (Status examined = Examine(*node, process, &found); !examined) return examined;
  }
  return Mark(*node, found, process);
}

bool ReturnWatch::IdentifyAndMarkDisk(const DataNodeReport& node) {
  using model::DiskKind;
  const std::string& address = node.node.tcp_address;
  if (node.incarnation == datanode::Incarnation() || !node.is_listed() ||
      env_.census.AbsenceSince(node) >= Certainty::kSuspected)
    return false;
  DiskFinding found = node.listing->disk;
  if (found.recorded != RecordedEpoch(*env_.store.cluster(), node.node.id)) return false;
  Process& process = ProcessOf(node);
  const Instant now = env_.clock.Now();
  const bool shows_marker = found.recorded != 0 && found.shown == found.recorded;
  process.has_shown_marker = process.has_shown_marker || shows_marker;
  // A node that creates or deletes a shard during an upload stops all its writes.
  const bool is_receiving = node.uploaded_at > now - kReturnRetryPause;
  if (now < process.next_attempt || (is_receiving && found.kind < DiskKind::kNew)) return false;
  if (shows_marker && found.kind == DiskKind::kSame && !NeedsNewMarker(node, process)) {
    for (const ListedCopy& marker : node.listing->markers) {
      if (marker.shard == datanode::MarkerOf(found.recorded)) continue;
      if (!env_.calls.remove(address, marker.shard)) break;
    }
    return false;
  }
  const Status marked =
      Examine(node, process, &found).and_then([&] { return Mark(node, found, process); });
  if (!marked) {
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
    const auto next = found.kind >= model::DiskKind::kNew ? EpochOfChangedDisk : NextEpoch;
    process.epoch = next(found.recorded, env_.random.Next());
  }
  const Status created = env_.calls.create_marker(node.node.tcp_address, process.epoch);
  if (!created) return created;
  if (env_.census.AbsenceSince(node) >= Certainty::kSuspected) {
    return Fail(ErrorCode::kUnavailable, "it has restarted meanwhile");
  }
  const auto recorded = env_.store.Execute(
      model::RecordDisk{node.node.id, found.recorded, process.epoch, found.kind, found.shown});
  if (!recorded) return std::unexpected(recorded.error());
  process.epoch = 0;
  process.is_marked = process.has_shown_marker = true;
  return {};
}

void ReturnWatch::Refill() {
  const Clock& clock = env_.clock;
  if (clock.Now() < next_refill_) return;
  const auto report = env_.census.report();
  const model::SettleCopies plan =
      PlanRefills(*env_.store.cluster(), *report, refills_ ? Refiller::kLeader : Refiller::kNobody,
                  clock.WallNow());
  if (plan.job.tasks.empty() && plan.sound.empty() && plan.outdated.empty()) return;
  const auto has_restarted = [&](const DataNodeReport& node) {
    return node.is_listed() && !node.is_starting &&
           env_.census.AbsenceSince(node) >= Certainty::kSuspected;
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

}  // namespace almanac::supervisor
