// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// MetaClient: data nodes, meta nodes, and the members of the Raft group.
//
// Layer: client.
#include <algorithm>
#include <array>
#include <utility>

#include "almanac/meta_client.h"
#include "base/text/hex.h"
#include "client/api/command_call.h"
#include "client/client_errors.h"
#include "client/json_answers.h"
#include "http/error_kind.h"
#include "http/url.h"
#include "model/apply/rejections.h"
#include "model/commands.h"

namespace almanac {
namespace {

using client::RunCommand;
using client::Verdict;

/// Of /join and /remove: 500 carries what the sequence ran into, and 503 may mean that it goes on.
Verdict JudgeMembership(const http::ClientResponse& response) {
  switch (response.status) {
    case 404:
      return Verdict::kNotDone;
    case 429:
    case 502:
    case 504:
      return Verdict::kMaybeDone;
    case 503: {
      const auto kind = http::ErrorKindOf(response.headers, client::ErrorTextOf(response));
      const bool is_refused =
          kind == http::ErrorKind::kNotDone || kind == http::ErrorKind::kStarting;
      return is_refused ? Verdict::kNotDone : Verdict::kMaybeDone;
    }
    default:
      return Verdict::kFinal;
  }
}

client::Ask FormAsk(std::string target, std::string form, Deadline deadline) {
  client::Ask ask;
  ask.method = "POST";
  ask.target = std::move(target);
  ask.content_type = "application/x-www-form-urlencoded";
  ask.body = std::move(form);
  ask.deadline = deadline;
  ask.prefers_leader = true;
  ask.changes_something = true;
  ask.attempt_share = 2;  // Sequences with other nodes take their time.
  ask.judge = JudgeMembership;
  return ask;
}

ClientError ErrorOf(const http::ClientResponse& response) {
  std::string text = client::ErrorTextOf(response);
  if (response.status == 400) return ClientError{ClientErrorCode::kInvalid, std::move(text)};
  return client::Refusal(std::move(text));
}

/// Names one removal, however often it is asked for.
std::string RequestName(client::Core& core) {
  std::array<std::byte, 16> bytes{};
  core.random().Fill(bytes);
  return HexEncode({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

/// 63 bits, as the reference has them: clients elsewhere take the number for a signed one.
std::uint64_t NodeRandom(client::Core& core) { return core.random().Next() >> 1; }

Expected<Held<NodeView>> HoldMetaNode(Expected<Metadata> metadata, std::string_view http_address) {
  if (!metadata) return metadata.error();
  const NodeView node = metadata->MetaNodeByHttpAddress(http_address);
  if (!node) return ClientError{ClientErrorCode::kNotFound, "new meta node not found"};
  return Held<NodeView>{std::move(*metadata), node};
}

bool ListsMetaNode(const model::Cluster& cluster, std::string_view http_address) {
  const auto& nodes = cluster.public_state().meta_nodes->nodes;
  return std::any_of(nodes.begin(), nodes.end(),
                     [&](const model::Node& node) { return node.http_address == http_address; });
}

/// Until a removed node doesn't show here any more, either.
Expected<void> AwaitGone(client::Core& core, const std::string& http_address, Deadline deadline) {
  if (!core.CheckOpen()) return {};  // Nobody follows the changes.
  const auto after = core.Await(
      [&](const model::Cluster& cluster) { return !ListsMetaNode(cluster, http_address); },
      deadline);
  if (after) return {};
  return ClientError{ClientErrorCode::kNotYetVisible,
                     "the node was removed, but the local cache still lists it"};
}

}  // namespace

Expected<Held<NodeView>> MetaClient::CreateDataNode(std::string http_address,
                                                    std::string tcp_address, Timeout timeout) {
  auto after = core_->Execute(model::CreateDataNode{std::move(http_address), tcp_address},
                              core_->DeadlineOf(timeout));
  if (!after) return after.error();
  const NodeView node = after->DataNodeByTcpAddress(tcp_address);
  if (!node) return client::Refusal(model::text::kNodeNotFound);
  return Held<NodeView>{std::move(*after), node};
}

Expected<void> MetaClient::UpdateDataNode(std::uint64_t id, std::string http_address,
                                          std::string tcp_address, Timeout timeout) {
  return RunCommand(
      *core_, model::UpdateDataNode{NodeId(id), std::move(http_address), std::move(tcp_address)},
      timeout);
}

Expected<void> MetaClient::DeleteDataNode(std::uint64_t id, Timeout timeout) {
  return RunCommand(*core_, model::DeleteDataNode{NodeId(id)}, timeout);
}

Expected<Held<NodeView>> MetaClient::JoinMetaNode(const std::string& http_address,
                                                  Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  // An unjoined node that is asked would found another group, were it not told which one is meant.
  const model::GroupId group = metadata().cluster()->group_id();
  const std::string meant =
      group == model::GroupId{} ? std::string() : "&group=" + model::GroupIdText(group);
  const bool was_there = static_cast<bool>(metadata().MetaNodeByHttpAddress(http_address));
  const auto answer =
      core_->Request(FormAsk("/join", "addr=" + http::Escape(http_address) + meant, deadline));
  if (!answer) return answer.error();
  if (answer->response.status != 200) {
    ClientError error = ErrorOf(answer->response);
    if (!answer->may_have_run_before) return error;
    // The earlier attempt may have added it: a server that has not heard yet who leads now takes a
    // member for one of another cluster.
    auto added = HoldMetaNode(metadata(), http_address);
    if (added && !was_there) return added;
    return ClientError{ClientErrorCode::kUnknownOutcome,
                       "outcome unknown; the retry failed: " + error.message};
  }
  // The metadata have the name that the server gives itself, whatever it was called here.
  std::string listed_as = client::ParseNodeAddress(answer->response.body);
  if (listed_as.empty()) listed_as = http_address;
  const auto is_listed = [&](const model::Cluster& cluster) {
    return ListsMetaNode(cluster, listed_as);
  };
  auto after = core_->Await(is_listed, deadline);
  if (!after) {
    return ClientError{ClientErrorCode::kNotYetVisible,
                       "the node was added, but the local cache does not list it yet"};
  }
  return HoldMetaNode(std::move(after), listed_as);
}

Expected<RemovedMetaNode> MetaClient::RemoveMetaNode(const std::string& http_address, bool force,
                                                     Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto usable = core_->CheckNotClosed(); !usable) return usable.error();
  const bool was_there = static_cast<bool>(metadata().MetaNodeByHttpAddress(http_address));
  const auto answer =
      core_->Request(FormAsk("/remove",
                             "httpAddr=" + http::Escape(http_address) +
                                 (force ? "&force=true" : "") + "&request=" + RequestName(*core_),
                             deadline));
  if (!answer) return answer.error();
  const http::ClientResponse& response = answer->response;
  if (response.status / 100 != 2) {
    ClientError error = ErrorOf(response);
    // Servers of another make don't know that it was this call that removed it.
    const bool was_removed_before =
        error.code == ClientErrorCode::kNotFound && answer->may_have_run_before && was_there;
    if (!was_removed_before) return error;
  }
  if (auto gone = AwaitGone(*core_, http_address, deadline); !gone) return gone.error();
  return RemovedMetaNode{std::string(response.headers.Get("Almanac-Warning").value_or(""))};
}

Expected<void> MetaClient::DeleteMetaNode(std::uint64_t id, Timeout timeout) {
  const Deadline deadline = core_->DeadlineOf(timeout);
  if (auto open = core_->CheckOpen(); !open) return open.error();
  // The copy here may be behind, and the address another node's by now. Only servers of another
  // make have nothing newer to offer.
  const auto current = core_->ReadConsistent(deadline);
  if (!current && current.error().code != ClientErrorCode::kInvalid) return current.error();
  const Metadata now = current ? *current : metadata();
  const NodeView node = now.MetaNode(id);
  // The servers decide, too, about an id that this copy doesn't have yet.
  if (!node)
    return RunCommand(*core_, model::DeleteMetaNode{NodeId(id)}, deadline - core_->clock().Now());
  // The leader knows whether it is a member, too, which then goes first.
  const auto removed =
      RemoveMetaNode(std::string(node.http_address()), false, deadline - core_->clock().Now());
  if (removed) return {};
  if (removed.error().code != ClientErrorCode::kNotFound) return removed.error();
  return RunCommand(*core_, model::DeleteMetaNode{NodeId(id)}, deadline - core_->clock().Now());
}

Expected<Held<NodeView>> MetaClient::CreateMetaNode(std::string http_address,
                                                    std::string tcp_address, Timeout timeout) {
  return HoldMetaNode(core_->Execute(model::CreateMetaNode{http_address, std::move(tcp_address),
                                                           NodeRandom(*core_)},
                                     core_->DeadlineOf(timeout)),
                      http_address);
}

Expected<Held<NodeView>> MetaClient::SetMetaNode(std::string http_address, std::string tcp_address,
                                                 Timeout timeout) {
  return HoldMetaNode(
      core_->Execute(model::SetMetaNode{http_address, std::move(tcp_address), NodeRandom(*core_)},
                     core_->DeadlineOf(timeout)),
      http_address);
}

Expected<void> MetaClient::CreateNode(std::string host, Timeout timeout) {
  return RunCommand(*core_, model::CreateNode{std::move(host), NodeRandom(*core_)}, timeout);
}

Expected<void> MetaClient::DeleteNode(std::uint64_t id, bool force, Timeout timeout) {
  return RunCommand(*core_, model::DeleteNode{NodeId(id), force}, timeout);
}

Expected<void> MetaClient::UpdateNode(std::uint64_t id, std::string host, Timeout timeout) {
  return RunCommand(*core_, model::UpdateNode{NodeId(id), std::move(host)}, timeout);
}

Expected<void> MetaClient::RemovePeer(std::optional<std::uint64_t> id, std::string address,
                                      Timeout timeout) {
  if (auto open = core_->CheckOpen(); !open) return open.error();
  if (core_->has_foreign_servers()) {
    return ClientError{ClientErrorCode::kInvalid,
                       "these servers are not Almanac, and this command would hang their leader; "
                       "use DeleteMetaNode() to remove a meta node"};
  }
  return RunCommand(*core_, model::RemovePeer{id, std::move(address)}, timeout);
}

}  // namespace almanac
