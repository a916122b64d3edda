// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/skipped_copies.h"

#include <algorithm>
#include <map>
#include <utility>

#include "backup/directory.h"
#include "base/go/go_time.h"
#include "base/text/lists.h"
#include "ctl/backup/report.h"

namespace almanac::ctl {

SkippedReport DescribeSkipped(const backup::SavedBackup& saved,
                              std::vector<backup::SkippedCopy> skipped) {
  if (skipped.empty()) return {};
  std::ranges::sort(skipped, {}, [](const backup::SkippedCopy& copy) {
    return std::pair(copy.archive->shard, copy.node);
  });
  const std::map<ShardId, backup::SavedShard> places = backup::SavedShardsOf(saved.metadata.state);
  SkippedReport report;
  std::vector<ShardId> shards;
  for (const auto& [archive, node, reason] : skipped) {
    const model::ShardGroup& group = *places.at(archive->shard).group;
    const std::string start = FormatGoTime(WallTime{group.start_time});
    const std::string end = FormatGoTime(WallTime{group.end_time});
    report.phrases.push_back((node.empty() ? "" : "the copy on " + node + " of ") +
                             backup::NameShardIds({archive->shard}) + " of " + archive->database +
                             "." + archive->policy + " (" + start + " to " + end + "): " + reason);
    report.json.push_back(JsonObject()
                              .Number("shard", archive->shard.value())
                              .Text("database", archive->database)
                              .Text("policy", archive->policy)
                              .Text("start", start)
                              .Text("end", end)
                              .TextIfAny("node", node)
                              .Text("reason", reason)
                              .json());
    if (shards.empty() || shards.back() != archive->shard) shards.push_back(archive->shard);
  }
  CommandError error{
      false, "the restore leaves out copies of " + backup::NameShardIds(shards) + " of the backup",
      "run heal for a shard of which one copy was loaded; for the others, restore an "
      "intact backup with -newdb, and copy the points"};
  error.exit_status = kExitWithDoubts;
  report.verdict = std::unexpected(std::move(error));
  return report;
}

}  // namespace almanac::ctl
