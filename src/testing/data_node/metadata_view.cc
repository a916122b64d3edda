// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/metadata_view.h"

#include "model/lookups.h"
#include "wire/data_codec.h"

namespace almanac::testing {

Status MetadataView::Take(std::string_view data) {
  auto state = wire::DecodeData(data);
  if (!state) return std::unexpected(std::move(state.error()));
  cluster_ = std::make_shared<const model::Cluster>(std::move(*state), model::PrivateState{});
  return {};
}

const model::PublicState& MetadataView::state() const {
  static const model::PublicState kEmpty{};
  return cluster_ == nullptr ? kEmpty : cluster_->public_state();
}

void MetadataView::WakeWaiters() {
  std::vector<std::pair<MetaIndex, Task>> waiting = std::move(waiting_);
  waiting_.clear();
  for (auto& [index, task] : waiting) WhenReached(index, std::move(task));
}

void MetadataView::WhenReached(MetaIndex index, Task task) {
  if (this->index() >= index) {
    task();
  } else {
    waiting_.emplace_back(index, std::move(task));
  }
}

MetaIndex MetadataView::index() const {
  return cluster_ == nullptr ? MetaIndex(0) : cluster_->index();
}

NodeId MetadataView::own_id() const {
  if (cluster_ == nullptr) return NodeId(0);
  const model::Node* self = model::FindDataNode(*cluster_, own_);
  return self == nullptr ? NodeId(0) : self->id;
}

bool MetadataView::has_continuous_query() const {
  bool found = false;
  if (cluster_ != nullptr) {
    cluster_->public_state().databases.ForEach([&](const model::Database& database) {
      found = found || !database.continuous_queries.empty();
    });
  }
  return found;
}

std::vector<std::string> MetadataView::MetaServers() const {
  std::vector<std::string> servers;
  if (cluster_ == nullptr) return servers;
  for (const model::Node& node : cluster_->public_state().meta_nodes->nodes) {
    servers.push_back(node.http_address);
  }
  return servers;
}

std::vector<std::string> MetadataView::DataAddresses() const {
  std::vector<std::string> addresses;
  if (cluster_ == nullptr) return addresses;
  for (const model::Node& node : state().data_nodes->nodes) addresses.push_back(node.tcp_address);
  return addresses;
}

std::string MetadataView::TcpAddressOf(NodeId node) const {
  if (cluster_ == nullptr) return {};
  const model::Node* known = model::FindDataNode(cluster_->public_state(), node);
  return known != nullptr ? known->tcp_address : "";
}

std::string MetadataView::ResolvePolicy(std::string_view database, std::string_view policy) const {
  const model::Database* found =
      cluster_ == nullptr ? nullptr : model::FindDatabase(*cluster_, database);
  if (found == nullptr) return {};
  const std::string name(policy.empty() ? found->default_retention_policy : policy);
  return model::FindRetentionPolicy(*found, name) == nullptr ? std::string() : name;
}

const model::ShardGroup* MetadataView::FindGroup(std::string_view database, std::string_view policy,
                                                 model::UnixNanos time) const {
  const model::Database* found =
      cluster_ == nullptr ? nullptr : model::FindDatabase(*cluster_, database);
  const model::RetentionPolicy* held =
      found == nullptr ? nullptr : model::FindRetentionPolicy(*found, policy);
  return held == nullptr ? nullptr : model::FindGroupAt(held->shard_groups, time);
}

}  // namespace almanac::testing
