// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/cluster_route.h"

#include <string_view>
#include <utility>

#include "ctl/connection/server_choice.h"

namespace almanac::ctl {

void ClusterRoute::Learn(const http::Headers& headers) {
  if (group.empty()) group = GroupIn(headers);
  std::vector<std::string> voters = VotersIn(headers);
  if (!voters.empty() && group == GroupIn(headers)) members = std::move(voters);
}

std::string GroupIn(const http::Headers& headers) {
  return std::string(headers.Get("Almanac-Group").value_or(""));
}

std::vector<std::string> VotersIn(const http::Headers& headers) {
  const std::string_view list = headers.Get("Almanac-Members").value_or("");
  return list.empty() ? std::vector<std::string>() : SplitServers(list);
}

bool IsLeaderless(const http::Headers& headers) {
  return !GroupIn(headers).empty() && (VotersIn(headers).empty() || headers.Get("Almanac-Stale"));
}

}  // namespace almanac::ctl
