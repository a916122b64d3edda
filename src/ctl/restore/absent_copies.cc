// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/absent_copies.h"

#include <set>
#include <string_view>

#include "ctl/connection/shard_reader.h"

namespace almanac::ctl {
namespace {

/// The protocol's value of `err` for a copy that the owner's listing lacks.
constexpr std::string_view kCopyNotFound = "not found";

}  // namespace

backup::AbsentCopies ReadAbsentCopies(Invocation& invocation, const CurrentMetadata& live) {
  backup::AbsentCopies absent;
  std::set<NodeId> responsive;
  ShardReader reader([&](const ShownShard& shard) {
    for (const ShownOwner& owner : shard.owners) {
      if (!owner.state.empty()) {
        responsive.emplace(owner.id);
      } else if (owner.error == kCopyNotFound) {
        absent.emplace(ShardId(shard.id), NodeId(owner.id));
      }
    }
  });
  Question question;
  question.address = live.address();
  question.path = "/show-shards?verbose=true&failures=true";
  question.on_body = [&reader](std::string_view bytes) {
    reader.Feed(bytes);
    return true;
  };
  const Answer answer = invocation.Ask(question);
  const Status read = reader.Finish();
  if (!answer || !read) {
    invocation.Warn("cannot list the copies of the shards, so all present owners are kept: " +
                    (answer ? read.error().message : answer.error().message));
    return {};
  }
  // The reference reports the same for a node that is down.
  if (!live.is_almanac) {
    std::erase_if(absent, [&](const auto& copy) { return !responsive.contains(copy.second); });
  }
  backup::KeepEarlierOwners(live.state, absent);
  return absent;
}

}  // namespace almanac::ctl
