// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/witness.h"

#include <algorithm>
#include <vector>

#include "base/text/quantities.h"
#include "datanode/backup_response.h"
#include "datanode/fan_out.h"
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

/// Reopening a copy resets the write counter of its write-ahead log, but not that of the shard.
bool WasReopened(const ShardCounters& counters) { return counters.stored > counters.log_writes; }

/// Returns whether the copy may have files that the node failed to load, which a flush would
/// overwrite. A copy that was created since the node started has created the fields of its points.
/// One that has cached points but has created no field must have been loaded from disk.
bool MayOverwriteUnloadedFiles(const ShardCounters& counters) {
  return counters.files == 0 && counters.cache_bytes > 0 && counters.fields_created == 0 &&
         !WasReopened(counters);
}

/// Returns whether the node may have failed to load the copy's write-ahead log, which hides the
/// points that were not flushed. The sign is a log with entries, although the copy has no cached
/// points and has had no writes since the node started.
bool MayHaveUnloadedLog(const HeldShard& listed, const ShardCounters& counters) {
  return counters.stored == 0 && counters.cache_bytes == 0 &&
         listed.size_bytes > counters.file_bytes + kBytesWithoutAPointMax;
}

const ShardCounters* FindCounters(const NodeStatistics& statistics, ShardId shard) {
  const auto found = statistics.shards.find(shard);
  return found == statistics.shards.end() ? nullptr : &found->second;
}

