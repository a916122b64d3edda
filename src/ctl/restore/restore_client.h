// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The requests of a restore to the meta servers, and the hold that makes this process the only one
// that changes the restore's copies.
//
// Layer: ctl.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "backup/restore/unrestored_items.h"
#include "ctl/errors.h"
#include "ctl/invocation.h"
#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::ctl {

/// The hold is a lease that lets only one process work on a restore. A killed restore can be
/// repeated when it has expired.
inline constexpr std::chrono::seconds kRestoreHold{10};

/// An open restore, as the leader shows it.
struct ShownRestore {
  std::uint64_t id = 0;
  std::string backup;
  std::string source;
  std::vector<std::string> databases;
  std::vector<model::RestoredShard> shards;  ///< Only from Show().
};

/// Each request is repeated at the other servers while there is no leader. Thread-compatible.
class RestoreClient {
 public:
  template <typename T>
  using Reply = std::expected<T, CommandError>;

  RestoreClient(Invocation& invocation, std::uint64_t runner);
  RestoreClient(const RestoreClient&) = delete;
  RestoreClient& operator=(const RestoreClient&) = delete;

  [[nodiscard]] Reply<std::vector<ShownRestore>> List();
  [[nodiscard]] Reply<ShownRestore> Show(std::uint64_t id);
  [[nodiscard]] Reply<model::PublicState> ReadMetadata();
  [[nodiscard]] Reply<std::vector<model::Grantee>> ReadRoles();

  /// Both take the hold, and wait for that of a killed process to expire.
  [[nodiscard]] CommandResult Begin(model::BeginRestore command);
  [[nodiscard]] CommandResult Take(std::uint64_t id);

  [[nodiscard]] CommandResult Grant(const backup::SavedGrant& grant);
  [[nodiscard]] CommandResult DeleteRole(const std::string& name);
  /// Executes one of the data nodes' commands. If its response is lost, the repeated request may be
  /// rejected although the command has been applied.
  [[nodiscard]] CommandResult Apply(const model::Command& command);

  // The rest needs the hold.

  /// Sends a request only when a renewal is due.
  [[nodiscard]] CommandResult Renew();
  /// Lets another process continue at once. A failure is ignored, because the hold expires.
  void Release();
  [[nodiscard]] CommandResult Finish(model::FinishRestore command);
  [[nodiscard]] CommandResult Abort(std::vector<NodeId> unreached);

  [[nodiscard]] std::uint64_t id() const { return id_; }
  /// Until then no other process can take the hold.
  [[nodiscard]] Deadline held_until() const { return held_until_; }

 private:
  [[nodiscard]] Answer Ask(const Question& question);
  [[nodiscard]] Answer Execute(const model::Command& command);
  [[nodiscard]] Reply<std::string> Post(std::string path, std::string body);
  /// Executes a command that takes the hold.
  [[nodiscard]] Reply<std::string> Acquire(const model::Command& command);
  [[nodiscard]] std::unexpected<CommandError> Refused(const Refusal& refusal) const;

  Invocation& invocation_;
  const std::uint64_t runner_;
  std::uint64_t id_ = 0;
  Deadline held_until_;
};

}  // namespace almanac::ctl
