// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The one place that decides whether a data node has been away, and whether it has restarted.
//
// Layer: supervisor/census. Pure.
//
// A *start* is the beginning of one process of the node. An *absence* is a time in which the node
// may have missed writes, or changed its disk; it ends with a *return*. Every restart is an
// absence, but so is a pause, a lost network or the restart of a gateway.
//
// No single sign tells these apart, so each answer is *suspected* or *proved*:
//
//   sign                                    shows
//   a ping fails                            a suspected absence
//   the *link*, an idle connection, closes  a suspected absence; a firewall can close it too
//   the gateway names another start         a suspected absence; its own restart does that too
//   the node knows its meta servers again   a return; it has rejected writes until then
//   the node itself refuses connections     that the process has ended
//   the statistics show a new start time    a proved start
//   the statistics' counters fall           new counters; leaving a cluster resets them too
//
// A stopped gateway also refuses connections, so only a running one can report its node's refusal.
// If the statistics are off or hidden, a refusal also proves that the next process is a new one.
//
// Readiness and verdicts act on suspicion, because a false alarm costs a node its clients only for
// a moment. Leases need proof, because a node that has not restarted remembers its last run of the
// continuous queries, and could overwrite results.
//
// For example, a node crashes at 12:00:01, and starts again at 12:00:02, between two pings:
//
//   time      observation                     AbsenceSince(12:00)  RestartSince(12:00)
//   12:00:01  the link has closed             kSuspected           kRuledOut, as last shown
//   12:00:03  an answer, and a new link       kSuspected           kSuspected
//   12:00:04  statistics with 2 s of uptime   kProved              kProved
//
// If a firewall had closed the link, the last row would have kSuspected and kRuledOut.
#pragma once

#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "datanode/data_node_status.h"
#include "datanode/node_observer.h"

namespace almanac::supervisor {

enum class Certainty : std::uint8_t { kRuledOut, kUnknown, kSuspected, kProved };

/// What is proved of the node's present start.
struct ProcessStart {
  std::optional<Instant> after{};       ///< The process started after this time.
  std::int64_t shown = 0;               ///< Its start time by its own clock, or 0.
  std::optional<Instant> shown_at{};    ///< When the statistics last showed that time.
  std::optional<Instant> refused_at{};  ///< When its ports last refused a connection.
};

/// What one server knows of a node's present start and its last absence.
struct Presence {
  std::optional<Instant> returned_at{};  ///< The end of its last absence.
  ProcessStart start{};
  bool has_left = false;  ///< The process that answered the last ping may have ended.
  /// This server has looked for a restart between the node's registration and its first link.
  bool is_checked = false;
  std::uint64_t restarts = 0;  ///< Those that this server has proved.

  /// kUnknown if there is no sign of an absence, but the node is not checked.
  [[nodiscard]] Certainty AbsenceSince(Instant time) const;
  /// kUnknown if there is no sign of a restart, but no start time rules one out. `shown_then` is
  /// the start time that the node showed at `time`, if the caller knows it.
  [[nodiscard]] Certainty RestartSince(Instant time, std::int64_t shown_then = 0) const;
  /// Whether it is proved that the process which ran at that time has ended.
  [[nodiscard]] bool HasEndedSince(Instant time) const;
};

/// Turns the observations of one node into its Presence. Thread-compatible.
class PresenceTracker {
 public:
  PresenceTracker() = default;
  /// `member_since` is when this server first had the node in its metadata.
  PresenceTracker(Instant member_since, bool has_statistics)
      : member_since_(member_since), has_statistics_(has_statistics) {}

  [[nodiscard]] const Presence& presence() const { return presence_; }
  /// These two are from the last answer. The link is 0 if there has never been one.
  [[nodiscard]] datanode::Incarnation link() const { return link_; }
  [[nodiscard]] std::optional<std::uint64_t> gateway_start() const { return gateway_start_; }
  /// From the last answer too; nothing before the first one.
  [[nodiscard]] std::optional<wire::ClientPort> client_port() const { return client_port_; }
  /// Whether an answer with that start makes the link worthless although it looks open, because a
  /// host that loses its power closes no connection.
  [[nodiscard]] bool NeedsNewLink(std::optional<std::uint64_t> gateway_start) const;
  /// Whether a reading of the statistics would now make the node checked.
  [[nodiscard]] bool AwaitsCheck() const { return linked_at_ && !presence_.is_checked; }

  /// `present` is 0 if no link is open.
  void NoteLink(datanode::Incarnation present);
  void NoteFailedPing() { has_failed_ping_ = true; }
  void NoteRefusal(Instant time);
  /// For a ping that began at `asked_at`. `link` is the one that is open now, or 0.
  void NoteAnswer(Instant asked_at, Instant now, datanode::Incarnation link,
                  const datanode::Pong& pong);
  /// Notes the start that the node's gateway has named in a request of its own.
  void NoteGatewayRequest(Instant now, std::uint64_t gateway_start, bool has_node_ended = false);
  /// Also takes a failed reading. Returns whether the node's counters have begun anew.
  /// `recorded_start` is the start time that an earlier leader has seen, or 0. It proves a restart
  /// from before this server's own start.
  bool NoteStatistics(Instant asked_at, const datanode::NodeStatistics& statistics,
                      std::int64_t recorded_start = 0);

 private:
  struct Counters {
    std::int64_t started = 0;
    std::uint64_t points = 0;
    std::uint64_t queries = 0;
  };

  [[nodiscard]] bool IsNewStart(std::optional<std::uint64_t> gateway_start) const;
  void CountRestart(Instant running_at);
  void NoteStartTime(Instant asked_at, const datanode::NodeStatistics& statistics);

  Instant member_since_ = Instant::max();
  bool has_statistics_ = true;
  Presence presence_;
  datanode::Incarnation link_;
  std::optional<Instant> linked_at_;  ///< Of the first link.
  std::optional<std::uint64_t> gateway_start_;
  std::optional<wire::ClientPort> client_port_;
  std::optional<std::uint64_t> requested_start_;
  Instant requested_at_{};
  /// When the gateway named a new start, unless a later ping has been answered.
  std::optional<Instant> new_start_at_;
  bool is_link_closed_ = false;
  bool has_failed_ping_ = false;
  bool is_detached_ = false;
  std::optional<Instant> counted_at_;  ///< A time at which the last counted process was running.
  std::optional<Counters> counters_;
};

}  // namespace almanac::supervisor
