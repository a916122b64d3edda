// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Deletes a range of times without the node's own statement, which can deadlock it. The gateway
// writes the tombstones, and has the shard reopened (docs/internals/deletes.md#tombstones).
//
// Layer: gateway. Blocking: for worker threads.
#pragma once

#include "gateway/deletes/session.h"

namespace almanac::gateway {

/// The shards must be flushed. Without a time condition, the node's own statement must follow.
[[nodiscard]] Status EraseByTombstones(Session& session, const std::vector<ShardId>& shards);
/// After a cut: reopens each copy that has tombstones, because the node may not have loaded them.
[[nodiscard]] Status ReloadTombstones(Session& session);

}  // namespace almanac::gateway
