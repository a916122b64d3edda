// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// influxd-ctl backup: chooses the action, and reports its result. src/backup/ does the work.
// BackupFlags, texts and file names follow InfluxDB Enterprise; the reference has no backup.
#include <memory>
#include <ostream>
#include <utility>
#include <vector>

#include "backup/directory.h"
#include "backup/repository.h"
#include "base/check.h"
#include "base/go/go_duration.h"
#include "base/os/checksum_file.h"
#include "base/text/lists.h"
#include "base/text/shell_word.h"
#include "ctl/backup/location.h"
#include "ctl/backup/metadata.h"
#include "ctl/backup/node_access.h"
#include "ctl/backup/options.h"
#include "ctl/backup/report.h"
#include "ctl/backup/run.h"
#include "ctl/commands/definitions.h"
#include "ctl/connection/current_metadata.h"

namespace almanac::ctl {
namespace {

CommandResult SaveOnlyMeta(Invocation& invocation, backup::Store& store) {
  const Environment& environment = invocation.environment();
  const Instant began = environment.clock.Now();
  const auto fetched = FetchMetadata(invocation);
  if (!fetched) return std::unexpected(fetched.error());
  const std::string bytes = std::to_string(fetched->bytes.size());
  invocation.out() << "Backing up meta data... Done. " << bytes << " bytes transferred\n";
  const auto stamp = store.Prepare()
                         .and_then([&] { return backup::ListIfExists(store); })
                         .and_then([&](const backup::StoredFiles& files) {
                           return backup::FreeStamp(files, store, environment.clock.WallNow());
                         });
  if (!stamp) return OperationError(stamp.error().message);
  const std::string name = *stamp + ".meta";
  const Status saved = store.Write(name, fetched->bytes).and_then([&] {
    return store.Write(name + std::string(kChecksumEnding), ChecksumLine(name, fetched->bytes));
  });
  if (!saved) return OperationError(saved.error().message);
  invocation.out() << "Backed up to " << store.location() << " in "
                   << FormatGoDuration(environment.clock.Now() - began) << ", transferred " << bytes
                   << " bytes\n";
  invocation.SetAnswer(JsonObject()
                           .Text("path", store.PathOf(name))
                           .Number("bytes", fetched->bytes.size())
                           .Number("index", fetched->state.index.value())
                           .ToString());
  return {};
}

/// The data node of -from; 0 without that flag.
std::expected<NodeId, CommandError> FindPreferredNode(const std::string& address,
                                                      const std::vector<model::Node>& nodes) {
  constexpr std::size_t kNodesNamedMax = 10;
  if (address.empty()) return NodeId();
  std::vector<std::string> known;
  for (const model::Node& node : nodes) {
    if (node.tcp_address == address) return node.id;
    known.push_back(node.tcp_address);
  }
  return std::unexpected(CommandError{false,
                                      "-from " + address + " is not a data node of this cluster",
                                      "leave out -from, or give one of these TCP addresses: " +
                                          AbridgeList(known, kNodesNamedMax)});
}

/// Scripts for InfluxDB Enterprise save one shard after another into one directory. Here a restore
/// reads one manifest, so it would find only the last of those shards.
CommandResult CheckDirectoryOfShard(const Invocation& invocation, const CommandFlags& flags,
                                    const BackupOptions& options, backup::Store& store) {
  if (options.selection.shard == ShardId()) return {};
  const auto names = backup::ManifestsAmong(store.List().value_or(backup::StoredFiles()), store);
  if (names.empty()) return {};
  const auto newest = backup::ReadManifest(store, names.back());
  if (!newest || !newest->is_almanacs() || newest->selection == options.selection) return {};
  std::string words = "backup";
  for (const auto& [flag, value] : {std::pair("db", flags.database),
                                    {"rp", flags.shards_policy},
                                    {"shard", flags.backup_shard},
                                    {"start", flags.backup_start},
                                    {"end", flags.backup_end},
                                    {"from", flags.backup_from},
                                    {"rate", flags.backup_rate},
                                    {"keep", flags.keep},
                                    {"data-user", flags.data_user},
                                    {"data-pwd-file", flags.data_password_file}}) {
    if (!value.empty()) words += std::string(" -") + flag + " " + ShellWord(value);
  }
  if (options.is_full) words += " -full";
  if (options.skips_comparisons) words += " -skip-compare";
  if (flags.estimate) words += " -estimate";
  if (flags.data_tls) words += " -data-tls";
  const std::string own = store.PathOf("shard-" + flags.backup_shard);
  const std::string held = backup::Describe(newest->selection);
  return std::unexpected(CommandError{
      false,
      store.PathOf(newest->name) + " is a backup of " + (held.empty() ? "all databases" : held) +
          ", and a directory holds only one selection",
      "one run without -shard saves all shards; to save this one by itself, run: " +
          invocation.RunHere(words + " " + ShellWord(own))});
}

/// A backup's name must sort after those of earlier backups, so a wrong date is passed on.
void WarnOfFutureName(Invocation& invocation, const std::string& name) {
  // Backups in quick succession also take later names, by one second each.
  constexpr Duration kLeadMax = std::chrono::minutes(5);
  const std::int64_t now = invocation.environment().clock.WallNow().unix_nanos;
  const Duration lead(backup::TimeInFileName(name).value_or(WallTime()).unix_nanos - now);
  if (lead <= kLeadMax) return;
  invocation.Warn("the date of " + name + " is " +
                  FormatGoDuration(std::chrono::round<std::chrono::minutes>(lead)) +
                  " ahead of this machine's clock, because it must follow an earlier backup with "
                  "such a date; check the clock, and if it is right, back up to a new directory or "
                  "prefix to get true dates");
}

CommandResult SavePoints(Invocation& invocation, const CommandFlags& given, BackupOptions options,
                         const std::shared_ptr<backup::Store>& store) {
  const Environment& environment = invocation.environment();
  const Instant began = environment.clock.Now();
  auto metadata = FetchMetadataForPointsBackup(invocation, options.selection);
  if (!metadata) return std::unexpected(metadata.error());
  const CommandFlags flags =
      WithDetectedDataTls(invocation, given, metadata->state.data_nodes->nodes);
  if (auto fits = CheckDataTls(invocation, flags, metadata->state.data_nodes->nodes); !fits)
    return fits;
  const auto preferred = FindPreferredNode(flags.backup_from, metadata->state.data_nodes->nodes);
  if (!preferred) return std::unexpected(preferred.error());
  options.preferred_node = *preferred;
  if (CommandResult fits = CheckDirectoryOfShard(invocation, flags, options, *store); !fits)
    return fits;
  if (options.action == BackupAction::kEstimate) {
    return EstimateBackup(invocation, flags, options, *metadata, *store)
        .transform([&](const BackupSummary& summary) { ReportEstimate(invocation, summary); });
  }
  const auto repository = backup::Repository::Lock(store);
  if (!repository) return OperationError(repository.error().message);
  if (!store->is_local()) {
    // The lock of a bucket may have been awaited, and shards may have been created meanwhile.
    metadata = FetchMetadataForPointsBackup(invocation, options.selection);
    if (!metadata) return std::unexpected(metadata.error());
  }
  const auto summary = BackUpPoints(invocation, flags, options, &*metadata, **repository);
  if (!summary) return std::unexpected(summary.error());
  WarnOfFutureName(invocation, summary->manifest.name);
  JsonObject answer =
      ReportBackup(invocation, options, *metadata, *summary, environment.clock.Now() - began);
  if (options.keep > 0) {
    CommandResult pruned = PruneAndReport(invocation, **repository, options.keep, &answer);
    if (!pruned) return pruned;
  }
  return VerdictOf(summary->manifest);
}

CommandResult OnlyPrune(Invocation& invocation, const BackupOptions& options,
                        const std::shared_ptr<backup::Store>& store) {
  // Locking would create a mistyped directory.
  const auto repository =
      store->List().and_then([&](auto&&) { return backup::Repository::Lock(store); });
  if (!repository) return OperationError(repository.error().message);
  JsonObject answer;
  return PruneAndReport(invocation, **repository, options.keep, &answer);
}

CommandResult RunBackupAction(Invocation& invocation, const CommandFlags& flags,
                              const BackupOptions& options) {
  const auto store = OpenLocation(invocation, options.directory);
  if (!store) return std::unexpected(store.error());
  switch (options.action) {
    case BackupAction::kOnlyMeta:
      return SaveOnlyMeta(invocation, **store);
    case BackupAction::kVerify:
      return VerifyAndReport(invocation, **store);
    case BackupAction::kOnlyPrune:
      return OnlyPrune(invocation, options, *store);
    case BackupAction::kBackUp:
    case BackupAction::kEstimate:
      break;
  }
  return SavePoints(invocation, flags, options, *store);
}

CommandResult Backup(Invocation& invocation, const CommandFlags& flags,
                     const Arguments& arguments) {
  CHECK(invocation.environment().files != nullptr);
  const CommandResult done =
      ParseBackupOptions(flags, arguments).and_then([&](const BackupOptions& options) {
        return RunBackupAction(invocation, flags, options);
      });
  return done ? done : CommandResult(NewError(done.error()));
}

bool ReadsOnlyTheDirectory(const CommandFlags& flags) { return flags.verify || flags.only_prune; }

}  // namespace

Command BackupCommand() {
  return {.name = "backup",
          .arguments = "<directory>|s3://<bucket>/<prefix>",
          .summary = "save the metadata and the points; exit 3 if a shard may lack points",
          .flags = BackupFlags(),
          .run = Backup,
          .is_offline = ReadsOnlyTheDirectory,
          .is_ours = true,
          .refuses_empty_values = true};
}

}  // namespace almanac::ctl
