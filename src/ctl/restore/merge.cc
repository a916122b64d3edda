// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/merge.h"

#include <optional>
#include <utility>

#include "backup/merge/merge_writer.h"
#include "backup/nodes.h"
#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "ctl/backup/location.h"
#include "ctl/backup/metadata.h"
#include "ctl/backup/node_access.h"
#include "ctl/backup/report.h"
#include "ctl/backup/statistics_access.h"
#include "ctl/jobs/job_client.h"
#include "ctl/output/progress_report.h"
#include "ctl/output/table.h"
#include "ctl/restore/merge_claim.h"
#include "ctl/restore/merge_client.h"
#include "ctl/restore/merge_review.h"
#include "ctl/restore/review.h"

namespace almanac::ctl {
namespace {

/// How often `restore -merge` checks that the shards still have the owners to which it writes.
constexpr std::chrono::seconds kOwnerCheckInterval{5};

std::unexpected<CommandError> FailBeforeAnyWrite(CommandError error) {
  error.message += "; nothing was written";
  return std::unexpected(std::move(error));
}

CommandResult FailIfValuesRejected(const backup::Rejections& rejections) {
  if (rejections.total() == 0) return {};
  CommandError error{false, FormatCount(rejections.total(), "value") + " cannot be stored",
                     "remove the causes and repeat the command, or restore the database under "
                     "another name: without -merge, and with -newdb"};
  error.exit_status = kExitWithDoubts;
  return std::unexpected(std::move(error));
}

class MergeRun {
 public:
  MergeRun(Invocation& invocation, const datanode::Client& client, const backup::SavedBackup& saved,
           const MergeOptions& options)
      : invocation_(invocation),
        clock_(invocation.environment().clock),
        client_(client),
        saved_(saved),
        selection_(options.selection),
        older_(options.older),
        bytes_per_second_(options.bytes_per_second),
        file_options_{*invocation.environment().files, ScratchDirectory(invocation.environment())},
        meta_(invocation) {}

  CommandResult Run(const CommandFlags& flags, const backup::RestoreSelection& held) {
    if (CommandResult found = FindDatabase(flags); !found) return FailBeforeAnyWrite(found.error());
    const auto sources = backup::SelectMergeSources(saved_, selection_);
    WarnOfBackupProblems(held, sources);
    backup::MergeReader reader(saved_, selection_, file_options_, metadata_at_planning_,
                               clock_.WallNow());
    CommandResult planned = Plan(reader, sources);
    if (planned) planned = CheckSelection(reader);
    if (!planned) return FailBeforeAnyWrite(planned.error());
    const auto obstacles = FindObstacles();
    if (!obstacles) return FailBeforeAnyWrite(obstacles.error());
    if (!flags.dry_run && !obstacles->empty()) return FailBeforeAnyWrite(obstacles->front());
    const std::vector<std::string> would = ShowPlan(flags);
    if (flags.dry_run) return EndDryRun(would, *obstacles);
    if (!flags.yes && plan_.values > 0) {
      if (!invocation_.Confirm("Merge these values of " + saved_.manifest.name + "?")) {
        return FailBeforeAnyWrite({false, "not confirmed", ""});
      }
      if (CommandResult clear = CheckObstacles(); !clear) return FailBeforeAnyWrite(clear.error());
    }
    MergeClaim claim(invocation_, selection_.database);
    claim.Take();
    backup::MisplacedPoints misplaced(target_.state, selection_, plan_);
    if (CommandResult found = SearchMisplacedPoints(flags, misplaced); !found)
      return FailBeforeAnyWrite(found.error());
    return Merge(reader, misplaced);
  }

 private:
  CommandResult FindDatabase(const CommandFlags& flags) {
    auto live = meta_.CheckRights().and_then([this] { return meta_.ReadMetadata(); });
    if (!live) return std::unexpected(live.error());
    metadata_at_planning_ = std::move(*live);
    if (metadata_at_planning_.databases.Find(selection_.database) == nullptr) {
      const bool is_renamed = selection_.database != selection_.saved.database;
      return std::unexpected(CommandError{
          false, "database " + selection_.database + " does not exist",
          "create it first, or restore all of it: " +
              invocation_.RunHere("restore -db " + ShellWord(selection_.saved.database) +
                                  (is_renamed ? " -newdb " + ShellWord(selection_.database) : "") +
                                  (flags.unite ? " -unite" : "") +
                                  (flags.data_tls ? " -data-tls " : " ") +
                                  ShellWord(saved_.store->PathOf(saved_.manifest.name)))});
    }
    return CheckDataTls(invocation_, flags, metadata_at_planning_.data_nodes->nodes);
  }

