// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/data_node.h"

#include <boost/json.hpp>

#include <utility>

#include "testing/data_node/protocol/peer_records.h"

namespace almanac::testing {
namespace {

namespace dn = wire::data_node;
namespace json = boost::json;

}  // namespace

DataNodeAnswer PlainDataNodeAnswer(dn::RecordType request,
                                   const std::optional<std::string>& error) {
  return {dn::EncodeAnswer(request, dn::PlainAnswer{error}), {}};
}

DataNode::DataNode(DataNodeSettings settings, DataNodeEffects& effects)
    : settings_(std::move(settings)),
      effects_(effects),
      disk_(effects.files(), settings_.meta_directory, settings_.data_directory),
      store_(settings_, effects),
      caller_(settings_, effects),
      view_(settings_.tcp_address),
      sender_(servers_, caller_, view_, effects),
      poll_(PollLoop::Parts{servers_, caller_, view_, disk_, effects, journal_},
            [this] { OnSnapshot(); }),
      querier_(settings_, servers_, view_, caller_, effects),
      writer_(settings_, view_, disk_, store_, effects) {}

Status DataNode::Start() {
  if (Status opened = disk_.Open(); !opened) return opened;
  store_.Open();
  auto servers = disk_.LoadServers();
  if (!servers) return std::unexpected(servers.error());
  servers_ = std::move(*servers);
  is_serving_ = servers_.empty();
  if (Status started = writer_.Start(); !started) return started;
  poll_.Start();
  StartPeriods();
  return {};
}

void DataNode::OnSnapshot() {
  is_serving_ = true;
  std::vector<Task> waiting = std::move(until_serving_);
  until_serving_.clear();
  for (const Task& task : waiting) task();
}

void DataNode::WhenServing(Task task) {
  if (is_serving_) return task();
  until_serving_.push_back(std::move(task));
}

void DataNode::Handle(const DataNodeRequest& request, Answered done) {
  if (request.type == kStatementRecord) return TakeStatement(request.message, done);
  if (request.type == kCountRecord) return CountForPeer(request.message, done);
  if (request.type == dn::RecordType::kMapType) return TellFieldType(request.message, done);
  if (request.type == dn::RecordType::kIteratorCost) return CountSeries(request.message, done);
  if (request.type == dn::RecordType::kTaskStatement) {
    return done({dn::EncodeAnswer(dn::TaskStatementAnswer{QueriesJson(), std::nullopt}), {}});
  }
  requests_.push_back(request);
  switch (request.type) {
    case dn::RecordType::kWriteShard:
      return TakePoints(request.message, done);
    case dn::RecordType::kMeasurementNames:
      return ListMeasurements(request.message, done);
    case dn::RecordType::kBackupShard:
      return Backup(request.message, done);
    case dn::RecordType::kCopyShard:
      return Copy(request.message, done);
    case dn::RecordType::kRemoveShard:
      return Remove(request.message, done);
    case dn::RecordType::kListShards:
      ++listings_;
      return store_.WhenIdle([this, done] { List(done); });
    case dn::RecordType::kJoinCluster:
      return Join(request.message, std::move(done));
    case dn::RecordType::kLeaveCluster:
      return Leave(Instant::min(), std::move(done));
    case dn::RecordType::kRemoveHintedHandoff:
      return PurgeHandoff(request.message, done);
    default:
      return done({});
  }
}

std::string DataNode::StatusJson() const {
  const std::size_t colon = settings_.tcp_address.rfind(':');
  json::value metas = nullptr;
  if (!servers_.empty()) metas = json::array(servers_.begin(), servers_.end());
  const bool is_joined = view_.own_id() != NodeId(0) && !servers_.empty();
  return json::serialize(json::object{
             {"nodeType", "data"},
             {"hostname", settings_.tcp_address.substr(0, colon)},
             {"tcpBind", settings_.tcp_address.substr(colon)},
             {"tcpAddr", settings_.tcp_address},
             {"httpAddr", settings_.http_address},
             {"nodeStatus", script_.status.value_or(is_joined ? "joined" : "disjoined")},
             {"metaAddrs", std::move(metas)}}) +
         "\n";
}

std::vector<DataNodeRequest> DataNode::TakeRequests() { return std::exchange(requests_, {}); }

}  // namespace almanac::testing
