// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/server_choice.h"

#include <algorithm>
#include <cstdint>
#include <utility>

#include "ctl/survey.h"

namespace almanac::ctl {
namespace {

/// The delay that silent addresses outside the chosen cluster add to every command, in all.
constexpr std::chrono::milliseconds kStrangerTimeout{250};

/// How well a listed server can take a command, from worst to best.
enum class ChoiceRank : std::uint8_t { kUnusable, kResponds, kRefusingMember, kMember, kLed };

struct ListedServer {
  std::string address;
  Sent status;
  std::string group = {};
  ChoiceRank rank = ChoiceRank::kUnusable;
};

Question ChoiceQuestion(const std::string& address, std::string path) {
  Question question = ProbeQuestion(address, std::move(path));
  question.patience = kChoiceTimeout;
  return question;
}

ListedServer ProbeListed(Invocation& invocation, const std::string& address, ClusterRoute* route) {
  ListedServer server{address, invocation.Send(ChoiceQuestion(address, "/status"))};
  if (server.status) {
    server.group = GroupIn(server.status->headers);
    server.rank = server.group.empty() ? ChoiceRank::kResponds : ChoiceRank::kMember;
    const auto status = ParseStatus(server.status->body);
    if (status && !status->leader.empty()) server.rank = ChoiceRank::kLed;
    return server;
  }
  const Refusal& refusal = server.status.error();
  if (refusal.code == ErrorCode::kTimeout) {
    route->passed_over[address] = invocation.environment().clock.Now();
  }
  if (refusal.status == 0 || refusal.is_wrong_port) return server;
  server.group = refusal.group;
  server.rank = server.group.empty() ? ChoiceRank::kResponds : ChoiceRank::kRefusingMember;
  return server;
}

bool HasListedLeader(Invocation& invocation, const ListedServer& server) {
  if (server.rank != ChoiceRank::kRefusingMember) return server.rank == ChoiceRank::kLed;
  // Another cluster has other users, but it tells any caller whether it is ready.
  Question question = ChoiceQuestion(server.address, "/ready");
  question.is_anonymous = true;
  return invocation.Send(question).has_value();
}

/// The listed servers that are no members of the chosen cluster. If most listed servers are silent
/// and no members, they may be the real cluster, so one of them becomes the `leaderless_stranger`.
std::vector<ListedServer> ProbeStrangers(Invocation& invocation,
                                         const std::vector<ListedServer>& probed,
                                         ClusterRoute* route) {
  std::vector<ListedServer> strangers;
  std::vector<std::string> unprobed;
  std::vector<std::string> silent;
  for (const std::string& address : route->listed) {
    if (std::ranges::contains(route->members, address)) continue;
    const auto known = std::ranges::find(probed, address, &ListedServer::address);
    if (known == probed.end()) {
      unprobed.push_back(address);
    } else if (known->rank == ChoiceRank::kUnusable) {
      silent.push_back(address);
    } else {
      strangers.push_back(*known);
    }
  }
  const auto pongs = invocation.Ping(unprobed, kStrangerTimeout);
  for (std::size_t i = 0; i < unprobed.size(); ++i) {
    if (!pongs[i]) {
      silent.push_back(unprobed[i]);
    } else if (GroupIn(pongs[i]->headers) != route->group) {
      strangers.push_back(ProbeListed(invocation, unprobed[i], route));
    }
  }
  if (2 * silent.size() > route->listed.size()) route->leaderless_stranger = silent.front();
  return strangers;
}

/// Fails if a listed server that the chosen cluster omits is in another cluster with a leader.
CommandResult CheckOneCluster(Invocation& invocation, const ListedServer& chosen,
                              const std::vector<ListedServer>& probed, ClusterRoute* route) {
  if (chosen.rank != ChoiceRank::kLed || chosen.group.empty()) return {};
  for (const ListedServer& other : ProbeStrangers(invocation, probed, route)) {
    const std::string& address = other.address;
    if (other.group.empty() || other.group == chosen.group) continue;
    if (!HasListedLeader(invocation, other)) {
      // After a recovery this is harmless, but it may also be the real cluster without its quorum.
      invocation.Warn(
          "using the cluster of " + chosen.address + "; " + address +
          " belongs to another one, which has no leader; see docs/tool.md#two-clusters");
      route->leaderless_stranger = address;
      continue;
    }
    return NewError(
        {false,
         "-bind lists two clusters that both have a leader: " + chosen.address + " is in group " +
             chosen.group + ", and " + address + " is in group " + other.group,
         "nothing was done; to compare them, run: " + invocation.Run(chosen.address, "show") +
             "; " + invocation.Run(address, "show") + "; then see docs/tool.md#two-clusters"});
  }
  return {};
}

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

CommandResult RefuseEmptyCluster(const Invocation& invocation) {
  const std::string& stranger = invocation.route().leaderless_stranger;
  if (stranger.empty()) return {};
  return NewError(
      {false,
       "-bind lists two clusters: that of " + invocation.flags().bind +
           " has no data node, and that of " + stranger + " has no leader or is down",
       "run: " + invocation.Run(stranger, "status") + "; then see docs/tool.md#two-clusters"});
}

CommandResult CheckChosenClusterIsUsed(Invocation& invocation) {
  if (invocation.route().leaderless_stranger.empty()) return {};
  const auto survey = Look(invocation, kCluster);
  if (!survey) return NewError(survey.error());
  return survey->cluster.data.empty() ? RefuseEmptyCluster(invocation) : CommandResult();
}

CommandResult ChooseServer(Invocation& invocation) {
  ClusterRoute route;
  route.listed = SplitServers(invocation.flags().bind);
  if (route.listed.size() == 1) {
    invocation.UseServer(route.listed[0]);
    invocation.UseRoute(std::move(route));
    return {};
  }
  std::vector<ListedServer> probed;
  for (const std::string& address : route.listed) {
    probed.push_back(ProbeListed(invocation, address, &route));
    if (probed.back().rank == ChoiceRank::kLed) break;
  }
  const ListedServer& best = *std::ranges::max_element(probed, {}, &ListedServer::rank);
  if (best.rank != ChoiceRank::kUnusable) {
    if (best.status) route.Learn(best.status->headers);
    CommandResult checked = CheckOneCluster(invocation, best, probed, &route);
    invocation.UseServer(best.address);
    invocation.UseRoute(std::move(route));
    return checked;
  }
  std::vector<Refusal> failures;
  failures.reserve(probed.size());
  for (const ListedServer& server : probed) failures.push_back(server.status.error());
  // A server that is reachable, but not with these TLS settings, gives the most useful advice.
  const auto reachable = std::ranges::find_if(failures, [](const Refusal& refusal) {
    return refusal.found.service != http::Service::kNone;
  });
  const Refusal& advised = reachable == failures.end() ? failures.front() : *reachable;
  invocation.UseServer(advised.node);
  CommandError error = Failed(invocation, advised).error();
  error.message = "no server of -bind is usable";
  error.status = 0;
  for (const Refusal& failure : failures)
    error.message += "; " + failure.node + ": " + failure.message;
  return NewError(std::move(error));
}

}  // namespace almanac::ctl
