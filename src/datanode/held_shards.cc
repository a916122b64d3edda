// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// The JSON in which a data node lists its shards.
#include <boost/json.hpp>

#include "base/numbers.h"
#include "datanode/data_node_rpc.h"
#include "http/json.h"

namespace almanac::datanode {

namespace json = boost::json;

Result<std::map<ShardId, HeldShard>> ParseHeldShards(std::string_view text) {
  boost::system::error_code error;
  const json::value value = json::parse(text, error);
  if (error) return Fail(ErrorCode::kCorrupt, "list of shards: " + error.message());
  std::map<ShardId, HeldShard> out;
  if (value.is_null()) return out;
  if (!value.is_object()) return Fail(ErrorCode::kCorrupt, "list of shards: not an object");
  for (const auto& [key, shard] : value.as_object()) {
    const auto id = ParseUnsigned(key);
    if (!id || !shard.is_object()) {
      return Fail(ErrorCode::kCorrupt,
                  "list of shards: \"" + std::string(key) + "\" is not a shard id with an object");
    }
    const json::object& fields = shard.as_object();
    out.emplace(ShardId(*id),
                HeldShard{NodeId(http::JsonNumber(fields, "id")), http::JsonText(fields, "state"),
                          http::JsonText(fields, "last-modified"), http::JsonNumber(fields, "size"),
                          http::JsonText(fields, "err")});
  }
  return out;
}

}  // namespace almanac::datanode
