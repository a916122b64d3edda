// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The steps of a backup of points, in order.
//
// Layer: ctl.
#include "ctl/backup/run.h"

#include <algorithm>
#include <utility>

#include "backup/nodes.h"
#include "backup/transfers.h"
#include "base/go/go_duration.h"
#include "base/os/waiting.h"
#include "base/text/quantities.h"
#include "credentials/saved_credential.h"
#include "ctl/backup/comparison.h"
#include "ctl/backup/node_access.h"
#include "ctl/backup/report.h"
#include "wire/backup_codec.h"

namespace almanac::ctl {
namespace {

/// File times lag the clock by a kernel tick. After this pause, a new file is later than any stamp.
constexpr std::chrono::milliseconds kFileTimeLag{20};

tl::unexpected<CommandError> BackupError(const Error& error, std::string next = "") {
  return tl::unexpected(CommandError{false, error.message, std::move(next)});
}

/// With wrong settings every shard would be a doubt, and the cause would be hard to find.
CommandResult CheckAnyListed(Invocation& invocation, const backup::Listings& listings) {
  const auto is_listed = [](const auto& node) { return node.second.failure.empty(); };
  if (listings.empty() || std::ranges::any_of(listings, is_listed)) return {};
  const backup::Listing& first = listings.begin()->second;
  return tl::unexpected(CommandError{
      false, "no data node responded: " + first.address + ": " + first.failure,
      "this machine must reach the data nodes' TCP port, and with -data-tls trust their "
      "certificates (-ca-file); see " +
          invocation.RunHere("show -v")});
}

class PointBackup {
 public:
  PointBackup(Invocation& invocation, const CommandFlags& flags, const BackupOptions& options,
              const CurrentMetadata& metadata)
      : invocation_(invocation),
        flags_(flags),
        options_(options),
        state_(metadata.state),
        clock_(invocation.environment().clock),
        dialer_(clock_, DataStreamOptions(invocation, flags)),
        nodes_(datanode::Client(clock_, dialer_, stop_.get_token()), state_.data_nodes->nodes),
        shards_(backup::SelectShards(state_, options.selection)) {}

  /// Later calls take precedence.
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

  tl::expected<BackupSummary, CommandError> Estimate() {
    const backup::Listings listings = nodes_.List();
    if (auto any = CheckAnyListed(invocation_, listings); !any) return tl::unexpected(any.error());
    WarnOfSilentNodes(listings);
    BackupSummary summary;
    summary.shards = shards_.size();
    for (backup::ShardWork& shard : shards_) {
      static_cast<void>(backup::Assess(listings, &shard));
      if (shard.need != backup::Need::kCopy && shard.need != backup::Need::kRecheck) continue;
      ++summary.copied;
      summary.bytes += backup::LargestCopyBytes(shard);
    }
    return summary;
  }

  tl::expected<BackupSummary, CommandError> Run(backup::Repository& repository) {
    BackupSummary summary;
    if (CommandResult ready = AwaitHandoff(&summary.manifest).and_then([&] { return Survey(); });
        !ready) {
      return tl::unexpected(ready.error());
    }
    ProbeAndRecheck();
    std::vector<backup::ShardWork*> changed;
    std::vector<backup::ShardWork*> replicated;
    for (backup::ShardWork& shard : shards_) {
      if (shard.need != backup::Need::kCopy) continue;
      changed.push_back(&shard);
      if (shard.copies.size() > 1) replicated.push_back(&shard);
    }
    if (!replicated.empty()) {
      invocation_.out() << "Comparing the replicas of " << FormatCount(replicated.size(), "shard")
                        << "..." << std::endl;
      CompareCopies(invocation_, replicated, options_.patience);
    }
    const Environment& environment = invocation_.environment();
    ProgressReport progress(invocation_, {.uses_stderr = true});
    backup::Transfers transfers({nodes_,
                                 repository,
                                 {*environment.files, options_.directory,
                                  tsm::CheckDepth::kChecksums, options_.selection.times},
                                 stop_,
                                 options_.bytes_per_second,
                                 std::bind_front(ReportSavedShard, std::ref(invocation_)),
                                 std::bind_front(ReportTransfers, std::ref(progress))});
    const std::string next =
        "earlier backups are intact; fix the cause, and repeat the command to resume";
    if (Status copied = transfers.Run(changed); !copied) return BackupError(copied.error(), next);
    if (CommandResult same = CheckOwners(); !same) return tl::unexpected(same.error());
    for (backup::ShardWork& shard : shards_) {
      if (shard.has_conflicts) {
        shard.doubts.emplace_back("its replicas have different values for the same points");
      }
      if (shard.archive) summary.manifest.files.push_back(*shard.archive);
      if (!shard.doubts.empty()) summary.manifest.doubts[shard.path.id] = shard.doubts;
      if (shard.was_copied) ++summary.copied;
    }
    if (Status done = repository.Commit(&summary.manifest); !done) {
      return BackupError(done.error(), next);
    }
    summary.shards = shards_.size();
    summary.bytes = transfers.bytes_read();
    return summary;
  }

