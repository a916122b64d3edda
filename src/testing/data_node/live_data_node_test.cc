// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Live fake data nodes, plain and over TLS, asked by the caller that metadata servers use.
#include "testing/data_node/live_data_node.h"

#include <gtest/gtest.h>

#include "datanode/client.h"
#include "datanode/data_node_status.h"
#include "datanode/shard_stream.h"
#include "datanode/upload.h"
#include "testing/cluster/free_port.h"
#include "testing/cluster/meta_server_process.h"
#include "testing/kits/certificate_test_kit.h"
#include "testing/kits/data_node_test_kit.h"
#include "testing/kits/socket_test_kit.h"
#include "testing/temporary_directory.h"
#include "wire/command_codec.h"

namespace almanac::testing {
namespace {

namespace dn = wire::data_node;

/// A metadata server that leads, orders everything, and knows whoever registers.
class StandIn {
 public:
  StandIn() {
    http::ServerOptions options;
    options.address = "127.0.0.1:" + std::to_string(FreePort());
    address_ = options.address;
    options.threads = 1;
    server_ = std::move(*http::Server::Listen(
        options, clock_, [this](const std::shared_ptr<http::Exchange>& e) { Handle(e); }));
  }
  ~StandIn() { server_->Stop(clock_.Now()); }
  StandIn(const StandIn&) = delete;
  StandIn& operator=(const StandIn&) = delete;

  [[nodiscard]] const std::string& address() const { return address_; }
  /// From now on these are the data nodes; held polls hear of it.
  void SetDataNodes(std::vector<std::string> nodes) {
    server_->executor(0).Post([this, nodes = std::move(nodes)] {
      data_nodes_ = nodes;
      Change();
    });
  }

 private:
  void Handle(const std::shared_ptr<http::Exchange>& exchange) {
    const std::string& path = exchange->request().path;
    if (path == "/status") return Respond(*exchange, Answer(200, R"({"leader":"m1:8089"})"));
    if (path == "/execute") {
      const auto command = wire::DecodeCommand(exchange->request().body, wire::Source::kClient);
      if (command && std::holds_alternative<model::CreateDataNode>(*command)) {
        data_nodes_.push_back(std::get<model::CreateDataNode>(*command).tcp_address);
      }
      Change();
      return Respond(*exchange, Ordered(index_));
    }
    if (path != "/") return Respond(*exchange, Answer(204));
    if (exchange->request().raw_query != "index=" + std::to_string(index_.value())) {
      return Respond(*exchange, State());
    }
    held_.push_back(exchange);
  }
  void Change() {
    index_ = index_.Next();
    for (const auto& exchange : held_) Respond(*exchange, State());
    held_.clear();
  }
  [[nodiscard]] http::ClientResponse State() const {
    return Snapshot{index_, {address_}, data_nodes_, false}.Respond();
  }
  static void Respond(http::Exchange& exchange, http::ClientResponse answer) {
    http::Response response;
    response.status = answer.status;
    response.body = http::Body(std::move(answer.body));
    exchange.Respond(std::move(response));
  }

  SystemClock clock_;
  std::string address_;
  // All below on the server's loop.
  MetaIndex index_{2};
  std::vector<std::string> data_nodes_;
  std::vector<std::shared_ptr<http::Exchange>> held_;
  std::unique_ptr<http::Server> server_;
};

class LiveDataNodeTest : public ::testing::TestWithParam<bool> {
 protected:
  LiveDataNodeTest() {
    options_.use_tls = GetParam();
    options_.tls.ca_file = authority_.file();
    dialer_ = std::make_unique<datanode::TcpDialer>(clock_, options_);
    rpc_ = std::make_unique<datanode::Client>(clock_, *dialer_, stop_.get_token());
  }

  std::unique_ptr<LiveDataNode> StartNode() {
    LiveDataNodeSettings settings;
    const std::string name = "d" + std::to_string(++started_);
    settings.node.meta_directory = directory_.path() + "/" + name;
    settings.node.data_directory = settings.node.meta_directory + "/data";
    settings.node.tcp_address = "127.0.0.1:" + std::to_string(FreePort());
    settings.node.http_address = "127.0.0.1:" + std::to_string(FreePort());
    if (GetParam()) {
      const tls::PairFiles pair = authority_.Issue(name);
      settings.tls_certificate = pair.certificate;
      settings.tls_key = pair.key;
      settings.ca_file = authority_.file();
    }
    auto node = LiveDataNode::Start(settings);
    EXPECT_TRUE(node) << node.error().message;
    return std::move(*node);
  }
  static std::string AddressOf(LiveDataNode& node) {
    return node.Ask([](DataNode& n) { return n.settings().tcp_address; });
  }

