// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/backup/metadata.h"

#include "backup/plan.h"
#include "wire/backup_codec.h"

namespace almanac::ctl {

tl::expected<CurrentMetadata, CommandError> FetchMetadata(Invocation& invocation) {
  auto current = ReadCurrentMetadata(invocation);
  const std::string as_cluster = "a backup needs the cluster token: " +
                                 invocation.RunHereAs(kByClusterToken, invocation.command_line());
  if (!current) {
    if (current.error().status == 401 || current.error().status == 403) {
      current.error().next = as_cluster;
    }
    return current;
  }
  if (const auto user = wire::FindUserWithoutHash(current->state)) {
    return tl::unexpected(
        CommandError{false, current->server + " sent no password hash for user \"" + *user + "\"",
                     as_cluster + "; if you used it, set this user's password again"});
  }
  const auto extras = ReadBackupExtras(invocation, *current);
  if (!extras) return tl::unexpected(extras.error());
  // In front, because a truncated file is recognized by its missing end.
  current->bytes.insert(0, *extras);
  if (!current->is_confirmed) {
    invocation.Warn(current->server + " knows no leader, so its metadata may be out of date");
  }
  return current;
}

// Outdated metadata could lack a shard, and the backup would not know.
tl::expected<CurrentMetadata, CommandError> FetchForPoints(Invocation& invocation,
                                                           const backup::Selection& selection) {
  auto metadata = FetchMetadata(invocation);
  if (!metadata) return metadata;
  if (!metadata->is_confirmed) {
    return OperationError(
        "a backup of points needs current metadata; retry when there is a leader");
  }
  if (const Status known = backup::CheckSelection(metadata->state, selection); !known) {
    return tl::unexpected(
        CommandError{false, known.error().message, "see " + invocation.RunHere("show-shards")});
  }
  return metadata;
}

}  // namespace almanac::ctl
