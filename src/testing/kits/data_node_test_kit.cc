// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/data_node_test_kit.h"

#include "wire/data_codec.h"
#include "wire/response_codec.h"

namespace almanac::testing {
namespace {

constexpr std::chrono::milliseconds kStep{10};

}  // namespace

void StillWorld::Advance(Duration by) {
  const Instant end = clock_.Now() + by;
  while (!timers_.empty() && timers_.begin()->first.first <= end) {
    const auto due = timers_.begin();
    if (due->first.first > clock_.Now()) clock_.Advance(due->first.first - clock_.Now());
    const Task task = std::move(due->second);
    timers_.erase(due);
    task();
  }
  clock_.Advance(end - clock_.Now());
}

bool StillWorld::Holds(const std::string& part) const {
  return std::any_of(calls_.begin(), calls_.end(), [&](const HeldCall& call) {
    return call.request.url.find(part) != std::string::npos;
  });
}

HeldCall StillWorld::Take(const std::string& part) {
  for (auto call = calls_.begin(); call != calls_.end(); ++call) {
    if (call->request.url.find(part) == std::string::npos) continue;
    HeldCall taken = std::move(*call);
    calls_.erase(call);
    return taken;
  }
  ADD_FAILURE() << "no request with " << part;
  return {{}, [](const Result<http::ClientResponse>&) {}};
}

HeldCall StillWorld::Await(const std::string& part, Duration patience) {
  for (const Instant end = clock_.Now() + patience; !Holds(part) && clock_.Now() < end;) {
    Advance(kStep);
  }
  return Take(part);
}

std::size_t StillWorld::Count(const std::string& part) const {
  return static_cast<std::size_t>(
      std::count_if(log_.begin(), log_.end(),
                    [&](const std::string& line) { return line.find(part) != std::string::npos; }));
}

std::pair<std::string, DataNodeEffects::Heard> StillWorld::TakeDial() {
  if (dials_.empty()) {
    ADD_FAILURE() << "it dials nobody";
    return {"", [](const Result<std::string>&) {}};
  }
  auto dial = std::move(dials_.front());
  dials_.pop_front();
  return dial;
}

http::ClientResponse Answer(int status, std::string body) {
  http::ClientResponse response;
  response.status = status;
  response.body = std::move(body);
  return response;
}

http::ClientResponse RedirectTo(const std::string& url) {
  http::ClientResponse response = Answer(307);
  response.headers.Set("Location", url);
  return response;
}

http::ClientResponse Ordered(MetaIndex index) {
  return Answer(200, wire::EncodeResponse({false, std::nullopt, index}));
}

http::ClientResponse Refused(const std::string& text) {
  return Answer(200, wire::EncodeResponse({false, text, std::nullopt}));
}

http::ClientResponse Snapshot::Respond() const {
  model::PublicState state;
  state.index = index;
  model::NodeList metas;
  for (const std::string& address : meta_nodes) {
    metas.nodes.push_back({NodeId(metas.nodes.size() + 1), address, "r:8089", {}});
  }
  model::NodeList data;
  for (const std::string& address : data_nodes) {
    data.nodes.push_back({NodeId(data.nodes.size() + 4), "h:8086", address, {}});
  }
  state.meta_nodes = model::Ref<model::NodeList>(metas);
  state.data_nodes = model::Ref<model::NodeList>(data);
  model::Database database;
  database.name = "db";
  if (has_continuous_query) database.continuous_queries.Append({"cq", "SELECT 1", {}});
  state.databases.Append(database);
  return Answer(200, wire::EncodeData(state));
}

DataNodeTest::DataNodeTest() {
  settings_.meta_directory = "/meta";
  settings_.data_directory = "/data";
  settings_.tcp_address = "d1:8088";
  settings_.http_address = "d1:8086";
}

DataNodeTest::~DataNodeTest() {
  for (const auto& port : ports_) port->session->Close();
}

void DataNodeTest::Start() {
  node_ = std::make_unique<DataNode>(settings_, world_);
  ASSERT_TRUE(node_->Start());
}

void DataNodeTest::StartWithServers(const std::vector<std::string>& servers) {
  DataNodeDisk disk(world_.files(), "/meta", "/data");
  ASSERT_TRUE(disk.Open());
  ASSERT_TRUE(disk.SaveServers(servers));
  Start();
}

void DataNodeTest::StartJoined() {
  StartWithServers({"m1:8091", "m2:8091"});
  world_.Take("m1:8091/?index=0").done(Snapshot{.data_nodes = {"d1:8088"}}.Respond());
  ASSERT_TRUE(world_.Holds("m1:8091/?index=3"));
}

DataNodeTest::Port& DataNodeTest::Connect() {
  return *ports_.emplace_back(std::make_unique<Port>(*node_));
}

DataNodeTest::Port& DataNodeTest::Send(const std::string& bytes) {
  Port& port = Connect();
  port.session->OnBytes(bytes);
  return port;
}

std::string DataNodeTest::ClientJson() { return world_.disk().Contents("/meta/client.json"); }

}  // namespace almanac::testing
