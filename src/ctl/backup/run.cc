// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps of a backup of points, in order.
//
// Layer: ctl.
#include "ctl/backup/run.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "backup/metadata_check.h"
#include "backup/nodes.h"
#include "backup/shards_to_copy.h"
#include "backup/transfers.h"
#include "base/go/go_duration.h"
#include "base/text/quantities.h"
#include "ctl/backup/accepted_losses.h"
#include "ctl/backup/comparison.h"
#include "ctl/backup/disturbed_shards.h"
#include "ctl/backup/location.h"
#include "ctl/backup/metadata.h"
#include "ctl/backup/node_access.h"
#include "ctl/backup/report.h"
#include "ctl/backup/statistics_access.h"
#include "ctl/jobs/job_client.h"
#include "model/lookups.h"
#include "wire/backup_codec.h"

namespace almanac::ctl {
namespace {

constexpr std::string_view kHowToResume =
    "earlier backups are intact; fix the cause, and repeat the command to resume";

/// How often a shard is read again. Each time, only another move or restart can disturb it.
constexpr int kRepetitionsMax = 3;

std::string PortableMetaOf(const CurrentMetadata& metadata) {
  return wire::EncodePortableMeta(metadata.bytes, metadata.state.max_node_id);
}

std::set<ShardId> IdsOf(const std::vector<backup::ShardWork>& shards) {
  std::set<ShardId> ids;
  for (const backup::ShardWork& shard : shards) ids.insert(shard.path.id);
  return ids;
}

std::unexpected<CommandError> BackupError(const Error& error, std::string next = "") {
  return std::unexpected(CommandError{false, error.message, std::move(next)});
}

/// Fails if no data node could be listed. Wrong connection settings would otherwise show only as a
/// doubt about every shard.
CommandResult CheckAnyListed(Invocation& invocation, const backup::Listings& listings) {
  const auto is_listed = [](const auto& node) { return node.second.failure.empty(); };
  if (listings.empty() || std::ranges::any_of(listings, is_listed)) return {};
  const backup::Listing& first = listings.begin()->second;
  return std::unexpected(CommandError{
      false, "no data node responded: " + first.address + ": " + first.failure,
      "this machine must reach the data nodes' TCP port, and with -data-tls trust their "
      "certificates (-ca-file); see " +
          invocation.RunHere("show -v")});
}

backup::Nodes::IsReceiving UploadCheck(const Invocation& invocation,
                                       const CurrentMetadata& metadata) {
  return [&invocation, has_jobs = metadata.is_almanac](NodeId node) {
    Invocation forked = invocation.Fork();
    return has_jobs && JobClient(forked).IsUploadingTo(node);
  };
}

class PointBackup {
 public:
  PointBackup(Invocation& invocation, const CommandFlags& flags, const BackupOptions& options,
              const CurrentMetadata& metadata, StatisticsAccess access)
      : invocation_(invocation),
        options_(options),
        clock_(invocation.environment().clock),
        dialer_(clock_, DataStreamOptions(invocation, flags)),
        sender_(std::move(access.sender)),
        probe_(clock_, *sender_, std::move(access.credentials)),
        throttle_(clock_, options.bytes_per_second),
        client_(clock_, dialer_, stop_.get_token()),
        nodes_(std::make_unique<backup::Nodes>(client_, probe_, metadata.state.data_nodes->nodes,
                                               ReadFileHistories(invocation, metadata),
                                               UploadCheck(invocation, metadata))),
        shards_(backup::SelectShards(metadata.state, options.selection)) {}

  /// Gives the shards their archives from an earlier run. A later call replaces those of this one.
  void Offer(const std::map<ShardId, backup::ArchiveEntry>& archives, bool may_reuse) {
    for (backup::ShardWork& shard : shards_) {
      const auto found = archives.find(shard.path.id);
      if (found == archives.end() || found->second.database != shard.path.database ||
          found->second.policy != shard.path.policy) {
        continue;
      }
      shard.archive = found->second;
      shard.may_reuse = may_reuse;
    }
  }

