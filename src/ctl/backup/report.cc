// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The output of `backup`.
//
// Layer: ctl.
#include "ctl/backup/report.h"

#include <algorithm>
#include <ostream>
#include <utility>
#include <vector>

#include "backup/directory.h"
#include "backup/verify.h"
#include "base/go/go_duration.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "base/transfer_estimate.h"
#include "ctl/backup/location.h"
#include "ctl/output/table.h"
#include "wire/portable_backup.h"

namespace almanac::ctl {
namespace {

/// The backup is whole without its event, so a failure is only a warning.
void RecordEvent(Invocation& invocation, const std::string& server, const BackupSummary& summary) {
  const backup::Manifest& manifest = summary.manifest;
  const std::uint64_t doubts = IsUnchecked(manifest) ? summary.shards : manifest.doubts.size();
  const Answer recorded = invocation.Post(server, "/backups",
                                          {{"name", manifest.name},
                                           {"shards", std::to_string(summary.shards)},
                                           {"bytes", std::to_string(summary.bytes)},
                                           {"doubts", std::to_string(doubts)},
                                           {"selection", backup::Describe(manifest.selection)}},
                                          204);
  if (!recorded) {
    const std::string verb =
        recorded.error().is_outcome_unknown() ? "may not have recorded" : "did not record";
    invocation.Warn("the cluster " + verb + " the backup: " + recorded.error().message);
  }
}

/// The error of a verification that has found damage in some of the `backups`.
CommandError ExplainDamage(const std::vector<backup::VerifiedBackup>& backups) {
  constexpr std::size_t kDamagedNamedMax = 20;
  std::vector<std::string> damaged;
  std::string first_fault;
  const backup::VerifiedBackup* newest = nullptr;
  for (const backup::VerifiedBackup& each : backups) {
    if (each.manifest.ends_with(backup::kManifestEnding) && backup::TimeInFileName(each.manifest)) {
      newest = &each;
    }
    if (each.faults.empty()) continue;
    if (damaged.empty()) first_fault = each.faults.front();
    damaged.push_back(each.manifest);
  }
  CommandError error{false,
                     "found damage in " + std::to_string(damaged.size()) + " of " +
                         FormatCount(backups.size(), "backup") + " (" +
                         AbridgeList(damaged, kDamagedNamedMax) + "), first " + first_fault,
                     "replace the files from another copy, or "};
  // Such a manifest stops every pruning, and as the newest it also stops every backup.
  if (std::ranges::any_of(backups, &backup::VerifiedBackup::has_damaged_manifest)) {
    error.next += "move each unreadable manifest out of the directory and ";
  }
  if (newest == nullptr || !newest->is_almanacs || !newest->faults.empty()) {
    error.next += "make a new backup with -strategy full";
    return error;
  }
  error.next = "the newest backup, " + newest->manifest + ", is intact" +
               (newest->doubts > 0 ? ", but has doubts" : "") + "; for the damaged ones, " +
               error.next + "let -keep prune them";
  return error;
}

}  // namespace

void ReportSavedShard(Invocation& invocation, const backup::ShardWork& shard,
                      const std::vector<std::string>& sources, Duration elapsed) {
  invocation.out() << "Backing up node " << FormatList(sources, " and ") << ", db "
                   << PrintableText(shard.path.database) << ", rp "
                   << PrintableText(shard.path.policy) << ", shard " << shard.path.id
                   << "... Done. Backed up in " << FormatGoDuration(elapsed) << ", "
                   << (shard.archive ? shard.archive->tar_bytes : 0) << " bytes transferred"
                   << std::endl;
}

void ReportTransfers(ProgressReport& report, const backup::TransferProgress& progress) {
  const std::uint64_t read = progress.bytes_read;
  if (!report.is_due() || read == 0) return;
  const std::uint64_t total = std::max(progress.bytes, read);
  const TransferEstimate estimate =
      EstimateTransfer(read, progress.elapsed, static_cast<double>(total - read));
  const std::uint64_t percent = PercentOf(read, total);
  report.Show({percent, std::to_string(percent) + "%, " + std::to_string(progress.shards_done) +
                            " of " + FormatCount(progress.shards, "shard") + ", " +
                            FormatBytes(read) + " of " + FormatBytes(total) + ", " +
                            FormatBytes(estimate.bytes_per_second) + "/s, about " +
                            FormatGoDuration(estimate.time_left) + " left"});
}

void ReportEstimate(Invocation& invocation, const BackupSummary& summary) {
  invocation.out() << "Would back up " << summary.copied << " of "
                   << FormatCount(summary.shards, "shard") << ", about "
                   << FormatBytes(summary.bytes) << " before compression\n";
  invocation.SetAnswer(JsonObject()
                           .Number("shards", summary.shards)
                           .Number("copied", summary.copied)
                           .Number("bytes", summary.bytes)
                           .ToString());
}

JsonObject ReportBackup(Invocation& invocation, const BackupOptions& options,
                        const CurrentMetadata& metadata, const BackupSummary& summary,
                        Duration elapsed) {
  const backup::Manifest& manifest = summary.manifest;
  boost::json::array doubts;
  for (const auto& [shard, reasons] : manifest.doubts) {
    doubts.push_back(JsonObject().Number("shard", shard.value()).Texts("reasons", reasons).json());
    for (const std::string& reason : reasons) {
      invocation.out() << "Doubt about shard " << shard << ": " << PrintableText(reason) << "\n";
    }
  }
  boost::json::array unconfirmed;
  for (const auto& [node, shards] : summary.unconfirmed) {
    unconfirmed.push_back(JsonObject().Text("node", node).Ids("shards", shards).json());
    invocation.Warn(
        "the backup may lack points of " + backup::NameShardIds(shards) +
        ": only the statistics of data node " + node +
        " can confirm that it sent all files; let this machine reach its HTTP port, and "
        "if it sets pprof-auth-enabled, add -data-user and -data-pwd-file");
  }
  const std::vector<ShardId> uncompared = backup::UncomparedShards(manifest);
  if (!uncompared.empty()) {
    invocation.out() << "Did not compare the replicas of " << backup::NameShardIds(uncompared)
                     << "\n";
  }
  if (!summary.deleted.empty()) {
    invocation.out() << "Left out " << backup::NameShardIds(summary.deleted)
                     << ", deleted during the backup\n";
  }
  const std::uint64_t bytes = summary.bytes + metadata.bytes.size();
  invocation.out() << "Copied " << summary.copied << " of " << FormatCount(summary.shards, "shard")
                   << " for " << manifest.name << "\nBacked up to " << options.directory << " in "
                   << FormatGoDuration(elapsed) << ", transferred " << bytes << " bytes"
                   << std::endl;
  if (metadata.is_almanac) RecordEvent(invocation, metadata.address(), summary);
  JsonObject answer;
  answer.Text("path", JoinPath(options.directory, manifest.name))
      .Number("bytes", bytes)
      .Number("index", metadata.state.index.value())
      .Number("shards", summary.shards)
      .Number("copied", summary.copied)
      .Put("doubts", doubts)
      .Ids("deleted", summary.deleted)
      .Texts("unseen-queues", manifest.unseen_queues)
      .Put("unconfirmed", unconfirmed)
      .Ids("uncompared", uncompared)
      .Flag("may-miss-loss", manifest.may_miss_loss);
  invocation.SetAnswer(answer.ToString());
  return answer;
}

CommandResult VerdictOf(const backup::Manifest& manifest) {
  if (manifest.doubts.empty() && !IsUnchecked(manifest)) return {};
  CommandError error{false, manifest.name + " was written, but ", ""};
  if (!manifest.doubts.empty()) {
    error.message += "may lack points of " + FormatCount(manifest.doubts.size(), "shard");
    error.next = "fix the causes of the listed doubts, and repeat the command";
  } else {
    error.message += DescribeCaveats(manifest).front();
    error.next =
        manifest.may_miss_loss
            ? "repeat the command when `influxd-ctl status` no longer prints UNKNOWN"
            : "repeat the command when this machine reaches the HTTP port of each data node; if "
              "that port needs a password, name an admin with -data-user and -data-pwd-file";
  }
  error.exit_status = kExitWithDoubts;
  return std::unexpected(std::move(error));
}

CommandResult PruneAndReport(Invocation& invocation, backup::Repository& repository,
                             std::size_t keep, JsonObject* answer) {
  const Result<backup::Pruned> pruned = repository.Prune(keep);
  if (!pruned) return OperationError("cannot prune: " + pruned.error().message);
  invocation.out() << "Pruned " << FormatCount(pruned->manifests.size(), "backup") << " and "
                   << FormatCount(pruned->files, "file") << " that no other backup needs\n";
  boost::json::array kept;
  for (const auto& [name, shards] : pruned->earlier_points) {
    invocation.out() << "Kept " << name << " for the points that "
                     << backup::NameShardIds({shards.begin(), shards.end()})
                     << " had before a loss\n";
    kept.push_back(JsonObject().Text("backup", name).Ids("shards", shards).json());
  }
  invocation.SetAnswer(
      answer->Texts("pruned", pruned->manifests).Put("earlier-points", kept).ToString());
  return {};
}

CommandResult VerifyAndReport(Invocation& invocation, backup::Store& store) {
  const Environment& environment = invocation.environment();
  // The backup's own directory may be read-only.
  const auto backups =
      backup::VerifyStore(store, {*environment.files, ScratchDirectory(environment)},
                          [](std::string_view bytes, const std::string& path) {
                            const auto decoded = wire::DecodePortableBackup(bytes, path);
                            // The metadata of an empty cluster is whole, although it cannot be
                            // restored.
                            if (decoded || decoded.error().code == ErrorCode::kPrecondition)
                              return Status();
                            return Status(std::unexpected(decoded.error()));
                          });
  if (!backups) return OperationError(backups.error().message);
  boost::json::array list;
  bool has_damage = false;
  for (const backup::VerifiedBackup& backup : *backups) {
    invocation.out() << backup.manifest << ": " << (backup.faults.empty() ? "intact" : "damaged")
                     << ", " << FormatCount(backup.shards, "archive") << ", "
                     << FormatCount(backup.doubts, "shard") << " in doubt\n";
    for (const std::string& caveat : backup.caveats)
      invocation.out() << "  it " << PrintableText(caveat) << "\n";
    for (const std::string& fault : backup.faults)
      invocation.out() << "  " << PrintableText(fault) << "\n";
    has_damage = has_damage || !backup.faults.empty();
    list.push_back(JsonObject()
                       .Text("manifest", backup.manifest)
                       .Number("archives", backup.shards)
                       .Number("doubts", backup.doubts)
                       .Flag("may-miss-loss", backup.may_miss_loss)
                       .Texts("faults", backup.faults)
                       .json());
  }
  invocation.SetAnswer(JsonObject().Put("backups", list).ToString());
  if (!has_damage) return {};
  return std::unexpected(ExplainDamage(*backups));
}

}  // namespace almanac::ctl
