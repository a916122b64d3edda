// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Readiness at this moment, which includes the absences that no report of the census has yet.
//
// Layer: supervisor/fitness. Never blocks.
#pragma once

#include <map>
#include <mutex>
#include <utility>
#include "supervisor/census/census.h"
#include "supervisor/fitness/readiness.h"

namespace almanac::supervisor::fitness {

/// Whether the node is kept from clients because it may have been away since `evidence`.
[[nodiscard]] bool CountsAsStarting(const Census& census, const Evidence& evidence, NodeId id);

/// The leader's answer to GET /data-ready.
[[nodiscard]] Readiness ReadinessNow(const Census& census, Evidence evidence, NodeId asked);

/// How long after its last contact with a leader a server still refuses a node.
inline constexpr std::chrono::minutes kRefusalWithoutLeaderMax{10};

/// The last answer of a leader that this server has given for each data node. Thread-safe.
class LastVerdicts {
 public:
  void Note(NodeId node, Readiness verdict, Instant now);
  /// kUndecided unless the verdict was given after `since`.
  [[nodiscard]] Readiness Of(NodeId node, Instant since) const;

 private:
  mutable std::mutex mutex_;
  std::map<NodeId, std::pair<Readiness, Instant>> verdicts_;
};

/// The answer of a server that has got none from a leader. It refuses a node that its last verdict
/// or the replicated records bar, but only while it reaches another node that they do not bar, or
/// that unlike this one is owed only by silent senders. A server that `is_stopping` ends its own
/// connections, so it concludes nothing from them.
[[nodiscard]] Readiness ReadinessWithoutLeader(const Census& census, const Evidence& evidence,
                                               const LastVerdicts& last, NodeId asked, Instant now,
                                               bool is_stopping);

}  // namespace almanac::supervisor::fitness
