// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/backup/disturbed_shards.h"

#include <algorithm>
#include <utility>

#include "backup/directory.h"
#include "backup/plan.h"
#include "base/os/waiting.h"
#include "ctl/connection/current_metadata.h"
#include "ctl/jobs/job_client.h"
#include "datanode/fixed_texts.h"

namespace almanac::ctl {
namespace {

constexpr std::chrono::milliseconds kSettlePollPauseMin{250};
constexpr std::chrono::seconds kSettlePollPauseMax{5};

bool DoOwnersRespond(const datanode::Client& client, const model::PublicState& state,
                     const backup::Selection& selection, const DisturbedShards& disturbance) {
  std::set<NodeId> owners;
  for (const backup::ShardWork& shard : backup::SelectShards(state, selection)) {
    if (disturbance.shards.contains(shard.path.id))
      owners.insert(shard.owners.begin(), shard.owners.end());
  }
  return std::ranges::all_of(state.data_nodes->nodes, [&](const model::Node& node) {
    return !owners.contains(node.id) || disturbance.absent.contains(node.id) ||
           client.KnowsDatabase(node.tcp_address, std::string(datanode::kMonitorDatabaseName));
  });
}

bool HasHolderAdvanced(JobClient& jobs, const std::map<ShardId, std::uint64_t>& holders,
                       AdvanceWatch& watch) {
  std::set<std::uint64_t> ids;
  for (const auto& [shard, id] : holders) ids.insert(id);
  bool has_advanced = false;
  for (const std::uint64_t id : ids) {
    const JsonReply job = jobs.GetJob(id, "all", 0);
    if (job && watch.HasAdvanced(*job)) has_advanced = true;
  }
  return has_advanced;
}

}  // namespace

std::optional<model::PublicState> AwaitShardsSettled(Invocation& invocation,
                                                     const datanode::Client& client,
                                                     const backup::Selection& selection,
                                                     const DisturbedShards& disturbance,
                                                     Duration patience) {
  const Clock& clock = client.clock();
  JobClient jobs(invocation);
  AdvanceWatch watch;
  const Instant began = clock.Now();
  Deadline deadline = began + patience;
  for (Duration pause = kSettlePollPauseMin;;
       pause = std::min<Duration>(2 * pause, kSettlePollPauseMax)) {
    // The jobs are read first, so that the metadata includes the owner changes of every finished
    // job.
    const auto held = jobs.FindHolders(disturbance.shards);
    if (held && clock.Now() - began < kOtherJobsWaitMax && HasHolderAdvanced(jobs, *held, watch)) {
      deadline = clock.Now() + patience;
    }
    auto current = ReadCurrentMetadata(invocation);
    if (!current || !current->is_confirmed) return std::nullopt;
    if (clock.Now() >= deadline ||
        ((!held || held->empty()) &&
         DoOwnersRespond(client, current->state, selection, disturbance))) {
      return std::move(current->state);
    }
    if (pause == kSettlePollPauseMin) {
      invocation.out() << "Waiting for a job or a data node, to read "
                       << backup::NameShardIds(
                              {disturbance.shards.begin(), disturbance.shards.end()})
                       << " again..." << std::endl;
    }
    SleepFor(clock, std::min<Duration>(pause, deadline - clock.Now()));
  }
}

}  // namespace almanac::ctl
