// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What two real data nodes were seen to do, point by point: each test is named after the point of
// the protocol's description, and shows that the fake one does it.
#include "testing/data_node/data_node.h"

#include <boost/json.hpp>

#include "http/gzip.h"
#include "testing/kits/data_node_test_kit.h"
#include "wire/command_codec.h"

namespace almanac::testing {
namespace {

namespace dn = wire::data_node;
using std::chrono::milliseconds;
using std::chrono::minutes;
using std::chrono::seconds;

std::string Record(const std::string& request) { return dn::kHeaderByte + request; }

std::string JoinRequest(const std::vector<std::string>& servers, bool update = false) {
  return Record(dn::EncodeRequest(dn::JoinClusterRequest{servers, update}));
}

/// The message behind the nine bytes of a record's head.
std::string MessageOf(const std::string& record) {
  return record.size() < dn::kRecordHeadBytes ? "" : record.substr(dn::kRecordHeadBytes);
}

std::string JoinError(const std::string& record) {
  const auto answer = dn::DecodeJoinClusterAnswer(MessageOf(record));
  return answer ? answer->error.value_or("(joined)") : answer.error().message;
}

const char kStatus[] = R"({"nodeType":"meta","leader":"m1:8089","peers":null})";

class DataNodeSection9 : public DataNodeTest {};

// 9.1: five requests only.

TEST_F(DataNodeSection9, P1AnUnjoinedNodeSendsNothing) {
  Start();
  world_.Advance(minutes(31));
  EXPECT_TRUE(world_.log().empty()) << world_.log().front();
}

TEST_F(DataNodeSection9, P1ItUsesFiveRequestsOnly) {
  settings_.always_takes_leases = true;
  settings_.stores_monitoring = true;
  StartJoined();
  for (int i = 0; i < 200; ++i) {
    world_.Advance(seconds(10));
    while (world_.Holds("/execute")) world_.Take("/execute").done(Ordered(MetaIndex(3)));
    while (world_.Holds("/lease")) world_.Take("/lease").done(Answer(200, "{}"));
    while (world_.Holds("/announce")) world_.Take("/announce").done(Answer(204));
  }
  for (const std::string& line : world_.log()) {
    const std::string target = line.substr(line.find("8091/") + 4);
    EXPECT_TRUE(target.starts_with("/?index=") || target == "/execute" || target == "/status" ||
                target == "/announce" || target.starts_with("/lease?"))
        << line;
  }
  EXPECT_GT(world_.log().size(), 500U);
}

TEST_F(DataNodeSection9, P1WithAuthenticationEachRequestHasAFreshToken) {
  settings_.internal_secret = "secret";
  settings_.always_takes_leases = true;
  StartJoined();
  world_.Advance(seconds(3));
  for (const char* target : {"/?index", "/lease", "/announce"}) {
    const HeldCall call = world_.Take(target);
    EXPECT_TRUE(call.request.headers.Get("Authorization").value_or("").starts_with("Bearer "))
        << target;
  }
}

TEST_F(DataNodeSection9, P1AfterARedirectItAddsAReferer) {
  settings_.internal_secret = "secret";
  StartJoined();
  Status done = Fail(ErrorCode::kInternal, "not called");
  node_->Execute(model::CreateDatabase{"db", std::nullopt}, [&](Status status) { done = status; });
  HeldCall first = world_.Take("m1:8091/execute");
  EXPECT_FALSE(first.request.headers.Get("Referer"));
  first.done(RedirectTo("http://m2:8091/execute"));
  HeldCall second = world_.Take("m2:8091/execute");
  EXPECT_EQ(second.request.headers.Get("Referer"), "http://m1:8091/execute");
  EXPECT_EQ(second.request.method, "POST");
  EXPECT_EQ(second.request.body, first.request.body);
  EXPECT_TRUE(second.request.headers.Get("Authorization"));
  second.done(Ordered(MetaIndex(3)));
  EXPECT_TRUE(done);
}

// 9.2: joining, and starting again.

TEST_F(DataNodeSection9, P2JoinsInOrder) {
  Start();
  Port& port = Send(JoinRequest({"m2:8091", "m1:8091"}));
  world_.Take("m2:8091/status").done(Answer(200, kStatus));
  HeldCall create = world_.Take("m2:8091/execute");
  const auto command = wire::DecodeCommand(create.request.body, wire::Source::kClient);
  ASSERT_TRUE(command && std::holds_alternative<model::CreateDataNode>(*command));
  EXPECT_EQ(std::get<model::CreateDataNode>(*command).tcp_address, "d1:8088");
  create.done(Ordered(MetaIndex(7)));
  EXPECT_TRUE(port.segments.empty());  // Not before a poll has shown it.
  world_.Await("m2:8091/?index=0", seconds(1)).done(Snapshot{.index = MetaIndex(6)}.Respond());
  EXPECT_TRUE(port.segments.empty());
  // At once, and from the first of the new list on.
  world_.Take("m1:8091/?index=6")
      .done(Snapshot{.index = MetaIndex(7), .data_nodes = {"d1:8088"}}.Respond());
  const auto answer = dn::DecodeJoinClusterAnswer(MessageOf(port.All()));
  ASSERT_TRUE(answer && answer->node) << JoinError(port.All());
  EXPECT_EQ(*answer->node, (dn::NodeInfo{NodeId(4), "d1:8086", "d1:8088"}));
  EXPECT_EQ(ClientJson(), "{\"MetaServers\":[\"m1:8091\",\"m2:8091\"]}\n");
  EXPECT_EQ(world_.log(),
            (std::vector<std::string>{"GET http://m2:8091/status", "POST http://m2:8091/execute",
                                      "GET http://m2:8091/?index=0", "GET http://m1:8091/?index=6",
                                      "GET http://m1:8091/?index=7"}));
}

TEST_F(DataNodeSection9, P2ARestartAsksForTheStateAndNothingElse) {
  StartJoined();
  EXPECT_EQ(world_.log(), (std::vector<std::string>{"GET http://m1:8091/?index=0",
                                                    "GET http://m1:8091/?index=3"}));
}

TEST_F(DataNodeSection9, P2AttachedAgainItKeepsItsIdAndRegistersNothing) {
  Start();
  Port& port = Send(JoinRequest({"m1:8091"}, true));
  world_.Take("/status").done(Answer(200, kStatus));
  world_.Await("/?index=0", seconds(1)).done(Snapshot{.data_nodes = {"d1:8088"}}.Respond());
  world_.Advance(milliseconds(100));
  EXPECT_EQ(JoinError(port.All()), "(joined)");
  EXPECT_EQ(world_.Count("/execute"), 0U);
}

TEST_F(DataNodeSection9, P2AttachingToServersThatDoNotKnowItFailsAfterTenSeconds) {
  Start();
  Port& port = Send(JoinRequest({"m1:8091"}, true));
  world_.Take("/status").done(Answer(200, kStatus));
  world_.Await("/?index=0", seconds(1)).done(Snapshot{}.Respond());
  world_.Advance(milliseconds(8900));  // Of ten seconds, of which it spent one until the poll.
  EXPECT_FALSE(port.is_ended);
  world_.Advance(milliseconds(200));
  EXPECT_EQ(world_.Count("/execute"), 0U);
  EXPECT_EQ(JoinError(port.All()), "unable to update data node, timed out: node not found");
}

TEST_F(DataNodeSection9, P2ANodeOfAnotherClusterRefuses) {
  StartJoined();
  EXPECT_EQ(JoinError(Send(JoinRequest({"x:8091"})).All()), "already joined to cluster");
  EXPECT_EQ(JoinError(Send(JoinRequest({})).All()), "empty meta servers");
}

// 9.3: what it reads of the answers.

TEST_F(DataNodeSection9, P3StatusWithoutALeaderEndsTheJoin) {
  Start();
  Port& port = Send(JoinRequest({"m1:8091", "m2:8091"}));
  world_.Take("m1:8091/status").done(Answer(200, R"({"leader":"","peers":null})"));
  EXPECT_EQ(JoinError(port.All()), "no leader in meta servers: [m1:8091 m2:8091]");
  // The list stays all the same.
  EXPECT_EQ(node_->servers(), (std::vector<std::string>{"m1:8091", "m2:8091"}));
}

TEST_F(DataNodeSection9, P3StatusOfTheFirstServerAlone) {
  Start();
  Port& port = Send(JoinRequest({"m1:8091", "m2:8091"}));
  world_.Take("m1:8091/status").done(Fail(ErrorCode::kUnavailable, "connection refused"));
  EXPECT_EQ(JoinError(port.All()), "connection refused");
  EXPECT_EQ(world_.Count("m2:8091/status"), 0U);
}

TEST_F(DataNodeSection9, P3AnExecuteAnswerWithoutOkIsTriedAgain) {
  Start();
  Port& port = Send(JoinRequest({"m1:8091"}));
  world_.Take("/status").done(Answer(200, kStatus));
  // Index 7 and no OK, as a lenient writer would have it.
  for (int tries = 0; tries < 11; ++tries) {
    EXPECT_TRUE(port.segments.empty());
    world_.Await("/execute", seconds(1)).done(Answer(200, std::string("\x18\x07", 2)));
  }
  EXPECT_TRUE(JoinError(port.All()).starts_with("unable to create data node, timed out: "))
      << JoinError(port.All());
}

TEST_F(DataNodeSection9, P3ACommandThatIsRefusedIsTriedForTenSeconds) {
  Start();
  Port& port = Send(JoinRequest({"m1:8091"}));
  world_.Take("/status").done(Answer(200, kStatus));
  for (int tries = 0; tries < 10; ++tries) {
    world_.Await("/execute", seconds(1)).done(Refused("node already exists"));
    EXPECT_TRUE(port.segments.empty()) << tries;
  }
  world_.Await("/execute", seconds(1)).done(Refused("node already exists"));
  EXPECT_EQ(JoinError(port.All()), "unable to create data node, timed out: node already exists");
}

TEST_F(DataNodeSection9, P3WithoutMetaNodesItStrands) {
  StartJoined();
  world_.Take("/?index=3").done(Snapshot{.meta_nodes = {}, .data_nodes = {"d1:8088"}}.Respond());
  EXPECT_EQ(ClientJson(), "{\"MetaServers\":null}\n");
  world_.Advance(minutes(1));
  EXPECT_EQ(world_.log().size(), 2U);
}

TEST_F(DataNodeSection9, P3AnIndexThatNoPollReachesHangsTheStatement) {
  StartJoined();
  bool is_done = false;
  node_->Execute(model::DropDatabase{"db"}, [&](const Status&) { is_done = true; });
  world_.Take("/execute").done(Ordered(MetaIndex(1000)));
  world_.Take("/?index=3").done(Snapshot{.index = MetaIndex(999)}.Respond());
  world_.Advance(minutes(10));
  EXPECT_FALSE(is_done);
}

// 9.4: polls that say nothing, and servers that say nothing.

TEST_F(DataNodeSection9, P4AnUnchangedStateIsTakenInSilence) {
  StartJoined();
  world_.Take("/?index=3").done(Snapshot{.data_nodes = {"d1:8088"}}.Respond());
  EXPECT_TRUE(world_.Holds("m1:8091/?index=3"));  // At once, from the same server.
  EXPECT_TRUE(node_->journal().empty());
}

TEST_F(DataNodeSection9, P4ANoContentIsAFailureAndThenTheNextServerIsAsked) {
  StartJoined();
  world_.Take("m1:8091/?index=3").done(Answer(204));
  EXPECT_EQ(node_->journal().size(), 1U);
  world_.Advance(milliseconds(999));
  EXPECT_FALSE(world_.Holds("/?index=3"));
  world_.Advance(milliseconds(1));
  EXPECT_TRUE(world_.Holds("m2:8091/?index=3"));
}

TEST_F(DataNodeSection9, P4WithoutItsFirstSnapshotItAcceptsAndAnswersNobody) {
  StartWithServers({"m1:8091"});
  bool opened_for_users = false;
  node_->WhenServing([&] { opened_for_users = true; });
  Port& status = Send("GET /status HTTP/1.1\r\nHost: d1\r\n\r\n");
  world_.Advance(seconds(30));
  EXPECT_TRUE(status.segments.empty() && !status.is_ended && !opened_for_users);
  world_.Take("/?index=0").done(Snapshot{.data_nodes = {"d1:8088"}}.Respond());
  EXPECT_TRUE(opened_for_users);
  EXPECT_NE(status.All().find(R"("nodeStatus":"joined","metaAddrs":["m1:8091"])"),
            std::string::npos)
      << status.All();
}

TEST_F(DataNodeSection9, P4WithAllServersDownItGoesOnServing) {
  StartJoined();
  world_.Take("/?index=3").done(Fail(ErrorCode::kUnavailable, "down"));
  for (int i = 0; i < 30; ++i) {
    world_.Await("/?index=3", seconds(2)).done(Fail(ErrorCode::kUnavailable, "down"));
  }
  EXPECT_EQ(Send(Record(dn::EncodeBareRequest(dn::RecordType::kListShards))).All(),
            dn::EncodeAnswer(dn::ListShardsAnswer{"{}", std::nullopt}));
  EXPECT_NE(node_->StatusJson().find("joined"), std::string::npos);
}

// 9.5: the first server of the list.

TEST_F(DataNodeSection9, P5EveryPollAndCommandStartsAtTheFirstServer) {
  StartJoined();
  world_.Take("m1:8091/?index=3").done(Fail(ErrorCode::kUnavailable, "down"));
  world_.Await("m2:8091/?index=3", seconds(1))
      .done(Snapshot{.index = MetaIndex(4), .data_nodes = {"d1:8088"}}.Respond());
  EXPECT_TRUE(world_.Holds("m1:8091/?index=4"));
  for (int i = 0; i < 2; ++i) {
    node_->Execute(model::DropDatabase{"db"}, [](const Status&) {});
    world_.Take("m1:8091/execute").done(Fail(ErrorCode::kUnavailable, "down"));
    world_.Await("m2:8091/execute", seconds(1)).done(Ordered(MetaIndex(4)));
  }
}

TEST_F(DataNodeSection9, P5ACommandIsTriedElevenTimes) {
  StartJoined();
  Status done;
  node_->Execute(model::DropDatabase{"db"}, [&](Status status) { done = std::move(status); });
  for (int i = 0; i < 11; ++i) {
    EXPECT_TRUE(done);
    world_.Await("/execute", seconds(1)).done(Answer(503));
  }
  ASSERT_FALSE(done);
  EXPECT_EQ(done.error().message, "meta service returned 503 Service Unavailable");
}

TEST_F(DataNodeSection9, P5LeasesAreAskedOfTheFirstServerOnly) {
  settings_.always_takes_leases = true;
  StartJoined();
  for (int i = 0; i < 5; ++i) {
    world_.Await("m1:8091/lease?name=continuous_querier&nodeid=4", seconds(1))
        .done(Fail(ErrorCode::kUnavailable, "down"));
  }
  EXPECT_EQ(world_.Count("m2:8091/lease"), 0U);
}

TEST_F(DataNodeSection9, P5AdoptsTheOrderOfEverySnapshotButTheFirst) {
  const std::vector<std::string> reordered{"m2:8091", "m1:8091"};
  StartWithServers({"m1:8091", "m2:8091"});
  world_.Take("m1:8091/?index=0").done(Snapshot{.meta_nodes = reordered}.Respond());
  EXPECT_EQ(ClientJson(), "{\"MetaServers\":[\"m1:8091\",\"m2:8091\"]}\n");
  const HeldCall poll = world_.Take("m1:8091/?index=3");
  EXPECT_EQ(poll.request.headers.Get("User-Agent"), "InfluxDB Meta Client");
  poll.done(Snapshot{.index = MetaIndex(4), .meta_nodes = reordered}.Respond());
  EXPECT_EQ(ClientJson(), "{\"MetaServers\":[\"m2:8091\",\"m1:8091\"]}\n");
  EXPECT_TRUE(world_.Holds("m2:8091/?index=4"));
}

TEST_F(DataNodeSection9, P5ACommandReturnsAfterClientJsonIsWritten) {
  StartJoined();
  std::string saved;
  node_->Execute(model::DropDatabase{"db"}, [&](const Status&) { saved = ClientJson(); });
  world_.Take("/execute").done(Ordered(MetaIndex(4)));
  world_.Take("/?index=3").done(Snapshot{.index = MetaIndex(4), .meta_nodes = {"m3:1"}}.Respond());
  EXPECT_EQ(saved, "{\"MetaServers\":[\"m3:1\"]}\n");
}

TEST_F(DataNodeSection9, P5OnlyStatus503OfALeaseCausesBackoff) {
  settings_.always_takes_leases = true;
  StartJoined();
  world_.Advance(seconds(1));
  for (milliseconds sleep(10); sleep <= seconds(100); sleep *= 10) {
    world_.Take("/lease").done(Answer(503));
    world_.Advance(sleep - milliseconds(1));
    EXPECT_FALSE(world_.Holds("/lease"));
    world_.Advance(milliseconds(1));
  }
  for (const int status : {500, 502, 400, 409}) {
    world_.Take("/lease").done(Answer(status));
    world_.Advance(seconds(1));
  }
  EXPECT_TRUE(world_.Holds("/lease"));
}

TEST_F(DataNodeSection9, P5ARemovedNodeRequestsTheLeaseAsNodeZero) {
  StartJoined();
  world_.Take("/?index=3")
      .done(Snapshot{.index = MetaIndex(4), .has_continuous_query = true}.Respond());
  world_.Advance(seconds(1));
  EXPECT_TRUE(world_.Holds("m1:8091/lease?name=continuous_querier&nodeid=0"));
}

// 9.6: periods.

TEST_F(DataNodeSection9, P6AnnouncesEveryThreeSecondsFromItsStartOn) {
  StartJoined();
  world_.Advance(milliseconds(2999));
  EXPECT_EQ(world_.Count("/announce"), 0U);
  world_.Advance(milliseconds(1));
  HeldCall call = world_.Take("m1:8091/announce");
  EXPECT_EQ(call.request.headers.Get("User-Agent"), "InfluxDB DataNode");
  EXPECT_EQ(call.request.body,
            R"({"tcpAddr":"d1:8088","httpAddr":"d1:8086","httpScheme":"http",)"
            R"("time":"0001-01-01T00:00:00Z","nodeType":"data","status":"joined","context":null,)"
            R"("version":"1.8.11-c1.2.0"})");
  call.done(Answer(500));  // It has been heard.
  EXPECT_FALSE(world_.Holds("m2:8091/announce"));
  world_.Advance(seconds(3));
  world_.Take("m1:8091/announce").done(Fail(ErrorCode::kUnavailable, "down"));
  EXPECT_TRUE(world_.Holds("m2:8091/announce"));
}

TEST_F(DataNodeSection9, P6AnnouncesItselfBeforeItIsRegistered) {
  Start();
  (void)Send(JoinRequest({"m1:8091"}));
  world_.Take("/status").done(Answer(200, kStatus));
  world_.Advance(seconds(3));
  EXPECT_EQ(node_->view().own_id(), NodeId(0));
  EXPECT_TRUE(world_.Holds("m1:8091/announce"));
}

TEST_F(DataNodeSection9, P6TakesALeaseEachSecondWhileThereIsAContinuousQuery) {
  StartJoined();
  world_.Advance(seconds(5));
  EXPECT_EQ(world_.Count("/lease"), 0U);
  world_.Take("/?index=3")
      .done(Snapshot{.index = MetaIndex(4), .data_nodes = {"d1:8088"}, .has_continuous_query = true}
                .Respond());
  for (int i = 0; i < 5; ++i) {
    world_.Advance(seconds(1));
    world_.Take("/lease").done(Answer(i % 2 == 0 ? 200 : 409, "{}"));
  }
  EXPECT_EQ(node_->leases().size(), 5U);
  world_.Take("/?index=4")
      .done(Snapshot{.index = MetaIndex(5), .data_nodes = {"d1:8088"}}.Respond());
  world_.Advance(seconds(5));
  EXPECT_EQ(world_.Count("/lease"), 5U);
}

TEST_F(DataNodeSection9, P6PrunesAtEachRetentionInterval) {
  StartJoined();
  world_.Advance(minutes(30));
  const HeldCall call = world_.Take("/execute");
  const auto command = wire::DecodeCommand(call.request.body, wire::Source::kClient);
  EXPECT_TRUE(command && std::holds_alternative<model::PruneShardGroups>(*command));
}

TEST_F(DataNodeSection9, P6AsksForInternalEveryTenSecondsEvenBeforeItsFirstSnapshot) {
  settings_.stores_monitoring = true;
  StartWithServers({"m1:8091"});
  for (int i = 0; i < 3; ++i) {
    world_.Advance(seconds(10));
    const HeldCall call = world_.Take("/execute");
    const auto command = wire::DecodeCommand(call.request.body, wire::Source::kClient);
    ASSERT_TRUE(command && std::holds_alternative<model::CreateDatabase>(*command));
    EXPECT_EQ(std::get<model::CreateDatabase>(*command).name, "_internal");
  }
}

// 9.7: segments, and successes without a value.

TEST_F(DataNodeSection9, P7TakesARequestByteByByte) {
  StartJoined();
  Port& port = Connect();
  for (const char byte : Record(dn::EncodeRequest(dn::RemoveHintedHandoffRequest{NodeId(7)}))) {
    EXPECT_TRUE(port.segments.empty());
    port.session->OnBytes(std::string_view(&byte, 1));
  }
  EXPECT_TRUE(port.is_ended);
  EXPECT_EQ(node_->purged(), std::vector<NodeId>{NodeId(7)});
}

TEST_F(DataNodeSection9, P7AnswersInSmallSegments) {
  StartJoined();
  const Port& port = Send(Record(dn::EncodeRequest(dn::RemoveShardRequest{ShardId(7)})));
  ASSERT_EQ(port.segments.size(), 3U);
  EXPECT_EQ(port.segments[0].size(), 1U);
  EXPECT_EQ(port.segments[1].size(), 8U);
  EXPECT_EQ(dn::DecodePlainAnswer(port.segments[2])->error, "shard not found");
}

TEST_F(DataNodeSection9, P7SuccessesHaveNoValue) {
  StartJoined();
  const std::string nothing(8, '\0');
  EXPECT_EQ(Send(Record(dn::EncodeRequest(dn::RemoveHintedHandoffRequest{NodeId(7)}))).All(),
            "\x2c" + nothing);
  const Port& copy =
      Send(Record(dn::EncodeRequest(dn::CopyShardRequest{"d2:8088", "db", "rp", ShardId(3), {}})));
  auto [asked, heard] = world_.TakeDial();
  EXPECT_EQ(asked, Record(dn::EncodeRequest(dn::BackupShardRequest{ShardId(3), {}})));
  heard(std::string(tsm::TarEndMark()));
  EXPECT_EQ(copy.All(), "\x22" + nothing);
  EXPECT_TRUE(node_->store().shards().contains(ShardId(3)));
  const Port& leave = Send(Record(dn::EncodeBareRequest(dn::RecordType::kLeaveCluster)));
  world_.Take("/?index=3").done(Snapshot{.index = MetaIndex(4)}.Respond());
  world_.Advance(milliseconds(100));
  EXPECT_EQ(leave.All(), "\x2a" + nothing);
}

TEST_F(DataNodeSection9, P7WhatIsNoRequestEndsTheConnection) {
  StartJoined();
  for (const std::string& bytes :
       {std::string("\x02\x23\xff\xff\xff\xff\xff\xff\xff\xff", 10),  // A negative length.
        std::string("\x02\x23\0\0\0\0\x40\0\0\0", 10),                // 1 GiB.
        std::string("\x02\x63"), std::string("nonsense\r\n\r\n")}) {
    const Port& port = Send(bytes);
    EXPECT_TRUE(port.is_ended && port.segments.empty());
  }
}

// 9.8: caches that go back.

TEST_F(DataNodeSection9, P8AnOlderStateIsTakenAsWell) {
  StartJoined();
  world_.Take("/?index=3")
      .done(Snapshot{.index = MetaIndex(2), .data_nodes = {"d1:8088"}}.Respond());
  EXPECT_EQ(node_->view().index(), MetaIndex(2));
  EXPECT_TRUE(world_.Holds("/?index=2"));
}

// Leaving (sections 3 and 9.2's other side).

TEST_F(DataNodeSection9, LeavesWithItsPollOutstandingAndComesBackAsAGhostIfThatIsAnswered) {
  StartJoined();
  node_->store().Create({ShardId(1), "db", "rp"}, [](const Status& made) { EXPECT_TRUE(made); });
  const Port& leave = Send(Record(dn::EncodeBareRequest(dn::RecordType::kLeaveCluster)));
  world_.Take("/?index=3").done(Snapshot{.index = MetaIndex(4)}.Respond());
  world_.Advance(milliseconds(100));
  EXPECT_TRUE(leave.is_ended);
  EXPECT_EQ(ClientJson(), "{\"MetaServers\":null}\n");
  EXPECT_TRUE(node_->store().shards().empty());
  HeldCall outstanding = world_.Take("m1:8091/?index=4");
  outstanding.done(Snapshot{.index = MetaIndex(5)}.Respond());
  EXPECT_EQ(ClientJson(), "{\"MetaServers\":[\"m1:8091\",\"m2:8091\"]}\n");
  EXPECT_EQ(node_->view().own_id(), NodeId(0));
}

TEST_F(DataNodeSection9, StaysAwayIfThePollThatItLeftFails) {
  StartJoined();
  (void)Send(Record(dn::EncodeBareRequest(dn::RecordType::kLeaveCluster)));
  world_.Take("/?index=3").done(Snapshot{.index = MetaIndex(4)}.Respond());
  world_.Advance(milliseconds(100));
  world_.Take("m1:8091/?index=4").done(Answer(500));
  const std::size_t asked = world_.log().size();
  world_.Advance(minutes(5));
  EXPECT_EQ(world_.log().size(), asked);
  EXPECT_EQ(ClientJson(), "{\"MetaServers\":null}\n");
}

TEST_F(DataNodeSection9, LeavesAfterTenSecondsEvenIfItStillSeesItself) {
  StartJoined();
  const Port& leave = Send(Record(dn::EncodeBareRequest(dn::RecordType::kLeaveCluster)));
  world_.Advance(milliseconds(9900));
  EXPECT_FALSE(leave.is_ended);
  world_.Advance(milliseconds(300));
  EXPECT_TRUE(leave.is_ended);
}

// Copies.

TEST_F(DataNodeSection9, BelievesAnEmptyStreamToBeACopy) {
  StartJoined();
  const Port& port =
      Send(Record(dn::EncodeRequest(dn::CopyShardRequest{"d2:8088", "db", "rp", ShardId(3), {}})));
  world_.TakeDial().second("");
  EXPECT_EQ(port.All(), "\x22" + std::string(8, '\0'));
  EXPECT_EQ(node_->store().shards().at(ShardId(3)).Size(), 0U);
}

TEST_F(DataNodeSection9, UnpacksWhatComesPacked) {
  StartWithServers({"m1:8091"});
  HeldCall call = world_.Take("/?index=0");
  EXPECT_EQ(call.request.headers.Get("Accept-Encoding"), "gzip");
  http::ClientResponse packed = Snapshot{.data_nodes = {"d1:8088"}}.Respond();
  packed.body = http::Gzip(packed.body);
  packed.headers.Set("Content-Encoding", "gzip");
  call.done(packed);
  EXPECT_EQ(node_->view().own_id(), NodeId(4));
}

}  // namespace
}  // namespace almanac::testing