  void WarnOfBackupProblems(const backup::RestoreSelection& held,
                            const std::vector<backup::MergeSource>& sources) {
    const std::vector<ShardId> omitted =
        backup::FindUnrestoredItems(saved_, held, metadata_at_planning_, {}).shards;
    const std::set<ShardId> may_have_had_points(omitted.begin(), omitted.end());
    std::set<ShardId> shards;
    std::vector<ShardId> lacking;
    for (const backup::MergeSource& source : sources) {
      shards.insert(source.shard);
      if (may_have_had_points.contains(source.shard)) lacking.push_back(source.shard);
    }
    for (const std::string& warning : saved_.warnings) invocation_.Warn(warning);
    for (const std::string& warning : DescribeDoubts(saved_, shards)) invocation_.Warn(warning);
    if (!lacking.empty()) {
      invocation_.Warn("the backup has no archive of " + backup::NameShardIds(lacking));
    }
  }

  CommandResult Plan(backup::MergeReader& reader, const std::vector<backup::MergeSource>& sources) {
    ProgressReport report(invocation_, {});
    for (std::size_t done = 0; done < sources.size(); ++done) {
      report.Show({PercentOf(done, sources.size()),
                   "Read " + std::to_string(done) + " of " + FormatCount(sources.size(), "shard")});
      const backup::MergeSource& source = sources[done];
      const Status added = backup::AddToMergePlan(
          reader, source,
          backup::FindLivePolicy(metadata_at_planning_, selection_.database, source.policy),
          &plan_);
      if (!added) return OperationError(added.error().message);
    }
    return {};
  }

  CommandResult CheckSelection(const backup::MergeReader& reader) {
    WarnIfOlderBackupHasMore(invocation_, saved_, older_, selection_, plan_, metadata_at_planning_);
    backup::MergeSelection unmatched = selection_;
    unmatched.measurements = reader.UnmatchedMeasurements();
    if (!plan_.sources.empty() && unmatched.measurements.empty()) return {};
    return std::unexpected(ExplainEmptySelection(unmatched, reader.measurements()));
  }

  std::expected<std::vector<CommandError>, CommandError> FindObstacles() {
    auto jobs = JobClient(invocation_).FindHolders(plan_.shards);
    if (!jobs) return std::unexpected(jobs.error());
    auto live = meta_.ReadMetadata();
    if (!live) return std::unexpected(live.error());
    backup::TargetNodes nodes = backup::ListTargetNodes(client_, live->data_nodes->nodes);
    target_ = {std::move(*live), std::move(nodes), std::move(*jobs)};
    return FindMergeObstacles(invocation_, selection_, plan_, target_);
  }

  CommandResult CheckObstacles() {
    return FindObstacles().and_then([](const std::vector<CommandError>& found) -> CommandResult {
      if (found.empty()) return {};
      return std::unexpected(found.front());
    });
  }

  /// Finds the misplaced points, and checks that the shards that have them can also be written to.
  CommandResult SearchMisplacedPoints(const CommandFlags& flags,
                                      backup::MisplacedPoints& misplaced) {
    const std::vector<backup::ShardWork> candidates = misplaced.Candidates();
    if (candidates.empty()) return {};
    auto access = OpenStatisticsAccess(invocation_, flags);
    if (!access) return OperationError(access.error().message);
    const datanode::HandoffProbe probe(clock_, *access->sender, std::move(access->credentials));
    const auto current = ReadCurrentMetadata(invocation_);
    if (!current) return std::unexpected(current.error());
    datanode::NetworkNodeCalls calls(client_, probe);
    datanode::NodeObserver observer(clock_, calls, [&misplaced] {
      return backup::AddressesOf(misplaced.live().data_nodes->nodes);
    });
    datanode::Witness witness(observer, ReadFileHistories(invocation_, *current));
    std::uint64_t listed = 0;
    for (const backup::ShardWork& shard : candidates) {
      for (const auto& [id, node] : target_.nodes) {
        if (const datanode::HeldShard* copy = node.Find(shard.path.id)) listed += copy->size_bytes;
      }
    }
    ProgressReport report(invocation_, {});
    datanode::Throttle throttle(clock_, bytes_per_second_);
    std::uint64_t read = 0;
    const auto on_read = [&](std::uint64_t bytes) {
      read += bytes;
      if (report.is_due()) {
        report.Show({PercentOf(read, listed), "Read " + FormatBytes(read) + " of the live shards"});
      }
      return throttle.Take(bytes, client_.stop());
    };
    if (const Status found = misplaced.Search(client_, witness, file_options_, on_read); !found) {
      return std::unexpected(CommandError{
          false, "cannot exclude that the merge doubles points: " + found.error().message,
          found.error().code == ErrorCode::kExhausted
              ? "merge the backup in parts, with -measurement, or with -start and -end"
              : "remove the cause, and repeat the command; see: " + invocation_.RunHere("status")});
    }
    const std::size_t checked = plan_.shards.size();
    plan_.shards.insert(misplaced.shards().begin(), misplaced.shards().end());
    return plan_.shards.size() == checked ? CommandResult() : CheckObstacles();
  }

