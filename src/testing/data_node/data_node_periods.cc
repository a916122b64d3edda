// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// What a data node does again and again, whether or not anybody asks: the timetables of real ones.
#include <boost/json.hpp>

#include "testing/data_node/data_node.h"

namespace almanac::testing {
namespace {

constexpr std::chrono::seconds kMonitorInterval{10};
constexpr std::int64_t kWeekNanos = std::int64_t{7} * 24 * 3600 * 1'000'000'000;

}  // namespace

void DataNode::StartPeriods() {
  if (settings_.announce_interval > Duration::zero()) {
    effects_.RunAfter(settings_.announce_interval, [this] { Announce(); });
  }
  querier_.Start();
  effects_.RunAfter(settings_.retention_interval, [this] { Prune(); });
  if (settings_.stores_monitoring) {
    effects_.RunAfter(kMonitorInterval, [this] { StoreMonitoring(); });
  }
}

void DataNode::Announce() {
  effects_.RunAfter(settings_.announce_interval, [this] { Announce(); });
  if (is_serving_) AnnounceTo(servers_, 0);
}

void DataNode::AnnounceTo(const std::vector<std::string>& servers, std::size_t at) {
  if (at >= servers.size()) return;
  MetaRequest request;
  request.server = servers[at];
  request.method = "POST";
  request.target = "/announce";
  request.content_type = "application/json";
  request.user_agent = "InfluxDB DataNode";
  request.body = boost::json::serialize(boost::json::object{{"tcpAddr", settings_.tcp_address},
                                                            {"httpAddr", settings_.http_address},
                                                            {"httpScheme", "http"},
                                                            {"time", "0001-01-01T00:00:00Z"},
                                                            {"nodeType", "data"},
                                                            {"status", "joined"},
                                                            {"context", nullptr},
                                                            {"version", settings_.version}});
  caller_.Send(std::move(request), [this, servers, at](const Result<http::ClientResponse>& answer) {
    // Whatever it answers, it has heard.
    if (!answer) AnnounceTo(servers, at + 1);
  });
}

void DataNode::Prune() {
  effects_.RunAfter(settings_.retention_interval, [this] { Prune(); });
  if (servers_.empty()) return;
  sender_.Execute(model::PruneShardGroups{}, [this](const Status& pruned) {
    if (!pruned) journal_.push_back("prune: " + pruned.error().message);
  });
}

void DataNode::StoreMonitoring() {
  effects_.RunAfter(kMonitorInterval, [this] { StoreMonitoring(); });
  if (servers_.empty()) return;
  model::CreateDatabase command{"_internal",
                                model::RetentionPolicySpec{"monitor", kWeekNanos, 0, 1}};
  sender_.Execute(command, [this](const Status& created) {
    if (!created) journal_.push_back("monitoring: " + created.error().message);
  });
}

}  // namespace almanac::testing
