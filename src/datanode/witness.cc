// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/witness.h"

#include <algorithm>
#include <vector>

#include "base/text/quantities.h"
#include "datanode/backup_response.h"
#include "datanode/fan_out.h"
#include "datanode/throttle.h"
#include "datanode/upload.h"

namespace almanac::datanode {
namespace {

constexpr std::string_view kHiddenFaultAdvice =
    "; it is probably out of file descriptors, or its disk fails, so check its log";

/// The listed size covers the TSM files and the write-ahead log, so it matches the streamed files
/// only if the log holds no points.
bool AgreesWithListing(const FileTally& files, const HeldShard& listed) {
  return IsExactSize(listed.size_bytes, files.tsm_bytes);
}

/// The byte count may or may not include the tombstone files, because the node counts one only
/// after the next flush or compaction.
bool AgreesWithCounters(const FileTally& files, const ShardCounters& counted) {
  return files.count == counted.files && files.tsm_bytes <= counted.file_bytes &&
         counted.file_bytes <= files.tsm_bytes + files.tombstone_bytes;
}

/// Asks every node, because only the one that received a statement from the client shows it. A node
/// that does not respond counts as idle.
bool IsAnyNodeDeleting(const Client& client, const std::vector<NodeAddresses>& nodes) {
  const auto deleting =
      AskEach(nodes, [&](const NodeAddresses& node) { return client.IsRunningDelete(node.tcp); });
  return std::ranges::any_of(deleting, [](const Result<bool>& is) { return is.value_or(false); });
}

}  // namespace

struct Witness::Copy {
  const Client& client;
  const std::string& address;
  ShardId shard;

  [[nodiscard]] std::string name() const { return NameShardOnNode(shard, address); }
  [[nodiscard]] std::unexpected<Error> NotLoaded(const std::string& what) const {
    return Fail(ErrorCode::kPrecondition,
                name() + " has opened without " + what + "; check that node's log, and restart it");
  }

