// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How any server answers whether a data node should get clients: whom it asks, and how long it
// waits.
//
// Layer: supervisor/fitness.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "store/store.h"
#include "supervisor/census/census.h"
#include "supervisor/fitness/live_readiness.h"
#include "supervisor/fitness/readiness.h"

namespace almanac::supervisor::fitness {

/// How long a follower waits for the leader. It is shorter than the timeout of a readiness probe.
inline constexpr std::chrono::milliseconds kLeaderReadinessPatience{1500};

/// The server that is asked. The referenced objects must outlive the question.
struct AskedServer {
  const store::Store& store;
  const Census& census;
  LastVerdicts& last_verdicts;
  const Clock& clock;
  Instant opened_at;  ///< When it began to respond.
  std::function<bool()> leads;
  std::function<bool()> knows_leader;
  /// Returns the leader's answer for that node, or kUndecided. It blocks until the deadline at
  /// most.
  std::function<Readiness(const std::string&, Deadline)> ask_leader;
  std::function<bool()> is_stopping = [] { return false; };
};

/// One request. Thread-compatible.
class ReadinessQuestion {
 public:
  /// `node` is a data node's TCP address, its HTTP address or its id.
  ReadinessQuestion(AskedServer server, std::string node)
      : server_(std::move(server)),
        node_(std::move(node)),
        deadline_(server_.clock.Now() + kLeaderReadinessPatience) {}

  /// Whether a leader may have a better answer than OwnAnswer().
  [[nodiscard]] bool NeedsLeader() const;
  /// Never blocks.
  [[nodiscard]] Readiness OwnAnswer() const;
  /// Asks the leader once. Returns nothing if the server should wait, and try again.
  [[nodiscard]] std::optional<Readiness> Try() const;
  /// Repeats Try(). Blocks for kLeaderReadinessPatience at most.
  [[nodiscard]] Readiness Await() const;

 private:
  /// Such a server may have neither a leader nor the record yet, although the cluster has both.
  [[nodiscard]] bool HasJustOpened() const;
  /// No id if the cluster has no such node.
  [[nodiscard]] NodeId FindAsked(const model::Cluster& cluster) const;

  AskedServer server_;
  std::string node_;
  Deadline deadline_;
};

}  // namespace almanac::supervisor::fitness
