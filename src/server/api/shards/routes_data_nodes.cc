// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Routes on data nodes: /add-data, /expect-data, /remove-data, /update-data.
#include <algorithm>
#include <string>
#include <utility>

#include "http/error_body.h"
#include "http/url.h"
#include "model/placement/placement.h"
#include "server/api/caught_up.h"
#include "server/api/on_worker.h"
#include "server/api/routes.h"
#include "server/api/shards/minimum_warning.h"
#include "server/api/shards/orphaned_shards.h"
#include "server/maintenance/querier_wait.h"
#include "supervisor/census/census.h"
#include "supervisor/census/shard_notes.h"

namespace almanac::server::routes {
namespace {

std::string DataNodeJson(NodeId id, const std::string& tcp, const std::string& http) {
  return "{\"id\":" + std::to_string(id.value()) + ",\"tcpAddr\":" + http::JsonQuote(tcp) +
         ",\"httpAddr\":" + http::JsonQuote(http) + R"(,"httpScheme":"","status":"","version":""})";
}

/// Redirect and "unknown outcome" as everywhere; what the request itself got wrong is 400, what
/// the system is not ready for 409, the rest 500, as recorded.
void FailOperation(const CallPtr& call, const Error& error) {
  switch (error.code) {
    case ErrorCode::kNotLeader:
    case ErrorCode::kUnknownOutcome:
    case ErrorCode::kExhausted:
    case ErrorCode::kClosed:
      return call->Fail(error);
    case ErrorCode::kInvalid:
    case ErrorCode::kNotFound:
      return call->Fail(400, error.message);
    case ErrorCode::kPrecondition:
      return call->Fail(409, error.message);
    default:
      return call->Fail(500, error.message);
  }
}

/// A data node refuses to join if the leader that it is given does not respond, or no longer has
/// a leader itself. If the leader of `term` is gone, the error tells the caller to retry. Blocks.
void FailAddition(const CallPtr& call, const Error& error, Term term) {
  constexpr std::chrono::seconds kLeaderCheckTimeout{2};
  if (error.code != ErrorCode::kRejected) return FailOperation(call, error);
  const ApiContext& context = call->context();
  const std::string leader = context.member.LeaderAddress().http;
  const Deadline deadline = context.clock.Now() + kLeaderCheckTimeout;
  const bool is_led =
      context.member.leadership().is_serving ||
      (!leader.empty() && context.membership.peers.BarrierIndex(leader, deadline).has_value());
  if (is_led && context.member.leadership().term == term) return FailOperation(call, error);
  // Only the node's text says whether it has tried to register itself.
  if (error.message.find("unable to create data node") != std::string::npos) {
    return call->Fail(Error{ErrorCode::kUnknownOutcome, error.message});
  }
  call->Fail(503, "no leader: " + error.message);
}

/// Before the node is registered, notes who is adding it. Afterwards, the leader begins to watch
/// it, so that it notices every later restart. Blocks.
void ExpectHere(const CallPtr& call, const std::string& address) {
  const ApiContext& context = call->context();
  const auto node = context.data.nodes.FindByTcpAddress(address);
  if (!node) return context.expected_nodes->Add(address, call->origin(), context.clock.Now());
  if (context.member.leadership().is_serving) context.data.census.Meet(node->id);
}

/// If the leader is not reached, the event names the data node instead of the operator, and the
/// leader watches the node only from its first announcement on.
void ExpectAtLeader(const CallPtr& call, const std::string& address) {
  constexpr std::chrono::seconds kExpectTimeout{2};  // With the handshakes of a distant leader.
  const ApiContext& context = call->context();
  if (!http::ParseHostPort(address)) return;
  ExpectHere(call, address);
  const std::string leader = context.member.LeaderAddress().http;
  if (leader.empty() || leader == context.member.options().http_address) return;
  (void)context.membership.peers.ExpectDataNode(leader, address, call->origin(),
                                                context.clock.Now() + kExpectTimeout);
}

/// The text may quote a data node.
void SetWarning(const CallPtr& call, std::string warning) {
  std::ranges::replace_if(warning, [](char c) { return static_cast<unsigned char>(c) < ' '; }, ' ');
  if (!warning.empty()) call->SetHeader(kWarningHeader, std::move(warning));
}

/// Names the shards whose points only the node's earlier machine has. Empty if there are none.
std::string WarnOfShardsLeftBehind(supervisor::Census& census, const model::Cluster& cluster,
                                   const model::Node& node, const std::string& old_address) {
  std::vector<ShardId> shards;
  supervisor::ForEachKeptShard(cluster, [&](const auto&, const auto&, const model::Shard& shard) {
    if (shard.owners.size() == 1 && shard.owners.Contains(node.id) &&
        supervisor::HasHadPoints(cluster, shard.id)) {
      shards.push_back(shard.id);
    }
  });
  if (shards.empty()) return "";
  const auto report = census.Refresh();
  const supervisor::DataNodeReport* seen = report ? (*report)->Find(node.id) : nullptr;
  const bool is_listed = seen != nullptr && seen->listing;
  std::erase_if(shards, [&](ShardId shard) {
    return is_listed && seen->listing->Find(shard) != nullptr &&
           !supervisor::IsDisplaced(*(*report)->cluster, *seen, shard);
  });
  if (shards.empty()) return "";
  std::ranges::sort(shards);
  return node.tcp_address + (is_listed ? " lacks" : " may lack") + " the points of " +
         supervisor::NameShards(shards) +
         ", and no other replica has them; to get them back, stop it, " +
         "replace its dir and wal-dir with those of " + old_address +
         ", and start it; that discards the points written to them meanwhile, so back them up "
         "first, into a new directory, and merge that backup afterwards";
}

void RemoveListed(const CallPtr& call, std::string address) {
  const supervisor::Force force = ForceOf(call);
  const auto node = call->context().data.nodes.FindByTcpAddress(address);
  if (!node) return call->Fail(400, "node not found: " + address);
  if (!call->context().member.leadership().is_serving) return call->RedirectToLeader();
  // A forced removal must not wait behind copies; the other kind may merge for hours.
  const auto on_worker = force == supervisor::Force::kYes ? OnDataWorker : OnCopyWorker;
  on_worker(call, [call, address = std::move(address), force, listed = *node] {
    const ApiContext& context = call->context();
    const NodeId id = listed.id;
    std::string gap;
    if (force == supervisor::Force::kNo &&
        model::PlacementOf(*context.store.view()->cluster).MarksOf(id).is_draining) {
      gap = AwaitDrainedQuerier(context.data.leases, context.clock, listed);
    }
    const OrphanedShards orphans(*context.store.view()->cluster, id);
    auto removed = context.data.nodes.Remove(address, force, call->origin());
    if (!removed) return FailOperation(call, removed.error());
    if (!gap.empty()) removed->warning.insert(0, gap + (removed->warning.empty() ? "" : "; "));
    const std::string loss =
        orphans.Describe(*context.store.view()->cluster, force == supervisor::Force::kYes);
    // As recorded, scripts hear nothing of the node's own shards: influxd-ctl prints a notice only
    // for people and with -o json.
    if (!loss.empty() && orphans.has_ownerless()) {
      removed->warning += (removed->warning.empty() ? "" : "; ") + loss;
    } else if (!loss.empty()) {
      call->SetHeader("Almanac-Notice", loss);
    }
    const auto left = context.store.view()->cluster;
    const std::string few = WarnOfMinimum(*left, left->public_state().data_nodes->nodes.size());
    if (!few.empty()) removed->warning += (removed->warning.empty() ? "" : "; ") + few;
    ReplyCompleted(call, *removed);
  });
}

}  // namespace

supervisor::Force ForceOf(const CallPtr& call) {
  return call->Parameter("force") == "true" ? supervisor::Force::kYes : supervisor::Force::kNo;
}

void ReplyCompleted(const CallPtr& call, const supervisor::Completion& completion) {
  SetWarning(call, completion.warning);
  call->Empty(204);
}

void AddData(const CallPtr& call) {
  std::string address = call->Parameter("addr");
  if (address.empty()) return call->Fail(400, "addr is required");
  OnDataWorker(call, [call, address = std::move(address)] {
    ExpectAtLeader(call, address);
    const Term term = call->context().member.leadership().term;
    const auto added = call->context().data.nodes.Add(address);
    if (!added) return FailAddition(call, added.error(), term);
    if (added->warning.empty()) ExpectAtLeader(call, added->node.tcp_address);
    const std::string warning =
        added->warning.empty()
            ? call->context().data.shards.WarnOfStrays(added->node.id, added->node.tcp_address)
            : added->warning;
    if (!warning.empty()) call->SetHeader(kWarningHeader, warning);
    call->Json(DataNodeJson(added->node.id, added->node.tcp_address, added->node.http_address));
  });
}

void ExpectData(const CallPtr& call) {
  std::string address = call->Parameter("addr");
  if (!http::ParseHostPort(address)) return call->Fail(400, "addr must be host:port");
  OnDataWorker(call, [call, address = std::move(address)] {
    ExpectHere(call, address);
    call->Empty(204);
  });
}

void RemoveData(const CallPtr& call) {
  const std::string address = call->Parameter("addr");
  if (address.empty()) return call->Fail(400, "addr is required");
  if (call->context().data.nodes.FindByTcpAddress(address)) return RemoveListed(call, address);
  AnswerCaughtUp(call, [call, address] { RemoveListed(call, address); });
}

void UpdateData(const CallPtr& call) {
  std::string from = call->Parameter("oldAddr");
  std::string to = call->Parameter("newAddr");
  if (from.empty()) return call->Fail(400, "oldAddr is required");
  if (to.empty()) return call->Fail(400, "newAddr is required");
  if (from == to) return call->Fail(400, "newAddr and oldAddr are the same");
  OnDataWorker(call, [call, from = std::move(from), to = std::move(to)] {
    DataNodes& nodes = call->context().data.nodes;
    if (!call->context().member.leadership().is_serving) {
      const auto status = nodes.CheckUpdate(from, to);
      return status ? call->RedirectToLeader() : FailOperation(call, status.error());
    }
    const auto node = nodes.Update(from, to, call->origin());
    if (!node) return FailOperation(call, node.error());
    const ApiContext& context = call->context();
    SetWarning(call, WarnOfShardsLeftBehind(context.data.census, *context.store.view()->cluster,
                                            *node, from));
    call->Json(DataNodeJson(node->id, node->tcp_address, node->http_address));
  });
}

}  // namespace almanac::server::routes
