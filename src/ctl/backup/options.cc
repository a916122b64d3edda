// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Which flags of `backup` go together, and what their values mean.
//
// Layer: ctl.
#include "ctl/backup/options.h"

#include <algorithm>
#include <any>
#include <array>
#include <optional>
#include <tuple>
#include <utility>
#include <vector>

#include "base/go/go_time.h"
#include "base/numbers.h"
#include "ctl/backup/node_access.h"
#include "ctl/command_line/own_flags.h"

namespace almanac::ctl {
namespace {

/// With default settings, a node drops an empty queue from its list within a minute.
constexpr std::chrono::minutes kDefaultPatience{2};

struct OwnBackupFlags {
  bool skip_compare = false;
};

std::unexpected<CommandError> InvalidFlag(const std::string& flag, const std::string& value,
                                          std::string next) {
  return std::unexpected(CommandError{true, "invalid -" + flag + ": " + value, std::move(next)});
}

std::optional<std::uint64_t> ParseRate(std::string_view text) {
  constexpr std::array<std::pair<std::string_view, std::uint64_t>, 8> kUnits = {
      {{"", 1},
       {"B", 1},
       {"KB", 1000},
       {"MB", 1'000'000},
       {"GB", 1'000'000'000},
       {"KiB", 1 << 10},
       {"MiB", 1 << 20},
       {"GiB", 1 << 30}}};
  const std::size_t digits = std::min(text.find_first_not_of("0123456789"), text.size());
  const std::uint64_t number = ParseUnsigned(text.substr(0, digits)).value_or(0);
  for (const auto& [name, factor] : kUnits) {
    std::uint64_t rate = 0;
    if (text.substr(digits) != name || __builtin_mul_overflow(number, factor, &rate)) continue;
    if (rate >= 1000) return rate;
  }
  return std::nullopt;
}

/// A flag that an action would ignore is refused, so that its effect is never assumed.
std::expected<BackupAction, CommandError> ParseAction(const CommandFlags& flags,
                                                      const BackupOptions& options) {
  std::vector<std::pair<BackupAction, std::string>> actions;
  if (flags.strategy == "only-meta")
    actions.emplace_back(BackupAction::kOnlyMeta, "-strategy only-meta");
  if (flags.estimate) actions.emplace_back(BackupAction::kEstimate, "-estimate");
  if (flags.verify) actions.emplace_back(BackupAction::kVerify, "-verify");
  if (flags.only_prune) actions.emplace_back(BackupAction::kOnlyPrune, "-only-prune");
  if (actions.empty()) return BackupAction::kBackUp;
  const auto& [action, name] = actions.front();
  if (actions.size() > 1) return UsageError(name + " cannot be combined with " + actions[1].second);
  if (action == BackupAction::kOnlyPrune && options.keep == 0)
    return UsageError(name + " needs -keep");
  if (action != BackupAction::kOnlyPrune && options.keep != 0) {
    return UsageError(name + " cannot be combined with -keep");
  }
  const bool reads_directory =
      action == BackupAction::kVerify || action == BackupAction::kOnlyPrune;
  if (reads_directory && !flags.backup_from.empty()) {
    return UsageError(name + " cannot be combined with -from");
  }
  if (action != BackupAction::kEstimate && options.skips_comparisons) {
    return UsageError(name + " cannot be combined with -skip-compare");
  }
  if (action != BackupAction::kEstimate &&
      (options.is_full || options.selection != backup::Selection())) {
    return UsageError(name + " takes none of -full, -db, -rp, -shard, -start and -end");
  }
  return action;
}

}  // namespace

std::expected<backup::Selection, CommandError> ParsePointSelection(const CommandFlags& flags) {
  backup::Selection selection{flags.database, flags.shards_policy, ShardId(), {}};
  if (!selection.policy.empty() && selection.database.empty()) return UsageError("-rp needs -db");
  if (!flags.backup_shard.empty()) {
    selection.shard = ShardId(ParseUnsigned(flags.backup_shard).value_or(0));
    if (selection.shard == ShardId()) {
      return InvalidFlag("shard", flags.backup_shard, "give an id that show-shards lists");
    }
  }
  for (const auto& [flag, text, time] :
       {std::tuple("start", &flags.backup_start, &selection.times.first),
        std::tuple("end", &flags.backup_end, &selection.times.last)}) {
    if (text->empty()) continue;
    const std::optional<WallTime> parsed = ParseGoTime(*text).value_or(std::nullopt);
    if (!parsed) return InvalidFlag(flag, *text, "write it in RFC 3339: 2026-12-24T08:00:00Z");
    *time = parsed->unix_nanos;
  }
  if (selection.times.first > selection.times.last) return UsageError("-start is after -end");
  return selection;
}

std::expected<std::uint64_t, CommandError> ParseRateFlag(const CommandFlags& flags) {
  const std::uint64_t rate = ParseRate(flags.backup_rate).value_or(0);
  if (flags.backup_rate.empty() || rate != 0) return rate;
  return InvalidFlag("rate", flags.backup_rate, "give at least 1KB, for example 50MiB");
}

FlagTable<CommandFlags> BackupFlags() {
  return {
      {"strategy", "incremental|full|only-meta",
       "copy the changed shards (default), all shards, or only the metadata",
       &CommandFlags::strategy},
      {"full", "", "the same as -strategy full", &CommandFlags::full_backup},
      {"db", "name", "only the points of this database", &CommandFlags::database},
      {"rp", "name", "only the points of this retention policy of -db",
       &CommandFlags::shards_policy},
      {"shard", "id", "only the points of this shard", &CommandFlags::backup_shard},
      {"start", "time", "only points from this time on, such as 2026-12-28 or 7d",
       &CommandFlags::backup_start},
      {"end", "time", "only points up to and including this time", &CommandFlags::backup_end},
      {"from", "address", "of equal replicas, read the one on this data node",
       &CommandFlags::backup_from},
      {"skip-compare", "", "read one replica of each busy, healthy shard, without a comparison",
       OwnFlag<&OwnBackupFlags::skip_compare>},
      {"estimate", "", "print how much would be transferred, and change nothing",
       &CommandFlags::estimate},
      {"rate", "bytes", "read at most this much a second from all nodes together, such as 50MiB",
       &CommandFlags::backup_rate},
      {"wait", "duration", "wait this long for handoff, restarts and stalled jobs (default 2m)",
       &CommandFlags::wait},
      {"keep", "count", "then delete all but this many backups, and the newest without doubts",
       &CommandFlags::keep},
      {"only-prune", "", "with -keep: make no backup first; needs no cluster",
       &CommandFlags::only_prune},
      {"verify", "", "check the directory's backups instead; needs no cluster",
       &CommandFlags::verify},
      DataTlsFlag(),
      DataUserFlag(),
      DataPasswordFlag(),
  };
}

std::expected<BackupOptions, CommandError> ParseBackupOptions(const CommandFlags& flags,
                                                              const Arguments& arguments) {
  if (auto taken = TakeArguments(arguments, {"the destination directory is required"}); !taken) {
    return std::unexpected(taken.error());
  }
  const std::string& strategy = flags.strategy;
  if (!strategy.empty() && strategy != "incremental" && strategy != "full" &&
      strategy != "only-meta") {
    return InvalidFlag("strategy", strategy, "use incremental, full or only-meta");
  }
  if (flags.full_backup && strategy == "incremental") {
    return UsageError("-full cannot be combined with -strategy incremental");
  }
  if (flags.data_user.empty() != flags.data_password_file.empty()) {
    return UsageError("give both -data-user and -data-pwd-file, or neither");
  }
  if (flags.wait < Duration::zero()) return UsageError("invalid -wait: must not be negative");
  const auto selection = ParsePointSelection(flags);
  if (!selection) return std::unexpected(selection.error());
  BackupOptions options;
  options.directory = arguments[0];
  options.is_full = flags.full_backup || strategy == "full";
  const auto* own = std::any_cast<OwnBackupFlags>(&flags.own);  // `usage` has none.
  options.skips_comparisons = own != nullptr && own->skip_compare;
  options.selection = *selection;
  options.patience = flags.wait == Duration::zero()
                         ? Duration(kDefaultPatience)
                         : std::min<Duration>(flags.wait, std::chrono::hours(24));
  options.outlasts_timed_waits = flags.wait == Duration::zero();
  options.keep = ParseUnsigned(flags.keep).value_or(0);
  if (!flags.keep.empty() && options.keep == 0) {
    return InvalidFlag("keep", flags.keep, "give a number of backups, at least 1");
  }
  const auto rate = ParseRateFlag(flags);
  if (!rate) return std::unexpected(rate.error());
  options.bytes_per_second = *rate;
  return ParseAction(flags, options).transform([&options](BackupAction action) {
    options.action = action;
    return options;
  });
}

}  // namespace almanac::ctl
