// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/nodes/poll_survey.h"

#include "server/membership/cluster_members.h"

namespace almanac::server {
namespace {

/// Any user can register any address, so a node counts only once it has responded.
bool IsExpectedToPoll(const supervisor::DataNodeReport& node) {
  return node.state != supervisor::DataNodeState::kDown && node.last_contact && !node.is_refused &&
         !node.is_detached;
}

}  // namespace

PollSurvey SurveyPolls(const model::Cluster& cluster, const supervisor::CensusReport& census,
                       std::string_view self) {
  PollSurvey survey;
  if (cluster.feature_level() < model::FeatureLevel::kDeletes) return survey;
  for (const model::Node& node : cluster.public_state().data_nodes->nodes) {
    const supervisor::DataNodeReport* report = census.Find(node.id);
    if (report != nullptr && IsExpectedToPoll(*report)) ++survey.nodes;
  }
  for (const model::Member& member : MembersOf(cluster)) {
    if (member.http_address != self) survey.servers.push_back(member.http_address);
  }
  return survey;
}

}  // namespace almanac::server