bool AreStatisticsAvailable(const NodeStatistics& statistics) {
  return statistics.handoff.state == HandoffQueues::State::kListed;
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

Result<HeldShard> Witness::Listed(const Copy& copy, Instant since) {
  const auto listing = reports_.List(copy.client, copy.address, since);
  if (!listing) return tl::unexpected(listing.error());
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
  const Instant since = reports_.NoRestartSince(client.clock(), address);
  const auto listing = reports_.List(client, address, since);
  if (!listing) return tl::unexpected(listing.error());
  const auto listed = (*listing)->find(shard);
  // A cold copy has nothing to flush.
  if (listed == (*listing)->end() || listed->second.state == "cold") return {};
  if (const std::lock_guard lock(mutex_); flushable_[address][shard] == listed->second) return {};

  const auto statistics = reports_.Read(client, address, since);
  if (!statistics) return tl::unexpected(statistics.error());
  NodeReportCache::Listing flushable;
  for (const auto& [id, held] : **listing) {
    const ShardCounters* counters = FindCounters(**statistics, id);
    if (counters != nullptr && !MayOverwriteUnloadedFiles(*counters)) flushable.emplace(id, held);
  }
  if (const std::lock_guard lock(mutex_); AreStatisticsAvailable(**statistics)) {
    flushable_[address] = std::move(flushable);
  }
  const ShardCounters* counters = FindCounters(**statistics, shard);
  if (counters == nullptr || !MayOverwriteUnloadedFiles(*counters)) return {};
  return Reopen({client, address, shard}, **statistics);
}

Status Witness::Reopen(const Copy& copy, const NodeStatistics& statistics) {
  const auto failure = Fail(ErrorCode::kPrecondition,
                            copy.name() + " may have opened without its points, and reopening it " +
                                "failed; check that node's log, and restart it");
  const Result<NodeReportCache::Lease> hold = reports_.BlockUploads(copy.client, copy.address);
  if (!hold) return tl::unexpected(hold.error());
  // Reopening a copy while a delete runs can deadlock the node.
  if (IsAnyNodeDeleting(copy.client, reports_.nodes())) {
    return Fail(ErrorCode::kUnavailable,
                copy.name() + " must be reopened, which has to wait for a running DELETE or DROP");
  }
  // After this empty write, WasReopened() can detect the reopening, even in another process.
  if (Status written = copy.client.WriteShard(copy.address, copy.shard, {}); !written) {
    return written.error().code == ErrorCode::kClosed ? written : failure;
  }
  const std::tuple attempt(copy.address, copy.shard,
                           statistics.started.value_or(WallTime()).unix_nanos);
  if (const std::lock_guard lock(mutex_); !attempted_.insert(attempt).second) return failure;
  if (Status reopened = ReopenShard(copy.client, copy.address, copy.shard); !reopened) {
    return reopened;
  }
  // This also replaces the cached listing, which no longer describes the copy.
  if (const auto listed = Listed(copy, NodeReportCache::kNow); !listed) {
    return tl::unexpected(listed.error());
  }
  const std::optional<ShardCounters> counters = ReadCounters(copy.client, copy.address, copy.shard);
  if (!counters || !WasReopened(*counters)) return failure;
  const std::lock_guard lock(mutex_);
  attempted_.erase(attempt);
  return {};
}

std::optional<ShardCounters> Witness::ReadCounters(const Client& client, const std::string& address,
                                                   ShardId shard) {
  const auto statistics = reports_.Read(client, address, NodeReportCache::kNow);
  const ShardCounters* counters = statistics ? FindCounters(**statistics, shard) : nullptr;
  return counters != nullptr ? std::optional(*counters) : std::nullopt;
}

Result<StreamConfirmation> Witness::Confirm(const Client& client, const std::string& address,
                                            ShardId shard, const StreamToConfirm& claim) {
  const Copy copy{client, address, shard};
  Result<StreamConfirmation> confirmation = Compare(copy, claim);
  const bool is_empty = confirmation && confirmation->is_whole() && claim.files.count == 0;
  return is_empty && claim.expects_files ? ConfirmEmpty(copy) : confirmation;
}

Result<StreamConfirmation> Witness::Compare(const Copy& copy, const StreamToConfirm& claim) {
  const FileTally& files = claim.files;
  const StreamConfirmation whole(StreamConfirmation::Kind::kWhole, "");
  const bool is_counted = claim.counters && AgreesWithCounters(files, *claim.counters);
  if (is_counted && claim.counters->stored > 0) return whole;

  const Instant began = copy.client.clock().Now();
  Result<HeldShard> listed = Listed(copy, claim.since);
  if (claim.since < began && !(listed && AgreesWithListing(files, *listed))) {
    listed = Listed(copy, began);
  }
  if (!listed) return tl::unexpected(listed.error());
  if (AgreesWithListing(files, *listed)) return whole;

  const auto statistics = reports_.Read(copy.client, copy.address, NodeReportCache::kNow);
  if (!statistics) return tl::unexpected(statistics.error());
  if (!AreStatisticsAvailable(**statistics)) {
    return CompareWithoutStatistics(copy, files, *listed, (*statistics)->handoff.reason);
  }
  const ShardCounters* counted = FindCounters(**statistics, copy.shard);
  if (counted == nullptr) return copy.Contradiction(files, "its statistics lack the shard");
  if (MayHaveUnloadedLog(*listed, *counted)) {
    return Reopen(copy, **statistics).map([&] {
      return copy.Contradiction(files, "it had not loaded its write-ahead log");
    });
  }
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
      return Listed(copy, NodeReportCache::kNow);
    });
  };
  Result<HeldShard> again = flush_and_list();
  if (!again) return tl::unexpected(again.error());
  const bool is_at_rest =
      again->size_bytes == listed.size_bytes && again->last_modified == listed.last_modified;
  if (is_at_rest) {
    // A log whose points were deleted stays in the listed size until the next write and flush.
    again = copy.client.WriteShard(copy.address, copy.shard, {}).and_then(flush_and_list);
    if (!again) return tl::unexpected(again.error());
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

Result<StreamConfirmation> Witness::ConfirmEmpty(const Copy& copy) {
  const auto statistics = reports_.Read(copy.client, copy.address,
                                        reports_.NoRestartSince(copy.client.clock(), copy.address));
  if (!statistics) return tl::unexpected(statistics.error());
  if (!AreStatisticsAvailable(**statistics)) {
    return StreamConfirmation(
        StreamConfirmation::Kind::kUnconfirmed,
        "cannot confirm that " + copy.name() + " has no files: " + (*statistics)->handoff.reason);
  }
  const ShardCounters* counters = FindCounters(**statistics, copy.shard);
  if (counters == nullptr || !WasReopened(*counters)) {
    if (const Status reopened = Reopen(copy, **statistics); !reopened) {
      return tl::unexpected(reopened.error());
    }
  }
  // Compare again, because a reopening after the stream may have found files.
  return Compare(copy, {.since = reports_.NoRestartSince(copy.client.clock(), copy.address)});
}

}  // namespace almanac::datanode
