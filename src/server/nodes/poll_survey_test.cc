// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/nodes/poll_survey.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace almanac::server {
namespace {

class PollSurveyTest : public ::testing::Test {
 protected:
  supervisor::DataNodeReport& AddNode() {
    supervisor::DataNodeReport& report = census_.nodes.emplace_back();
    report.node.id = NodeId(census_.nodes.size());
    report.last_contact = WallTime{1};
    nodes_.nodes.push_back(report.node);
    return report;
  }
  PollSurvey Survey(model::FeatureLevel level = model::FeatureLevel::kDeletes) {
    const auto empty = model::EmptyCluster();
    model::PublicState seen = empty->public_state();
    seen.data_nodes = model::Ref<model::NodeList>(model::NodeList(nodes_));
    model::PrivateState own = empty->private_state();
    own.feature_level = level;
    own.members = model::Ref<model::MemberList>(model::MemberList{
        {{RaftId(1), "a:8091", "a:8089", NodeId()}, {RaftId(2), "b:8091", "b:8089", NodeId()}}});
    return SurveyPolls(model::Cluster(seen, own), census_, "a:8091");
  }

  model::NodeList nodes_;
  supervisor::CensusReport census_;
};

TEST_F(PollSurveyTest, CountsOnlyTheNodesThatAreKnownToRun) {
  AddNode();
  AddNode().state = supervisor::DataNodeState::kBusy;
  AddNode().state = supervisor::DataNodeState::kDown;
  AddNode().last_contact.reset();
  AddNode().is_refused = true;
  AddNode().is_detached = true;
  AddNode();
  nodes_.nodes.pop_back();  // It was removed after the census.
  EXPECT_EQ(Survey().nodes, 2U);
  EXPECT_EQ(Survey().servers, std::vector<std::string>{"b:8091"});
}

TEST_F(PollSurveyTest, WaitsForNothingDuringAnUpgrade) {
  AddNode();
  EXPECT_EQ(Survey(model::FeatureLevel::kDefaults).nodes, 0U);
}

}  // namespace
}  // namespace almanac::server
