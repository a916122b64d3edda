// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/points_restore.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <utility>

#include "backup/restore/loader.h"
#include "base/os/await.h"
#include "base/text/lists.h"
#include "base/text/quantities.h"
#include "ctl/backup/location.h"
#include "ctl/backup/node_access.h"
#include "ctl/connection/current_metadata.h"
#include "ctl/output/progress_report.h"
#include "ctl/output/table.h"
#include "ctl/restore/abandon.h"
#include "ctl/restore/cluster_restore.h"
#include "ctl/restore/homes.h"
#include "ctl/restore/merge.h"
#include "ctl/restore/restore_client.h"
#include "ctl/restore/review.h"
#include "ctl/restore/shard_ids.h"
#include "ctl/restore/skipped_copies.h"
#include "ctl/restore/unrestored_text.h"
#include "datanode/fan_out.h"
#include "model/backups/restores.h"

namespace almanac::ctl {
namespace {

/// A copy that is missing after its load is loaded once more.
constexpr int kLoadRounds = 2;
/// A dry run checks no further archives after this many.
constexpr std::size_t kArchiveProblemsMax = 100;
/// For the data nodes to learn of the databases.
constexpr std::chrono::seconds kRestoreBarrierPatience{30};
constexpr std::chrono::milliseconds kRestoreBarrierInterval{20};

std::unexpected<CommandError> NothingRestored(CommandError error) {
  error.message += "; nothing was restored";
  return std::unexpected(std::move(error));
}

Progress ProgressOfLoad(const std::string& verb, const backup::LoadProgress& done,
                        std::size_t shards) {
  return {PercentOf(done.shards, shards), verb + " " + std::to_string(done.shards) + " of " +
                                              FormatCount(shards, "shard") + " (" +
                                              FormatBytes(done.bytes) + ")"};
}

class PointsRestoreRun {
 public:
  PointsRestoreRun(Invocation& invocation, const datanode::Client& client,
                   const backup::SavedBackup& saved, const backup::RestoreSelection& selection)
      : invocation_(invocation),
        clock_(invocation.environment().clock),
        client_(client),
        saved_(saved),
        selection_(selection),
        options_{*invocation.environment().files, ScratchDirectory(invocation.environment())},
        meta_(invocation, NewRestoreRunnerId()),
        homes_(invocation) {
    if (selection.options.is_cluster) cluster_.emplace(invocation, saved, selection);
  }

  CommandResult Run(const CommandFlags& flags) {
    skips_errors_ = flags.skip_errors;
    if (CommandResult read = Review(flags); !read) return read;
    if (!review_.against.empty() && !flags.dry_run) return NothingRestored(review_.against.front());
    for (const std::string& warning : review_.warnings) invocation_.Warn(warning);
    const bool prompts = !flags.yes && !flags.dry_run;
    // The list must precede the prompt, which -o json writes to standard error.
    std::ostream& out = prompts && invocation_.output() == Output::kJson
                            ? invocation_.environment().err
                            : invocation_.out();
    for (const std::string& line : review_.would) {
      out << (flags.yes && !flags.dry_run ? "Will " : "Would ") << PrintableText(line) << "\n";
    }
    out.flush();
    if (prompts && !invocation_.Confirm("Restore " + saved_.manifest.name + "?")) {
      return NothingRestored({false, "not confirmed", ""});
    }
    if (flags.dry_run) return EndDryRun();
    if (const auto problems = CheckArchives(/*problems_max=*/1); !problems.empty()) {
      return NothingRestored(problems.front());
    }
    if (CommandResult added = AddDatabases(); !added) return added;
    CommandResult granted = cluster_ ? cluster_->Finish() : Grant();
    AwaitDataNodes();
    const SkippedReport skipped = DescribeSkipped(saved_, skipped_);
    for (const std::string& text : skipped.phrases) {
      invocation_.out() << "Left out " << PrintableText(text) << "\n";
    }
    if (!granted) return granted;
    Report(skipped);
    NameMissingGrants();
    if (cluster_) cluster_->Report();
    return skipped.verdict;
  }

