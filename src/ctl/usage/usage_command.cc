// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl usage: what fills the data nodes' disks, or a backup.
#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "ctl/backup/location.h"
#include "ctl/backup/node_access.h"
#include "ctl/commands/definitions.h"
#include "ctl/connection/server_choice.h"
#include "ctl/status/disks.h"
#include "ctl/usage/measurements.h"
#include "ctl/usage/usage_text.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

CommandResult ListClusterUsage(Invocation& invocation) {
  const Answer body = invocation.Get(kCluster, "/usage?refresh=true");
  if (!body) return Failed(invocation, body.error());
  const boost::json::object usage = http::ParseJsonObject(*body);
  if (http::FindJsonArray(usage, "databases") == nullptr) {
    return OperationError("the response is not a list of databases");
  }
  for (const std::string& node : http::JsonTexts(usage, "unlisted")) {
    invocation.Warn("data node " + node +
                    " has not listed its shards, so its sizes are old or missing");
  }
  invocation.SetAnswer(boost::json::serialize(usage));
  PrintDatabaseUsage(usage, invocation.out());
  ReportUncountedFiles(invocation, UsageSource::kListings);
  PrintDisks(usage, invocation.out());
  return {};
}

void SortBySize(boost::json::array* sizes) {
  std::stable_sort(sizes->begin(), sizes->end(),
                   [](const boost::json::value& a, const boost::json::value& b) {
                     return http::JsonNumber(a.get_object(), "bytes") >
                            http::JsonNumber(b.get_object(), "bytes");
                   });
}

/// Prints the sizes in a backup, from its manifest alone. They are the sizes before compression.
CommandResult ListBackupUsage(Invocation& invocation, const backup::SavedBackup& saved) {
  std::map<std::string, std::map<std::string, std::uint64_t>> sizes;
  for (const auto& [shard, archives] : saved.archives) {
    const backup::ArchiveEntry& entry = archives.front();
    sizes[entry.database][entry.policy] +=
        saved.manifest.is_almanacs() ? entry.tsm_bytes : entry.tar_bytes;
  }
  boost::json::array databases;
  for (const auto& [database, by_policy] : sizes) {
    std::uint64_t total = 0;
    boost::json::array policies;
    for (const auto& [policy, bytes] : by_policy) {
      policies.push_back(boost::json::object{{"name", policy}, {"bytes", bytes}});
      total += bytes;
    }
    SortBySize(&policies);
    databases.push_back(boost::json::object{
        {"name", database}, {"bytes", total}, {"policies", std::move(policies)}});
  }
  SortBySize(&databases);
  const boost::json::object usage{{"total", sizes.size()}, {"databases", std::move(databases)}};
  invocation.SetAnswer(boost::json::serialize(usage));
  PrintDatabaseUsage(usage, invocation.out());
  ReportUncountedFiles(invocation, UsageSource::kShardFiles);
  return {};
}

CommandResult ReportOnBackup(Invocation& invocation, const CommandFlags& flags,
                             const BackupOptions& options) {
  if (flags.force || flags.data_tls || !flags.data_user.empty()) {
    return UsageError("-flush, -data-tls and -data-user are for a cluster, not for a backup");
  }
  const std::string next = "give a backup's directory or manifest; to name a database, use -db";
  auto choices = FindBackupsAt(invocation, options.directory);
  if (!choices && choices.error().next.empty()) choices.error().next = next;
  if (!choices) return std::unexpected(choices.error());
  const auto saved = backup::ReadSavedBackup(*choices, backup::ArchiveChoice::kNewest);
  if (!saved) return std::unexpected(CommandError{false, saved.error().message, next});
  invocation.out() << "Backup " << saved->manifest.name << "\n";
  if (const std::string limit = backup::Describe(saved->manifest.selection); !limit.empty()) {
    invocation.Warn("the backup holds only " + limit);
  }
  return flags.database.empty() ? ListBackupUsage(invocation, *saved)
                                : ReportBackupMeasurements(invocation, flags, options, *saved);
}

CommandResult ReportUsage(Invocation& invocation, const CommandFlags& flags,
                          const Arguments& arguments) {
  // The flags are parsed like those of `backup`. That parser requires a directory, so it gets an
  // empty one if none was given.
  const auto options = ParseBackupOptions(flags, arguments.empty() ? Arguments{""} : arguments);
  if (!options) return std::unexpected(options.error());
  if (flags.database.empty() &&
      (options->selection != backup::Selection() || options->bytes_per_second > 0 || flags.force)) {
    return UsageError("-start, -end, -rate and -flush need -db");
  }
  if (!arguments.empty()) return ReportOnBackup(invocation, flags, *options);
  if (CommandResult chosen = ChooseServer(invocation); !chosen) return chosen;
  return flags.database.empty() ? ListClusterUsage(invocation)
                                : ReportClusterMeasurements(invocation, flags, *options);
}

CommandResult RunUsage(Invocation& invocation, const CommandFlags& flags,
                       const Arguments& arguments) {
  const CommandResult done = ReportUsage(invocation, flags, arguments);
  return done ? done : CommandResult(NewError(done.error()));
}

}  // namespace

Command UsageCommand() {
  return {
      .name = "usage",
      .arguments = "[<backup directory>|s3://<bucket>/<prefix>]",
      .summary = "show what fills the disks: by database, or with -db by measurement",
      .flags = {{"db", "name", "read this database's shards, and list its measurements",
                 &CommandFlags::database},
                {"rp", "name", "only this retention policy of -db", &CommandFlags::shards_policy},
                {"start", "time", "only points from this time on, such as 2026-12-28 or 7d",
                 &CommandFlags::backup_start},
                {"end", "time", "only points up to and including this time",
                 &CommandFlags::backup_end},
                {"rate", "bytes", "read at most this much a second, such as 50MiB",
                 &CommandFlags::backup_rate},
                {"flush", "", "also read the shards with recent writes, which flushes their caches",
                 &CommandFlags::force},
                {"v", "", "list every measurement", &CommandFlags::verbose},
                DataTlsFlag(),
                DataUserFlag(),
                DataPasswordFlag()},
      .run = RunUsage,
      .asks = Asks::kEveryMetaNode,
      .is_ours = true,
      .refuses_empty_values = true};
}

}  // namespace almanac::ctl