  std::expected<BackupSummary, CommandError> Estimate() {
    const backup::Listings listings = nodes_->List();
    if (auto any = CheckAnyListed(invocation_, listings); !any) return std::unexpected(any.error());
    WarnOfSilentNodes(listings);
    BackupSummary summary;
    summary.shards = shards_.size();
    for (backup::ShardWork& shard : shards_) {
      static_cast<void>(backup::AssessListedCopies(listings, &shard));
      const bool is_empty = shard.need == backup::Need::kRecheck && !shard.archive;
      if (shard.need == backup::Need::kNothing || is_empty) continue;
      ++summary.copied;
      summary.bytes += backup::LargestCopyBytes(shard);
    }
    return summary;
  }

  std::expected<BackupSummary, CommandError> Run(backup::Repository& repository,
                                                 CurrentMetadata* saved) {
    BackupSummary summary;
    std::map<ShardId, backup::ShardWork> done;
    if (saved->is_almanac) new_owners_ = NewOwners(invocation_, saved->state);
    for (int pass = 0; pass == 0 || (pass <= kRepetitionsMax && SelectDisturbed(done, *saved));
         ++pass) {
      const CommandResult passed = RunPass(repository, saved, &summary);
      if (!passed) return std::unexpected(passed.error());
      for (backup::ShardWork& shard : shards_) done.insert_or_assign(shard.path.id, shard);
      for (const ShardId id : summary.deleted) done.erase(id);
    }
    BackedUpShards covered{{}, given_up_};
    for (const auto& [id, shard] : done) {
      covered.all.insert(id);
      if (shard.archive) summary.manifest.files.push_back(*shard.archive);
      if (!shard.doubts.empty()) summary.manifest.doubts[id] = shard.doubts;
      if (copied_.contains(id)) ++summary.copied;
      for (const NodeId node : shard.unconfirmed)
        summary.unconfirmed[addresses_[node]].push_back(id);
    }
    for (const auto& node : summary.unconfirmed)
      summary.manifest.unconfirmed_nodes.push_back(node.first);
    const Status written =
        RecordAcceptedLosses(invocation_, *saved, repository, covered, &summary.manifest)
            .and_then([&] { return repository.Commit(&summary.manifest); });
    if (!written) return BackupError(written.error(), std::string(kHowToResume));
    summary.shards = done.size();
    return summary;
  }

 private:
  /// Backs up `shards_`, and removes from it those that were deleted meanwhile.
  CommandResult RunPass(backup::Repository& repository, CurrentMetadata* saved,
                        BackupSummary* summary) {
    AwaitHandoff(saved->state, &summary->manifest);
    // A flush hides that a write has created a lost copy again, so the leader must look first.
    const LostShardList before = ReadLostShards(invocation_, *saved);
    if (!before.is_current) summary->manifest.may_miss_loss = true;
    MarkGivenUp(before.given_up);
    if (CommandResult ready = FindShardsToCopy(); !ready) return ready;
    const Result<std::uint64_t> bytes = CopyChanged(repository);
    if (!bytes) return BackupError(bytes.error(), std::string(kHowToResume));
    summary->bytes += *bytes;
    RemoveFormerOwners();
    const LostShardList lost = ReadLostShards(invocation_, *saved);
    if (!lost.is_current) summary->manifest.may_miss_loss = true;
    AddDoubtsForLostShards(lost.shards);
    const auto deleted = CheckAgainstMetadata(repository, saved);
    if (!deleted) return std::unexpected(deleted.error());
    summary->deleted.insert(summary->deleted.end(), deleted->begin(), deleted->end());
    for (backup::ShardWork& shard : shards_) {
      if (shard.has_conflicts) {
        shard.doubts.emplace_back("its replicas have different values for the same points");
      }
      if (shard.was_copied) copied_.insert(shard.path.id);
      for (const NodeId node : shard.unconfirmed) addresses_[node] = nodes_->AddressOf(node);
    }
    return {};
  }

