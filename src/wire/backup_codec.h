// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads a metadata backup: the body of GET /?index=0, saved to a file or fetched from a server.
//
// Layer: wire.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "model/cluster.h"
#include "model/commands.h"

namespace almanac::wire {

/// The name of a user without a password hash. Almanac removes the hashes for every caller except
/// the cluster token.
[[nodiscard]] std::optional<std::string> FindUserWithoutHash(const model::PublicState& state);

/// A backup file is the encoded extras, followed by the protocol's Data.
struct Backup {
  model::PublicState state;
  std::vector<model::Command> extras;  ///< See model/backups/backup_extras.h.
};

/// Encodes the result of model::BackupExtras as fields that readers of Data skip. Empty parts are
/// left out, so a cluster without extras has the plain format.
[[nodiscard]] std::string EncodeBackupExtras(const std::vector<model::Command>& extras);

/// The command for every part, also for those that `bytes` lacks. Other fields are skipped.
/// kInvalid for a command that belongs to no part, or for too many records.
[[nodiscard]] Result<std::vector<model::Command>> DecodeBackupExtras(std::string_view bytes);

/// Applies the extras to a copy of the state, so that every limit of the model is checked before a
/// restore or an import changes anything. kInvalid names `origin` and the limit.
[[nodiscard]] Status RehearseBackup(const Backup& backup, const std::string& origin);

/// kInvalid unless a running cluster can take the backup, which must fit into one log entry.
[[nodiscard]] Status CheckFitsLog(const Backup& backup, const std::string& origin);

/// The `.meta` file of a portable backup, which wraps a backup file. DecodeBackup reads both kinds.
[[nodiscard]] std::string EncodePortableMeta(std::string_view backup, NodeId max_node_id);

/// Decodes a backup and checks that a cluster can run on it. `origin` names the file or server in
/// errors. kInvalid: not metadata, truncated, with a duplicate id or name, or past a limit.
/// kPrecondition: empty, or without password hashes.
[[nodiscard]] Result<Backup> DecodeBackup(std::string_view bytes, const std::string& origin);

}  // namespace almanac::wire
