// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The sender: from time to time this node tells one other meta node, chosen at random, of itself
// and of all that it has heard.
//
// Layer: server/announcements.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/os/thread.h"
#include "base/random.h"
#include "http/client/client.h"
#include "server/announcements/announcement_table.h"
#include "server/auth/internal_credential.h"
#include "store/store.h"

namespace almanac::server {

struct GossipOptions {
  std::function<Announcement()> self;  ///< What this node says of itself, without a time.
  std::string scheme;                  ///< http or https: how other meta nodes are reached.
  Duration frequency;
};

/// Everything around it, borrowed for its life.
struct GossipEnvironment {
  const store::Store& store;
  AnnouncementTable& table;
  http::Sender& client;
  const InternalCredential& credential;
  WorkerPool& pool;
  const Clock& clock;
  Random& random;
};

/// Sends on the pool, one round at a time, each attempt under a deadline; to members of the group
/// only, since the credential goes along, and anybody may list a meta node in the metadata. Tick()
/// is confined to one thread; the pool ends before this does.
class Gossip {
 public:
  Gossip(GossipOptions options, const GossipEnvironment& environment);

  /// A few times a second, while a leader is known or not: a node that has seen a leader once goes
  /// on without one.
  void Tick(bool has_leader);
  /// Tells the leader before the first round, until which the status would call a member that has
  /// restarted silent. Before the first Tick().
  void NoteRestart() { owes_leader_ = true; }
  /// When Tick() has one to begin; long ago until it has seen a leader. On the thread of Tick().
  [[nodiscard]] Instant next_round() const { return next_round_; }

 private:
  /// Tells one member at random, unless `is_for_leader_only`, and the leader.
  void Round(RaftId leader, bool is_for_leader_only);
  /// In the order in which they are tried.
  [[nodiscard]] std::vector<std::string> Targets();
  /// Whether `address` answered, no matter what.
  [[nodiscard]] bool Send(const std::string& address, const std::string& body);

  const GossipOptions options_;
  const store::Store& store_;
  AnnouncementTable& table_;
  http::Sender& client_;
  const InternalCredential& credential_;
  WorkerPool& pool_;
  const Clock& clock_;
  Random& random_;

  std::atomic<bool> is_running_{false};
  // Confined to the thread of Tick().
  bool has_seen_leader_ = false;
  Term greeted_term_;  ///< The last term whose leader was due to learn this server's role.
  bool owes_leader_ = false;
  Instant next_round_{};
  Instant next_upkeep_{};
};

}  // namespace almanac::server
