// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Tells a data node that runs the continuous queries rarely from one that has missed runs.
// querier_rule.h defines the other terms.
//
// Layer: server/leases. Pure.
//
// A node's *period* is the shorter of the last two times between its requests, so one long silence
// does not change it. A request is the node's *turn* if it comes about one period after a granted
// one. A run at a turn reads what a single InfluxDB with that run-interval would read, so the
// expiry of a shard is no reason to refuse it. A node is *regular* from a grant until it is
// refused, or is late for its turn.
//
// For example, A asks every 30 minutes, and its query resamples all raw points:
//
//   time   event            effect
//   10:00  A is granted     A is regular.
//   10:10  a shard expires  The state machine marks A, because it would read that shard again.
//   10:30  A asks           It is A's turn. The grant clears the mark.
//   10:40  A freezes
//   11:10  a shard expires  The state machine marks A.
//   12:00  A asks           A is late, so it stays unsafe, however regularly it asks from now on.
//
// If the request at 10:00 was A's first, its period is unknown at 10:30. A is then refused once,
// and its request at 11:00 shows that it had been on time.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>

#include "model/lease.h"
#include "server/leases/querier_facts.h"

namespace almanac::server {

/// A holder that is up and has not ended its run keeps the lease for this long after its expiry.
inline constexpr std::chrono::minutes kLongRunMax{10};

/// One leader's knowledge. For a node that has not asked it yet, it uses the stored record.
/// Thread-compatible.
class QuerierTurns {
 public:
  /// Returns whether the request is the node's turn. NoteGrant() or NoteRefusal() must follow.
  [[nodiscard]] bool NoteRequest(const QuerierSituation& at, NodeId node);
  void NoteGrant(const QuerierSituation& at, NodeId node);
  void NoteRefusal(NodeId node);
  /// Sets the fields from which a later leader continues.
  void Describe(const QuerierSituation& at, model::QueryRunner* record) const;

  [[nodiscard]] bool IsRegular(const QuerierSituation& at, NodeId node) const;
  [[nodiscard]] std::optional<Duration> PeriodOf(const QuerierSituation& at, NodeId node) const {
    return Of(at, node).period;
  }
  /// The time of the last run of a regular node.
  [[nodiscard]] WallTime LastGrant(const QuerierSituation& at, NodeId node) const {
    return Of(at, node).granted_wall;
  }
  /// Whether a lease for `asker` could still be held at the next turn of another node.
  [[nodiscard]] bool WouldBlockATurn(const QuerierSituation& at, NodeId asker) const;

 private:
  /// What has become of the node's last request.
  enum class Phase : std::uint8_t {
    kRefused,
    kGranted,
    kTurn,      ///< It is being answered.
    kUnproved,  ///< It was refused only because the period was unknown.
  };
  struct History {
    Phase phase = Phase::kRefused;
    std::optional<Instant> asked_at{};
    WallTime granted_wall{};
    std::optional<Duration> last_gap{};
    std::optional<Duration> period{};
  };

  [[nodiscard]] History Of(const QuerierSituation& at, NodeId node) const;

  std::map<NodeId, History> nodes_;
};

}  // namespace almanac::server