 private:
  CommandResult Review(const CommandFlags& flags) {
    auto live = ReadCurrentMetadata(invocation_);
    if (!live) return std::unexpected(live.error());
    if (auto fits = CheckDataTls(invocation_, flags, live->state.data_nodes->nodes); !fits) {
      return NothingRestored(fits.error());
    }
    auto open = meta_.List();
    if (!open) return std::unexpected(open.error());
    target_.open = std::move(*open);
    target_.nodes = backup::ListTargetNodes(client_, live->state.data_nodes->nodes);
    live = ReadCurrentMetadata(invocation_);
    if (!live) return std::unexpected(live.error());
    const auto extras = ReadBackupExtras(invocation_, *live);
    if (!extras) return std::unexpected(extras.error());
    for (model::Command& extra : wire::DecodeBackupExtras(*extras).value_or(ExtraCommands())) {
      if (auto* access = std::get_if<model::RestoreAccess>(&extra)) target_.roles = access->roles;
      if (auto* homes = std::get_if<model::RestorePlacement>(&extra)) target_.rules = homes->rules;
    }
    target_.state = std::move(live->state);
    homes_.AdoptMinimums(selection_, &target_.rules);
    target_.merge_command = [this, &flags](const std::string& database) {
      return FormatMergeCommandLine(invocation_, flags, saved_, database);
    };
    review_ = ReviewRestore(saved_, selection_, target_);
    if (cluster_) cluster_->Review(target_, &review_);
    if (flags.grants) grants_ = std::exchange(review_.unrestored.grants, {});
    for (const backup::SavedGrant& grant : grants_) {
      review_.would.push_back("grant " + SavedGrantText(grant));
    }
    left_out_ = DescribeUnrestoredItems(invocation_, review_.unrestored);
    for (const std::string& text : left_out_) review_.would.push_back("leave out " + text);
    if (cluster_ && cluster_->has_databases()) return {};
    ReviewShardIds(saved_, target_, clock_.WallNow(), &review_);
    return homes_.Choose(saved_, selection_, target_, &review_);
  }

  std::vector<CommandError> CheckArchives(std::size_t problems_max) {
    std::vector<CommandError> problems;
    ProgressReport report(invocation_, {});
    backup::LoadProgress progress;
    for (const backup::ShardArchives* archives : review_.archives) {
      report.Show(ProgressOfLoad("Checked", progress, review_.archives.size()));
      const Status checked = backup::CheckSavedArchives(*saved_.store, *archives, options_);
      progress = {progress.shards + 1, progress.bytes + backup::TarBytesOf(*archives)};
      if (checked) continue;
      const bool can_skip = backup::IsArchiveFault(checked.error());
      if (can_skip && skips_errors_) {
        skipped_.push_back({&archives->front(), "", checked.error().message});
        continue;
      }
      problems.push_back(
          {false, checked.error().message, std::string(can_skip ? kSkipErrorsAdvice : "")});
      if (!can_skip || problems.size() == problems_max) break;
    }
    return problems;
  }

  CommandResult EndDryRun() {
    for (CommandError& problem : CheckArchives(kArchiveProblemsMax)) {
      review_.against.push_back(NothingRestored(std::move(problem)).error());
    }
    const SkippedReport skipped = DescribeSkipped(saved_, skipped_);
    for (const std::string& text : skipped.phrases) {
      review_.would.push_back("leave out " + text);
      invocation_.out() << "Would " << PrintableText(review_.would.back()) << "\n";
    }
    std::vector<std::string> against;
    against.reserve(review_.against.size());
    for (const CommandError& problem : review_.against) against.push_back(problem.message);
    for (const std::string& problem : against) {
      invocation_.out() << "Problem: " << PrintableText(problem) << "\n";
    }
    invocation_.out() << "Dry run: nothing was restored\n";
    invocation_.SetAnswer(JsonObject()
                              .Text("command", "restore")
                              .Flag("dry_run", true)
                              .Texts("would", review_.would)
                              .Texts("against", against)
                              .Put("missing", skipped.json)
                              .ToString());
    return against.empty() ? skipped.verdict : std::unexpected(review_.against.front());
  }

  CommandResult AddDatabases() {
    if (cluster_ && cluster_->has_databases()) return cluster_->Begin();
    if (CommandResult begun = Begin(); !begun) return begun;
    CommandResult loaded = Load();
    if (loaded && cluster_) loaded = cluster_->Begin();
    if (!loaded) return Interrupted(loaded.error());
    return Finish(cluster_ ? model::FinishRestore() : selection_.finish);
  }