  /// Prepares a pass over the disturbed shards of the last one, with their present owners. It
  /// leaves out those that would have a doubt again, and returns whether any remain.
  bool SelectDisturbed(const std::map<ShardId, backup::ShardWork>& done,
                       const CurrentMetadata& saved) {
    DisturbedShards disturbance{{}, absent_};
    for (const backup::ShardWork& shard : shards_) {
      if (shard.is_disturbed && !shard.doubts.empty()) disturbance.shards.insert(shard.path.id);
    }
    if (disturbance.shards.empty()) return false;
    is_first_pass_ = false;
    const std::optional<model::PublicState> state =
        AwaitShardsSettled(invocation_, client_, options_, disturbance);
    if (!state) return false;
    if (saved.is_almanac) new_owners_ = NewOwners(invocation_, *state);
    std::vector<model::Node> present = state->data_nodes->nodes;
    std::erase_if(present, [&](const model::Node& node) { return absent_.contains(node.id); });
    nodes_ = std::make_unique<backup::Nodes>(client_, probe_, present,
                                             ReadFileHistories(invocation_, saved),
                                             UploadCheck(invocation_, saved));
    const backup::Listings listings = nodes_->List();
    shards_.clear();
    former_owners_.clear();
    for (backup::ShardWork& shard : backup::SelectShards(*state, options_.selection)) {
      if (!disturbance.shards.contains(shard.path.id) || new_owners_.IsJoining(shard.path.id)) {
        continue;
      }
      const backup::ShardWork& earlier = done.at(shard.path.id);
      shard.archive = earlier.archive;
      AddFormerOwners(earlier.owners, listings, &shard);
      if (backup::AssessListedCopies(listings, &shard).empty()) shards_.push_back(std::move(shard));
    }
    return !shards_.empty();
  }

  /// A node that has lost the shard during the backup can keep its files, or get a late write. The
  /// pass reads such a copy like an owner's, because it may have points that the owners lack.
  void AddFormerOwners(const std::vector<NodeId>& earlier, const backup::Listings& listings,
                       backup::ShardWork* shard) {
    for (const NodeId node : earlier) {
      if (std::ranges::binary_search(shard->owners, node) || !listings.contains(node) ||
          !listings.at(node).copies.contains(shard->path.id)) {
        continue;
      }
      shard->owners.insert(std::ranges::upper_bound(shard->owners, node), node);
      former_owners_[shard->path.id].insert(node);
      shard->outranked.insert(node);
    }
  }

  void RemoveFormerOwners() {
    for (backup::ShardWork& shard : shards_) {
      if (!former_owners_.contains(shard.path.id)) continue;
      for (const NodeId node : former_owners_.at(shard.path.id)) {
        std::erase(shard.owners, node);
        std::erase(shard.unlisted, node);
      }
      shard.is_disturbed = true;  // The sweep may have deleted such a copy during its stream.
    }
  }

  void WarnOfSilentNodes(const backup::Listings& listings) {
    for (const auto& [id, listing] : listings) {
      if (listing.failure.empty()) continue;
      invocation_.Warn("data node " + listing.address + " did not respond: " + listing.failure);
    }
  }

  void AwaitHandoff(const model::PublicState& state, backup::Manifest* manifest) {
    bool is_first_wait = true;
    const auto on_wait = [&](std::set<ShardId>* ids) {
      if (std::exchange(is_first_wait, false)) {
        invocation_.out() << "Waiting up to " << FormatGoDuration(options_.patience)
                          << " for hinted handoff..." << std::endl;
      } else if (const auto now = ReadCurrentMetadata(invocation_); now && now->is_confirmed) {
        const std::set<ShardId> live = IdsOf(backup::SelectShards(now->state, options_.selection));
        std::erase_if(*ids, [&live](ShardId id) { return !live.contains(id); });
      }
    };
    // A higher id belongs to a node that has been added since the metadata was read.
    const auto is_removed = [&state](NodeId node) {
      return node <= state.max_node_id && model::FindDataNode(state, node) == nullptr;
    };
    queues_ = nodes_->AwaitQueues(IdsOf(shards_), options_.patience, is_removed, on_wait);
    are_all_queues_seen_ = queues_.unseen.empty();
    std::vector<std::string>& unseen = manifest->unseen_queues;
    std::erase_if(queues_.unseen,
                  [&](const auto& node) { return std::ranges::contains(unseen, node.first); });
    for (const auto& [address, reason] : queues_.unseen) unseen.push_back(address);
  }