  const SystemClock clock_;
  const TemporaryDirectory directory_;
  const tls::CertificateDirectory certificates_;
  tls::TestAuthority authority_{certificates_, "authority"};
  http::ByteStreamOptions options_;
  std::stop_source stop_;
  std::unique_ptr<datanode::TcpDialer> dialer_;
  std::unique_ptr<datanode::Client> rpc_;
  int started_ = 0;
};

TEST_P(LiveDataNodeTest, JoinsSaysSoAndLeaves) {
  StandIn meta;
  const auto node = StartNode();
  const std::string address = AddressOf(*node);
  http::ClientOptions options;
  options.tls.ca_file = authority_.file();
  const auto client = std::move(*http::Client::Create(clock_, options));
  datanode::HttpDataNodeProbe probe(*client, GetParam() ? "https" : "http", clock_);
  const auto before = probe.GetStatus(address);
  ASSERT_TRUE(before) << before.error().message;
  EXPECT_FALSE(before->is_joined);

  const auto joined = rpc_->JoinCluster(address, {{meta.address()}, false});
  ASSERT_TRUE(joined) << joined.error().message;
  EXPECT_EQ(joined->tcp_address, address);
  EXPECT_EQ(joined->id, NodeId(4));
  const auto after = probe.GetStatus(address);
  ASSERT_TRUE(after) << after.error().message;
  EXPECT_TRUE(after->is_joined);

  meta.SetDataNodes({});
  const Status left = rpc_->LeaveCluster(address);
  ASSERT_TRUE(left) << left.error().message;
  EXPECT_TRUE(Eventually([&] {
    return node->Ask(
        [](DataNode& n) { return !n.journal().empty() && n.journal().back() == "left"; });
  }));
  client->Stop();
}

TEST_P(LiveDataNodeTest, TakesAShardFromAnotherAndLosesIt) {
  const auto source = StartNode();
  const auto target = StartNode();
  source->Ask([](DataNode& n) {
    n.store().Write({ShardId(7), "db", "rp"}, {{"m", "v=1i", 5}},
                    [](const Status& written) { EXPECT_TRUE(written); });
  });
  const datanode::ShardPath shard{"db", "rp", ShardId(7)};
  const auto stream = datanode::ShardStream::Open(*rpc_, AddressOf(*source), shard).value();
  const Status copied =
      datanode::UploadShard(*rpc_, AddressOf(*target), shard, [&](datanode::UploadWriter& writer) {
        const datanode::ShardFile file = stream->Next().value().value();
        return writer.AddFile(file.name, file.size).and_then([&] {
          return tsm::Copy(*stream, file.size,
                           [&](std::string_view bytes) { return writer.Write(bytes); });
        });
      });
  ASSERT_TRUE(copied) << copied.error().message;
  EXPECT_EQ(target->Ask([](DataNode& n) { return n.store().shards().at(ShardId(7)).Query(); }),
            (KeyedValues{{"m#!~#v", {{5, {tsm::ValueType::kInteger, 1, ""}}}}}));
  const auto listed = rpc_->ListShards(AddressOf(*target));
  ASSERT_TRUE(listed) << listed.error().message;
  EXPECT_GT(listed->at(ShardId(7)).size_bytes, 0U);
  EXPECT_TRUE(rpc_->RemoveShard(AddressOf(*target), ShardId(7)));
  const Status again = rpc_->RemoveShard(AddressOf(*target), ShardId(7));
  ASSERT_FALSE(again);
  EXPECT_EQ(again.error().message, "shard not found");
  EXPECT_TRUE(rpc_->RemoveHintedHandoff(AddressOf(*target), NodeId(3)));
  EXPECT_EQ(target->Ask([](DataNode& n) { return n.purged(); }), std::vector<NodeId>{NodeId(3)});
}

INSTANTIATE_TEST_SUITE_P(Ports, LiveDataNodeTest, ::testing::Bool(),
                         [](const auto& port) { return port.param ? "Tls" : "Plain"; });

}  // namespace
}  // namespace almanac::testing