  CommandResult Begin() {
    model::BeginRestore command{.source = review_.source,
                                .backup = saved_.manifest.name,
                                .databases = selection_.databases,
                                .ids_above = review_.ids_above};
    for (const auto& [id, node] : target_.nodes) {
      if (!node.shards) command.absent.push_back(id);
    }
    CommandResult begun = homes_.Store();
    if (begun) begun = meta_.Begin(std::move(command));
    homes_.Release(begun.has_value());
    if (!begun && begun.error().status / 100 == 4) return NothingRestored(begun.error());
    return begun;
  }

  /// Every shard with an archive, with all of its owners.
  std::expected<std::vector<backup::ShardToLoad>, CommandError> ReadPlan() {
    const auto shown = meta_.Show(meta_.id());
    if (!shown) return std::unexpected(shown.error());
    std::map<ShardId, datanode::ShardPath> paths;
    model::ForEachRestoredShard(selection_.databases,
                                [&](auto& database, auto& policy, auto& shard) {
                                  paths[shard.source] = {database.name, policy.name, {}};
                                });
    std::vector<backup::ShardToLoad> shards;
    for (const model::RestoredShard& shard : shown->shards) {
      const auto archive = saved_.archives.find(shard.source);
      if (archive == saved_.archives.end()) continue;
      backup::ShardToLoad& next =
          shards.emplace_back(backup::ShardToLoad{&archive->second, paths[shard.source], {}});
      next.path.id = reserved_shard_ = shard.id;
      for (const NodeId owner : shard.owners) {
        const auto node = target_.nodes.find(owner);
        if (node == target_.nodes.end()) return OperationError("a data node has joined meanwhile");
        next.owners.push_back(node->second.address);
        if (!std::ranges::contains(owners_, owner, &model::Node::id)) {
          owners_.push_back({owner, "", node->second.address, {}});
        }
      }
    }
    if (shards.size() != review_.archives.size()) {
      return OperationError("the open restore has other shards than the backup");
    }
    return shards;
  }

  [[nodiscard]] const backup::TargetNode& NodeAt(const std::string& address) const {
    const auto has_address = [&](const auto& entry) { return entry.second.address == address; };
    return std::ranges::find_if(target_.nodes, has_address)->second;
  }

  [[nodiscard]] bool IsSkipped(const backup::ShardToLoad& shard, const std::string& node) const {
    return std::ranges::any_of(skipped_, [&](const backup::SkippedCopy& copy) {
      return copy.archive == &shard.archives->front() && copy.node == node;
    });
  }

  CommandResult Load() {
    auto all = ReadPlan();
    if (!all) return std::unexpected(all.error());
    if (all->empty()) return {};
    ListAgain();  // Until the hold was taken, another process could change the copies.
    // The metadata of the review may list databases that have been dropped since.
    const auto live = meta_.ReadMetadata();
    if (!live) return std::unexpected(live.error());
    backup::CreateUpcomingShards(client_, *live, target_.nodes);
    std::vector<backup::ShardToLoad> pending;
    for (backup::ShardToLoad shard : *all) {
      shard.is_skipped = IsSkipped(shard, "");
      if (CommandResult kept = KeepLoadedCopies(&shard); !kept) return kept;
      if (!shard.owners.empty()) pending.push_back(std::move(shard));
    }
    for (int round = 0; round < kLoadRounds; ++round) {
      if (CommandResult loaded = Upload(pending); !loaded) return loaded;
      std::set<ShardId> empty;
      for (const backup::ShardToLoad& shard : pending) {
        if (shard.is_empty) empty.insert(shard.path.id);
      }
      std::erase_if(
          *all, [&](const backup::ShardToLoad& shard) { return empty.contains(shard.path.id); });
      pending = MissingCopies(*all);
      if (pending.empty()) return {};
    }
    return OperationError(pending.front().owners.front() + " does not list the files of " +
                          pending.front().archives->front().file_name + "; check that node's log");
  }

  /// Takes the owners out of `*shard` that have a complete copy from an earlier run.
  CommandResult KeepLoadedCopies(backup::ShardToLoad* shard) {
    if (shard->is_skipped) return {};
    for (const std::string& owner : std::exchange(shard->owners, {})) {
      if (CommandResult held = meta_.Renew(); !held) return held;
      const Result<bool> is_kept = backup::ReopenIfLoaded(client_, NodeAt(owner), shard->path.id,
                                                          shard->archives->front().tsm_bytes);
      if (!is_kept) return OperationError(is_kept.error().message);
      if (*is_kept) {
        ++kept_copies_;
      } else {
        shard->owners.push_back(owner);
      }
    }
    return {};
  }

