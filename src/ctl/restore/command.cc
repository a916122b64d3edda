// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/command.h"

#include <map>
#include <optional>
#include <set>
#include <utility>

#include "backup/directory.h"
#include "base/check.h"
#include "base/numbers.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/backup/location.h"
#include "ctl/backup/node_access.h"
#include "ctl/backup/options.h"
#include "ctl/command_line/own_flags.h"
#include "ctl/command_line/times.h"
#include "ctl/output/table.h"
#include "ctl/restore/abandon.h"
#include "ctl/restore/cluster_restore.h"
#include "ctl/restore/merge.h"
#include "ctl/restore/other_backups.h"
#include "ctl/restore/points_restore.h"
#include "ctl/survey.h"
#include "model/directory_name.h"

namespace almanac::ctl {
namespace {

constexpr std::uint64_t kRestoredReplicasMax = 1000;

struct RestoreFlags {
  bool cluster = false;
  bool no_subscriptions = false;
  std::vector<std::string> measurements;
};

bool HasMergeFlags(const CommandFlags& flags) {
  return !OwnFlags<RestoreFlags>(flags).measurements.empty() ||
         !(flags.backup_start + flags.backup_end + flags.backup_rate).empty();
}

bool ContradictsClusterRestore(const CommandFlags& flags) {
  return flags.unite || flags.grants || flags.merge || HasMergeFlags(flags) ||
         !(flags.database + flags.shards_policy + flags.new_database + flags.new_policy +
           flags.set_aside + flags.backup_shard)
              .empty();
}

bool SelectsForRestore(const CommandFlags& flags) {
  const auto& own = OwnFlags<RestoreFlags>(flags);
  return ContradictsClusterRestore(flags) || own.cluster || own.no_subscriptions ||
         flags.skip_errors || !(flags.new_replicas + flags.new_duration).empty();
}

std::expected<backup::RestoreOptions, CommandError> RestoreOptionsOf(const CommandFlags& flags) {
  backup::RestoreOptions options{flags.database, flags.shards_policy, flags.new_database,
                                 flags.new_policy};
  options.is_cluster = OwnFlags<RestoreFlags>(flags).cluster;
  options.omits_subscriptions = OwnFlags<RestoreFlags>(flags).no_subscriptions;
  if (options.is_cluster && (ContradictsClusterRestore(flags) || flags.list)) {
    return UsageError(
        "-cluster restores the whole backup; it takes only -no-subscriptions, -newrf, "
        "-newduration, -skip-errors, -data-tls, -dry-run and -y");
  }
  if (options.omits_subscriptions && !options.is_cluster) {
    return UsageError("-no-subscriptions needs -cluster");
  }
  if (options.database.empty() && !(options.policy + options.new_database).empty()) {
    return UsageError("-rp and -newdb need -db");
  }
  if (options.policy.empty() && !options.new_policy.empty()) return UsageError("-newrp needs -rp");
  if (!flags.set_aside.empty() && !backup::ParseTypeName(flags.set_aside)) {
    return UsageError("-set-aside must be float, integer, unsigned, boolean or string");
  }
  if (!flags.set_aside.empty() && options.new_database.empty()) {
    return UsageError("-set-aside needs -db and -newdb");
  }
  for (const std::string& name : {options.new_database, options.new_policy}) {
    if (name.empty() || model::IsStatementName(name)) continue;
    return UsageError("\"" + name +
                      "\" cannot be the name of a database or retention policy; a name must be "
                      "printable, without a slash or backslash");
  }
  if (!flags.new_replicas.empty()) {
    const std::uint64_t replicas = ParseUnsigned(flags.new_replicas).value_or(0);
    if (replicas == 0 || replicas > kRestoredReplicasMax) {
      return UsageError("-newrf must be a number from 1 to " +
                        std::to_string(kRestoredReplicasMax));
    }
    options.replicas = static_cast<std::uint32_t>(replicas);
  }
  if (!flags.new_duration.empty()) {
    options.duration = ParseFlagRetention(flags.new_duration);
    if (!options.duration) {
      return UsageError("-newduration must be INF, or at least 1h, as in 12h or 30d");
    }
  }
  return options;
}

std::expected<MergeOptions, CommandError> MergeOptionsOf(const CommandFlags& flags) {
  if (!flags.merge && HasMergeFlags(flags)) {
    return UsageError("-measurement, -start, -end and -rate need -merge");
  }
  if (flags.merge && flags.database.empty()) return UsageError("-merge needs -db");
  if (flags.merge && (flags.grants || flags.skip_errors || flags.list ||
                      !(flags.new_replicas + flags.new_duration).empty())) {
    return UsageError("-merge takes none of -newrf, -newduration, -grants, -skip-errors and -list");
  }
  const auto saved = ParsePointSelection(flags);
  if (!saved) return std::unexpected(saved.error());
  const std::vector<std::string>& names = OwnFlags<RestoreFlags>(flags).measurements;
  return ParseRateFlag(flags).transform([&](std::uint64_t rate) {
    return MergeOptions{
        {*saved, std::set(names.begin(), names.end()),
         flags.new_database.empty() ? flags.database : flags.new_database, flags.new_policy},
        rate};
  });
}

/// One row for each database of each manifest.
CommandResult ListSavedBackups(Invocation& invocation, const backup::BackupChoices& choices) {
  std::vector<TableRow> table = {{"Backup", "Database", "Shards", "Size", "Doubts", "Selection"}};
  std::vector<std::string> caveats;
  boost::json::array json;
  for (const std::string& name : choices.manifests) {
    const auto manifest = backup::ReadManifest(*choices.store, name);
    if (!manifest && backup::IsStoreFailure(manifest.error())) {
      return OperationError(manifest.error().message);
    }
    if (!manifest) {
      invocation.Warn(manifest.error().message);
      continue;
    }
    const std::vector<std::string> uncounted = backup::DescribeCaveats(*manifest);
    for (const std::string& text : uncounted) caveats.push_back(name + " " + text);
    struct Total {
      std::uint64_t shards = 0;
      std::uint64_t bytes = 0;
      std::uint64_t doubts = 0;
      std::vector<ShardId> uncompared;
    };
    std::map<std::string, Total> totals;
    // The manifest does not name the database of a shard without an archive, so it counts for all.
    std::uint64_t unarchived = manifest->doubts.size();
    for (const backup::ArchiveEntry& entry : manifest->files) {
      Total& total = totals[entry.database];
      ++total.shards;
      total.bytes += entry.tar_bytes;
      total.doubts += manifest->doubts.count(entry.shard);
      if (entry.is_uncompared) total.uncompared.push_back(entry.shard);
      unarchived -= manifest->doubts.count(entry.shard);
    }
    if (totals.empty()) totals[""] = {};
    const std::string selection = backup::Describe(manifest->selection);
    for (const auto& [database, total] : totals) {
      table.push_back({name, database, std::to_string(total.shards), FormatBytes(total.bytes),
                       std::to_string(total.doubts + unarchived) + (uncounted.empty() ? "" : "+"),
                       selection.empty() ? "-" : selection});
      json.push_back(JsonObject()
                         .Text("backup", name)
                         .Text("database", database)
                         .Number("shards", total.shards)
                         .Number("bytes", total.bytes)
                         .Number("doubts", total.doubts + unarchived)
                         .Text("selection", selection)
                         .Ids("uncompared", total.uncompared)
                         .Flag("may-miss-loss", manifest->may_miss_loss)
                         .Texts("caveats", uncounted)
                         .json());
    }
  }
  if (json.empty()) return OperationError(choices.store->location() + " has no readable manifest");
  PrintSpaceTable(table, invocation.out());
  if (!caveats.empty()) invocation.out() << "\n";
  for (const std::string& caveat : caveats) invocation.out() << PrintableText(caveat) << "\n";
  invocation.SetAnswer(JsonTextOf(json));
  return {};
}

CommandResult RestoreFrom(Invocation& invocation, const CommandFlags& flags,
                          const datanode::Client& client, const std::string& path) {
  auto options = RestoreOptionsOf(flags);
  if (!options) return std::unexpected(options.error());
  auto merge = MergeOptionsOf(flags);
  if (!merge) return std::unexpected(merge.error());
  FileSystem& files = *invocation.environment().files;
  const auto status = files.Stat(path);
  if (status && status->kind == FileKind::kFile && !path.ends_with(backup::kManifestEnding)) {
    return std::unexpected(CommandError{
        true, path + " is neither a backup directory nor a manifest",
        "to restore only the metadata of a .meta file, add -meta-only-overwrite-force"});
  }
  const auto choices = FindBackupsAt(invocation, path);
  if (!choices) return std::unexpected(choices.error());
  if (flags.list) return ListSavedBackups(invocation, *choices);
  const auto archive_choice =
      flags.unite ? backup::ArchiveChoice::kUnited : backup::ArchiveChoice::kNewest;
  auto saved = backup::ReadSavedBackup(*choices, archive_choice);
  if (!saved) return OperationError(saved.error().message + "; nothing was restored");
  if (options->is_cluster) {
    if (CommandResult fits = CheckClusterRestore(invocation, *saved); !fits) return fits;
  }
  const std::optional<tsm::ValueType> set_aside = backup::ParseTypeName(flags.set_aside);
  if (set_aside) {
    CommandResult found = SelectSetAsideValues(invocation, flags, *set_aside, &*saved);
    if (!found) return found;
  }
  if (const ShardId shard = merge->selection.saved.shard; shard != ShardId()) {
    const Status found = backup::SelectShard(shard, &*saved, &*options);
    if (!found) return OperationError(found.error().message + "; nothing was restored");
  }
  const backup::Selection& limit = saved->manifest.selection;
  backup::BackupCoverage coverage{.has_all_databases = saved->manifest.is_almanacs() &&
                                                       !set_aside && limit.database.empty() &&
                                                       limit.shard == ShardId()};
  for (const auto& entry : saved->archives) coverage.archived.insert(entry.first);
  const auto selection = backup::SelectForRestore(saved->metadata, coverage, *options,
                                                  invocation.environment().clock.WallNow());
  if (!selection) {
    return std::unexpected(CommandError{false, selection.error().message,
                                        "restore -list shows the databases of each backup"});
  }
  if (!flags.merge) return RestoreSelected(invocation, flags, client, *saved, *selection);
  if (!choices->is_named && !set_aside) {
    merge->older = {*choices, archive_choice};
    merge->older.choices.manifests.pop_back();
  }
  return RunRestoreMerge(invocation, flags, client, *saved, *selection, *merge);
}

/// A server that cannot list the data nodes leaves the flags as they are; the restore reports why.
CommandFlags WithRestoreTls(Invocation& invocation, const CommandFlags& flags) {
  if (flags.list || flags.data_tls) return flags;
  const auto cluster = invocation.Ask(ProbeQuestion(kCluster, "/show-cluster"))
                           .transform_error(ErrorOf)
                           .and_then([](const std::string& body) { return ParseCluster(body); });
  return cluster ? WithDetectedDataTls(invocation, flags, cluster->data) : flags;
}

CommandResult RestorePoints(Invocation& invocation, const CommandFlags& given,
                            const Arguments& arguments) {
  CHECK(invocation.environment().files != nullptr);
  const auto id = ParseUnsigned(given.abort_id);
  if (given.abort_id.empty()) {
    CommandResult taken = TakeArguments(arguments, {"the backup directory is required"});
    if (!taken) return taken;
  } else if (!id || !arguments.empty() || SelectsForRestore(given) || given.list || given.dry_run) {
    return UsageError("-abort takes only the number of the restore, which health shows");
  }
  const CommandFlags flags = WithRestoreTls(invocation, given);
  const Clock& clock = invocation.environment().clock;
  datanode::TcpDialer dialer(clock, DataStreamOptions(invocation, flags));
  const datanode::Client client(clock, dialer);
  return id ? AbandonRestore(invocation, flags, client, *id)
            : RestoreFrom(invocation, flags, client, arguments[0]);
}

CommandResult Restore(Invocation& invocation, const CommandFlags& flags,
                      const Arguments& arguments) {
  const CommandResult done = flags.force ? RestoreMetadata(invocation, flags, arguments)
                                         : RestorePoints(invocation, flags, arguments);
  return done ? done : CommandResult(NewError(done.error()));
}

}  // namespace

Command RestoreCommand() {
  return {
      .name = "restore",
      .arguments = "<directory>|s3://<bucket>/<prefix>|<manifest>",
      .summary = "restore databases from a backup, or -merge its points into a live database",
      .flags =
          {{"cluster", "", "make an empty cluster into the saved one, with its rules and users",
            OwnFlag<&RestoreFlags::cluster>},
           {"no-subscriptions", "", "with -cluster: leave out the subscriptions, as for a drill",
            OwnFlag<&RestoreFlags::no_subscriptions>},
           {"db", "name", "only this database, and no users", &CommandFlags::database},
           {"rp", "name", "only this retention policy of -db", &CommandFlags::shards_policy},
           {"shard", "id", "only the shard that has this id in the backup",
            &CommandFlags::backup_shard},
           {"merge", "", "write the points into the existing -db; exit 3 if some are rejected",
            &CommandFlags::merge},
           {"measurement", "name", "with -merge: only this measurement; may be repeated",
            OwnFlag<&RestoreFlags::measurements>},
           {"start", "time", "with -merge: only points from this time on, such as 2026-12-28 or 7d",
            &CommandFlags::backup_start},
           {"end", "time", "with -merge: only points up to and including this time",
            &CommandFlags::backup_end},
           {"rate", "bytes", "with -merge: write at most this much a second, such as 5MiB",
            &CommandFlags::backup_rate},
           {"newdb", "name", "give -db this name", &CommandFlags::new_database},
           {"newrp", "name", "give -rp this name", &CommandFlags::new_policy},
           {"newrf", "number", "replication factor of the restored policies",
            &CommandFlags::new_replicas},
           {"newduration", "duration", "duration of the restored policies, such as 30d or INF",
            &CommandFlags::new_duration},
           {"grants", "", "also give existing users and roles their rights on the databases",
            &CommandFlags::grants},
           {"unite", "", "for backups by InfluxDB: combine a full one with its -since backups",
            &CommandFlags::unite},
           {"skip-errors", "", "leave out the shards that cannot be loaded, and then exit with 3",
            &CommandFlags::skip_errors},
           {"set-aside", "type", "restore only the values of this type that the backup set aside",
            &CommandFlags::set_aside},
           {"list", "", "list the backups in the directory; needs no cluster", &CommandFlags::list},
           {"abort", "id", "abandon an interrupted restore; takes no directory",
            &CommandFlags::abort_id},
           DataTlsFlag(),
           {"meta-only-overwrite-force", "",
            "replace all metadata with that of a .meta file, and restore no points",
            &CommandFlags::force},
           {"dry-run", "", "show the plan, and change nothing", &CommandFlags::dry_run},
           {"y", "", "do not ask for confirmation", &CommandFlags::yes}},
      .run = Restore,
      .is_offline = [](const CommandFlags& flags) { return flags.list; },
      .is_ours = true,
      .refuses_empty_values = true};
}

CommandResult CheckMetadataRestoreFlags(const CommandFlags& flags) {
  if (!SelectsForRestore(flags) && !flags.list && flags.abort_id.empty()) return {};
  return UsageError(
      "-meta-only-overwrite-force replaces all metadata; it takes only -dry-run and -y");
}

}  // namespace almanac::ctl
