// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Calls to data nodes over loopback: bytes, answers in pieces, and data nodes that misbehave.
#include "datanode/client.h"

#include <thread>

#include <gtest/gtest.h>

#include "testing/data_node/protocol/node_codec.h"
#include "testing/kits/socket_test_kit.h"

namespace almanac::datanode {
namespace {

namespace dn = wire::data_node;

class DataNodeRpcTest : public ::testing::Test {
 protected:
  /// A data node that reads `request_bytes` after the header byte and answers with `answer`, one
  /// byte at a time.
  std::string StartNode(std::size_t request_bytes, std::string answer) {
    node_ = std::make_unique<http::RawServer>(
        [this, request_bytes, answer = std::move(answer)](http::RawConnection& connection) {
          const auto header = connection.ReceiveExactly(1);
          if (!header || (*header)[0] != dn::kHeaderByte) return;
          request_ = connection.ReceiveExactly(request_bytes).value_or("");
          for (const char byte : answer) connection.Send(std::string_view(&byte, 1));
        });
    return "127.0.0.1:" + std::to_string(node_->port());
  }

  SystemClock clock_;
  std::stop_source stop_;
  std::string request_;
  std::unique_ptr<http::RawServer> node_;
  TcpDialer dialer_{clock_, {}};
  Client rpc_{clock_, dialer_, stop_.get_token()};
};

TEST_F(DataNodeRpcTest, Joins) {
  const dn::JoinClusterRequest request{{"m1:8091"}, true};
  const dn::NodeInfo info{NodeId(4), "d:8086", "d:8088"};
  const std::string sent = dn::EncodeRequest(request);
  const std::string address = StartNode(sent.size(), dn::EncodeAnswer({info, std::nullopt}));
  const auto joined = rpc_.JoinCluster(address, request);
  ASSERT_TRUE(joined) << joined.error().message;
  EXPECT_EQ(*joined, info);
  node_.reset();  // Its thread has written the request.
  EXPECT_EQ(request_, sent);
}

TEST_F(DataNodeRpcTest, AsksNobodyAtAnAddressWithoutAPort) {
  for (const std::string address : {"12", "12:8088", "data1", "data1/x", "joe@data1:8088", ""}) {
    const Status left = rpc_.LeaveCluster(address);
    ASSERT_FALSE(left);
    EXPECT_EQ(left.error().message, "dial tcp: address \"" + address + "\" is not host:port");
  }
}

TEST_F(DataNodeRpcTest, TakesAnAddressWithoutAHostForThisMachine) {
  const std::string address =
      StartNode(1, dn::EncodeAnswer(dn::RecordType::kLeaveCluster, dn::PlainAnswer{}));
  EXPECT_TRUE(rpc_.LeaveCluster(address.substr(address.find(':'))));
}

TEST_F(DataNodeRpcTest, TakesSuccessesWithoutABody) {
  const std::string address =
      StartNode(1, dn::EncodeAnswer(dn::RecordType::kLeaveCluster, dn::PlainAnswer{}));
  EXPECT_TRUE(rpc_.LeaveCluster(address));
}

TEST_F(DataNodeRpcTest, HandsTheDataNodesTextOn) {
  const std::string address =
      StartNode(dn::EncodeRequest(dn::RemoveShardRequest{ShardId(7)}).size(),
                dn::EncodeAnswer(dn::RecordType::kRemoveShard, {"shard not found"}));
  const Status removed = rpc_.RemoveShard(address, ShardId(7));
  ASSERT_FALSE(removed);
  EXPECT_EQ(removed.error(), (Error{ErrorCode::kRejected, "shard not found"}));
}

TEST_F(DataNodeRpcTest, ListsShards) {
  const std::string address = StartNode(
      1,
      dn::EncodeAnswer(dn::ListShardsAnswer{
          R"({"7":{"id":4,"tcpAddr":"d:8088","state":"hot","last-modified":"2026-01-02T03:04:05Z",)"
          R"("size":123,"err":""},"9":{"id":4,"err":"not found"}})",
          std::nullopt}));
  const auto shards = rpc_.ListShards(address);
  ASSERT_TRUE(shards) << shards.error().message;
  ASSERT_EQ(shards->size(), 2U);
  EXPECT_EQ(shards->at(ShardId(7)), (HeldShard{NodeId(4), "hot", "2026-01-02T03:04:05Z", 123, ""}));
  EXPECT_EQ(shards->at(ShardId(9)).error, "not found");
}

TEST_F(DataNodeRpcTest, RefusesAnswersThatCannotBe) {
  // Negative length; another request's answer; cut off in the middle.
  for (const std::string& answer :
       {std::string("\x2a\xff\xff\xff\xff\xff\xff\xff\xff", 9),
        dn::EncodeAnswer(dn::RecordType::kRemoveShard, dn::PlainAnswer{}),
        dn::EncodeAnswer(dn::RecordType::kLeaveCluster, {"text"}).substr(0, 11)}) {
    const Status left = rpc_.LeaveCluster(StartNode(1, answer));
    ASSERT_FALSE(left);
    EXPECT_NE(left.error().code, ErrorCode::kRejected) << left.error().message;
  }
}

TEST_F(DataNodeRpcTest, NamesWhoDoesNotAnswer) {
  const std::string address = StartNode(1, "");
  node_.reset();
  const Status left = rpc_.LeaveCluster(address);
  ASSERT_FALSE(left);
  EXPECT_EQ(left.error().code, ErrorCode::kUnavailable);
  EXPECT_NE(left.error().message.find(address), std::string::npos) << left.error().message;
}

TEST_F(DataNodeRpcTest, EndsWhenTheServerStops) {
  const std::string address = StartNode(1000, "");  // Waits for more than is sent.
  std::jthread stopper([&] {
    EXPECT_TRUE(http::Eventually([&] { return node_->accepted() == 1; }));
    stop_.request_stop();
  });
  const Status left = rpc_.LeaveCluster(address);
  ASSERT_FALSE(left);
  EXPECT_EQ(left.error().code, ErrorCode::kClosed);
}

TEST(ParseHeldShards, RefusesWhatIsNoList) {
  EXPECT_TRUE(ParseHeldShards("null")->empty());
  for (const std::string_view text : {"", "[]", R"({"x":{}})", R"({"-1":{}})", R"({"1":2})"}) {
    EXPECT_FALSE(ParseHeldShards(text)) << text;
  }
}

}  // namespace
}  // namespace almanac::datanode
