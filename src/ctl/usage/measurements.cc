// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/usage/measurements.h"

#include <functional>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include <boost/json.hpp>

#include "backup/nodes.h"
#include "backup/usage/usage_reader.h"
#include "base/text/quantities.h"
#include "ctl/backup/location.h"
#include "ctl/backup/metadata.h"
#include "ctl/backup/node_access.h"
#include "ctl/backup/report.h"
#include "ctl/backup/statistics_access.h"
#include "ctl/connection/current_metadata.h"
#include "ctl/output/progress_report.h"
#include "ctl/usage/usage_text.h"
#include "datanode/throttle.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kUnreadShardsNamed = 10;

/// One shard to read.
struct ShardToMeasure {
  ShardId shard;
  std::uint64_t bytes = 0;
  std::function<Status(backup::UsageReader&)> read;
};

struct UsagePlan {
  std::vector<ShardToMeasure> steps{};
  std::vector<ShardId> busy{};
  std::map<ShardId, std::string> unread{};
};

/// Reads the plan's shards into `*breakdown`. Returns the number of bytes read, and adds the shards
/// that failed to the plan's `unread`.
std::uint64_t ReadPlannedShards(Invocation& invocation, const BackupOptions& options,
                                UsagePlan* plan, backup::Breakdown* breakdown) {
  const Environment& environment = invocation.environment();
  backup::TransferProgress progress{.shards = plan->steps.size()};
  for (const ShardToMeasure& step : plan->steps) progress.bytes += step.bytes;
  invocation.out() << "Reading " << FormatCount(progress.shards, "shard") << ", about "
                   << FormatBytes(progress.bytes) << "..." << std::endl;

  ProgressReport report(invocation, {.uses_stderr = true});
  datanode::Throttle throttle(environment.clock, options.bytes_per_second);
  const Instant began = environment.clock.Now();
  const std::function<Status(std::uint64_t)> on_read = [&](std::uint64_t bytes) {
    progress.bytes_read += bytes;
    progress.elapsed = environment.clock.Now() - began;
    ReportTransfers(report, progress);
    return throttle.Take(bytes, {});
  };
  const backup::ShardFileOptions files{*environment.files, ScratchDirectory(environment),
                                       tsm::CheckDepth::kChecksums, options.selection.times};
  backup::UsageReader reader(files, on_read, breakdown);
  for (const ShardToMeasure& step : plan->steps) {
    if (const Status read = step.read(reader); !read)
      plan->unread[step.shard] = read.error().message;
    ++progress.shards_done;
  }
  return progress.bytes_read;
}

CommandResult RunUsagePlan(Invocation& invocation, const CommandFlags& flags,
                           const BackupOptions& options, UsagePlan plan) {
  backup::Breakdown breakdown;
  const std::uint64_t bytes_read = ReadPlannedShards(invocation, options, &plan, &breakdown);
  const std::vector<backup::MeasurementUsage> measurements = breakdown.Measurements();
  if (breakdown.is_full()) {
    invocation.Warn(
        "the selection has too many names for the memory limit, so the counts are too low, and " +
        FormatBytes(breakdown.unnamed_bytes()) +
        " are not listed; select less with -rp, -start and -end");
  }
  std::vector<ShardId> unread;
  for (const auto& [shard, reason] : plan.unread) {
    unread.push_back(shard);
    if (unread.size() > kUnreadShardsNamed) continue;
    invocation.Warn("cannot read shard " + std::to_string(shard.value()) + ": " + reason);
  }
  if (invocation.output() == Output::kText) {
    PrintMeasurementUsage(measurements, flags.verbose, invocation.out());
  } else {
    invocation.SetAnswer(JsonObject()
                             .Text("database", options.selection.database)
                             .Number("shards", plan.steps.size())
                             .Number("bytes-read", bytes_read)
                             .Ids("busy-shards", plan.busy)
                             .Ids("unread-shards", unread)
                             .Flag("counts-are-complete", !breakdown.is_full())
                             .Put("measurements", MeasurementUsageJson(measurements))
                             .ToString());
  }
  ReportUncountedFiles(invocation, UsageSource::kShardFiles);
  if (unread.empty()) return {};
  return OperationError("the report lacks all or part of " + backup::NameShardIds(unread));
}

}  // namespace

