// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/read_parts.h"

namespace almanac::apps {
namespace {

constexpr std::chrono::seconds kIndexTimeout{5};

}  // namespace

ReadParts::ReadParts(const ReadEnvironment& environment, const std::vector<Executor*>& loops)
    : environment_(environment),
      hub_(environment.store, environment.clock),
      first_reads_(
          [this] {
            return environment_.member.readability() != server::Member::Readability::kNotYet ||
                   environment_.member.standing() == server::Standing::kSuperseded;
          },
          environment.clock),
      group_index_([this] { return AskLeaderForIndex(); }, environment.questions),
      failover_({environment.store, hub_,
                 [this](const server::IndexDone& done) { group_index_.Ask(done); },
                 environment.clock}) {
  for (Executor* loop : loops) hub_.AddLoop(*loop);
}

std::optional<MetaIndex> ReadParts::AskLeaderForIndex() {
  const std::string leader = environment_.member.LeaderAddress().http;
  if (leader.empty()) return std::nullopt;
  const auto index =
      environment_.peers.BarrierIndex(leader, environment_.clock.Now() + kIndexTimeout);
  return index ? std::optional(*index) : std::nullopt;
}

void ReadParts::Close() {
  hub_.Close();
  first_reads_.Close();
}

}  // namespace almanac::apps
