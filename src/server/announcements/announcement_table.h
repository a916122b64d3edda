// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What this node has heard of others, until it is too old.
//
// Layer: server/announcements.
#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/error.h"
#include "server/announcements/announcement.h"

namespace almanac::server {

/// The newest announcement of each node, by its TCP address, for a limited time.
///
/// Ages count by the monotonic clock, so that a wall clock that is set neither drops nor keeps
/// anything; the wall clock only carries them from node to node. At most
/// limits::kAnnouncementsMax nodes: while all of them are live, a stranger is refused, and a node
/// of the cluster takes the place of the stranger who was heard longest ago, so that a flood drives
/// out nobody. Thread-safe.
class AnnouncementTable {
 public:
  using Addresses = std::set<std::string, std::less<>>;
  /// The TCP addresses of the nodes of the cluster; called on any thread.
  using Registered = std::function<Addresses()>;
  struct Heard {
    Announcement announcement;
    Instant at;
  };

  /// `self`: this node's Raft address, of which nobody else is believed.
  AnnouncementTable(std::string self, Duration expiration, const Clock& clock,
                    Registered registered)
      : self_(std::move(self)),
        expiration_(expiration),
        clock_(clock),
        registered_(std::move(registered)) {}

  /// The node itself speaks: heard now, whatever time it names. kExhausted: no room.
  [[nodiscard]] Status Hear(Announcement announcement);
  /// What others have heard, each as old as it says; one from the future was heard now. Never
  /// replaces what is newer. Who finds no room is left out.
  void Merge(std::vector<Announcement> heard);

  /// Nothing where the last one is too old, too.
  [[nodiscard]] std::optional<Announcement> Find(std::string_view tcp_address) const;
  [[nodiscard]] std::optional<Heard> FindHeard(std::string_view tcp_address) const;
  /// All that are live, each with the time at which it was heard: nodes of the cluster before
  /// strangers, and the newest first.
  [[nodiscard]] std::vector<Announcement> All() const;
  /// Whether nothing was heard of this node of the cluster for as long as announcements live, all
  /// of which it has been known here: who has just come had no time to speak yet.
  [[nodiscard]] bool IsSilent(std::string_view tcp_address) const;
  /// The same for an hour: longer than a restart or an upgrade takes. `down_for` is how long the
  /// leaders have recorded the node as down, which can be longer than this server has been running.
  [[nodiscard]] bool IsGone(std::string_view tcp_address, Duration down_for = {}) const;
  /// Forgets what is too old; from time to time.
  void Expire();
  /// Sees who has come to the cluster, who has gone, and who is heard; a few times in the life of
  /// an announcement.
  void NoteNodes();

 private:
  [[nodiscard]] bool IsLive(const Heard& heard, Instant now) const {
    return now - heard.at <= expiration_;
  }
  /// How long nothing was heard of this node of the cluster; nothing: it is none, or is heard.
  [[nodiscard]] std::optional<Duration> SilenceOf(std::string_view tcp_address) const;
  [[nodiscard]] bool PutLocked(Announcement announcement, Instant at, Instant now);
  void ExpireLocked(Instant now);
  /// Whether there is room for this newcomer now.
  [[nodiscard]] bool MakeRoomLocked(std::string_view tcp_address, Instant now);

  const std::string self_;
  const Duration expiration_;
  const Clock& clock_;
  const Registered registered_;
  mutable std::mutex mutex_;
  std::map<std::string, Heard, std::less<>> by_address_;  ///< Guarded by mutex_, as the next.
  /// Of each node of the cluster: when it was heard last, or else came to be known here.
  std::map<std::string, Instant, std::less<>> last_sign_;
};

}  // namespace almanac::server
