// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/merge_review.h"

#include <algorithm>
#include <utility>

#include "backup/directory.h"
#include "base/go/go_time.h"
#include "base/text/lists.h"
#include "base/text/nearest_word.h"
#include "base/text/quantities.h"
#include "base/text/shell_word.h"

namespace almanac::ctl {
namespace {

/// The maximum number of measurements, shards or groups that one message names.
constexpr std::size_t kMergeNamesShownMax = 10;

void FindPolicyObstacles(const backup::MergeSelection& selection, const backup::MergePlan& plan,
                         const MergeTarget& target, std::vector<CommandError>* obstacles) {
  const auto responding = static_cast<std::size_t>(std::ranges::count_if(
      target.nodes, [](const auto& entry) { return entry.second.shards.has_value(); }));
  for (const auto& [name, merged] : plan.policies) {
    const auto* policy = backup::FindLivePolicy(target.state, selection.database, name);
    if (policy == nullptr) {
      obstacles->push_back({false,
                            "database " + selection.database + " has no retention policy " + name,
                            "create it, or choose the policies with -rp and -newrp"});
      continue;
    }
    const std::size_t needed =
        std::max<std::size_t>(1, std::min<std::size_t>(policy->replica_n, target.nodes.size()));
    if (merged.values_without_group == 0 || responding >= needed) continue;
    obstacles->push_back({false,
                          "new shard groups of " + selection.database + "." + name + " need " +
                              FormatCount(needed, "data node") + ", and the tool reaches " +
                              std::to_string(responding),
                          "start or add data nodes, and repeat the command"});
  }
}

/// The owners that cannot take the merge's writes, each with the affected shards. They either do
/// not respond or have no working copy.
struct UnreadyOwners {
  std::map<NodeId, std::vector<ShardId>> unresponsive;
  std::map<NodeId, std::vector<ShardId>> without_copy;