CommandResult ReportClusterMeasurements(Invocation& invocation, const CommandFlags& given,
                                        const BackupOptions& options) {
  const auto metadata = ReadCurrentMetadata(invocation);
  if (!metadata) return std::unexpected(metadata.error());
  if (const Status known = backup::CheckSelection(metadata->state, options.selection); !known) {
    return std::unexpected(
        CommandError{false, known.error().message, "see " + invocation.RunHere("usage")});
  }
  const std::vector<model::Node>& nodes = metadata->state.data_nodes->nodes;
  const CommandFlags flags = WithDetectedDataTls(invocation, given, nodes);
  if (CommandResult fits = CheckDataTls(invocation, flags, nodes); !fits) return fits;
  auto access = OpenStatisticsAccess(invocation, flags);
  if (!access) return OperationError(access.error().message);

  const Clock& clock = invocation.environment().clock;
  datanode::TcpDialer dialer(clock, DataStreamOptions(invocation, flags));
  const datanode::Client client(clock, dialer, {});
  const datanode::HandoffProbe probe(clock, *access->sender, std::move(access->credentials));
  datanode::NetworkNodeCalls calls(client, probe);
  datanode::NodeObserver observer(clock, calls, [&nodes] { return backup::AddressesOf(nodes); });
  datanode::Witness witness(observer, ReadFileHistories(invocation, *metadata));
  const backup::ChosenCopies chosen =
      backup::ChooseCopies(client, witness, nodes,
                           backup::SelectShards(metadata->state, options.selection), flags.force);

  UsagePlan plan{.unread = chosen.unread};
  for (const backup::ChosenCopy& copy : chosen.copies) {
    plan.steps.push_back({copy.shard.id, copy.bytes, [&](backup::UsageReader& reader) {
                            return reader.ReadCopy(client, witness, copy);
                          }});
  }
  std::uint64_t busy_bytes = 0;
  for (const backup::ChosenCopy& copy : chosen.busy) {
    plan.busy.push_back(copy.shard.id);
    busy_bytes += copy.bytes;
  }
  const bool is_all_left_out = !plan.busy.empty() && plan.steps.empty() && plan.unread.empty();
  if (is_all_left_out) {
    return std::unexpected(CommandError{
        false,
        "no shard was read, because each may have recent writes, and reading it flushes its cache",
        "add -flush, or examine a backup"});
  }
  if (!plan.busy.empty()) {
    invocation.Warn("left out " + backup::NameShardIds(plan.busy) + " (" + FormatBytes(busy_bytes) +
                    "), because reading a shard with recent writes flushes its cache; add -flush "
                    "to include everything");
  }
  return RunUsagePlan(invocation, flags, options, std::move(plan));
}

CommandResult ReportBackupMeasurements(Invocation& invocation, const CommandFlags& flags,
                                       const BackupOptions& options,
                                       const backup::SavedBackup& saved) {
  if (!backup::CheckSelection(saved.metadata.state, options.selection)) {
    return OperationError("nothing in " + saved.manifest.name + " matches " +
                          backup::Describe(options.selection));
  }
  UsagePlan plan;
  for (const backup::ShardWork& shard :
       backup::SelectShards(saved.metadata.state, options.selection)) {
    const auto archives = saved.archives.find(shard.path.id);
    if (archives == saved.archives.end()) continue;
    plan.steps.push_back({shard.path.id, backup::TarBytesOf(archives->second),
                          [&saved, archives](backup::UsageReader& reader) {
                            return reader.ReadArchivedShard(*saved.store, archives->second);
                          }});
  }
  return RunUsagePlan(invocation, flags, options, std::move(plan));
}

}  // namespace almanac::ctl
