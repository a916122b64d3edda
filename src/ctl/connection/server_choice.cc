// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/server_choice.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

/// The delay that a frozen server adds to every command. It leaves ample time for a server's first
/// check of a password.
constexpr std::chrono::seconds kChoiceTimeout{3};

}  // namespace

std::vector<std::string> SplitServers(std::string_view list) {
  std::vector<std::string> servers;
  while (!list.empty()) {
    std::string_view item = list.substr(0, list.find(','));
    list.remove_prefix(std::min(list.size(), item.size() + 1));
    while (item.starts_with(' ')) item.remove_prefix(1);
    while (item.ends_with(' ')) item.remove_suffix(1);
    if (!item.empty()) servers.emplace_back(item);
  }
  if (servers.empty()) servers.emplace_back();
  return servers;
}

CommandResult ChooseServer(Invocation& invocation) {
  const std::vector<std::string> servers = SplitServers(invocation.flags().bind);
  if (servers.size() == 1) {
    invocation.UseServer(servers[0]);
    return {};
  }
  std::string responding;
  std::vector<Refusal> failures;
  for (const std::string& server : servers) {
    const Answer body = AskStatus(invocation, server, "meta", kChoiceTimeout);
    if (!body && (body.error().status == 0 || body.error().is_wrong_port)) {
      failures.push_back(body.error());
      continue;
    }
    const auto status = ParseStatus(body.value_or(""));
    const bool knows_leader = status && !status->leader.empty();
    if (responding.empty() || knows_leader) responding = server;
    if (knows_leader) break;
  }
  if (!responding.empty()) {
    invocation.UseServer(std::move(responding));
    return {};
  }
  // A server that is reachable, but not with these TLS settings, gives the most useful advice.
  const auto reachable = std::ranges::find_if(failures, [](const Refusal& refusal) {
    return refusal.found.service != http::Service::kNone;
  });
  const Refusal& advised = reachable == failures.end() ? failures.front() : *reachable;
  invocation.UseServer(advised.node);
  CommandError error = Failed(invocation, advised).value();
  error.message = "no server of -bind is usable";
  error.status = 0;
  for (const Refusal& failure : failures)
    error.message += "; " + failure.node + ": " + failure.message;
  return NewError(std::move(error));
}

}  // namespace almanac::ctl