  std::vector<std::string> ShowPlan(const CommandFlags& flags) {
    std::vector<std::string> would = DescribeMergePlan(selection_, plan_);
    const std::size_t searched =
        backup::MisplacedPoints(target_.state, selection_, plan_).Candidates().size();
    if (searched > 0) {
      would.insert(would.begin(), "read " + FormatCount(searched, "live shard") +
                                      ", so that no point is written to a second shard");
    }
    would.insert(would.begin(), "read backup " + saved_.manifest.name + " with " +
                                    DescribeMergeSelection(selection_));
    const RejectionReport rejected = DescribeRejections(selection_.database, plan_.rejections);
    for (const std::string& text : rejected.phrases) would.push_back("leave out " + text);
    // The list must precede the prompt, which -o json writes to standard error.
    const bool prompts = !flags.yes && !flags.dry_run;
    std::ostream& out = prompts && invocation_.output() == Output::kJson
                            ? invocation_.environment().err
                            : invocation_.out();
    for (const std::string& line : would) {
      out << (flags.yes && !flags.dry_run ? "Will " : "Would ") << PrintableText(line) << "\n";
    }
    out.flush();
    return would;
  }

  CommandResult EndDryRun(const std::vector<std::string>& would,
                          const std::vector<CommandError>& obstacles) {
    std::vector<std::string> against;
    against.reserve(obstacles.size());
    for (const CommandError& obstacle : obstacles) {
      against.push_back(obstacle.message);
      invocation_.out() << "Problem: " << PrintableText(obstacle.message) << "\n";
    }
    invocation_.out() << "Dry run: nothing was written\n";
    invocation_.SetAnswer(
        JsonObject()
            .Text("command", "restore")
            .Flag("dry_run", true)
            .Text("backup", saved_.manifest.name)
            .Texts("would", would)
            .Texts("against", against)
            .Number("values", plan_.values)
            .Number("rejected-values", plan_.rejections.total())
            .Put("rejected", DescribeRejections(selection_.database, plan_.rejections).json)
            .ToString());
    if (!obstacles.empty()) return FailBeforeAnyWrite(obstacles.front());
    return FailIfValuesRejected(plan_.rejections);
  }

  CommandResult Merge(backup::MergeReader& reader, const backup::MisplacedPoints& misplaced) {
    MergeRecord record{
        selection_.database, saved_.manifest.name,    DescribeMergeSelection(selection_), false,
        plan_.values,        plan_.rejections.total()};
    if (CommandResult begun = meta_.Record(record); !begun)
      return FailBeforeAnyWrite(begun.error());
    backup::MergeWriter writer(client_, selection_.database, misplaced, bytes_per_second_,
                               std::bind_front(&MergeRun::CreateGroup, this));
    if (const Status written = Write(reader, writer); !written) {
      CommandError error = meta_failure_.value_or(CommandError{false, written.error().message, ""});
      error.message += "; " + std::to_string(writer.written()) + " of " +
                       FormatCount(plan_.values, "value") + " had been written";
      error.next = "repeat the command; until it has finished, replicas can differ";
      return std::unexpected(std::move(error));
    }
    record.is_finished = true;
    record.values = writer.written();
    record.rejected = writer.rejections().total();
    if (const CommandResult ended = meta_.Record(record); !ended) {
      invocation_.Warn("the end of the merge was not recorded: " + ended.error().message);
    }
    const RejectionReport rejected = DescribeRejections(selection_.database, writer.rejections());
    for (const std::string& text : rejected.phrases) {
      invocation_.out() << "Left out " << PrintableText(text) << "\n";
    }
    invocation_.Report("Merged " + FormatCount(record.values, "value") + " from " + record.backup +
                           " into " + FormatCount(writer.shard_count(), "shard") + " of " +
                           record.database,
                       JsonObject()
                           .Text("backup", record.backup)
                           .Text("database", record.database)
                           .Number("shards", writer.shard_count())
                           .Number("values", record.values)
                           .Number("rejected-values", record.rejected)
                           .Put("rejected", rejected.json));
    return FailIfValuesRejected(writer.rejections());
  }

