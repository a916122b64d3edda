// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The requests that read and write the values of a shard.
#include <set>

#include "base/check.h"
#include "base/numbers.h"
#include "testing/data_node/data_node.h"
#include "testing/data_node/protocol/peer_records.h"

namespace almanac::testing {

namespace dn = wire::data_node;

void DataNode::TakePoints(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeWriteShardRequest(message);
  if (!request) return done({});
  std::vector<Point> points;
  for (const std::string& bytes : request->points) {
    auto point = dn::DecodePoint(bytes);
    const StoredValues values = point ? StoredValuesOf(*point) : StoredValues();
    CHECK(
        !values.empty() && values.back().first != point->series + std::string(tsm::kFieldSeparator),
        "a real node crashes on this point");
    points.push_back(std::move(*point));
  }
  store_.Write({request->shard, request->database, request->policy}, std::move(points),
               [done](const Status& written) {
                 done({OutcomeRecord(dn::RecordType::kWriteShard, written), {}});
               });
}

void DataNode::ListMeasurements(const std::string& message, const Answered& done) {
  const auto request = dn::DecodeMeasurementNamesRequest(message);
  if (!request) return done({});
  store_.WhenUnlocked([this, database = request->database, done] {
    std::set<std::string> names;
    for (const auto& [id, shard] : store_.shards()) {
      if (shard.place().database != database) continue;
      for (const auto& series : shard.index().series())
        names.insert(ParseSeries(series).measurement);
    }
    dn::MeasurementNamesAnswer answer;
    answer.names.assign(names.begin(), names.end());
    done({dn::EncodeAnswer(answer), {}});
  });
}

void DataNode::TakeStatement(const std::string& message, const Answered& done) {
  DeleteHere(TextIn(message, 1), TextIn(message, 2), [done](const Status& deleted) {
    done({OutcomeRecord(kStatementRecord, deleted), {}});
  });
}

void DataNode::TellFieldType(const std::string& message, const Answered& done) {
  store_.WithShard(ShardId(ParseUnsigned(TextIn(message, 1)).value_or(0)),
                   [measurement = TextIn(TextIn(message, 2), 3), field = TextIn(message, 3),
                    done](const StoredShard* shard) {
                     if (shard == nullptr) return done({FieldTypeRecord(std::nullopt), {}});
                     done({FieldTypeRecord(shard->index().TypeOf(measurement, field)), {}});
                   });
}

// It counts every measurement. An inmem index covers the whole database.
void DataNode::CountSeries(const std::string& message, const Answered& done) {
  const ShardId id(ParseUnsigned(TextIn(message, 1)).value_or(0));
  store_.WithShard(id, [this, done](const StoredShard* asked) {
    std::set<std::string> series;
    for (const auto& [other, shard] : store_.shards()) {
      const bool is_shared = asked != nullptr && !asked->index().is_persistent() &&
                             shard.place().database == asked->place().database;
      if (&shard != asked && !is_shared) continue;
      series.insert(shard.index().series().begin(), shard.index().series().end());
    }
    const dn::IteratorCostAnswer::Cost cost{series.size()};
    done({dn::EncodeAnswer(dn::IteratorCostAnswer{std::nullopt, cost}), {}});
  });
}

void DataNode::CountForPeer(const std::string& message, const Answered& done) {
  CountHere(
      ShardId(ParseUnsigned(TextIn(message, 1)).value_or(0)),
      {"", "", TextIn(TextIn(message, 2), 3), TextIn(TextIn(message, 3), 2)},
      [done](const Result<std::uint64_t>& count) { done({CountResponse(count.value_or(0)), {}}); });
}

void DataNode::CountHere(ShardId id, const PointSelection& selection, const Counted& done) {
  store_.WithShard(id, [selection, done](const StoredShard* shard) {
    std::uint64_t count = 0;
    for (const auto& [key, by_time] : shard == nullptr ? KeyedValues() : shard->Query()) {
      const auto [series, field] = SplitKey(key);
      if (field == selection.field && ParseSeries(series).measurement == selection.measurement) {
        count += by_time.size();
      }
    }
    done(count);
  });
}

}  // namespace almanac::testing