  void Add(const model::Shard& shard, const backup::TargetNodes& nodes) {
    std::vector<NodeId> lacking;
    bool has_points = false;
    for (const model::ShardOwner owner : shard.owners) {
      const auto node = nodes.find(owner.node_id);
      if (node == nodes.end() || !node->second.shards) {
        unresponsive[owner.node_id].push_back(shard.id);
        continue;
      }
      has_points = has_points || node->second.Find(shard.id) != nullptr;
      const auto copy = node->second.shards->find(shard.id);
      if (copy == node->second.shards->end()) {
        lacking.push_back(owner.node_id);
      } else if (!copy->second.error.empty()) {
        without_copy[owner.node_id].push_back(shard.id);
      }
    }
    // A missing copy matters only if another owner has points. The merge would create that copy,
    // and it would then count as a replica although it lacks those points.
    if (!has_points) return;
    for (const NodeId node : lacking) without_copy[node].push_back(shard.id);
  }
};

void FindOwnerObstacles(const Invocation& invocation, const backup::MergePlan& plan,
                        const MergeTarget& target, std::vector<CommandError>* obstacles) {
  UnreadyOwners owners;
  for (const auto& [id, place] : backup::SavedShardsOf(target.state)) {
    if (!plan.shards.contains(id) || !place.group->is_live()) continue;
    owners.Add(*std::ranges::find(place.group->shards, id, &model::Shard::id), target.nodes);
  }
  for (const auto& [id, shards] : owners.unresponsive) {
    const auto node = target.nodes.find(id);
    const bool is_known = node != target.nodes.end();
    obstacles->push_back({false,
                          "data node " +
                              (is_known ? node->second.address : std::to_string(id.value())) +
                              " owns " + NameList("shard", shards, kMergeNamesShownMax) + ", and " +
                              (is_known ? "does not respond: " + node->second.shards.error().message
                                        : "was not asked for its shards"),
                          "start the node, and repeat the command"});
  }
  for (const auto& [id, shards] : owners.without_copy) {
    obstacles->push_back({false,
                          "data node " + target.nodes.at(id).address + " has no working copy of " +
                              NameList("shard", shards, kMergeNamesShownMax),
                          "repair the replicas first: " + invocation.RunHere("heal")});
  }
}

}  // namespace

std::string DescribeMergeSelection(const backup::MergeSelection& selection) {
  backup::Selection quoted = selection.saved;
  quoted.database = ShellWord(quoted.database);
  if (!quoted.policy.empty()) quoted.policy = ShellWord(quoted.policy);
  std::string text = backup::Describe(quoted);
  for (const std::string& name : selection.measurements) text += " -measurement " + ShellWord(name);
  return text;
}

CommandError ExplainEmptySelection(const backup::MergeSelection& selection,
                                   const std::set<std::string>& measurements) {
  CommandError error{false, "the backup has no values for " + DescribeMergeSelection(selection),
                     "check -rp, -shard, -start and -end; restore -list shows the older backups"};
  if (measurements.empty() || selection.measurements.empty()) return error;
  const std::string& first = *selection.measurements.begin();
  if (measurements.contains(first)) {
    error.next = "the measurement has values at other times; check -start and -end";
    return error;
  }
  error.next = SuggestWord(first, {measurements.begin(), measurements.end()});
  if (error.next.empty()) {
    error.next = "the selected shards have the " +
                 NameList("measurement", measurements, kMergeNamesShownMax);
  }
  return error;
}

std::vector<std::string> DescribeMergePlan(const backup::MergeSelection& selection,
                                           const backup::MergePlan& plan) {
  std::vector<std::string> would;
  std::vector<std::string> quoted;
  quoted.reserve(selection.measurements.size());
  for (const std::string& name : selection.measurements) quoted.push_back('"' + name + '"');
  for (const auto& [name, merged] : plan.policies) {
    const std::string policy = selection.database + "." + name;
    would.push_back("write " + FormatCount(merged.values, "value") + " of " +
                    (quoted.empty() ? "all measurements"
                                    : NameList("measurement", quoted, kMergeNamesShownMax)) +
                    " into " + policy + " (" + FormatGoTime(WallTime{merged.times.first}) + " to " +
                    FormatGoTime(WallTime{merged.times.last}) + ")");
    if (merged.values_without_group == 0) continue;
    would.push_back("create shard groups in " + policy + " for " +
                    FormatCount(merged.values_without_group, "value"));
  }
  if (!would.empty()) {
    would.emplace_back(
        "replace each live value with the same series, field and time, even a newer one; all other "
        "points stay");
  }
  return would;
}

std::vector<CommandError> FindMergeObstacles(const Invocation& invocation,
                                             const backup::MergeSelection& selection,
                                             const backup::MergePlan& plan,
                                             const MergeTarget& target) {
  std::vector<CommandError> obstacles;
  FindOwnerObstacles(invocation, plan, target, &obstacles);
  FindPolicyObstacles(selection, plan, target, &obstacles);
  std::map<std::uint64_t, std::vector<ShardId>> held;
  for (const auto& [shard, job] : target.jobs) held[job].push_back(shard);
  for (const auto& [job, shards] : held) {
    const std::string id = std::to_string(job);
    obstacles.push_back(
        {false, "job " + id + " holds " + NameList("shard", shards, kMergeNamesShownMax),
         "wait until it has ended, or cancel it; see: " + invocation.RunHere("jobs show " + id)});
  }
  return obstacles;
}

RejectionReport DescribeRejections(const std::string& database,
                                   const backup::Rejections& rejections) {
  RejectionReport report;
  for (const auto& [subject, tally] : rejections.named()) {
    report.phrases.push_back(FormatCount(tally.values, "value") + " of " +
                             (subject.field.empty() ? "" : "field \"" + subject.field + "\" of ") +
                             "measurement \"" + subject.measurement + "\" in " + database + "." +
                             subject.policy + ": " + tally.reason);
    report.json.push_back(
        JsonObject()
            .Text("cause", backup::kRejectionCauseNames.at(static_cast<std::size_t>(subject.cause)))
            .Text("policy", subject.policy)
            .Text("measurement", subject.measurement)
            .TextIfAny("field", subject.field)
            .Number("values", tally.values)
            .Text("reason", tally.reason)
            .json());
  }
  if (rejections.unnamed() > 0) {
    report.phrases.push_back(FormatCount(rejections.unnamed(), "value") +
                             " of further measurements and fields");
  }
  return report;
}

}  // namespace almanac::ctl
