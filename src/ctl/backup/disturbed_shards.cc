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

}  // namespace

std::optional<model::PublicState> AwaitShardsSettled(Invocation& invocation,
                                                     const datanode::Client& client,
                                                     const backup::Selection& selection,
                                                     const DisturbedShards& disturbance,
                                                     Deadline deadline) {
  const Clock& clock = client.clock();
  JobClient jobs(invocation);
  for (Duration pause = kSettlePollPauseMin;;
       pause = std::min<Duration>(2 * pause, kSettlePollPauseMax)) {
    // The jobs are read first, so that the metadata includes the owner changes of every finished
    // job.
    const auto held = jobs.FindHolders(disturbance.shards);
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
