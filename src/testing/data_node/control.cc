// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/control.h"

#include <boost/json.hpp>

#include <charconv>
#include <string>

#include "base/numbers.h"
#include "base/text/hex.h"
#include "http/form.h"

namespace almanac::testing {
namespace {

namespace json = boost::json;

json::value ServersOf(const std::vector<std::string>& servers) {
  return json::array(servers.begin(), servers.end());
}

json::object StateOf(DataNode& node) {
  json::array leases;
  for (const LeaseAnswer& lease : node.leases()) {
    leases.push_back(json::array{lease.status, lease.body});
  }
  json::array purged;
  for (const NodeId gone : node.purged()) purged.emplace_back(gone.value());
  json::array shards;
  for (const auto& [id, shard] : node.store().shards()) shards.emplace_back(id.value());
  return {{"id", node.view().own_id().value()},
          {"index", node.view().index().value()},
          {"servers", ServersOf(node.servers())},
          {"shards", std::move(shards)},
          {"is_serving", node.is_serving()},
          {"is_polling", node.poll().is_outstanding()},
          {"snapshots", node.poll().snapshots_taken()},
          {"leases", std::move(leases)},
          {"purged", std::move(purged)},
          {"journal", ServersOf(node.journal())}};
}

json::value GroupOf(const DataNode& node, const http::Form& asked) {
  const std::string_view time = asked.Get("time").value_or("");
  std::int64_t nanos = 0;
  std::from_chars(time.data(), time.data() + time.size(), nanos);
  const model::ShardGroup* group =
      node.view().FindGroup(asked.Get("db").value_or(""), asked.Get("rp").value_or(""), nanos);
  if (group == nullptr) return nullptr;
  json::array shards;
  for (const model::Shard& shard : group->shards) {
    json::array owners;
    for (const model::ShardOwner& owner : shard.owners) owners.emplace_back(owner.node_id.value());
    shards.push_back(json::object{{"ID", shard.id.value()}, {"Owners", std::move(owners)}});
  }
  return json::object{{"ID", group->id.value()}, {"Shards", std::move(shards)}};
}

json::array RequestsOf(DataNode& node) {
  json::array requests;
  for (const DataNodeRequest& request : node.TakeRequests()) {
    requests.push_back(json::object{{"type", static_cast<int>(request.type)},
                                    {"message", HexEncode(request.message)}});
  }
  return requests;
}

void Set(const json::object& given, std::string_view key, std::optional<std::string>* out) {
  const json::value* value = given.if_contains(key);
  if (value == nullptr) return;
  *out = value->is_string() ? std::optional<std::string>(std::string_view(value->as_string()))
                            : std::nullopt;
}

void ChangeScript(const json::object& given, DataNodeScript* script) {
  Set(given, "join_error", &script->join_error);
  Set(given, "leave_error", &script->leave_error);
  Set(given, "copy_error", &script->copy_error);
  Set(given, "remove_error", &script->remove_error);
  Set(given, "handoff_error", &script->handoff_error);
  Set(given, "list_error", &script->list_error);
  Set(given, "status", &script->status);
  if (const json::value* obliging = given.if_contains("is_obliging")) {
    script->is_obliging = obliging->is_bool() && obliging->as_bool();
  }
  const json::value* listed = given.if_contains("listed");
  if (listed == nullptr) return;
  script->listed.clear();
  if (!listed->is_object()) return;
  for (const auto& [id, shard] : listed->as_object()) {
    script->listed[ShardId(ParseUnsigned(id).value_or(0))] = json::serialize(shard);
  }
}

}  // namespace

void AnswerControl(DataNode& node, http::Exchange& exchange) {
  const http::Request& request = exchange.request();
  json::value answer = nullptr;
  if (request.path == "/state") {
    answer = StateOf(node);
  } else if (request.path == "/group") {
    answer = GroupOf(node, http::QueryParameters(request.raw_query));
  } else if (request.path == "/requests") {
    answer = RequestsOf(node);
  } else if (request.path == "/script") {
    boost::system::error_code error;
    const json::value given = json::parse(request.body, error);
    if (!error && given.is_object()) {
      ChangeScript(given.as_object(), &node.script());
      answer = true;
    }
  }
  http::Response response;
  response.headers.Set("Content-Type", "application/json");
  response.body = http::Body(json::serialize(answer) + "\n");
  exchange.Respond(std::move(response));
}

}  // namespace almanac::testing
