// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands on meta and data nodes. They change metadata only, never the membership of the Raft
// group (contracts 8).
//
// Layer: model.
#include <algorithm>
#include <utility>
#include <vector>

#include "model/apply/apply_to.h"
#include "model/apply/rejections.h"

namespace almanac::model {
namespace {

/// The first node that matches, or end().
template <typename Match>
std::vector<Node>::const_iterator FindNode(const Ref<NodeList>& list, Match&& match) {
  return std::find_if(list->nodes.begin(), list->nodes.end(), match);
}

/// For a node that is both meta and data node, known by one and the same TCP address: its id. Else
/// a new one.
NodeId SharedOrNewId(PublicState& state, const Ref<NodeList>& others,
                     const std::string& tcp_address) {
  const auto same =
      FindNode(others, [&](const Node& node) { return node.tcp_address == tcp_address; });
  if (same != others->nodes.end() && same->id != NodeId()) return same->id;
  return state.max_node_id = state.max_node_id.Next();
}

enum class Order { kAsAppended, kSortedById };

void AddNode(Ref<NodeList>& list, Node node, Order order) {
  NodeList next = *list;
  next.nodes.push_back(std::move(node));
  if (order == Order::kSortedById) {
    std::stable_sort(next.nodes.begin(), next.nodes.end(),
                     [](const Node& a, const Node& b) { return a.id < b.id; });
  }
  list = Ref<NodeList>(std::move(next));
}

/// Whether there was none with that HTTP address yet.
bool AddMetaNode(PublicState& state, const std::string& http_address,
                 const std::string& tcp_address) {
  const auto same = FindNode(state.meta_nodes,
                             [&](const Node& node) { return node.http_address == http_address; });
  if (same != state.meta_nodes->nodes.end()) return false;
  const NodeId id = SharedOrNewId(state, state.data_nodes, tcp_address);
  AddNode(state.meta_nodes, Node{id, http_address, tcp_address, {}}, Order::kSortedById);
  return true;
}

/// Whether there was none with that TCP address yet.
bool AddDataNode(PublicState& state, const std::string& http_address,
                 const std::string& tcp_address) {
  const auto same =
      FindNode(state.data_nodes, [&](const Node& node) { return node.tcp_address == tcp_address; });
  if (same != state.data_nodes->nodes.end()) return false;
  const NodeId id = SharedOrNewId(state, state.meta_nodes, tcp_address);
  AddNode(state.data_nodes, Node{id, http_address, tcp_address, {}}, Order::kSortedById);
  return true;
}

/// The data-node side of a node that is the only meta node already. Whether there was none with
/// that address yet.
bool AddDataSideOf(PublicState& state, NodeId id, const std::string& address) {
  const auto same =
      FindNode(state.data_nodes, [&](const Node& node) { return node.http_address == address; });
  if (same != state.data_nodes->nodes.end()) return false;
  AddNode(state.data_nodes, Node{id, address, address, {}}, Order::kAsAppended);
  return true;
}

/// The first random number that comes along while there is no cluster id becomes it.
void TakeClusterId(PublicState& state, std::uint64_t rand) {
  if (state.cluster_id == 0) state.cluster_id = rand;
}

/// Overwrites the addresses of the first node with that id. Whether there is one.
bool ChangeAddresses(Ref<NodeList>& list, NodeId id, const std::string& http_address,
                     const std::string& tcp_address) {
  NodeList next = *list;
  const auto node =
      std::find_if(next.nodes.begin(), next.nodes.end(), [&](const Node& n) { return n.id == id; });
  if (node == next.nodes.end()) return false;
  node->http_address = http_address;
  node->tcp_address = tcp_address;
  list = Ref<NodeList>(std::move(next));
  return true;
}

}  // namespace

bool KeepMetaNodeOrder(Draft& draft) {
  const std::vector<NodeId>& order = draft.internal.meta_node_order;
  const auto rank = [&](const Node& node) { return std::ranges::find(order, node.id); };
  if (std::ranges::is_sorted(draft.state.meta_nodes->nodes, {}, rank)) return false;
  NodeList next = *draft.state.meta_nodes;
  std::ranges::stable_sort(next.nodes, {}, rank);
  draft.state.meta_nodes = Ref<NodeList>(std::move(next));
  return true;
}

// The order is remembered because CreateMetaNode sorts by id and SetData replaces the list. Either
// would put an unhealthy server first again.
Outcome ApplyTo(Draft& draft, const ReorderMetaNodes& command, const EntryContext&) {
  draft.internal.meta_node_order = command.order;
  draft.advances_index = KeepMetaNodeOrder(draft);
  return {};
}

Outcome ApplyTo(Draft& draft, const CreateNode& command, const EntryContext& entry) {
  PublicState& state = draft.state;
  const bool is_voter = std::find(entry.voter_addresses.begin(), entry.voter_addresses.end(),
                                  command.host) != entry.voter_addresses.end();
  if (is_voter && !AddMetaNode(state, command.host, command.host)) {
    return Rejected(text::kNodeExists);
  }
  KeepMetaNodeOrder(draft);
  const std::vector<Node>& meta_nodes = state.meta_nodes->nodes;
  const bool is_new = meta_nodes.size() == 1
                          ? AddDataSideOf(state, meta_nodes.front().id, command.host)
                          : AddDataNode(state, command.host, command.host);
  if (!is_new) return Rejected(text::kNodeExists);
  TakeClusterId(state, command.rand);
  return {};
}

Outcome ApplyTo(Draft&, const DeleteNode&, const EntryContext&) { return {}; }
Outcome ApplyTo(Draft&, const UpdateNode&, const EntryContext&) { return {}; }
Outcome ApplyTo(Draft&, const RemovePeer&, const EntryContext&) { return {}; }

// A node that is there already is no error.
Outcome ApplyTo(Draft& draft, const CreateMetaNode& command, const EntryContext&) {
  (void)AddMetaNode(draft.state, command.http_address, command.tcp_address);
  KeepMetaNodeOrder(draft);
  TakeClusterId(draft.state, command.rand);
  return {};
}

// Only for the first node of a cluster; later it succeeds and does nothing.
Outcome ApplyTo(Draft& draft, const SetMetaNode& command, const EntryContext&) {
  PublicState& state = draft.state;
  const std::vector<Node>& nodes = state.meta_nodes->nodes;
  if (nodes.empty()) {
    (void)AddMetaNode(state, command.http_address, command.tcp_address);
  } else if (nodes.size() == 1) {
    (void)ChangeAddresses(state.meta_nodes, nodes.front().id, command.http_address,
                          command.tcp_address);
  }
  TakeClusterId(state, command.rand);
  return {};
}

Outcome ApplyTo(Draft& draft, const DeleteMetaNode& command, const EntryContext&) {
  const auto has_id = [&](const Node& node) { return node.id == command.id; };
  NodeList next = *draft.state.meta_nodes;
  if (std::erase_if(next.nodes, has_id) == 0) return Rejected(text::kNodeNotFound);
  if (command.id == NodeId()) return Rejected(text::kNodeIdRequired);
  draft.state.meta_nodes = Ref<NodeList>(std::move(next));
  return {};
}

// Unlike meta nodes: the same TCP address twice is an error, the same HTTP address is fine.
Outcome ApplyTo(Draft& draft, const CreateDataNode& command, const EntryContext&) {
  if (!AddDataNode(draft.state, command.http_address, command.tcp_address)) {
    return Rejected(text::kNodeExists);
  }
  NoteAddedDataNode(draft);
  return {};
}

Outcome ApplyTo(Draft& draft, const UpdateDataNode& command, const EntryContext&) {
  if (!ChangeAddresses(draft.state.data_nodes, command.id, command.http_address,
                       command.tcp_address)) {
    return Rejected(text::kNodeNotFound);
  }
  DropCopyRecords(draft, command.id);  // Another process, with any files, takes over the id.
  DropConditions(draft, command.id);
  return {};
}

}  // namespace almanac::model
