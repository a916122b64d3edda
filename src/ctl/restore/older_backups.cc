// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/older_backups.h"

#include <map>
#include <string>

#include "backup/directory.h"
#include "base/text/quantities.h"
#include "base/text/shell_word.h"
#include "ctl/backup/location.h"
#include "ctl/output/progress_report.h"
#include "ctl/restore/other_backups.h"

namespace almanac::ctl {
namespace {

/// An older backup causes a warning if it has at least this many times as many values as the chosen
/// backup.
constexpr std::uint64_t kMoreValuesWarningFactor = 2;

/// Returns a key that identifies the archives of a shard, so backups that share those archives have
/// the same key. It is empty if the shard has no archive.
std::string KeyOfArchives(const backup::MergeSource& source) {
  std::string key;
  if (source.archives == nullptr) return key;
  for (const backup::ArchiveEntry& entry : *source.archives) key += entry.file_name + "/";
  return key;
}

void AddValueCounts(const backup::ValueCounts& more, backup::ValueCounts* sum) {
  for (const auto& [measurement, count] : more) (*sum)[measurement] += count;
}

using CountsByShard = std::map<ShardId, backup::ValueCounts>;

/// Counts the selected values in `saved`. `*known` caches the counts by KeyOfArchives(), so that no
/// archive is read twice.
Result<CountsByShard> CountSavedValues(Invocation& invocation, const backup::SavedBackup& saved,
                                       const backup::MergeSelection& selection,
                                       const model::PublicState& live,
                                       std::map<std::string, backup::ValueCounts>* known) {
  const Environment& environment = invocation.environment();
  const backup::ShardFileOptions options{*environment.files, ScratchDirectory(environment)};
  backup::MergeReader reader(saved, selection, options, live, environment.clock.WallNow());
  const auto sources = backup::SelectMergeSources(saved, selection);
  ProgressReport report(invocation, {});
  CountsByShard counts;
  for (std::size_t done = 0; done < sources.size(); ++done) {
    const backup::MergeSource& source = sources[done];
    const std::string key = KeyOfArchives(source);
    if (!known->contains(key)) {
      report.Show({PercentOf(done, sources.size()), "Comparing with " + saved.manifest.name});
      backup::MergePlan plan;
      const Status read = backup::AddToMergePlan(reader, source, nullptr, &plan);
      if (!read) return std::unexpected(read.error());
      (*known)[key] = plan.counts[source.shard];
    }
    counts[source.shard] = known->at(key);
  }
  return counts;
}

/// Says what an older backup holds beyond the `chosen` counts of the newest one, whose metadata has
/// the `listed` shards. Empty if that is no sign of a loss.
std::string DescribeSurplus(const CountsByShard& older, const backup::ValueCounts& chosen,
                            const std::map<ShardId, backup::SavedShard>& listed) {
  backup::ValueCounts sum;
  std::uint64_t dropped = 0;
  for (const auto& [shard, counts] : older) {
    AddValueCounts(counts, &sum);
    if (listed.contains(shard)) continue;
    for (const auto& [measurement, count] : counts) dropped += count;
  }
  for (const auto& [measurement, count] : sum) {
    const std::uint64_t newest = chosen.contains(measurement) ? chosen.at(measurement) : 0;
    if (count < kMoreValuesWarningFactor * newest) continue;
    return FormatCount(count, "value") + " of " +
           (measurement.empty() ? "the selection" : "measurement \"" + measurement + "\"") +
           ", and the newest only " + std::to_string(newest);
  }
  if (dropped == 0) return "";
  return FormatCount(dropped, "value") + " in shards that were dropped before the newest";
}

}  // namespace

void WarnIfOlderBackupHasMore(Invocation& invocation, const backup::SavedBackup& newest,
                              OlderBackups older, const backup::MergeSelection& selection,
                              const backup::MergePlan& plan, const model::PublicState& live) {
  std::map<std::string, backup::ValueCounts> known;
  backup::ValueCounts chosen;
  const auto listed = backup::SavedShardsOf(newest.metadata.state);
  for (const backup::MergeSource& source : backup::SelectMergeSources(newest, selection)) {
    known[KeyOfArchives(source)] = plan.counts.at(source.shard);
    AddValueCounts(plan.counts.at(source.shard), &chosen);
  }
  std::vector<std::string>& names = older.choices.manifests;
  for (int i = 0; i < kOlderBackupsComparedMax && !names.empty(); ++i, names.pop_back()) {
    const auto counts = backup::ReadSavedBackup(older.choices, older.archive_choice)
                            .and_then([&](const backup::SavedBackup& saved) {
                              return CountSavedValues(invocation, saved, selection, live, &known);
                            });
    if (!counts) {
      invocation.Warn("cannot tell whether the older backup " + names.back() +
                      " holds more values: " + counts.error().message);
      if (backup::IsStoreFailure(counts.error())) return;
      continue;
    }
    const std::string surplus = DescribeSurplus(*counts, chosen, listed);
    if (surplus.empty()) continue;
    return invocation.Warn("the older backup " + names.back() + " holds " + surplus +
                           "; if the newest was made after the loss, merge from " +
                           ShellWord(older.choices.store->PathOf(names.back())));
  }
}

}  // namespace almanac::ctl