  Status Write(backup::MergeReader& reader, backup::MergeWriter& writer) {
    ProgressReport report(invocation_, {});
    Instant check_at = clock_.Now() + kOwnerCheckInterval;
    const auto check_owners = [&] {
      return ReadLiveMetadata().and_then([&](const model::PublicState& live) {
        check_at = clock_.Now() + kOwnerCheckInterval;
        return writer.CheckOwners(live);
      });
    };
    for (const backup::MergeSource& source : plan_.sources) {
      const auto add = [&](const backup::SelectedValues& values) {
        if (report.is_due()) {
          report.Show({PercentOf(writer.written(), plan_.values),
                       "Wrote " + std::to_string(writer.written()) + " of " +
                           FormatCount(plan_.values, "value")});
        }
        const Status added = writer.Add(source.policy, values);
        return added && clock_.Now() >= check_at ? check_owners() : added;
      };
      Status written =
          reader.Read(source, &writer.rejections(), add).and_then([&] { return writer.Flush(); });
      if (!written) return written;
    }
    return check_owners().and_then([&] { return writer.CheckCopies(); });
  }

  Result<model::PublicState> CreateGroup(const std::string& policy, model::UnixNanos time) {
    const CommandResult created = meta_.CreateGroup(selection_.database, policy, time);
    return created ? ReadLiveMetadata() : SaveMetaFailure(created.error());
  }

  Result<model::PublicState> ReadLiveMetadata() {
    auto live = meta_.ReadMetadata();
    if (!live) return SaveMetaFailure(live.error());
    return std::move(*live);
  }

  /// Saves a meta server's CommandError for the final report, and returns a plain Error for the
  /// backup library, whose type cannot carry those details.
  std::unexpected<Error> SaveMetaFailure(const CommandError& error) {
    meta_failure_ = error;
    return Fail(ErrorCode::kUnavailable, error.message);
  }

  Invocation& invocation_;
  const Clock& clock_;
  const datanode::Client& client_;
  const backup::SavedBackup& saved_;
  const backup::MergeSelection& selection_;
  const OlderBackups& older_;
  const std::uint64_t bytes_per_second_;
  const backup::ShardFileOptions file_options_;
  MergeClient meta_;
  model::PublicState metadata_at_planning_;  ///< The metadata from which the plan was made.
  backup::MergePlan plan_;
  MergeTarget target_;
  std::optional<CommandError> meta_failure_;
};

}  // namespace

CommandResult RunRestoreMerge(Invocation& invocation, const CommandFlags& flags,
                              const datanode::Client& client, const backup::SavedBackup& saved,
                              const backup::RestoreSelection& held, const MergeOptions& options) {
  return MergeRun(invocation, client, saved, options).Run(flags, held);
}

std::string FormatMergeCommandLine(const Invocation& invocation, const CommandFlags& flags,
                                   const backup::SavedBackup& saved, const std::string& database) {
  std::string words = "restore -merge";
  for (const auto& [flag, value] :
       {std::pair("db", flags.database.empty() ? database : flags.database),
        {"rp", flags.shards_policy},
        {"shard", flags.backup_shard},
        {"newdb", flags.new_database},
        {"newrp", flags.new_policy},
        {"set-aside", flags.set_aside}}) {
    if (!value.empty()) words += std::string(" -") + flag + " " + ShellWord(value);
  }
  if (flags.unite) words += " -unite";
  if (flags.data_tls) words += " -data-tls";
  // A named manifest would turn off the comparison with older backups.
  const std::string path =
      saved.is_named ? saved.store->PathOf(saved.manifest.name) : saved.store->location();
  return invocation.RunHere(words + " " + ShellWord(path));
}

}  // namespace almanac::ctl
