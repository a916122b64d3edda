// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/membership/peer/asking.h"

#include <algorithm>

namespace almanac::server {

void AddOthers(std::vector<std::string>& list, const std::vector<std::string>& more,
               const std::string& self) {
  for (const std::string& address : more) {
    if (address != self && std::ranges::find(list, address) == list.end()) list.push_back(address);
  }
}

std::vector<std::string> WhomToAsk(const std::vector<MemberAddress>& members,
                                   const std::string& self, const std::string& leader,
                                   std::size_t turn) {
  std::vector<std::string> out;
  for (const MemberAddress& member : members) {
    const bool is_new = std::ranges::find(out, member.http) == out.end();
    if (is_new && !member.http.empty() && member.http != self && member.http != leader)
      out.push_back(member.http);
  }
  if (!out.empty()) {
    std::ranges::rotate(out, out.begin() + static_cast<std::ptrdiff_t>(turn % out.size()));
  }
  if (!leader.empty() && leader != self) out.insert(out.begin(), leader);
  return out;
}

void AskInTurn(const Clock& clock, Deadline deadline, const std::vector<std::string>& addresses,
               const std::function<bool(const std::string& address, Deadline until)>& ask) {
  for (std::size_t i = 0; i < addresses.size(); ++i) {
    const Instant now = clock.Now();
    const auto left = static_cast<Duration::rep>(addresses.size() - i);
    const Duration share = std::max(deadline - now, Duration::zero()) / left;
    if (ask(addresses[i], now + share)) return;
  }
}

}  // namespace almanac::server
