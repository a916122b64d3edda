// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// A new node with a join list, and the servers of that list.
//
// Layer: server/membership (test).
#include "server/membership/join/joiner.h"

#include <gmock/gmock.h>

#include "testing/kits/removal_test_kit.h"

namespace almanac::server {
namespace {

using ::testing::HasSubstr;

/// n1, new, with n2 and n3 on its list: both are in a cluster.
class JoinerTest : public ::testing::Test {
 protected:
  JoinerTest() {
    EXPECT_TRUE(member.Start());
    peers.on_status = [](const std::string& address) -> Result<RemoteStatus> {
      return RemoteStatus{"meta", "n2:8089", address, "", {"n2:8089", "n3:8089"}};
    };
  }
  /// One attempt, to its end.
  void Attempt() {
    joiner.Tick();
    pool.Stop();
  }

  HastyClock clock;
  SystemRandom random;
  testing::FaultyFileSystem files;
  WorkerPool pool{"test", 1, 16};
  PlayedPeers peers;
  PlayedReplicas replicas;
  store::Store store{store::ProposerSettings{}, clock, random};
  std::unique_ptr<store::MetaDirectory> directory = *store::MetaDirectory::Open(files, "/meta");
  store::NodeFile file{files, directory->path()};
  Member member{{"n1:8091", "n1:8089", false},
                {store, replicas, *directory, file, peers, pool, clock, random}};
  MembershipActions actions{store, clock};
  Admission admission{{actions, store, member, peers, clock, random,
                       [](const HostPort& at) -> Result<std::vector<SocketAddress>> {
                         return std::vector{ParseNumeric({"10.0.0.1", at.port}).value()};
                       },
                       [](const SocketAddress&) { return Status{}; }}};
  Joiner joiner{{"n1:8091", "n2:8091", "n3:8091"},
                {store, member, admission, peers, pool, clock, random}};
};

// Each answer takes the leader seconds, and /health has to say why as soon as that is known.
TEST_F(JoinerTest, ARefusalIsTheProblemBeforeTheNextServerIsAsked) {
  std::vector<std::string> problems;
  peers.on_join = [&](const std::string& address) -> Status {
    problems.push_back(member.join_problem());
    return Fail(ErrorCode::kRejected, "refused by " + address);
  };
  Attempt();
  ASSERT_EQ(problems.size(), 2U);
  EXPECT_EQ(problems[0], "");
  EXPECT_THAT(problems[1], HasSubstr("refused by n2:8091"));
  EXPECT_EQ(member.join_problem(), problems[1]) << "one line in the log for each problem";
}

TEST_F(JoinerTest, EachSilentServerIsNamedWithItsCause) {
  peers.on_status = [](const std::string& address) -> Result<RemoteStatus> {
    return Fail(ErrorCode::kUnavailable,
                address == "n2:8091" ? "connection refused" : "unknown authority");
  };
  Attempt();
  EXPECT_THAT(member.join_problem(), HasSubstr("no answer from n2:8091 (connection refused), "
                                               "n3:8091 (unknown authority)"));
}

TEST_F(JoinerTest, WhoSaysNoCountsMoreThanWhoKnowsNoLeader) {
  peers.on_join = [](const std::string& address) -> Status {
    return address == "n2:8091" ? Fail(ErrorCode::kUnavailable, "no leader")
                                : Fail(ErrorCode::kRejected, "refused");
  };
  Attempt();
  EXPECT_THAT(member.join_problem(), HasSubstr("n3:8091 is in a cluster and does not add this "
                                               "server: refused"));
}

// Two of three servers are replaced by new ones, and the third is stopped, as the first step of its
// recovery says: they must not found an empty cluster meanwhile.
TEST_F(JoinerTest, NothingIsFoundedBesideASilentServerOfACluster) {
  const RemoteStatus n2{"meta", "", "n2:8091", "n2:8089", {}};
  const RemoteStatus n3{"meta", "", "n3:8091", "n3:8089", {}};
  bool is_recovered = false;
  peers.on_enlist = [&](const std::string& address, const EnlistRequest&) -> Status {
    if (address == "n3:8091" && !is_recovered) return Fail(ErrorCode::kRejected, "has a cluster");
    return {};
  };
  ASSERT_FALSE(admission.FoundWith({n2, n3}));
  const Status beside = admission.FoundWith({n2});
  ASSERT_FALSE(beside);
  EXPECT_THAT(beside.error().message, HasSubstr("n3:8091 belongs to a cluster"));
  EXPECT_TRUE(member.IsUnjoined());
  EXPECT_FALSE(admission.CheckPromise()) << "nor does it help a new server that knows nothing";

  is_recovered = true;  // Emptied, say.
  EXPECT_TRUE(admission.FoundWith({n2, n3}));
  EXPECT_FALSE(member.IsUnjoined());
  EXPECT_TRUE(admission.CheckPromise());
}

}  // namespace
}  // namespace almanac::server