  CommandResult Upload(std::vector<backup::ShardToLoad>& shards) {
    for (const model::Node& owner : owners_) {
      const auto& listing = target_.nodes.at(owner.id).shards;
      if (listing || listing.error().code != ErrorCode::kTimeout) continue;
      return OperationError(backup::HungNode(owner.tcp_address, listing.error()).message);
    }
    CommandResult held;
    ProgressReport report(invocation_, {});
    const Environment& environment = invocation_.environment();
    datanode::UploadInterrupter interrupter(environment.clock);
    const auto suspend = std::bind_front(&datanode::UploadInterrupter::Suspend, &interrupter);
    const auto intercepted = environment.on_suspend ? environment.on_suspend(suspend) : nullptr;
    const auto supervise = [&](const backup::LoadProgress& progress) -> Result<Deadline> {
      report.Show(ProgressOfLoad("Loaded", progress, shards.size()));
      held = meta_.Renew();
      if (!held) return Fail(ErrorCode::kClosed, "");
      return meta_.held_until();
    };
    const Status loaded =
        backup::LoadShards(client_, *saved_.store, options_, shards, {supervise, &interrupter},
                           skips_errors_ ? &skipped_ : nullptr);
    if (!held || loaded) return held;
    is_damaged_ = loaded.error().code == ErrorCode::kCorrupt;
    is_refused_ = loaded.error().code == ErrorCode::kPrecondition;
    return std::unexpected(CommandError{false, loaded.error().message,
                                        std::string(is_damaged_ ? kSkipErrorsAdvice : "")});
  }

  void ListAgain() {
    for (auto& [id, node] : backup::ListTargetNodes(client_, owners_))
      target_.nodes[id] = std::move(node);
  }

  std::vector<backup::ShardToLoad> MissingCopies(const std::vector<backup::ShardToLoad>& shards) {
    ListAgain();
    std::vector<backup::ShardToLoad> missing;
    for (backup::ShardToLoad shard : shards) {
      std::erase_if(shard.owners, [&](const std::string& owner) {
        return NodeAt(owner).Find(shard.path.id) != nullptr || IsSkipped(shard, owner);
      });
      if (!shard.owners.empty()) missing.push_back(std::move(shard));
    }
    return missing;
  }

  /// A repetition cannot cure a damaged archive, so that restore is removed.
  CommandResult Interrupted(CommandError error) {
    if (is_damaged_ && RemoveRestore(invocation_, client_, meta_)) return NothingRestored(error);
    if (error.status == 404 || error.status == 423) {
      error.next = "another process has taken over, finished or abandoned this restore";
      return std::unexpected(std::move(error));
    }
    meta_.Release();
    error.next = "repeat the command to continue, or abandon the restore: " +
                 invocation_.RunHere("restore -abort " + std::to_string(meta_.id()));
    if (is_refused_) error.next.insert(0, std::string(kSkipErrorsAdvice) + "; otherwise ");
    return std::unexpected(std::move(error));
  }

  CommandResult Finish(const model::FinishRestore& finish) {
    const CommandResult finished = meta_.Finish(finish);
    if (finished) return {};
    CommandError error = finished.error();
    // 404 can mean that an earlier attempt was applied, and only its response was lost.
    if (error.status == 404 && IsInMetadata(finish)) return {};
    if (error.status / 100 == 4 && error.status != 404) return Interrupted(error);
    error.next =
        cluster_
            ? "repeat the command to continue"
            : "the restore may have finished; if the databases are missing, repeat the command";
    return std::unexpected(error);
  }

  [[nodiscard]] bool IsInMetadata(const model::FinishRestore& finish) {
    const auto live = meta_.ReadMetadata();
    if (!live) return false;
    const auto& databases = live->databases;
    const auto has_database = [&](const auto& each) {
      return databases.Find(each.name) != nullptr;
    };
    const auto has_user = [&](const auto& each) { return live->users.Find(each.name) != nullptr; };
    return std::ranges::all_of(selection_.databases, has_database) &&
           std::ranges::all_of(finish.users, has_user) &&
           (reserved_shard_ == ShardId() ||
            model::ShardIndex::Build(databases).Find(databases, reserved_shard_));
  }

