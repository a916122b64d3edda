// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/shared_state.h"

#include <format>

namespace almanac::gateway {

std::string_view Name(Refusal refusal) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"behind", "unsigned", "node-error", "cut", "malformed", "too-large", "overloaded",
       "damaged-write", "silent-upload"});
  return kNames.at(static_cast<std::size_t>(refusal));
}

std::string SharedState::Metrics() const {
  std::string text;
  const auto begin = [&](const std::string& suffix, const std::string& help) {
    std::string name = "almanac_gateway_" + suffix;
    text += "# HELP " + name + " " + help + "\n# TYPE " + name +
            (name.ends_with("_total") ? " counter\n" : " gauge\n");
    return name;
  };
  const auto add = [&](const std::string& suffix, const std::string& help, std::uint64_t value) {
    const std::string name = begin(suffix, help);
    text += name + " " + std::to_string(value) + "\n";
  };
  const ReadVerdict* verdict = gate.VerdictAt(clock.Now());
  add("node_up", "1 if the data node has answered since its start.", gate.has_answered() ? 1 : 0);
  add("has_verdict", "1 if the leader has judged the node's copies.", verdict == nullptr ? 0 : 1);
  add("shards_behind", "Shards whose reads go to another owner.",
      verdict == nullptr ? 0 : verdict->behind.size());
  add("connections", "Open connections from callers.", connections);
  add("queued_bytes", "Memory for bytes that are held back or wait to be sent.", queues.used);
  add("reads_total", "Read requests that were inspected.", reads);
  add("mended_replies_total", "Empty replies that were given their type.", mended);
  add("released_early_total", "Streams that were not held back, for lack of memory.",
      released_early);
  add("probes_total", "Attempts to connect to members that the leader names as down.", probes);
  add("address_refusals_total", "Times that a silent address began to be refused to the node.",
      address_refusals);
  const std::string refused = begin("address_refused", "1 for each address that is refused now.");
  for (const std::string& address : refused_addresses) {
    text += refused + "{address=\"" + address + "\"} 1\n";
  }
  add("client_port_guarded", "1 if no client reaches the node without the gateway.",
      client_port == wire::ClientPort::kGuarded ? 1 : 0);
  add("client_connections", "Open connections from clients.", clients.connections);
  add("client_requests_total", "Requests of clients.", clients.requests);
  add("forwarded_queries_total", "Queries that another node has answered.", clients.forwarded);
  add("forward_failures_total", "Attempts to forward after which the next choice was tried.",
      clients.forward_failures);
  constexpr auto kClientReasons = std::to_array<std::string_view>(
      {"denied", "owners-down", "behind", "malformed", "overloaded"});
  const std::string denied = begin("client_refusals_total", "Refusals of clients, by reason.");
  for (std::size_t at = 0; at < kClientReasons.size(); ++at) {
    text += std::format("{}{{reason=\"{}\"}} {}\n", denied, kClientReasons.at(at),
                        clients.refusals.at(at).load());
  }
  const std::string name = begin("refusals_total", "Connections that were ended, by reason.");
  for (std::size_t at = 0; at < refusals.size(); ++at) {
    text += name + "{reason=\"" + std::string(Name(static_cast<Refusal>(at))) + "\"} " +
            std::to_string(refusals[at]) + "\n";
  }
  return text;
}

}  // namespace almanac::gateway
