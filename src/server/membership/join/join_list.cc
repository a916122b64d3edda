// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/join/join_list.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <utility>

#include <netdb.h>

#include "http/url.h"

namespace almanac::server {
namespace {

constexpr std::chrono::seconds kSurveyTimeout{5};

/// The distinct addresses of `entry` by address family; none if it has fewer than two.
std::map<int, std::set<std::string>> ResolveMany(const std::string& entry,
                                                 const ResolveHost& resolve) {
  const auto parsed = http::ParseHostPort(entry);
  if (!parsed || !resolve) return {};
  const auto found = resolve(*parsed);
  if (!found || found->size() < 2) return {};
  std::map<int, std::set<std::string>> families;
  for (const SocketAddress& address : *found) families[address.family()].insert(address.ToString());
  return families;
}

auto CountAnswers(const std::vector<ListedServer>& servers) {
  return std::ranges::count_if(servers, [](const auto& one) { return one.status.has_value(); });
}

}  // namespace

std::vector<ListedServer> SurveyJoinEntry(const std::string& entry, const ResolveHost& resolve,
                                          PeerApi& peers, const Clock& clock) {
  const auto families = ResolveMany(entry, resolve);
  if (families.empty()) return {{entry, peers.GetStatus(entry, clock.Now() + kSurveyTimeout)}};
  // A dual-stack name lists each server once per family, so only one family is counted.
  std::vector<ListedServer> best;
  for (const auto& family : families) {
    std::vector<ListedServer> servers;
    for (const std::string& address : family.second) {
      auto status = peers.GetStatusAs(address, entry, clock.Now() + kSurveyTimeout);
      // The entry is this one server's own name, so its other addresses reach the same server.
      if (status && status->http_address == entry) return {{entry, std::move(status)}};
      std::string reached = status ? status->http_address : address;
      servers.push_back({std::move(reached), std::move(status)});
    }
    if (best.empty() || CountAnswers(servers) > CountAnswers(best)) best = std::move(servers);
  }
  // An entry for one server keeps its name, which need not be the one that the server advertises.
  if (best.size() == 1) best.front().address = entry;
  return best;
}

bool IsAbsent(const ListedServer& server, const ResolveHost& resolve) {
  if (server.status) return false;
  // The HTTP client and the resolver report these causes only as text.
  if (server.status.error().message.ends_with("connection refused")) return true;
  const auto parsed = http::ParseHostPort(server.address);
  if (!parsed || !resolve) return false;
  const auto found = resolve(*parsed);
  return !found && std::ranges::any_of(std::array{EAI_NONAME, EAI_NODATA}, [&](int code) {
    return found.error().message.find(::gai_strerror(code)) != std::string::npos;
  });
}

}  // namespace almanac::server
