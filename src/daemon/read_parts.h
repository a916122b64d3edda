// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of influxd-meta that shows the metadata: long polls, first reads, encoded states.
//
// Layer: apps.
#pragma once

#include <optional>
#include <vector>

#include "base/os/thread.h"
#include "server/api/api_context.h"
#include "server/membership/member.h"
#include "server/watch/encoded_view.h"
#include "server/watch/first_reads.h"
#include "server/watch/watch_hub.h"
#include "store/store.h"

namespace almanac::apps {

/// Everything around it; outlives it.
struct ReadEnvironment {
  store::Store& store;
  server::Member& member;
  server::PeerApi& peers;
  WorkerPool& questions;
  const Clock& clock;
};

/// Thread-safe once made.
class ReadParts {
 public:
  /// Changes are told on `loops`, which are all that readers come on.
  ReadParts(const ReadEnvironment& environment, const std::vector<Executor*>& loops);
  ReadParts(const ReadParts&) = delete;
  ReadParts& operator=(const ReadParts&) = delete;

  [[nodiscard]] server::WatchHub& hub() { return hub_; }
  [[nodiscard]] const server::WatchHub& hub() const { return hub_; }
  [[nodiscard]] server::FirstReads& first_reads() { return first_reads_; }
  [[nodiscard]] server::GroupIndex& group_index() { return group_index_; }
  [[nodiscard]] server::Failover& failover() { return failover_; }
  [[nodiscard]] server::EncodedView& encoded() { return encoded_; }
  [[nodiscard]] server::EncodedView& encoded_for_users() { return encoded_for_users_; }

  /// A few times a second; never blocks.
  void Tick(const server::Handicaps& handicaps) {
    hub_.Tick();
    first_reads_.Tick();
    failover_.Tick(handicaps);
  }
  /// Whoever waits is told that this server is closed.
  void Close();

 private:
  [[nodiscard]] std::optional<MetaIndex> AskLeaderForIndex();

  const ReadEnvironment environment_;
  server::WatchHub hub_;
  server::FirstReads first_reads_;
  server::GroupIndex group_index_;
  server::Failover failover_;
  server::EncodedView encoded_{server::Hashes::kShown};
  server::EncodedView encoded_for_users_{server::Hashes::kBlanked};
};

}  // namespace almanac::apps
