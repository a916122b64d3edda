// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/shards/orders/adoption.h"

#include "base/log.h"
#include "model/lookups.h"
#include "store/execute_and_wait.h"

namespace almanac::server {

// CopyShardOwner needs no feature level, and adding the holder of the files loses nothing even if
// the shard has just gained another owner.
bool AdoptOwnerless(const CensusReport& report, store::Store& store, const Clock& clock) {
  if (report.shards->ownerless_files.empty() || !store::AwaitBarrier(store, clock)) return false;
  bool has_adopted = false;
  for (const auto& [shard, holder] : report.shards->ownerless_files) {
    const auto view = store.view();
    const auto found = model::FindShard(*view->cluster, shard);
    if (!found || HasRegisteredOwner(*view->cluster, *found.owners)) continue;
    if (!store::ExecuteAndWait(store, clock, model::CopyShardOwner{shard, holder})) break;
    log::Info("Gave an ownerless shard to the data node that holds its files",
              {{"shard", shard.value()}, {"node", holder.value()}});
    has_adopted = true;
  }
  return has_adopted;
}

}  // namespace almanac::server
