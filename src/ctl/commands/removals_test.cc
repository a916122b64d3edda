// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What takes nodes and copies away: asked of nodes that are played.
//
// Layer: ctl (test).
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "ctl/survey.h"
#include "testing/answering_node.h"
#include "testing/kits/run_test_kit.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::ctl {
namespace {

using testing::AnsweringNode;
using Posted = std::vector<std::string>;

/// A shard 1 of which a:8088 has the only copy, and a shard 2 with two.
constexpr const char* kShards =
    R"([{"id":1,"owners":[{"id":4,"tcpAddr":"a:8088"}]},)"
    R"({"id":2,"owners":[{"id":4,"tcpAddr":"a:8088"},{"id":5,"tcpAddr":"b:8088"}]}])";

TEST(CtlRemoveShard, AsksForForceWhereItIsTheOnlyCopy) {
  AnsweringNode meta;
  meta.Set("/show-shards", 200, kShards);
  meta.Set("/remove-shard", 204);
  const Ran refused = Call("influxd-ctl", {"-bind", meta.address(), "remove-shard", "a:8088", "1"});
  EXPECT_EQ(refused.status, 1);
  EXPECT_EQ(refused.out, "");
  EXPECT_TRUE(
      refused.err.starts_with("remove-shard: operation exited with error: a:8088 holds the "
                              "only copy of shard 1\n"))
      << refused.err;
  EXPECT_EQ(meta.posted(), Posted{});

  EXPECT_EQ(Call("influxd-ctl", {"-bind", meta.address(), "remove-shard", "a:8088", "2"}).status,
            0);
  const Ran forced =
      Call("influxd-ctl", {"-bind", meta.address(), "remove-shard", "-force", "a:8088", "1"});
  EXPECT_EQ(forced.out, "Removed shard 1 from a:8088\n") << forced.err;
  EXPECT_EQ(meta.posted(), (Posted{"/remove-shard force=false&shard=2&src=a%3A8088",
                                   "/remove-shard force=true&shard=1&src=a%3A8088"}));
}

// What can't be looked at is not taken to be safe.
TEST(CtlRemoveShard, RemovesNothingWhereTheServerIsTooBusyToSay) {
  AnsweringNode meta;
  meta.Set("/show-shards", 503, R"({"error":"too many password checks wait already"})");
  meta.Set("/remove-shard", 204);
  const Ran ran = Call("influxd-ctl", {"-bind", meta.address(), "remove-shard", "a:8088", "1"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(meta.posted(), Posted{});
}

TEST(CtlCopyShard, SaysThatAnUnansweredChangeMayHaveBeenMade) {
  const http::RawServer server([](http::RawConnection& connection) { (void)connection.Receive(); });
  const Ran ran = Call("influxd-ctl", {"-bind", "127.0.0.1:" + std::to_string(server.port()),
                                       "copy-shard", "a:8088", "b:8088", "1"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_TRUE(
      ran.err.ends_with("the change may have been applied; check before you retry: "
                        "influxd-ctl -bind <host:8091> show-shards\n"))
      << ran.err;
}

// The server lets the last data node of a cluster go, as recorded.
TEST(CtlRemoveData, AsksForForceWhereItHasAnOnlyCopy) {
  AnsweringNode meta;
  meta.Set("/show-shards", 200, kShards);
  meta.Set("/remove-data", 204);
  const Ran refused = Call("influxd-ctl", {"-bind", meta.address(), "remove-data", "a:8088"});
  EXPECT_EQ(refused.status, 1);
  EXPECT_EQ(refused.out, "");
  EXPECT_EQ(Call("influxd-ctl", {"-bind", meta.address(), "remove-data", "b:8088"}).status, 0);
  EXPECT_EQ(meta.posted(), Posted{"/remove-data addr=b%3A8088&force=false"});
}

// As recorded it is an error.
TEST(CtlRemoveData, TellsPeopleThatADeadNodeIsOutAllTheSame) {
  AnsweringNode meta;
  const std::string list = R"({"data":[{"id":5,"tcpAddr":"b:8088"}],"meta":[{"id":1,"addr":"m"}]})";
  meta.Set("/show-shards", 200, "null");
  meta.Set("/show-cluster", 200, list);
  meta.Set("/remove-data", 500, R"({"error":"connect to a:8088: no"})");
  const std::vector<std::string> line = {"-bind", meta.address(), "remove-data", "a:8088"};
  const Ran out = Call("influxd-ctl", line);
  EXPECT_EQ(out.status, 1);
  EXPECT_EQ(out.err,
            "remove-data: operation exited with error: data node a:8088 was removed from the "
            "cluster, but did not delete its data: connect to a:8088: no\n");
  const std::vector<std::string> other = {"-bind", meta.address(), "remove-data", "b:8088"};
  EXPECT_EQ(CallAsPerson("influxd-ctl", other).err.find("was removed"), std::string::npos);
}

/// What a server says of itself and its group; nobody answers at these addresses.
std::string StateOf(const std::vector<std::string>& hosts) {
  std::string members;
  for (const std::string& host : hosts) {
    members += (members.empty() ? "" : ",") + std::string(R"({"raft_id":1,"voter":true,"http":")") +
               host + R"(:1","raft":")" + host + R"(:2"})";
  }
  return R"({"state":"member","members":[)" + members + "]}";
}

TEST(CtlRemoveMeta, ByForceTakesBothAddressesOfOneServer) {
  AnsweringNode meta;
  meta.Set("/remove", 204);
  const auto remove = [&](const std::string& raft, const std::string& flag) {
    return Call("influxd-ctl", {"-bind", meta.address(), "remove-meta", "-force", flag, "-tcpAddr",
                                raft, "127.0.0.2:1"});
  };
  EXPECT_EQ(remove("127.0.0.3:2", "-y").status, 0) << "nobody says who is where";
  meta.Set("/debug/state", 200, StateOf({"127.0.0.2", "127.0.0.3"}));
  meta.Set("/show-cluster", 200, R"({"data":null,"meta":[{"id":2,"addr":"127.0.0.2:1"}]})");
  const std::string reason =
      "the Raft address of 127.0.0.2:1 is 127.0.0.2:2; 127.0.0.3:2 belongs to 127.0.0.3:1";
  const Ran refused = remove("127.0.0.3:2", "-y");
  EXPECT_EQ(refused.status, 1);
  EXPECT_NE(refused.err.find(reason), std::string::npos) << refused.err;
  const Ran planned = remove("127.0.0.3:2", "-dry-run");
  EXPECT_NE(planned.out.find("Problem: " + reason + "\n"), std::string::npos) << planned.out;
  EXPECT_EQ(meta.posted().size(), 1U);
  EXPECT_EQ(remove("127.0.0.2:2", "-y").status, 0);
  EXPECT_EQ(meta.posted().size(), 2U);
}

TEST(CtlRemoveMeta, WarnsPeopleThatTheLastOneTakesAllMetadataAlong) {
  AnsweringNode meta;
  const std::string warning =
      "warning: this is the last meta node, so removing it deletes all metadata\n";
  meta.Set("/status", 200, R"({"nodeType":"meta","leader":"a:8089"})");
  meta.Set("/leave", 204);
  meta.Set("/remove", 204);
  meta.Set("/debug/state", 200, StateOf({"127.0.0.2"}));
  const Ran asked = CallAsPerson("influxd-ctl", {"remove-meta", meta.address()});
  EXPECT_TRUE(asked.err.starts_with(warning)) << asked.err;
  EXPECT_EQ(CallAsPerson("influxd-ctl", {"remove-meta", "-y", meta.address()}).err, warning);
  EXPECT_EQ(Call("influxd-ctl", {"remove-meta", "-y", meta.address()}).err, "") << "as recorded";
  meta.Set("/debug/state", 200, StateOf({"127.0.0.2", "127.0.0.3"}));
  EXPECT_EQ(CallAsPerson("influxd-ctl", {"remove-meta", "-y", meta.address()}).err, "");
}

// It is asked by GET, and changes something all the same.
TEST(CtlRemoveMetaByAdmin, SaysThatAnUnansweredRemovalMayHaveBeenMade) {
  const http::RawServer server([](http::RawConnection& connection) { (void)connection.Receive(); });
  const Ran ran = Call("influxd_ctl", {"-admin", "127.0.0.1:" + std::to_string(server.port()),
                                       "remove-meta", "a:8091"});
  EXPECT_EQ(ran.status, 1);
  EXPECT_NE(ran.err.find("\nthe change may have been applied; check before you retry"),
            std::string::npos)
      << ran.err;
}

// 500 is for many things; only one of them comes after the removal.
TEST(CtlRemoveMetaByAdmin, SaysThatTheNodeIsOutOnlyWhereTheServiceSaysSo) {
  AnsweringNode admin;
  const auto remove = [&](const std::string& error) {
    admin.Set("/remove-meta", 500, R"({"error":")" + error + R"("})");
    return Call("influxd_ctl", {"-admin", admin.address(), "remove-meta", "-force", "a:8091"});
  };
  const Ran broken = remove("something is wrong here");
  EXPECT_EQ(broken.status, 1);
  EXPECT_EQ(broken.err, "remove-meta: something is wrong here\n");
  const Ran unwiped =
      remove("Removed meta node from raft cluster, but remove meta data dir failed. So it is.");
  EXPECT_EQ(unwiped.status, 1);
  EXPECT_NE(unwiped.err.find("\na:8091 is out of the cluster"), std::string::npos) << unwiped.err;
}

/// This machine has a data node and a meta node.
class CtlLeave : public ::testing::Test {
 protected:
  CtlLeave() {
    data_.Set("/status", 200, R"({"nodeType":"data","metaAddrs":[")" + meta_.address() + R"("]})");
    meta_.Set("/status", 200, R"({"nodeType":"meta","leader":"m:8089"})");
    meta_.Set("/show-shards", 200, "null");
    meta_.Set("/remove-data", 204);
    meta_.Set("/leave", 204);
  }
  Ran Leave(const std::string& output = "text") {
    return Call("influxd-ctl", {"leave", "-y", "-o", output}, {}, kHost);
  }

  // An address of its own: the ports are fixed.
  static constexpr const char* kHost = "127.0.77.88";
  AnsweringNode data_{std::string(kHost) + ":8088"};
  AnsweringNode meta_{std::string(kHost) + ":8091"};
};

TEST_F(CtlLeave, StopsAtADataNodeWhoseDataWouldBeLost) {
  meta_.Set(
      "/show-shards", 200,
      R"([{"id":1,"owners":[{"id":4,"state":"hot","tcpAddr":")" + data_.address() + R"("}]}])");
  const Ran ran = Leave();
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.out.find("Successfully"), std::string::npos) << ran.out;
  EXPECT_NE(ran.err.find("holds the only copy of shard 1\n"), std::string::npos) << ran.err;
  EXPECT_EQ(meta_.posted(), Posted{});
}

TEST_F(CtlLeave, StopsAtADataNodeThatStaysUnlessRecordedOtherwise) {
  meta_.Set("/remove-data", 409, R"({"error":"not now"})");
  EXPECT_EQ(Leave().status, 1);
  EXPECT_EQ(meta_.posted().size(), 1U);
  meta_.Set("/remove-data", 400, R"({"error":"node not found: x"})");
  EXPECT_EQ(Leave("json").status, 1);
  EXPECT_EQ(meta_.posted().size(), 2U);
  EXPECT_EQ(Leave().status, 0) << "as recorded";
  EXPECT_EQ(meta_.posted().back(), "/leave ");
}

TEST_F(CtlLeave, ADryRunKnowsOfOnlyCopies) {
  meta_.Set("/status", 200, R"({"nodeType":"meta","leader":""})");
  const std::vector<std::string> dry = {"leave", "-dry-run"};
  const Ran free = Call("influxd-ctl", dry, {}, kHost);
  EXPECT_EQ(free.out.find("only copy"), std::string::npos) << free.out;
  meta_.Set(
      "/show-shards", 200,
      R"([{"id":1,"owners":[{"id":4,"state":"hot","tcpAddr":")" + data_.address() + R"("}]}])");
  const Ran held = Call("influxd-ctl", dry, {}, kHost);
  EXPECT_EQ(held.status, 1);
  EXPECT_NE(held.out.find("holds the only copy of shard 1"), std::string::npos) << held.out;
}

// It may be out of the metadata, and has not heard of it: the last meta node must not go as well.
TEST_F(CtlLeave, StopsWhereTheRemovalOfTheDataNodeFailed) {
  meta_.Set("/remove-data", 500, R"({"error":"i/o timeout"})");
  EXPECT_EQ(Leave().status, 1);
  EXPECT_EQ(meta_.posted().size(), 1U);
}

// Where no data node runs, any user of the machine may listen on its port, and name a server.
TEST_F(CtlLeave, ShowsCredentialsToMetaNodesOfItsClusterOnly) {
  AnsweringNode other;
  other.Set("/show-shards", 200, "null");
  other.Set("/remove-data", 204);
  data_.Set("/status", 200, R"({"nodeType":"data","metaAddrs":[")" + other.address() + R"("]})");
  const auto list = [&](const std::string& address) {
    meta_.Set("/show-cluster", 200,
              R"({"data":null,"meta":[{"id":1,"addr":")" + address + R"("}]})");
  };
  const auto leave = [&] {
    return Call("influxd-ctl",
                {"-bind", meta_.address(), "-auth-type", "basic", "-user", "a", "leave", "-y"},
                {"secret", ""}, kHost);
  };
  list(meta_.address());
  const Ran refused = leave();
  EXPECT_EQ(refused.status, 1);
  EXPECT_NE(refused.err.find("no credentials were sent there, since "), std::string::npos)
      << refused.err;
  EXPECT_EQ(other.posted(), Posted{});
  EXPECT_EQ(meta_.posted(), Posted{});
  list(other.address());
  const Ran left = leave();
  EXPECT_EQ(left.status, 0) << left.err;
  EXPECT_EQ(other.posted().size(), 1U);
}

/// Whoever reads that nobody is there may wipe the machine.
TEST_F(CtlLeave, SaysToPeopleThatSomebodyIsThereAndRefuses) {
  meta_.Set("/status", 401, R"({"error":"authorization failed"})");
  const Ran person = Call("influxd-ctl", {"leave", "-y"}, {}, kHost, Reader::kPerson);
  EXPECT_NE(person.err.find(meta_.address() +
                            " is running but refused the request: authorization failed"),
            std::string::npos)
      << person.err;
  EXPECT_EQ(Leave().err.find("but refused the request"), std::string::npos) << "as recorded";
}

TEST_F(CtlLeave, WarnsPeopleWhoRemoveTheOnlyMetaNode) {
  const auto leave = [&] {
    return Call("influxd-ctl", {"leave", "-y"}, {}, kHost, Reader::kPerson);
  };
  EXPECT_EQ(leave().err.find("the only meta node"), std::string::npos);
  meta_.Set("/status", 200, R"({"nodeType":"meta","leader":"m:8089","peers":["m:8089"]})");
  const Ran alone = leave();
  EXPECT_NE(alone.err.find("the only meta node"), std::string::npos) << alone.err;
}

TEST_F(CtlLeave, FailsWhereTheMetaNodeStays) {
  meta_.Set("/leave", 409, R"({"error":"no majority"})");
  const Ran ran = Leave();
  EXPECT_EQ(ran.status, 1);
  EXPECT_EQ(ran.out.find("Successfully"), std::string::npos) << ran.out;
  EXPECT_NE(ran.out.find("  * Removed data node " + data_.address()), std::string::npos);
  EXPECT_NE(ran.err.find("no majority"), std::string::npos) << ran.err;
}

}  // namespace
}  // namespace almanac::ctl
