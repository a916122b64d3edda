// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// ReadFilter and TagKeys, which see a shard through its index.
#include "testing/data_node/data_node.h"
#include "testing/data_node/shard_contents.h"

namespace almanac::testing {

namespace dn = wire::data_node;

namespace {

ShardContents ContentsOf(const StoredShard* shard) {
  constexpr dn::ValueType kTypes[] = {dn::ValueType::kFloat, dn::ValueType::kInteger,
                                      dn::ValueType::kBoolean, dn::ValueType::kString,
                                      dn::ValueType::kUnsigned};
  ShardContents contents;
  if (shard == nullptr) return contents;
  for (const auto& [key, by_time] : shard->Query()) {
    const auto [series, field] = SplitKey(key);
    const auto parsed = ValuesOf({series, "v=1", 0});
    if (!parsed) continue;
    dn::Column column = parsed->front().first;
    column.field = field;
    auto& values = contents.column(column);
    for (const auto& [time, value] : by_time) {
      values[time] = {kTypes[static_cast<int>(value.type)], value.number, value.text};
    }
  }
  return contents;
}

}  // namespace

void DataNode::ReadValues(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeReadShardRequest(message);
  if (!request) return done({});
  std::optional<std::string> error;
  if (view_.FindDatabase(request->database) == nullptr) {
    error = dn::kNoDatabaseError;
  } else if (view_.ResolvePolicy(request->database, request->policy).empty()) {
    error = "invalid retention policy";
  }
  const DataNodeAnswer head = PlainDataNodeAnswer(dn::RecordType::kReadShard, error);
  if (error || request->shards.empty()) return done(head);
  store_.WithShard(request->shards.front(), [head, done, span = request->span](StoredShard* shard) {
    done({head.bytes + (shard == nullptr ? "" : ContentsOf(shard).EncodeStream(span)), {}});
  });
}

void DataNode::ListTagKeys(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeTagKeysRequest(message);
  if (!request || request->shards.empty()) return done({});
  store_.WithShard(request->shards.front(), [done](const StoredShard* shard) {
    done({dn::EncodeAnswer(dn::TagKeysAnswer{ContentsOf(shard).TagKeysJson(), std::nullopt}), {}});
  });
}

}  // namespace almanac::testing