  /// Applies the saved grants. The databases exist now, so the restore cannot be repeated; an error
  /// therefore lists the commands for the remaining grants.
  CommandResult Grant() {
    CommandError error{.message = "", .next = "", .names_node = true};
    for (const backup::SavedGrant& grant : grants_) {
      // A 4xx concerns only one grant. After any other failure, the rest would time out too.
      if (error.message.empty() || error.status / 100 == 4) {
        const CommandResult granted = meta_.Grant(grant);
        if (granted) continue;
        error.status = granted.error().status;
        error.message = "the databases were restored, but the grant of " + SavedGrantText(grant) +
                        " failed: " + granted.error().message;
      }
      error.next += (error.next.empty() ? "run: " : "; ") + GrantCommand(invocation_, grant);
    }
    return error.message.empty() ? CommandResult() : std::unexpected(std::move(error));
  }

  /// A drop removes the grants on its database, so a restore alone leaves the users locked out.
  void NameMissingGrants() {
    if (review_.unrestored.grants.empty()) return;
    invocation_.out() << "Without -grants, the saved grants were left out, so their users get 403; "
                         "to add them, run:\n";
    for (const backup::SavedGrant& grant : review_.unrestored.grants) {
      invocation_.out() << "  " << PrintableText(GrantCommand(invocation_, grant)) << "\n";
    }
  }

  void AwaitDataNodes() {
    if (selection_.databases.empty()) return;
    const Deadline deadline = clock_.Now() + kRestoreBarrierPatience;
    std::vector<std::string> addresses;
    for (const auto& [id, node] : target_.nodes) {
      if (node.shards) addresses.push_back(node.address);
    }
    const auto warnings = datanode::AskEach(addresses, [&](const std::string& address) {
      const auto knows = [&] {
        return client_.KnowsDatabase(address, selection_.databases.back().name).value_or(false);
      };
      if (PollUntil(clock_, deadline, kRestoreBarrierInterval, knows)) return std::string();
      return "data node " + address + " does not know the restored databases yet";
    });
    for (const std::string& warning : warnings) {
      if (!warning.empty()) invocation_.Warn(warning);
    }
  }

  void Report(const SkippedReport& skipped) {
    std::vector<std::string> names;
    names.reserve(selection_.databases.size());
    for (const model::RestoredDatabase& each : selection_.databases) names.push_back(each.name);
    const std::vector<ShardId>& lacking = review_.unrestored.shards;
    invocation_.Report(
        "Restored " + FormatCount(names.size(), "database") + " with " +
            FormatCount(review_.archives.size(), "shard") + " (" + FormatBytes(review_.bytes) +
            ") from " + saved_.manifest.name +
            (lacking.empty() ? "" : ", which has no archive of " + backup::NameShardIds(lacking)) +
            (skipped.phrases.empty() ? "" : "; the parts above are missing"),
        JsonObject()
            .Text("backup", saved_.manifest.name)
            .Texts("databases", names)
            .Number("shards", review_.archives.size())
            .Number("bytes", review_.bytes)
            .Number("kept_copies", kept_copies_)
            .Texts("kept_users", review_.kept_users)
            .Texts("kept_roles", review_.kept_roles)
            .Number("grants", grants_.size())
            .Ids("shards_without_archive", lacking)
            .Texts("left_out", left_out_)
            .Put("missing", skipped.json));
  }

  using ExtraCommands = std::vector<model::Command>;

  Invocation& invocation_;
  const Clock& clock_;
  const datanode::Client& client_;
  const backup::SavedBackup& saved_;
  const backup::RestoreSelection& selection_;
  const backup::ShardFileOptions options_;
  RestoreClient meta_;
  RestorePlacementPlanner homes_;
  std::optional<ClusterRestore> cluster_;  ///< With -cluster.
  RestoreTarget target_;
  RestoreReview review_;
  std::vector<backup::SavedGrant> grants_;  ///< With -grants.
  std::vector<std::string> left_out_;
  std::vector<model::Node> owners_;
  ShardId reserved_shard_;  ///< Any one of them.
  std::size_t kept_copies_ = 0;
  bool is_damaged_ = false;
  bool is_refused_ = false;  ///< By a data node.
  bool skips_errors_ = false;
  std::vector<backup::SkippedCopy> skipped_;
};

}  // namespace

CommandResult RestoreSelected(Invocation& invocation, const CommandFlags& flags,
                              const datanode::Client& client, const backup::SavedBackup& saved,
                              const backup::RestoreSelection& selection) {
  return PointsRestoreRun(invocation, client, saved, selection).Run(flags);
}

}  // namespace almanac::ctl
