// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/nodes/data_nodes.h"

#include <algorithm>
#include <utility>

#include <boost/json.hpp>

#include "base/log.h"
#include "base/os/await.h"
#include "datanode/http_address.h"
#include "model/lookups.h"
#include "store/execute_and_wait.h"

namespace almanac::server {
namespace {

namespace dn = wire::data_node;

/// A data node hears within a second or two that it was removed.
constexpr std::chrono::seconds kRemovalHeard{10};
constexpr std::chrono::seconds kBetweenJoins{1};
/// For what a leader had under way when it fell.
constexpr std::chrono::seconds kOutcomePatience{10};
/// For a new cluster to elect its first server and list it.
constexpr std::chrono::seconds kBootstrapPatience{10};
constexpr std::chrono::milliseconds kLook{20};
/// Longer than an update takes whose node hangs.
constexpr std::chrono::seconds kTurnPatience{60};

const std::vector<model::Node>& DataNodesOf(const model::Cluster& cluster) {
  return cluster.public_state().data_nodes->nodes;
}

/// A data node accepts a new list of meta servers only if it shares an address with the old list.
/// It gives the same refusal whether the servers have moved or belong to another cluster, so the
/// operator has to decide.
std::string ClientFileAdvice(const std::string& address, const std::vector<std::string>& servers) {
  const boost::json::object file = {{"MetaServers", boost::json::value_from(servers)}};
  return "; if the addresses of all meta servers have changed, stop data node " + address +
         ", write " + boost::json::serialize(file) +
         " to client.json in its [meta] dir, and start it again";
}

}  // namespace

std::optional<model::Node> DataNodes::FindByTcpAddress(std::string_view address) const {
  const auto view = env_.store.view();
  const model::Node* node = model::FindDataNode(*view->cluster, address);
  return node == nullptr ? std::nullopt : std::optional(*node);
}

std::vector<std::string> DataNodes::MetaServers() const {
  const std::string leader = env_.member.LeaderAddress().http;
  std::vector<std::string> out = {leader.empty() ? env_.member.options().http_address : leader};
  const auto view = env_.store.view();
  for (const model::Node& node : view->cluster->public_state().meta_nodes->nodes) {
    if (node.http_address != out.front()) out.push_back(node.http_address);
  }
  return out;
}

Status DataNodes::AwaitMetaNode() const {
  const auto is_listed = [&] {
    return !env_.store.view()->cluster->public_state().meta_nodes->nodes.empty();
  };
  (void)PollUntil(env_.clock, env_.clock.Now() + kBootstrapPatience, kLook,
                  [&] { return is_listed() || env_.member.is_stopping(); });
  if (is_listed()) return {};
  return Fail(ErrorCode::kPrecondition,
              "the metadata lists no meta node, and a data node cannot run without one; run "
              "influxd-ctl add-meta " +
                  env_.member.options().http_address + ", and try again");
}

Result<AddedDataNode> DataNodes::Add(const std::string& address) {
  if (env_.member.LeaderAddress().raft.empty()) {
    return Fail(ErrorCode::kInvalid, "data node failed to contact valid meta server in list []");
  }
  if (const Status listed = AwaitMetaNode(); !listed) return std::unexpected(listed.error());
  const Deadline deadline = env_.clock.Now() + kRemovalHeard;
  for (;;) {
    const auto registered = FindByTcpAddress(address);
    auto joined = env_.rpc.JoinCluster(address, {MetaServers(), registered.has_value()});
    if (!joined && registered && joined.error().code != ErrorCode::kRejected) {
      return AddedDataNode{{registered->id, registered->http_address, registered->tcp_address},
                           address +
                               " was registered before, and could not be told to attach again: " +
                               joined.error().message + ClientFileAdvice(address, MetaServers())};
    }
    if (!joined && registered && joined.error().message.ends_with("already joined to cluster")) {
      return Fail(joined.error().code,
                  joined.error().message + ClientFileAdvice(address, MetaServers()));
    }
    // One that answers, and will not, is another's by now.
    if (!joined) return std::unexpected(joined.error());
    // One that was removed by force a moment ago answers from its old copy of the metadata, and has
    // not registered itself.
    if (AwaitListed(joined->id, true, kBetweenJoins)) return AddedDataNode{std::move(*joined), ""};
    if (env_.clock.Now() >= deadline || env_.member.is_stopping()) {
      return Fail(ErrorCode::kUnavailable, address + " says that it is data node " +
                                               std::to_string(joined->id.value()) +
                                               ", which is not in the metadata here; try again");
    }
  }
}

bool DataNodes::AwaitListed(NodeId id, bool is_listed, Duration patience) const {
  const model::GroupId group = env_.store.view()->cluster->group_id();
  const auto is_so = [&] {
    const auto view = env_.store.view();
    // A server that is taken out of the cluster lists nobody any more.
    if (view->cluster->group_id() != group) return false;
    const auto& nodes = DataNodesOf(*view->cluster);
    return (std::ranges::find(nodes, id, &model::Node::id) != nodes.end()) == is_listed;
  };
  // One that is stopping hears of nothing new, and its stop waits for this.
  (void)PollUntil(env_.clock, env_.clock.Now() + patience, kLook,
                  [&] { return is_so() || env_.member.is_stopping(); });
  return is_so();
}

Status DataNodes::Unregister(const model::Node& node, const model::Origin& origin) {
  const auto deleted =
      store::ExecuteAndWait(env_.store, env_.clock, model::DeleteDataNode{node.id}, origin);
  // If it has happened after all, the rest is still to be done, and a second call would not find
  // the node any more.
  const bool is_deleted = deleted || (deleted.error().code == ErrorCode::kUnknownOutcome &&
                                      AwaitListed(node.id, false, kOutcomePatience));
  if (!is_deleted) return std::unexpected(deleted.error());
  // Several nodes can have registered the same loopback address.
  const std::string http = datanode::RemoteHttpAddress({node.tcp_address, node.http_address});
  const auto is_same = [&](const model::Node& other) {
    return datanode::RemoteHttpAddress({other.tcp_address, other.http_address}) == http ||
           other.tcp_address == node.tcp_address;
  };
  if (std::ranges::any_of(DataNodesOf(*env_.store.view()->cluster), is_same)) {
    return Fail(ErrorCode::kInternal, "unable to drop the node in a cluster");
  }
  return {};
}

Result<supervisor::Completion> DataNodes::Remove(const std::string& address,
                                                 supervisor::Force force,
                                                 const model::Origin& origin) {
  const auto node = FindByTcpAddress(address);
  if (!node) return Fail(ErrorCode::kNotFound, "node not found: " + address);
  if (force == supervisor::Force::kYes) {
    auto adopted = env_.shards.AdoptSpareCopies(*node, origin);
    if (!adopted) return adopted;
    if (const Status out = Unregister(*node, origin); !out) return std::unexpected(out.error());
    PurgeHandoffTo(node->id);
    return adopted;
  }
  const auto evacuation = env_.shards.Evacuate(*node, origin);
  if (!evacuation) return std::unexpected(evacuation.error());
  if (const Status out = Unregister(*node, origin); !out) return std::unexpected(out.error());
  const auto why_keep = env_.shards.CheckDeparted(*node, *evacuation);
  if (!why_keep) return std::unexpected(why_keep.error());
  if (!why_keep->empty()) {
    return supervisor::Completion{
        "the files of " + address + " were left in place: " + *why_keep +
        "; stop the node, and rescue what you need before you clear its directories"};
  }
  PurgeHandoffTo(node->id);
  if (const Status left = env_.rpc.LeaveCluster(address); !left) {
    return std::unexpected(left.error());
  }
  AttachIfAddedMeanwhile(address);
  return supervisor::Completion{};
}

// On whichever server: then the node has joined first, and left by this removal.
void DataNodes::AttachIfAddedMeanwhile(const std::string& address) {
  if (!FindByTcpAddress(address)) return;
  const auto joined = env_.rpc.JoinCluster(address, {MetaServers(), /*update=*/true});
  if (joined) return;
  log::Warn(
      "A data node was added again during its removal and is not attached; run add-data again",
      {{"addr", address}, {"error", joined.error().message}});
}

void DataNodes::PurgeHandoffTo(NodeId gone) {
  const auto view = env_.store.view();
  for (const model::Node& node : DataNodesOf(*view->cluster)) {
    const bool submitted = env_.pool.Submit([rpc = &env_.rpc, address = node.tcp_address, gone] {
      const Status purged = rpc->RemoveHintedHandoff(address, gone);
      if (purged) return;
      log::Warn("Failed to purge hinted handoff for a removed data node",
                {{"addr", address}, {"removed", gone.value()}, {"error", purged.error().message}});
    });
    if (!submitted) log::Warn("Too busy to purge hinted handoff", {{"addr", node.tcp_address}});
  }
}

Result<datanode::DataNodeStatus> DataNodes::CheckUpdate(const std::string& old_address,
                                                        const std::string& new_address) {
  if (!FindByTcpAddress(old_address)) {
    return Fail(ErrorCode::kInvalid, "no data node with bind address " + old_address + " exists");
  }
  auto status = env_.probe.GetStatus(new_address);
  if (!status || !status->is_joined) return status;
  if (!FindByTcpAddress(new_address)) {
    return Fail(ErrorCode::kRejected, "already joined to cluster");
  }
  return Fail(ErrorCode::kInvalid, "cannot update data node " + old_address + " to " + new_address +
                                       "; " + new_address + " is already part of cluster");
}

Result<model::Node> DataNodes::Update(const std::string& old_address,
                                      const std::string& new_address, const model::Origin& origin) {
  std::unique_lock turn(updates_, std::defer_lock);
  (void)PollUntil(env_.clock, env_.clock.Now() + kTurnPatience, kLook,
                  [&] { return turn.try_lock() || env_.member.is_stopping(); });
  if (!turn.owns_lock()) {
    return Fail(ErrorCode::kUnavailable, "another update-data is in progress; retry later");
  }
  const auto status = CheckUpdate(old_address, new_address);
  if (!status) return std::unexpected(status.error());
  if (const Status listed = AwaitMetaNode(); !listed) return std::unexpected(listed.error());
  const auto node = FindByTcpAddress(old_address);
  if (!node) {
    return Fail(ErrorCode::kInvalid, "no data node with bind address " + old_address + " exists");
  }
  const auto updated = store::ExecuteAndWait(
      env_.store, env_.clock,
      model::UpdateDataNode{node->id, status->http_address, status->tcp_address}, origin);
  if (!updated) return std::unexpected(updated.error());
  const auto joined = env_.rpc.JoinCluster(new_address, {MetaServers(), /*update=*/true});
  if (!joined) {
    // The answer's text is the protocol's.
    log::Warn(
        "The data node's address was updated, but the new node did not join; run influxd-ctl "
        "add-data to finish",
        {{"addr", status->tcp_address}, {"error", joined.error().message}});
    return std::unexpected(joined.error());
  }
  return model::Node{joined->id, joined->http_address, joined->tcp_address, {}};
}

}  // namespace almanac::server