  /// Returns the result for a stream that the node's reports contradict. `held` is a phrase that
  /// says what the node reports instead.
  [[nodiscard]] StreamConfirmation Contradiction(const FileTally& files,
                                                 const std::string& held) const {
    return {StreamConfirmation::Kind::kContradicted,
            "data node " + address + " sent " + FormatCount(files.count, "file") + " of shard " +
                std::to_string(shard.value()) + " (" + FormatCount(files.tsm_bytes, "byte") +
                "), but " + held + std::string(kHiddenFaultAdvice)};
  }
};

Result<UploadGate::Lease> Witness::BlockUploadsFor(NodeObserver::Report report,
                                                   const Client& client, const std::string& address,
                                                   Instant since) {
  if (since == kThisIncarnation) nodes_.Link(address);
  if (nodes_.Knows(report, address, since)) return nullptr;
  return uploads_.BlockUploads(client, address);
}

Result<std::shared_ptr<const HeldShards>> Witness::List(const Client& client,
                                                        const std::string& address, Instant since) {
  return BlockUploadsFor(NodeObserver::Report::kListing, client, address, since)
      .and_then([&](const auto& /*hold*/) { return nodes_.List(address, since, client.stop()); })
      .transform([](const auto& seen) { return seen.value; });
}

Result<std::shared_ptr<const NodeStatistics>> Witness::Read(const Client& client,
                                                            const std::string& address,
                                                            Instant since) {
  return BlockUploadsFor(NodeObserver::Report::kStatistics, client, address, since)
      .and_then([&](const auto& /*hold*/) { return nodes_.Read(address, since, client.stop()); })
      .transform([](const auto& seen) { return seen.value; });
}

Result<std::shared_ptr<const NodeStatistics>> Witness::ReadStatisticsWithShard(
    const Client& client, const std::string& address, ShardId shard, Instant since) {
  auto statistics = Read(client, address, kThisIncarnation);
  if (!statistics || !(*statistics)->is_listed() || (*statistics)->Find(shard) != nullptr) {
    return statistics;
  }
  return Read(client, address, since);
}

Result<HeldShard> Witness::FindInListing(const Copy& copy, Instant since) {
  const auto listing = List(copy.client, copy.address, since);
  if (!listing) return std::unexpected(listing.error());
  const auto found = (*listing)->find(copy.shard);
  if (found == (*listing)->end()) {
    return Fail(ErrorCode::kNotFound, "data node " + copy.address + " does not list shard " +
                                          std::to_string(copy.shard.value()));
  }
  if (found->second.error.empty()) return found->second;
  return Fail(ErrorCode::kPrecondition,
              copy.name() + " is not open (" + found->second.error + "); restart that node");
}

Status Witness::EnsureSafeToFlush(const Client& client, const std::string& address, ShardId shard) {
  const FileHistory history = histories_(address, shard);
  if (!history.has_had_files) return {};
  // A node opens its copies when it starts, so any statistics of this incarnation can show that a
  // flush is safe. Before it refuses, this function reads new statistics, because the copy may have
  // been reopened or replaced since.
  for (const Instant since : {kThisIncarnation, kNow}) {
    const auto statistics = Read(client, address, since);
    if (!statistics) return std::unexpected(statistics.error());
    if (!HasUnloadedFiles(history, **statistics, shard)) return {};
  }
  return Copy{client, address, shard}.NotLoaded("its files");
}

Status Witness::ReopenIfInDoubt(const Client& client, const std::string& address, ShardId shard,
                                Instant since) {
  for (const Instant after : {since, kNow}) {
    const auto statistics = Read(client, address, after);
    if (!statistics) return std::unexpected(statistics.error());
    const ShardCounters* counters = (*statistics)->Find(shard);
    if (counters == nullptr) return {};
    if (!MayBePartlyLoaded(*counters) &&
        !HasUnloadedFiles(histories_(address, shard), **statistics, shard)) {
      return {};
    }
    if (after == kNow) return Reopen({client, address, shard}, **statistics);
  }
  return {};
}

Status Witness::Reopen(const Copy& copy, const NodeStatistics& statistics) {
  const auto failure = Fail(ErrorCode::kPrecondition,
                            copy.name() + " may have opened without its points, and reopening it " +
                                "failed; check that node's log, and restart it");
  const Result<UploadGate::Lease> hold = uploads_.BlockUploads(copy.client, copy.address);
  if (!hold) return std::unexpected(hold.error());
  // Reopening a copy while a delete runs can deadlock the node.
  if (IsAnyNodeDeleting(copy.client, nodes_.nodes())) {
    return Fail(ErrorCode::kUnavailable,
                copy.name() + " must be reopened, which has to wait for a running DELETE or DROP");
  }
  // After this empty write, WasReopened() can detect the reopening, even in another process.
  if (Status written = copy.client.WriteShard(copy.address, copy.shard, {}); !written) {
    return written.error().code == ErrorCode::kClosed ? written : failure;
  }
  const std::tuple attempt(copy.address, copy.shard, StartOf(statistics));
  if (const std::lock_guard lock(mutex_); !attempted_.insert(attempt).second) return failure;
  // A copy that is not loaded does not show its series, but the node's total includes them.
  if (Status reopened = ReopenShard(copy.client, copy.address, copy.shard, statistics.series);
      !reopened) {
    return reopened;
  }
  // This also replaces the cached listing, which no longer describes the copy.
  if (const auto listed = FindInListing(copy, kNow); !listed) {
    return std::unexpected(listed.error());
  }
  const std::optional<ShardCounters> counters = ReadCounters(copy.client, copy.address, copy.shard);
  if (!counters || !WasReopened(*counters)) return failure;
  const std::lock_guard lock(mutex_);
  attempted_.erase(attempt);
  return {};
}

std::optional<ShardCounters> Witness::ReadCounters(const Client& client, const std::string& address,
                                                   ShardId shard) {
  const auto statistics = Read(client, address, kNow);
  const ShardCounters* counters = statistics ? (*statistics)->Find(shard) : nullptr;
  return counters != nullptr ? std::optional(*counters) : std::nullopt;
}

Result<StreamConfirmation> Witness::Confirm(const Client& client, const std::string& address,
                                            ShardId shard, const StreamToConfirm& claim) {
  const Copy copy{client, address, shard};
  Result<StreamConfirmation> confirmation = Compare(copy, claim);
  if (!confirmation || !confirmation->is_whole() || claim.files.count > 0) return confirmation;
  // The node may have restarted since the check before the stream.
  if (Status loaded = EnsureSafeToFlush(client, address, shard); !loaded) {
    return std::unexpected(loaded.error());
  }
  if (!claim.expects_files && !histories_(address, shard).has_had_files) return confirmation;
  const auto statistics = Read(client, address, kThisIncarnation);
  if (!statistics) return std::unexpected(statistics.error());
  if ((*statistics)->is_listed()) return confirmation;
  return StreamConfirmation(
      StreamConfirmation::Kind::kUnconfirmed,
      "cannot confirm that " + copy.name() + " has no files: " + (*statistics)->handoff.reason);
}

Result<StreamConfirmation> Witness::Compare(const Copy& copy, const StreamToConfirm& claim) {
  const FileTally& files = claim.files;
  const StreamConfirmation whole(StreamConfirmation::Kind::kWhole, "");
  const bool is_counted = claim.counters && AgreesWithCounters(files, *claim.counters);
  if (is_counted && claim.counters->stored > 0) return whole;

  const Instant began = copy.client.clock().Now();
  Result<HeldShard> listed = FindInListing(copy, claim.since);
  if (claim.since < began && !(listed && AgreesWithListing(files, *listed))) {
    listed = FindInListing(copy, began);
  }
  if (!listed) return std::unexpected(listed.error());
  if (AgreesWithListing(files, *listed)) return whole;

  if (claim.may_wait) {
    const Duration pause =
        nodes_.PauseBefore(NodeObserver::Report::kStatistics, copy.address, began);
    const Status paused = PauseUnlessStopped(copy.client.clock(), pause, copy.client.stop());
    if (!paused) return std::unexpected(paused.error());
  }
  const auto statistics = Read(copy.client, copy.address, began);
  if (!statistics) return std::unexpected(statistics.error());
  if (!(*statistics)->is_listed()) {
    return CompareWithoutStatistics(copy, files, *listed, (*statistics)->handoff.reason);
  }
  const ShardCounters* counted = (*statistics)->Find(copy.shard);
  if (counted == nullptr) return copy.Contradiction(files, "its statistics lack the shard");
  if (HasUnloadedLog(*counted)) return copy.NotLoaded("its write-ahead log");
  if (is_counted || AgreesWithCounters(files, *counted)) return whole;
  return copy.Contradiction(files, "it counts " + FormatCount(counted->files, "file") + " (" +
                                       FormatCount(counted->file_bytes, "byte") + ")");
}

// `listed` disagrees with the stream. That proves a fault only if the copy is not changing, so this
// flushes the copy and lists it again to find out.
Result<StreamConfirmation> Witness::CompareWithoutStatistics(const Copy& copy,
                                                             const FileTally& files,
                                                             const HeldShard& listed,
                                                             const std::string& why_hidden) {
  const auto flush_and_list = [&] {
    return StreamsShard(copy.client, copy.address, copy.shard).and_then([&](bool) {
      return FindInListing(copy, kNow);
    });
  };
  Result<HeldShard> again = flush_and_list();
  if (!again) return std::unexpected(again.error());
  const bool is_at_rest =
      again->size_bytes == listed.size_bytes && again->last_modified == listed.last_modified;
  if (is_at_rest) {
    // A log whose points were deleted stays in the listed size until the next write and flush.
    again = copy.client.WriteShard(copy.address, copy.shard, {}).and_then(flush_and_list);
    if (!again) return std::unexpected(again.error());
    if (AgreesWithListing(files, *again))
      return StreamConfirmation(StreamConfirmation::Kind::kWhole, "");
  }
  const bool fits_tombstones =
      IsExactSize(again->size_bytes, files.tsm_bytes + files.tombstone_bytes);
  // A flushed copy that has taken writes has at least one file.
  if (files.count == 0 || (is_at_rest && !fits_tombstones)) {
    return copy.Contradiction(files, "it lists " + FormatCount(again->size_bytes, "byte"));
  }
  return StreamConfirmation(
      StreamConfirmation::Kind::kUnconfirmed,
      "cannot confirm that all files of " + copy.name() + " were read: " + why_hidden);
}

}  // namespace almanac::datanode
