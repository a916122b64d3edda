// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Reads the newest metadata of a running cluster, Almanac's or the reference's.
//
// Layer: ctl.
#pragma once

#include <string>

#include "ctl/errors.h"
#include "model/cluster.h"

namespace almanac::ctl {

struct CurrentMetadata {
  std::string bytes;  ///< As the server sent them.
  model::PublicState state;
  std::string server;  ///< The server that was asked.
  bool is_almanac = false;
  /// False if the server is the reference's and knows no leader.
  bool is_confirmed = false;

  /// The address for further requests.
  [[nodiscard]] std::string address() const { return is_almanac ? kCluster : server; }
};

/// The encoded extras of a backup (wire/backup_codec.h); empty if the server has none or is older.
[[nodiscard]] std::expected<std::string, CommandError> ReadBackupExtras(
    Invocation& invocation, const CurrentMetadata& current);

/// Almanac responds after a read barrier. The reference has none and serves each server's own copy,
/// so its leader is asked.
[[nodiscard]] std::expected<CurrentMetadata, CommandError> ReadCurrentMetadata(
    Invocation& invocation);

}  // namespace almanac::ctl
