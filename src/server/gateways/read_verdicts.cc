// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/gateways/read_verdicts.h"

#include <algorithm>

#include "base/digest.h"
#include "server/census/catch_up_watch.h"

namespace almanac::server {

std::map<NodeId, ReadVerdict> JudgeReads(const fitness::Judge& judge,
                                         const std::set<NodeId>& restarted) {
  std::map<NodeId, ReadVerdict> verdicts;
  ForEachKeptShard(judge.cluster(), [&](const auto&, const auto&, const model::Shard& shard) {
    if (shard.owners.size() < 2) return;
    const fitness::JudgedShard judged = judge.OfShard(shard);
    fitness::Conditions waived;
    const auto is_fit = [&](const fitness::JudgedCopy& copy) {
      return IsFit(copy.conditions.Without(waived), fitness::Purpose::kRead) &&
             !restarted.contains(copy.id());
    };
    // The next best owner is one that waits only for the handoff of other shards.
    if (std::ranges::none_of(judged.copies, is_fit)) waived.Set(fitness::Condition::kCatchingUp);
    const auto fit_count = std::ranges::count_if(judged.copies, is_fit);
    for (const fitness::JudgedCopy& copy : judged.copies) {
      if (fit_count == (is_fit(copy) ? 1 : 0)) continue;
      ReadVerdict& verdict = verdicts[copy.id()];
      verdict.covered.push_back(shard.id);
      if (!is_fit(copy)) verdict.behind.push_back(shard.id);
      verdict.id +=
          DigestBuilder().Add(shard.id.value()).Add(std::uint64_t{is_fit(copy)}).Finish().value;
    }
  });
  std::erase_if(verdicts, [](const auto& each) { return each.second.behind.empty(); });
  return verdicts;
}

bool IsCatchUpUnknown(const CensusReport& report, const DataNodeReport& node) {
  const bool has_just_returned =
      node.returned_at > report.taken_at - kCatchUpMax && node.returned_at < report.leads_since;
  return has_just_returned && node.state != DataNodeState::kDown &&
         std::ranges::any_of(report.nodes, [&](const DataNodeReport& sender) {
           return sender.state == DataNodeState::kUp && sender.activity_problem.empty() &&
                  (!sender.activity || sender.activity->asked_at < node.returned_at);
         });
}

}  // namespace almanac::server
