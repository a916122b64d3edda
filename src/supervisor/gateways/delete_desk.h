// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Where the gateways' reports of deletes meet the leader's repairs.
//
// Layer: supervisor/gateways. No I/O.
//
// A repair first *guards* its databases. A gateway that has got the guard says so in its next
// report, which therefore has every delete that it has passed without the guard. It makes each
// later delete in those databases fail, and reports it at once, which stops the repair.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/strong_id.h"
#include "model/cluster.h"
#include "model/conditions/gap_commands.h"
#include "wire/gateway_protocol.h"

namespace almanac::supervisor {

/// A gateway's last report.
struct GatewayAccount {
  std::uint64_t process = 0;
  std::int64_t started = 0;  ///< In Unix nanoseconds by this server's clock.
  Instant heard_at{};
  std::uint64_t sequence = 0;
  std::uint64_t recorded = 0;  ///< The deletes up to this sequence are committed.
  std::uint64_t guard = 0;
  std::set<std::string> running{};  ///< As in model::Deletion::database.
};

struct DeleteAccounts {
  std::map<NodeId, GatewayAccount> gateways{};
  std::map<std::string, std::int64_t> deletions{};  ///< Those that are not committed yet.
};

/// Each term of leadership has its own. Thread-safe.
class DeleteDesk {
 public:
  void Note(NodeId node, const wire::DeleteReport& report, const model::Cluster& cluster,
            const Clock& clock);
  [[nodiscard]] DeleteAccounts accounts() const;
  /// Call it when the deletions of `taken`, a result of accounts(), are committed.
  void NoteRecorded(const DeleteAccounts& taken);
  /// What the gateway of the node may forget.
  [[nodiscard]] std::uint64_t RecordedOf(NodeId node, std::uint64_t process) const;

  [[nodiscard]] wire::DeleteGuard guard() const;
  /// Returns the id that a gateway must report. `first_id` is for the term's first guard. It is
  /// random, so that no guard of an earlier term counts.
  [[nodiscard]] std::uint64_t Guard(const std::set<std::string>& databases, std::uint64_t first_id);
  void Release(std::uint64_t id);
  /// Whether the gateway of each node has that guard, and will keep it for some seconds.
  [[nodiscard]] bool IsGuarded(std::uint64_t id, const std::vector<NodeId>& nodes,
                               Instant now) const;
  /// Whether a delete in one of the databases is running, or is not committed yet.
  [[nodiscard]] bool HasDelete(const std::set<std::string>& databases, Instant now) const;

 private:
  mutable std::mutex mutex_;
  DeleteAccounts accounts_;
  std::map<std::uint64_t, std::set<std::string>> guards_;
  std::uint64_t last_guard_ = 0;  ///< Rises with each change of `guards_`.
};

}  // namespace almanac::supervisor