  CommandResult FindShardsToCopy() {
    backup::Listings listings = nodes_->List();
    if (auto any = CheckAnyListed(invocation_, listings); !any) return any;
    for (const auto& [id, listing] : listings) {
      if (!listing.failure.empty()) absent_.insert(id);
    }
    listings = backup::FindShardsToCopy(*nodes_, std::move(listings), shards_, throttle_);
    WarnOfSilentNodes(listings);
    const auto has_stopped = [&](NodeId owner) {
      return listings.contains(owner) && !listings.at(owner).failure.empty() &&
             !absent_.contains(owner);
    };
    for (const auto& [address, reason] : queues_.unseen) {
      invocation_.Warn("the backup may lack writes that are queued on data node " + address + ": " +
                       ReplaceSettingsWithFlags(reason));
    }
    for (backup::ShardWork& shard : shards_) {
      if (std::ranges::any_of(shard.owners, has_stopped)) shard.is_disturbed = true;
      new_owners_.Mark(&shard);
      const auto queued = queues_.doubts.find(shard.path.id);
      if (queued == queues_.doubts.end()) continue;
      shard.doubts.insert(shard.doubts.end(), queued->second.begin(), queued->second.end());
    }
    const std::vector<backup::ShardWork*> replicated = ShardsToCompare();
    if (!are_all_queues_seen_ || replicated.empty()) return {};
    ReuseVerdicts(invocation_, listings, replicated);
    // Each shard of a later pass has just had a doubt.
    if (options_.skips_comparisons && is_first_pass_)
      SkipComparisons(invocation_, ShardsToCompare());
    return {};
  }

  std::vector<backup::ShardWork*> ShardsToCompare() {
    std::vector<backup::ShardWork*> replicated;
    for (backup::ShardWork& shard : shards_) {
      // The leader compares only the owners.
      if (shard.need != backup::Need::kNothing && shard.copies.size() > 1 &&
          !shard.reads_one_copy() && !former_owners_.contains(shard.path.id)) {
        replicated.push_back(&shard);
      }
    }
    return replicated;
  }

  void Compare(const std::vector<backup::ShardWork*>& shards) {
    if (shards.empty()) return;
    invocation_.out() << "Comparing the replicas of " << FormatCount(shards.size(), "shard")
                      << "..." << std::endl;
    CompareCopies(invocation_, shards, options_.patience);
  }

  /// Returns the bytes that it read.
  Result<std::uint64_t> CopyChanged(backup::Repository& repository) {
    Compare(ShardsToCompare());
    std::vector<backup::ShardWork*> changed;
    for (backup::ShardWork& shard : shards_) {
      if (shard.need != backup::Need::kNothing) changed.push_back(&shard);
    }
    Result<std::uint64_t> bytes = Transfer(repository, changed);
    // Only the shards remain whose one copy turned out not to be enough.
    std::erase_if(changed, [](const backup::ShardWork* shard) {
      return shard->was_copied || !shard->defers_comparison();
    });
    if (!bytes || changed.empty()) return bytes;
    for (backup::ShardWork* shard : changed) {
      shard->verified_digests.clear();
      shard->are_copies_equal = shard->skips_comparison = false;
    }
    Compare(changed);
    return Transfer(repository, changed).transform([&](std::uint64_t more) {
      return *bytes + more;
    });
  }

  Result<std::uint64_t> Transfer(backup::Repository& repository,
                                 const std::vector<backup::ShardWork*>& changed) {
    ProgressReport progress(invocation_, {.uses_stderr = true});
    const std::string scratch = repository.store().is_local()
                                    ? repository.store().location()
                                    : ScratchDirectory(invocation_.environment());
    backup::Transfers transfers({*nodes_,
                                 repository,
                                 {*invocation_.environment().files, scratch,
                                  tsm::CheckDepth::kChecksums, options_.selection.times},
                                 stop_,
                                 throttle_,
                                 std::bind_front(ReportSavedShard, std::ref(invocation_)),
                                 std::bind_front(ReportTransfers, std::ref(progress)),
                                 options_.preferred_node});
    return transfers.Run(changed).transform([&] { return transfers.bytes_read(); });
  }

  /// The earlier archive of such a shard has points that the cluster no longer has. It stays with
  /// its own backup; see RecordAcceptedLosses().
  void MarkGivenUp(const std::set<ShardId>& given_up) {
    for (backup::ShardWork& shard : shards_) {
      if (!given_up.contains(shard.path.id)) continue;
      shard.is_given_up = true;
      shard.archive.reset();
      given_up_.insert(shard.path.id);
    }
  }

  void AddDoubtsForLostShards(const std::set<ShardId>& lost) {
    for (backup::ShardWork& shard : shards_) {
      if (!lost.contains(shard.path.id)) continue;
      shard.doubts.emplace_back(backup::kLostShardDoubt);
      // CheckAgainstMetadata() must not create an empty copy where the operator may put the files
      // back.
      shard.unlisted.clear();
    }
  }

