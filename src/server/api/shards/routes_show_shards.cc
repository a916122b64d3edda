// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// GET /show-shards: the shards of one version of the metadata, filtered and streamed.
//
// Layer: server/api.
#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "server/api/routes.h"
#include "server/api/shards/shards_json.h"
#include "server/api/streamed_reply.h"

namespace almanac::server::routes {
namespace {

/// Whether the selected database, or any if none is selected, has the selected policy.
bool HasListedPolicy(const model::PublicState& state, const ShardSelection& listing) {
  bool is_found = false;
  state.databases.ForEach([&](const model::Database& database) {
    if (is_found || (!listing.database.empty() && database.name != listing.database)) return;
    is_found = database.retention_policies.Find(listing.policy) != nullptr;
  });
  return is_found;
}

/// A filter that names nothing is an error: an empty list would hide a typing mistake.
Result<ShardSelection> ReadListing(const CallPtr& call) {
  const auto view = call->context().store.view();
  const model::PublicState& state = view->cluster->public_state();
  ShardSelection listing{.now = call->context().clock.WallNow(),
                         .database = call->Parameter("db"),
                         .policy = call->Parameter("rp"),
                         .with_failures = call->Parameter("failures") == "true"};
  if (!listing.database.empty() && state.databases.Find(listing.database) == nullptr) {
    return Fail(ErrorCode::kInvalid, "database not found: " + listing.database);
  }
  if (!listing.policy.empty() && !HasListedPolicy(state, listing)) {
    return Fail(ErrorCode::kInvalid, "retention policy not found: " + listing.policy);
  }
  const std::string node = call->Parameter("node");
  if (node.empty()) return listing;
  const auto& nodes = state.data_nodes->nodes;
  const auto found = std::ranges::find_if(nodes, [&](const model::Node& each) {
    return each.tcp_address == node || std::to_string(each.id.value()) == node;
  });
  if (found == nodes.end()) {
    return Fail(ErrorCode::kInvalid,
                "data node not found: " + node + "; give its id or TCP address");
  }
  listing.owner = found->id;
  return listing;
}

void ReplyShards(const CallPtr& call, ShardSelection listing) {
  const auto json =
      std::make_shared<ShardsJson>(call->context().store.view()->cluster, std::move(listing));
  ReplyInPieces(call, "application/json", [json] { return json->Next(); });
}

}  // namespace

void ShowShards(const CallPtr& call) {
  const Result<ShardSelection> listing = ReadListing(call);
  if (!listing) return call->Fail(listing.error());
  if (call->Parameter("verbose") != "true") return ReplyShards(call, *listing);
  // These requests go through a bounded queue, because each one keeps every data node busy.
  call->context().data.held.Ask([call, asked = *listing](const auto& held) {
    if (held == nullptr)
      return call->Fail(503, "too many requests to data nodes are queued; retry later");
    if (!*held) return call->Fail(held->error());
    ShardSelection verbose = asked;
    verbose.held = std::shared_ptr<const supervisor::Inventory>(held, &**held);
    ReplyShards(call, std::move(verbose));
  });
}

}  // namespace almanac::server::routes
