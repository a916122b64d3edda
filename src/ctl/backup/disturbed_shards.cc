// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/backup/disturbed_shards.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "backup/directory.h"
#include "backup/plan.h"
#include "base/go/go_duration.h"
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

/// Follows the jobs for which a backup waits.
class HolderWatch {
 public:
  HolderWatch(JobClient& jobs, const BackupOptions& options) : jobs_(jobs), options_(options) {}

  /// Whether one of the jobs has advanced since the last call, or is in a wait that will end.
  bool IsWorthWaiting(const std::map<ShardId, std::uint64_t>& holders) {
    std::set<std::uint64_t> ids;
    for (const auto& [shard, id] : holders) ids.insert(id);
    bool is_worth = false;
    for (const std::uint64_t id : ids) {
      const JsonReply job = jobs_.GetJob(id, "all", 0);
      if (!job) continue;
      if (advance_.HasAdvanced(*job)) is_worth = true;
      const boost::json::object* wait = http::FindJsonObject(*job, "wait");
      if (wait == nullptr || !options_.outlasts_timed_waits) continue;
      is_worth = true;
      Announce(id, *wait);
    }
    return is_worth;
  }

 private:
  void Announce(std::uint64_t job, const boost::json::object& wait) {
    const std::chrono::seconds left(std::min<std::uint64_t>(
        http::JsonNumber(wait, "seconds-left"), std::numeric_limits<std::uint32_t>::max()));
    if (left <= options_.patience || !announced_.insert(job).second) return;
    jobs_.invocation().out() << "Job " << job << " continues in " << FormatGoDuration(left)
                             << "; to wait less, pass -wait." << std::endl;
  }

  JobClient& jobs_;
  const BackupOptions& options_;
  AdvanceWatch advance_;
  std::set<std::uint64_t> announced_;
};

std::expected<std::vector<boost::json::object>, CommandError> ReadRunningTasks(JobClient& jobs) {
  const JsonReply list = jobs.Get("/jobs");
  if (!list) return std::unexpected(list.error());
  std::vector<boost::json::object> tasks;
  for (const boost::json::object& listed : http::JsonObjects(*list, "jobs")) {
    if (!http::JsonText(listed, "finished").empty()) continue;
    const JsonReply job = jobs.GetJob(http::JsonNumber(listed, "id"), "running",
                                      std::numeric_limits<std::size_t>::max());
    if (!job) return std::unexpected(job.error());
    for (boost::json::object& task : http::JsonObjects(*job, "tasks")) {
      tasks.push_back(std::move(task));
    }
  }
  return tasks;
}

}  // namespace

NewOwners::NewOwners(Invocation& invocation, const model::PublicState& state) {
  JobClient jobs(invocation);
  const auto tasks = ReadRunningTasks(jobs);
  if (!tasks) {
    invocation.Warn("cannot ask for jobs, so the backup may prefer a new owner's older values: " +
                    tasks.error().message);
    return;
  }
  const std::vector<model::Node>& nodes = state.data_nodes->nodes;
  for (const boost::json::object& task : *tasks) {
    const std::string step = http::JsonText(task, "step");
    const auto node =
        std::ranges::find(nodes, http::JsonText(task, "dest"), &model::Node::tcp_address);
    if ((step != "join" && step != "catch-up") || node == nodes.end()) continue;
    const bool is_joining = http::JsonFlag(task, "joining");
    by_shard_[ShardId(http::JsonNumber(task, "shard"))].push_back(
        {node->id, node->tcp_address, is_joining});
  }
}

bool NewOwners::IsJoining(ShardId shard) const {
  return by_shard_.contains(shard) && std::ranges::any_of(by_shard_.at(shard), &Owner::is_joining);
}

void NewOwners::Mark(backup::ShardWork* shard) const {
  if (!by_shard_.contains(shard->path.id)) return;
  for (const Owner& owner : by_shard_.at(shard->path.id)) {
    shard->outranked.insert(owner.node);
    if (!owner.is_joining) continue;
    shard->doubts.push_back(
        "its new owner " + owner.address +
        " is still joining; where values differ, the other owners' were preferred");
    shard->is_disturbed = true;
  }
}

std::optional<model::PublicState> AwaitShardsSettled(Invocation& invocation,
                                                     const datanode::Client& client,
                                                     const BackupOptions& options,
                                                     const DisturbedShards& disturbance) {
  const Clock& clock = client.clock();
  const Duration patience = options.patience;
  JobClient jobs(invocation);
  HolderWatch watch(jobs, options);
  const Instant began = clock.Now();
  Deadline deadline = began + patience;
  for (Duration pause = kSettlePollPauseMin;;
       pause = std::min<Duration>(2 * pause, kSettlePollPauseMax)) {
    // The jobs are read first, so that the metadata includes the owner changes of every finished
    // job.
    const auto held = jobs.FindHolders(disturbance.shards);
    if (held && clock.Now() - began < kOtherJobsWaitMax && watch.IsWorthWaiting(*held)) {
      deadline = clock.Now() + patience;
    }
    auto current = ReadCurrentMetadata(invocation);
    if (!current || !current->is_confirmed) return std::nullopt;
    if (clock.Now() >= deadline ||
        ((!held || held->empty()) &&
         DoOwnersRespond(client, current->state, options.selection, disturbance))) {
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
