// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/restore/abandon.h"

#include <algorithm>
#include <utility>

#include "backup/restore/target_nodes.h"
#include "base/random.h"
#include "ctl/backup/node_access.h"
#include "ctl/restore/cluster_restore.h"

namespace almanac::ctl {
namespace {

/// Aborts the follow-up restore of `restore -cluster` (see cluster_restore.h). If it stayed open, a
/// later run would conclude that the restore `first` had added its databases.
CommandResult AbandonFollowUpRestore(Invocation& invocation, const ShownRestore& first) {
  RestoreClient meta(invocation, NewRestoreRunnerId());
  const auto open = meta.List();
  if (!open) return std::unexpected(open.error());
  const auto follow_up =
      std::ranges::find(*open, FollowUpRestoreSource(first.source), &ShownRestore::source);
  if (follow_up == open->end()) return {};
  return meta.Take(follow_up->id).and_then([&] { return meta.Abort({}); });
}

}  // namespace

std::uint64_t NewRestoreRunnerId() { return SystemRandom().Next() | 1; }

CommandResult RemoveRestore(Invocation& invocation, const datanode::Client& client,
                            RestoreClient& meta) {
  const auto shown = meta.Show(meta.id());
  if (!shown) return std::unexpected(shown.error());
  const auto live = meta.ReadMetadata();
  if (!live) return std::unexpected(live.error());
  std::vector<NodeId> unreached;
  for (const auto& [id, node] : backup::ListTargetNodes(client, live->data_nodes->nodes)) {
    Status removed = node.shards.transform([](const auto&) {});
    for (const model::RestoredShard& shard : shown->shards) {
      if (!removed || !node.shards->contains(shard.id)) continue;
      if (CommandResult held = meta.Renew(); !held) return held;
      removed = client.EnsureRemoved(node.address, shard.id);
    }
    if (removed) continue;
    unreached.push_back(id);
    invocation.Warn("copies may remain on " + node.address + ": " + removed.error().message);
  }
  if (CommandResult ended = AbandonFollowUpRestore(invocation, *shown); !ended) return ended;
  return meta.Abort(std::move(unreached));
}

CommandResult AbandonRestore(Invocation& invocation, const CommandFlags& flags,
                             const datanode::Client& client, std::uint64_t id) {
  RestoreClient meta(invocation, NewRestoreRunnerId());
  const auto shown = meta.Show(id);
  if (!shown) return std::unexpected(shown.error());
  const auto live = meta.ReadMetadata();
  if (!live) return std::unexpected(live.error());
  if (auto fits = CheckDataTls(invocation, flags, live->data_nodes->nodes); !fits) return fits;
  const std::string name = "restore " + std::to_string(id) + " of " + shown->backup;
  if (!flags.yes && !invocation.Confirm("Abandon " + name + ", and delete what it has loaded?")) {
    return OperationError("not confirmed; nothing was changed");
  }
  if (CommandResult taken = meta.Take(id); !taken) return taken;
  if (CommandResult removed = RemoveRestore(invocation, client, meta); !removed) return removed;
  invocation.Report("Abandoned " + name, JsonObject().Texts("databases", shown->databases));
  return {};
}

}  // namespace almanac::ctl