  /// If shards were deleted during the backup, replaces the saved metadata with the current one.
  /// Otherwise a restore would create a dropped database without its points.
  std::expected<std::vector<ShardId>, CommandError> CheckAgainstMetadata(
      backup::Repository& repository, CurrentMetadata* saved) {
    std::expected<CurrentMetadata, CommandError> current;
    const auto read = [&]() -> Result<model::PublicState> {
      current = FetchMetadataForPointsBackup(invocation_, options_.selection);
      if (!current) return Fail(ErrorCode::kUnavailable, current.error().message);
      return current->state;
    };
    auto deleted = backup::CheckAgainstMetadata(
        {*nodes_, options_.selection, read,
         std::min<Duration>(options_.patience, backup::kDropWaitTimeout)},
        shards_);
    if (!deleted) return std::unexpected(current.error());
    if (deleted->empty()) return *deleted;
    *saved = std::move(*current);
    const Status replaced = repository.ReplaceMeta(PortableMetaOf(*saved), saved->bytes.size());
    if (!replaced) return BackupError(replaced.error(), std::string(kHowToResume));
    return *deleted;
  }

  Invocation& invocation_;
  const BackupOptions& options_;
  const Clock& clock_;
  std::stop_source stop_;
  datanode::TcpDialer dialer_;
  const std::unique_ptr<http::Sender> sender_;
  const datanode::HandoffProbe probe_;
  datanode::Throttle throttle_;
  const datanode::Client client_;
  std::unique_ptr<backup::Nodes> nodes_;
  std::vector<backup::ShardWork> shards_;  ///< Those of the current pass.
  std::set<NodeId> absent_;                ///< The nodes that failed the first listing of a pass.
  backup::QueueDoubts queues_;
  bool are_all_queues_seen_ = false;
  bool is_first_pass_ = true;
  std::map<ShardId, std::set<NodeId>> former_owners_;  ///< Those that the current pass reads.
  NewOwners new_owners_;  ///< Read after the metadata of the current pass, and before its copies.
  std::set<ShardId> copied_;
  std::set<ShardId> given_up_;
  std::map<NodeId, std::string> addresses_;  ///< Of the nodes that could not confirm a stream.
};

}  // namespace

std::expected<BackupSummary, CommandError> BackUpPoints(Invocation& invocation,
                                                        const CommandFlags& flags,
                                                        const BackupOptions& options,
                                                        CurrentMetadata* metadata,
                                                        backup::Repository& repository) {
  auto access = OpenStatisticsAccess(invocation, flags);
  if (!access) return BackupError(access.error());
  const Status begun =
      repository.Begin(metadata->state.cluster_id, options.selection, PortableMetaOf(*metadata),
                       metadata->bytes.size(), invocation.environment().clock.WallNow());
  if (!begun) return BackupError(begun.error());
  invocation.out() << "Backing up meta data... Done. " << metadata->bytes.size()
                   << " bytes transferred" << std::endl;
  PointBackup run(invocation, flags, options, *metadata, std::move(*access));
  run.Offer(repository.previous(), /*may_reuse=*/!options.is_full);
  run.Offer(repository.resumed(), /*may_reuse=*/true);
  return run.Run(repository, metadata);
}

std::expected<BackupSummary, CommandError> EstimateBackup(Invocation& invocation,
                                                          const CommandFlags& flags,
                                                          const BackupOptions& options,
                                                          const CurrentMetadata& metadata,
                                                          backup::Store& store) {
  const Result<backup::StoredFiles> files = backup::ListIfExists(store);
  if (!files) return BackupError(files.error());
  const auto previous =
      backup::ReadPrevious(*files, store, metadata.state.cluster_id, options.selection);
  if (!previous) return BackupError(previous.error());
  std::map<ShardId, backup::ArchiveEntry> archives;
  const Status added =
      backup::AddPresentArchives(*files, store, previous->value_or(backup::Manifest()), &archives);
  if (!added) return BackupError(added.error());
  auto access = OpenStatisticsAccess(invocation, flags);
  if (!access) return BackupError(access.error());
  PointBackup run(invocation, flags, options, metadata, std::move(*access));
  run.Offer(archives, /*may_reuse=*/!options.is_full);
  return run.Estimate();
}

}  // namespace almanac::ctl
