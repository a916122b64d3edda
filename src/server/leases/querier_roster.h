// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What one leader has learned from the data nodes' requests for the lease of continuous queries:
// how often each node asks, and which run it remembers. querier_rule.h defines the terms.
//
// Layer: server/leases. Pure.
#pragma once

#include <map>
#include <optional>

#include "model/lease.h"
#include "server/leases/querier_facts.h"

namespace almanac::server {

/// Thread-compatible.
class QuerierRoster {
 public:
  explicit QuerierRoster(Instant leads_since) : leads_since_(leads_since) {}

  void NoteRequest(const QuerierSituation& at, NodeId node);
  /// Notes that the node has made the run that was granted at that time.
  void NoteRun(NodeId node, WallTime granted) { nodes_[node].finished_wall = granted; }
  /// Returns the record that must be stored before the node runs, unless the stored one covers it.
  [[nodiscard]] std::optional<model::QueryRunner> NoteGrant(const QuerierSituation& at,
                                                            NodeId node);
  /// Nodes do not ask while no continuous query exists, so that time says nothing of their pace.
  void NoteNoQueries(Instant now);

  /// The node's stored record. Null if it has none, or has provably restarted since its last grant.
  [[nodiscard]] const model::QueryRunner* RecordOf(const QuerierSituation& at, NodeId node) const;
  /// The record with this leader's exact times, for a node that loses the lease.
  [[nodiscard]] std::optional<model::QueryRunner> FinalRecordOf(const QuerierSituation& at,
                                                                NodeId node) const;
  /// Returns the time of the node's previous run, from which its next run would compute results.
  /// Returns nothing if the node is not known to have run since its start.
  [[nodiscard]] std::optional<WallTime> RememberedRun(const QuerierSituation& at,
                                                      NodeId node) const;
  /// Not 0 if the node's clock is ahead, or was so while it held the lease: since when that is
  /// known.
  [[nodiscard]] std::int64_t AheadSince(const QuerierSituation& at, NodeId node) const;
  /// Whether the node's last request was granted, so that it may still be running the queries.
  [[nodiscard]] bool MayBeRunning(NodeId node) const { return Of(node).may_be_running; }
  [[nodiscard]] bool WasGranted(NodeId node) const { return Of(node).granted_at.has_value(); }
  /// The time of the node's last request, if it came after the node's last return.
  [[nodiscard]] std::optional<Instant> LastRequest(const QuerierSituation& at, NodeId node) const;
  /// Whether the node's next request is not overdue yet. It is overdue after a little more than
  /// twice the node's pace, or after `patience` if that is longer.
  [[nodiscard]] bool IsExpected(const QuerierSituation& at, NodeId node, Duration patience) const;
  /// Whether the node counts as down only because the census has not noticed its return yet.
  [[nodiscard]] bool HasJustReturned(const QuerierSituation& at, NodeId node) const;

 private:
  struct Requests {
    std::optional<Instant> expected_since{};
    std::optional<Instant> asked_at{};
    std::optional<Duration> pace{};
    std::optional<Instant> asks_while_down_since{};
    bool may_be_running = true;  ///< An earlier leader may have granted a run.
    std::optional<Instant> granted_at{};
    WallTime granted_wall{};
    /// The last grant that another request has followed. The response to a newer one may be lost.
    WallTime finished_wall{};
  };

  [[nodiscard]] Requests Of(NodeId node) const;
  [[nodiscard]] std::int64_t LastRunOf(const QuerierSituation& at, NodeId node) const;

  Instant leads_since_;
  std::map<NodeId, Requests> nodes_;
};

}  // namespace almanac::server
