// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Snapshots of our own state: due or not, the background write, the compaction point.
//
// Layer: consensus/raft.
#include "consensus/raft/snapshotting.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include "base/log.h"
#include "base/planted.h"

namespace almanac::consensus::raft {
namespace {

/// After a failed one (a full disk, say) nothing is gained by trying at once.
constexpr std::uint32_t kRetryTicks = 10 * kElectionTicks;
/// The most that the log grows between two attempts, unless `snapshot_log_bytes` is larger. It is
/// well below a log segment, so a retry comes before new segments take the space that was freed.
constexpr std::uint64_t kRetryStepBytesMax = 4 << 20;

Status WriteSnapshot(SnapshotStore& store, const SnapshotMeta& meta, const StateCapture& capture) {
  Result<std::unique_ptr<SnapshotWriter>> writer = store.Create(meta);
  if (!writer) return std::unexpected(writer.error());
  const Status written =
      capture.WriteTo([&writer](std::string_view bytes) { return (*writer)->Append(bytes); });
  if (!written) return written;
  return (*writer)->Finish();
}

}  // namespace

Snapshotting::Snapshotting(const RaftCoreOptions& options, const RaftCoreEnvironment& environment,
                           OnDurable on_durable)
    : log_bytes_limit_(options.snapshot_log_bytes),
      trailing_entries_(options.trailing_entries),
      environment_(environment),
      on_durable_(std::move(on_durable)) {}

void Snapshotting::SetNewest(const SnapshotMeta& meta) {
  if (meta.index <= newest_) return;
  newest_ = meta.index;
  known_.insert_or_assign(meta.index, meta);
  while (known_.size() > kKept) known_.erase(known_.begin());
}

void Snapshotting::OnCompacted() { bytes_after_compaction_ = environment_.log.bytes(); }

void Snapshotting::OnAppended(LogIndex last, std::uint64_t bytes) {
  // A compaction that waited for a background write has shrunk the log since OnCompacted().
  bytes_after_compaction_ = std::min(bytes_after_compaction_, environment_.log.bytes());
  total_bytes_ += bytes;
  if (total_bytes_ > retry_at_bytes_) ticks_until_retry_ = 0;
  while (!marks_.empty() && marks_.back().last >= last) marks_.pop_back();
  marks_.push_back({last, total_bytes_});
}

void Snapshotting::OnTick() {
  if (ticks_until_retry_ > 0) --ticks_until_retry_;
}

// Growth, not size: entries kept behind a snapshot for slow followers must not make the next one
// due at once.
bool Snapshotting::HasLogGrown() const {
  const std::uint64_t bytes = environment_.log.bytes();
  const std::uint64_t growth = bytes - std::min(bytes, bytes_after_compaction_);
  return growth > std::max(log_bytes_limit_, 2 * environment_.snapshots.newest_bytes());
}

std::optional<SnapshotMeta> Snapshotting::Find(LogIndex index) const {
  const auto it = known_.find(index);
  if (it == known_.end()) return std::nullopt;
  return it->second;
}

bool Snapshotting::IsDue(LogIndex applied, bool is_wanted_by_peer) const {
  if (is_writing_ || ticks_until_retry_ > 0 || applied < newest_) return false;
  // Again only where the one that is there can't be read.
  if (applied == newest_) return is_requested_;
  return is_wanted_by_peer || is_requested_ || HasLogGrown();
}

void Snapshotting::Start(const SnapshotMeta& applied) {
  // Shared, since std::function wants to copy what it holds.
  std::shared_ptr<const StateCapture> capture = environment_.state_machine.TakeSnapshot();
  SnapshotStore& store = environment_.snapshots;
  is_writing_ = environment_.background.Run(
      [&store, applied, capture, &state_machine = environment_.state_machine] {
        return WriteSnapshot(store, applied,
                             PLANTED(StateCapturedLate) ? *state_machine.TakeSnapshot() : *capture);
      },
      [this, applied, alive = std::weak_ptr<bool>(alive_)](const Status& status) {
        if (!alive.expired()) OnWritten(applied, status);
      });
  if (is_writing_) is_requested_ = false;
}

// Kept behind the snapshot: so many entries, but no more bytes than the log may grow by. Entries
// live in memory, too.
LogIndex Snapshotting::CompactionPoint(LogIndex snapshot) const {
  const std::uint64_t by_count = snapshot.value() - std::min(snapshot.value(), trailing_entries_);
  const auto far = std::ranges::find_if(marks_, [this](const Mark& mark) {
    return total_bytes_ - mark.total_bytes <= log_bytes_limit_;
  });
  // Nothing is known of the size of what lies before the first mark: no reason to drop it.
  const bool is_known = far != marks_.begin() && far != marks_.end();
  const std::uint64_t by_bytes = is_known ? far->last.value() : 0;
  return LogIndex(std::min(snapshot.value(), std::max(by_count, by_bytes)));
}

void Snapshotting::OnWritten(const SnapshotMeta& meta, const Status& status) {
  is_writing_ = false;
  if (Measurements* measured = environment_.measurements; measured != nullptr) {
    (status ? measured->snapshots_taken : measured->snapshots_failed).Add();
    measured->is_snapshot_failing.Set(status ? 0 : 1);
  }
  if (!status && !PLANTED(CompactedWithoutSnapshot)) {
    ticks_until_retry_ = kRetryTicks;
    // A log that keeps growing must not use up the room that the retry needs. The step doubles up
    // to a limit, so a disk that stays full causes few attempts.
    failing_since_bytes_ = failing_since_bytes_.value_or(total_bytes_);
    const std::uint64_t step = std::min(total_bytes_ - *failing_since_bytes_, kRetryStepBytesMax);
    retry_at_bytes_ = total_bytes_ + std::max(log_bytes_limit_, step);
    log::Warn("snapshot failed",
              {{"index", meta.index.value()}, {"error", status.error().message}});
    return;
  }
  failing_since_bytes_.reset();
  if (meta.index <= newest_) return;  // A newer one was received meanwhile.
  SetNewest(meta);
  const LogIndex compact_to = CompactionPoint(meta.index);
  while (!marks_.empty() && marks_.front().last <= compact_to) marks_.pop_front();
  on_durable_({meta, compact_to});
  // A received snapshot that the engine had no use for may be newer: then ours, which peers are
  // sent, would be pruned.
  const std::optional<SnapshotMeta> newest = environment_.snapshots.newest();
  if (newest && newest->index == newest_) Prune();
}

void Snapshotting::Prune() {
  const auto prune = [&store = environment_.snapshots]() -> Status {
    store.Prune(kKept);
    return {};
  };
  (void)environment_.background.Run(prune, [](const Status&) {});
}

}  // namespace almanac::consensus::raft