 private:
  void WarnOfSilentNodes(const backup::Listings& listings) {
    for (const auto& [id, listing] : listings) {
      if (listing.failure.empty()) continue;
      invocation_.Warn("data node " + listing.address + " did not respond: " + listing.failure);
    }
  }

  CommandResult AwaitHandoff(backup::Manifest* manifest) {
    const http::ByteStreamOptions stream = DataStreamOptions(invocation_, flags_);
    datanode::HandoffAccess access{stream.use_tls, flags_.data_user, ""};
    if (!flags_.data_password_file.empty()) {
      const auto read =
          credentials::ReadCredential(*invocation_.environment().files, flags_.data_password_file);
      if (!read) return BackupError(Annotate(read.error(), "-data-pwd-file").value());
      access.password = read->value;
    }
    http::ClientOptions client_options;
    client_options.tls = stream.tls;
    const auto client = http::Client::Create(clock_, client_options);
    if (!client) return BackupError(client.error());
    std::set<ShardId> ids;
    for (const backup::ShardWork& shard : shards_) ids.insert(shard.path.id);
    queues_ = nodes_.AwaitQueues({clock_, **client, access}, ids, options_.patience, [this] {
      invocation_.out() << "Waiting up to " << FormatGoDuration(options_.patience)
                        << " for hinted handoff..." << std::endl;
    });
    for (const auto& [address, reason] : queues_.unseen) manifest->unseen_queues.push_back(address);
    return {};
  }

  /// Lists the nodes. A flush changes a copy's listing, so changed copies are flushed first: the
  /// next backup then finds the stamps that this one records.
  CommandResult Survey() {
    backup::Listings listings = nodes_.List();
    if (auto any = CheckAnyListed(invocation_, listings); !any) return any;
    backup::Lanes lanes;
    for (backup::ShardWork& shard : shards_) {
      static_cast<void>(backup::Assess(listings, &shard));
      if (shard.need != backup::Need::kCopy) continue;
      for (const auto& copy : shard.copies) {
        lanes[copy.first].emplace_back([this, node = copy.first, id = shard.path.id] {
          // The transfer proves its own flush, and reports a failure.
          static_cast<void>(nodes_.Call(node, [&](const std::string& address) {
            return datanode::StreamsShard(nodes_.client(), address, id).map([](bool) {});
          }));
        });
      }
    }
    backup::RunLanes(lanes);
    if (!lanes.empty()) listings = nodes_.List();
    SleepFor(clock_, kFileTimeLag);
    WarnOfSilentNodes(listings);
    for (const auto& [address, reason] : queues_.unseen) {
      invocation_.Warn("the backup may lack writes that are queued on data node " + address + ": " +
                       reason);
    }
    for (backup::ShardWork& shard : shards_) {
      shard.doubts = backup::Assess(listings, &shard);
      const auto queued = queues_.doubts.find(shard.path.id);
      if (queued == queues_.doubts.end()) continue;
      shard.doubts.insert(shard.doubts.end(), queued->second.begin(), queued->second.end());
    }
    return {};
  }

  void ProbeAndRecheck() {
    backup::Lanes lanes;
    for (backup::ShardWork& shard : shards_) {
      if (shard.need == backup::Need::kProbe) {
        lanes[shard.owners.front()].emplace_back([this, work = &shard] { Probe(*work); });
      } else if (shard.need == backup::Need::kRecheck) {
        lanes[shard.copies.begin()->first].emplace_back([this, work = &shard] { Recheck(*work); });
      }
    }
    backup::RunLanes(lanes);
  }

