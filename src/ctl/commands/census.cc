// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// influxd-ctl show -v and show-shards -m: the state of the data nodes, and the lost replicas.
#include "ctl/commands/census.h"
#include "base/text/lists.h"

#include <algorithm>
#include <ostream>
#include <string>
#include <utility>

#include <boost/json.hpp>

#include "base/text/quantities.h"
#include "ctl/json_answers.h"
#include "ctl/lost_quorum.h"
#include "ctl/output/table.h"
#include "ctl/status/disks.h"
#include "http/json_fields.h"

namespace almanac::ctl {
namespace {

constexpr std::size_t kLostShardsNamed = 20;

/// A string as it is, a list or map separated by commas, and "-" for nothing.
std::string CensusCell(const boost::json::object& object, std::string_view key) {
  const boost::json::value* value = object.if_contains(key);
  if (value == nullptr || value->is_null()) return "-";
  const auto plain = [](const boost::json::value& item) {
    return item.is_string() ? std::string(item.get_string()) : boost::json::serialize(item);
  };
  if (value->is_primitive()) return plain(*value);
  std::string text;
  const auto append = [&](const std::string& item) { text += (text.empty() ? "" : ",") + item; };
  if (value->is_array()) {
    for (const auto& item : value->get_array()) append(plain(item));
  } else {
    for (const auto& item : value->get_object()) {
      append(std::string(item.key()) + "=" + plain(item.value()));
    }
  }
  return text.empty() ? "-" : text;
}

/// What verification has found in one shard of /shard-health.
std::string FindingLines(const boost::json::object& shard) {
  std::string lines;
  const auto add = [&](const std::string& text) {
    lines += PrintableText("Shard " + CensusCell(shard, "id") + ": " + text) + "\n";
  };
  if (const std::string nodes = CensusCell(shard, "incomplete"); nodes != "-") {
    add("incomplete on " + nodes);
  }
  if (const std::uint64_t conflicts = http::JsonNumber(shard, "conflicts"); conflicts > 0) {
    add("the replicas differ in " + std::to_string(conflicts) + " of its values");
  }
  if (const std::string problem = http::JsonText(shard, "problem"); !problem.empty()) {
    add("cannot be compared: " + problem);
  }
  return lines;
}

std::string SizeCell(const boost::json::object& node) {
  const boost::json::value* bytes = node.if_contains("bytes");
  return bytes != nullptr && bytes->is_number() ? FormatBytes(http::JsonNumber(node, "bytes"))
                                                : "-";
}

/// The response to GET `path`, whose member `list` is an array of objects.
std::expected<boost::json::object, CommandError> AskCensus(Invocation& invocation,
                                                           const std::string& path,
                                                           std::string_view list) {
  const auto body = invocation.Get(kCluster, path + "?refresh=true");
  if (!body) return Failed(invocation, body.error());
  boost::json::object response = http::ParseJsonObject(*body);
  const boost::json::array* items = http::FindJsonArray(response, list);
  if (items == nullptr || !std::ranges::all_of(*items, &boost::json::value::is_object)) {
    return OperationError("unexpected response to " + path + QuotedStart(*body));
  }
  return response;
}

}  // namespace

CommandResult PrintDataNodeStates(Invocation& invocation, const std::string& cluster_json,
                                  const std::vector<ShownNode>& shown) {
  const auto census = AskCensus(invocation, "/data-nodes", "nodes");
  if (!census) return std::unexpected(census.error());
  boost::system::error_code error;
  boost::json::value answer = boost::json::parse(cluster_json, error);
  if (error || !answer.is_object()) return OperationError("the response is not a JSON object");
  boost::json::array nodes = census->at("nodes").get_array();
  std::vector<TableRow> rows = {
      {"ID", "TCP Address", "Version", "State", "Last Contact", "Shards", "Size", "Labels"}};
  std::string problems;
  std::vector<std::string> gateways;
  for (boost::json::value& item : nodes) {
    boost::json::object& node = item.get_object();
    const auto same = std::ranges::find(shown, http::JsonNumber(node, "id"), &ShownNode::id);
    node["version"] = same == shown.end() ? "" : same->version;
    std::string contact = CensusCell(node, "last-contact");
    if (const auto dot = contact.find('.'); dot != std::string::npos)
      contact = contact.substr(0, dot) + "Z";
    rows.push_back({CensusCell(node, "id"), CensusCell(node, "tcpAddr"),
                    CensusCell(node, "version"), CensusCell(node, "state"), contact,
                    CensusCell(node, "shards"), SizeCell(node), CensusCell(node, "labels")});
    if (http::JsonFlag(node, "gateway")) gateways.push_back(CensusCell(node, "tcpAddr"));
    if (const std::string problem = http::JsonText(node, "problem"); !problem.empty()) {
      problems += PrintableText(CensusCell(node, "tcpAddr") + ": " + problem) + "\n";
    }
  }
  answer.get_object()["data"] = std::move(nodes);
  if (const auto* disks = census->if_contains("disks")) answer.get_object()["disks"] = *disks;
  invocation.SetAnswer(boost::json::serialize(answer));
  invocation.out() << "Data Nodes\n==========\n";
  PrintSpaceTable(rows, invocation.out());
  if (!gateways.empty()) {
    invocation.out() << "Behind a gateway: " << PrintableText(FormatList(gateways)) << "\n";
  }
  invocation.out() << problems;
  PrintDisks(*census, invocation.out());
  return {};
}

CommandResult ShowShardFaults(Invocation& invocation) {
  const auto health = AskCensus(invocation, "/shard-health", "shards");
  if (!health) return std::unexpected(health.error());
  if (auto led = CheckIsLed(invocation); !led) return led;
  invocation.SetAnswer(boost::json::serialize(*health));
  std::vector<TableRow> rows = {{"ID", "Database", "Retention Policy", "Health", "Desired Replicas",
                                 "Replicas", "Down", "Missing"}};
  std::string findings;
  for (const boost::json::value& shard : health->at("shards").get_array()) {
    TableRow& row = rows.emplace_back();
    for (const char* key : {"id", "database", "retention-policy", "health", "wanted", "replicas",
                            "down", "missing"}) {
      row.push_back(CensusCell(shard.get_object(), key));
    }
    findings += FindingLines(shard.get_object());
  }
  const std::vector<std::uint64_t> lost = http::JsonNumbers(*health, "lost");
  if (!lost.empty()) {
    findings += "The earlier points of " + NameList("shard", lost, kLostShardsNamed) +
                " are lost; `status` says what to do\n";
  }
  std::ostream& out = invocation.out();
  out << "Shards\n==========\n";
  PrintSpaceTable(rows, out);
  out << (findings.empty() ? "" : "\n") << findings << "\nOf " << http::JsonNumber(*health, "total")
      << " shards:";
  std::uint64_t faults = 0;
  const char* separator = " ";
  for (const char* kind : {"under-replicated", "unavailable", "ownerless"}) {
    faults += http::JsonNumber(*health, kind);
    out << std::exchange(separator, ", ") << http::JsonNumber(*health, kind) << " " << kind;
  }
  if (!lost.empty()) out << ", " << lost.size() << " lost";
  if (faults > rows.size() - 1) out << "; the first " << rows.size() - 1 << " are listed";
  out << "\n";
  return {};
}

}  // namespace almanac::ctl
