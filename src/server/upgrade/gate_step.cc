// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/upgrade/gate_step.h"

#include <algorithm>

namespace almanac::server {

GateStep NextGateStep(const model::Cluster& cluster, const ReportedLevels& reported,
                      model::FeatureLevel wanted) {
  GateStep step;
  const std::vector<model::Member>& members = cluster.private_state().members->members;
  if (members.empty() || cluster.feature_level() >= wanted) return step;
  model::FeatureLevel common = wanted;
  for (const model::Member& member : members) {
    const auto found = reported.find(member.raft_id);
    if (found == reported.end()) {
      step.unknown.push_back(member.http_address);
    } else if (found->second < wanted) {
      step.outdated.push_back(member.http_address);
      common = std::min(common, found->second);
    }
  }
  if (step.unknown.empty() && common > cluster.feature_level()) step.raise_to = common;
  return step;
}

std::string DescribeBlockers(const GateStep& step) {
  std::string text;
  const auto add = [&](const std::string& clause) { text += (text.empty() ? "" : "; ") + clause; };
  for (const std::string& address : step.outdated) add(address + " needs the upgrade");
  for (const std::string& address : step.unknown) {
    add(address + " does not answer as a member, so its version is unknown");
  }
  return text;
}

}  // namespace almanac::server
