// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/service_survey.h"

#include <gmock/gmock.h>

#include "testing/kits/removal_test_kit.h"
#include "testing/manual_clock.h"

namespace almanac::server {
namespace {

TEST(ServiceOfPodTest, OnlyTheNamesOfAStatefulSetHaveOne) {
  for (const std::string service : {"meta", "meta.db.svc", "meta.db.svc.cluster.local"}) {
    EXPECT_EQ(ServiceOfPod("a-meta-12." + service + ":8091"), (HostPort{service, 8091}));
  }
  for (const std::string host : {"meta-1", "meta-1.", "meta1.lan", "meta-.lan", "meta-a.lan",
                                 "meta-1.example.com", "meta-1.corp.example.com", "10.0.0.1"}) {
    EXPECT_EQ(ServiceOfPod(host + ":8091"), std::nullopt) << host;
  }
}

/// The Service has two addresses. The first refuses connections, and the second gives `answer`.
class ServiceSurveyTest : public ::testing::Test, public http::Sender {
 protected:
  ServiceSurveyTest() { EXPECT_TRUE(member.Start()); }

  void Send(http::ClientRequest request, Done done) override {
    if (request.url == "http://10.0.0.2:8091/status") return done(answer);
    done(Fail(ErrorCode::kUnavailable, "connection refused"));
  }
  void Stop() override {}

  static http::ClientResponse Meta(int status, std::string body, bool is_member) {
    http::ClientResponse response{status, {}, std::move(body)};
    response.headers.Set("Influxdb-Metaindex", "1");
    if (is_member) response.headers.Set("Almanac-Group", "1");
    return response;
  }
  JoinList SurveyWith(Result<http::ClientResponse> given) {
    answer = std::move(given);
    return survey.Survey({"meta", 8091});
  }

  Result<http::ClientResponse> answer = Fail(ErrorCode::kTimeout, "timeout");
  ResolveHost resolve = [](const HostPort& at) -> Result<std::vector<SocketAddress>> {
    return std::vector{ParseNumeric({"10.0.0.1", at.port}).value(),
                       ParseNumeric({"10.0.0.2", at.port}).value()};
  };
  testing::ManualClock clock;
  SystemRandom random;
  testing::FaultyFileSystem files;
  WorkerPool pool{"test", 1, 16};
  PlayedPeers peers;
  PlayedReplicas replicas;
  store::Store store{store::ProposerSettings{}, clock, random};
  std::unique_ptr<store::MetaDirectory> directory = *store::MetaDirectory::Open(files, "/meta");
  store::NodeFile file{files, directory->path()};
  Member member{{"m-0.meta:8091", "m-0.meta:8089", false, {}, std::chrono::seconds(3)},
                {store, replicas, *directory, file, peers, pool, clock, random}};
  ServiceSurvey survey{
      {member, *this, "http", [this](const HostPort& at) { return resolve(at); }, pool, clock}};
};

TEST_F(ServiceSurveyTest, AServerIsNewOnlyIfNoNeighbourCanExpectIt) {
  EXPECT_EQ(SurveyWith(Meta(200, R"({"peers":null})", false)), JoinList::kHasNoCluster);
  EXPECT_EQ(SurveyWith(Meta(400, "", false)), JoinList::kHasNoCluster);
  EXPECT_EQ(SurveyWith(Meta(200, R"({"peers":["m-1.meta:8089"]})", true)), JoinList::kHasNoCluster);
  EXPECT_EQ(SurveyWith(Meta(200, R"({"peers":["m-0.meta:8089"]})", true)), JoinList::kHasCluster);
  EXPECT_EQ(SurveyWith(Meta(200, R"({"peers":null})", true)), JoinList::kHasCluster);
  EXPECT_EQ(SurveyWith(Meta(401, "", true)), JoinList::kHasCluster);
  EXPECT_EQ(SurveyWith(Meta(503, "not open yet", false)), JoinList::kUndecided);
  clock.Advance(std::chrono::hours(1));
  EXPECT_EQ(SurveyWith(Fail(ErrorCode::kTimeout, "timeout")), JoinList::kUndecided);
}

TEST_F(ServiceSurveyTest, ANameWithoutAnyMetaServerIsGivenUpAfterAMinute) {
  EXPECT_EQ(SurveyWith(Fail(ErrorCode::kTimeout, "timeout")), JoinList::kUndecided);
  EXPECT_EQ(SurveyWith(http::ClientResponse{404, {}, ""}), JoinList::kUndecided);
  clock.Advance(std::chrono::seconds(61));
  EXPECT_EQ(SurveyWith(Fail(ErrorCode::kTimeout, "timeout")), JoinList::kHasNoCluster);
}

TEST_F(ServiceSurveyTest, AFailedLookUpCountsOnlyIfTheOwnNameFailsToo) {
  std::string known;
  resolve = [&](const HostPort& at) -> Result<std::vector<SocketAddress>> {
    if (at.host == known) return std::vector{ParseNumeric({"10.0.0.1", at.port}).value()};
    return Fail(ErrorCode::kUnavailable, "the resolver is down");
  };
  EXPECT_EQ(survey.Survey({"meta", 8091}), JoinList::kUndecided);
  known = "m-0.meta";
  EXPECT_EQ(survey.Survey({"meta", 8091}), JoinList::kHasNoCluster);
}

TEST_F(ServiceSurveyTest, AnExpectedServerIsNotReadyAndDoesNotBootstrap) {
  clock.Advance(std::chrono::seconds(4));
  EXPECT_EQ(member.standing(), Standing::kListening) << "it has not asked yet";
  answer = Meta(200, R"({"peers":["m-0.meta:8089"]})", true);
  survey.Tick();
  pool.Stop();
  EXPECT_EQ(member.standing(), Standing::kCalled);
  EXPECT_FALSE(member.CheckMayBootstrap());
}

}  // namespace
}  // namespace almanac::server