  /// An empty write succeeds for a shard that was never written, and fails for one that cannot
  /// open.
  void Probe(backup::ShardWork& shard) {
    for (const NodeId owner : shard.owners) {
      const Status created = nodes_.Call(owner, [&](const std::string& address) {
        return nodes_.client().CreateShard(address, shard.path);
      });
      if (created) continue;
      shard.doubts.push_back("its owner " + nodes_.AddressOf(owner) +
                             " cannot open it: " + created.error().message);
    }
  }

  /// The archive is current if no copy has a file that is newer than its stamp.
  void Recheck(backup::ShardWork& shard) {
    shard.need = backup::Need::kCopy;
    if (!shard.archive) return;
    for (const auto& [node, stamp] : shard.copies) {
      const backup::CopyStamp before = shard.archive->copies.at(node);
      bool is_same = before == stamp;
      if (is_same) continue;
      static_cast<void>(nodes_.Call(node, [&](const std::string& address) -> Status {
        const auto stream = datanode::ShardStream::Open(nodes_.client(), address, shard.path,
                                                        {.since = before.modified.unix_nanos});
        if (!stream) return tl::unexpected(stream.error());
        return (*stream)->Next().map([&](const std::optional<datanode::ShardFile>& file) {
          is_same = !file && !(*stream)->has_lone_tombstone();
        });
      }));
      if (!is_same) return;
    }
    for (const auto& [node, stamp] : shard.copies) shard.archive->copies[node] = stamp;
    shard.need = backup::Need::kNothing;
  }

  /// A move may have taken points to a node that this run did not read.
  CommandResult CheckOwners() {
    const auto current = ReadCurrentMetadata(invocation_);
    if (!current) return tl::unexpected(current.error());
    std::map<ShardId, std::vector<NodeId>> owners;
    for (backup::ShardWork& shard : backup::SelectShards(current->state, options_.selection)) {
      owners[shard.path.id] = std::move(shard.owners);
    }
    for (backup::ShardWork& shard : shards_) {
      const auto now = owners.find(shard.path.id);
      if (now == owners.end() || now->second == shard.owners) continue;
      shard.doubts.emplace_back("its owners changed during the backup");
    }
    return {};
  }

  Invocation& invocation_;
  const CommandFlags& flags_;
  const BackupOptions& options_;
  const model::PublicState& state_;
  const Clock& clock_;
  std::stop_source stop_;
  datanode::TcpDialer dialer_;
  backup::Nodes nodes_;
  std::vector<backup::ShardWork> shards_;
  backup::QueueVerdict queues_;
};

}  // namespace

tl::expected<BackupSummary, CommandError> BackUpPoints(Invocation& invocation,
                                                       const CommandFlags& flags,
                                                       const BackupOptions& options,
                                                       const CurrentMetadata& metadata,
                                                       backup::Repository& repository) {
  const Status begun =
      repository.Begin(metadata.state.cluster_id, options.selection,
                       wire::EncodePortableMeta(metadata.bytes, metadata.state.max_node_id),
                       metadata.bytes.size(), invocation.environment().clock.WallNow());
  if (!begun) return BackupError(begun.error());
  invocation.out() << "Backing up meta data... Done. " << metadata.bytes.size()
                   << " bytes transferred" << std::endl;
  PointBackup run(invocation, flags, options, metadata);
  run.Offer(repository.previous(), /*may_reuse=*/!options.is_full);
  run.Offer(repository.resumed(), /*may_reuse=*/true);
  return run.Run(repository);
}

tl::expected<BackupSummary, CommandError> EstimateBackup(Invocation& invocation,
                                                         const CommandFlags& flags,
                                                         const BackupOptions& options,
                                                         const CurrentMetadata& metadata) {
  FileSystem& files = *invocation.environment().files;
  const auto previous =
      backup::ReadPrevious(files, options.directory, metadata.state.cluster_id, options.selection);
  if (!previous) return BackupError(previous.error());
  std::map<ShardId, backup::ArchiveEntry> archives;
  for (const backup::ArchiveEntry& entry : previous->value_or(backup::Manifest()).files) {
    if (backup::IsPresent(files, options.directory, entry)) archives[entry.shard] = entry;
  }
  PointBackup run(invocation, flags, options, metadata);
  run.Offer(archives, /*may_reuse=*/!options.is_full);
  return run.Estimate();
}

}  // namespace almanac::ctl
