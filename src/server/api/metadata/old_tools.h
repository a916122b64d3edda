// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Keeps `restore` working for the influxd-ctl of 0.2.0 and 0.3.0, which knows no disk markers.
//
// That tool refuses to restore if a data node lists a shard id above MaxShardID, and every marker
// has such an id. The tool takes MaxShardID from its first read of the metadata after GET
// /restores. So the server looks for foreign shards (those with ids that this cluster has not
// assigned) itself, and then answers that one read, on that connection, with a MaxShardID above all
// markers. The tool uses the value for nothing else.
//
// Layer: server/api.
#pragma once

#include <functional>

#include "server/api/call.h"

namespace almanac::server::routes {

/// Whether the request comes from an influxd-ctl before 0.4.0, which sends no feature level header.
[[nodiscard]] bool IsFromOldTool(const http::Request& request);

/// For GET /restores. Runs `answer` on a worker, unless a data node holds a foreign shard.
void PrepareOldRestore(const CallPtr& call, std::function<void()> answer);

/// Call this for a consistent read of the metadata. If the read follows PrepareOldRestore() on the
/// same connection, this function sends the response and returns true.
[[nodiscard]] bool AnswerOldRestore(const CallPtr& call);

}  // namespace almanac::server::routes
