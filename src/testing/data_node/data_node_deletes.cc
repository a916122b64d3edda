// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The statements that delete points or shards. Every data node executes them.
#include <charconv>
#include <memory>
#include <span>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "testing/data_node/data_node.h"
#include "testing/data_node/protocol/peer_records.h"
#include "testing/data_node/statements/influxql.h"

namespace almanac::testing {
namespace {

/// What a statement deletes: points, or else whole shards. An empty policy matches all.
struct DeleteStatement {
  std::string database;
  std::string policy{};
  std::optional<PointDeletion> points{};
};

/// Reads conditions such as `time >= 5` and `host = 'a'`, joined by AND.
std::optional<PointDeletion> WithConditions(PointDeletion deletion,
                                            std::span<const std::string> words) {
  while (words.size() >= 3) {
    const bool is_inclusive = words[2] == "=";
    const std::size_t length = is_inclusive ? 4 : 3;
    if (words.size() < length) return std::nullopt;
    const std::string& operand = words[length - 1];
    std::int64_t time = 0;
    std::from_chars(operand.data(), operand.data() + operand.size(), time);
    if (words[0] != "time") {
      deletion.tags[words[0]] = operand;
    } else if (words[1] == "<") {
      deletion.times.last = is_inclusive ? time : time - 1;
    } else if (words[1] == ">") {
      deletion.times.first = is_inclusive ? time : time + 1;
    } else {
      deletion.times = {time, time};
    }
    if (words.size() == length) return deletion;
    words = words.subspan(length + 1);
  }
  return std::nullopt;
}

std::optional<DeleteStatement> ParseDelete(std::string_view text, const std::string& database) {
  std::vector<std::string> w;
  const auto is = [&](std::string_view pattern) { return MatchInfluxql(text, pattern, &w); };
  if (is("DROP DATABASE ?")) return DeleteStatement{w[0]};
  if (is("DROP RETENTION POLICY ? ON ?")) return DeleteStatement{w[1], w[0]};
  if (is("DROP MEASUREMENT ?") || is("DELETE FROM ?") || is("DROP SERIES FROM ?")) {
    return DeleteStatement{database, "", PointDeletion{w[0]}};
  }
  if (!is("DELETE FROM ? WHERE *") && !is("DROP SERIES FROM ? WHERE *")) return std::nullopt;
  auto points = WithConditions(PointDeletion{w[0]}, std::span(w).subspan(1));
  if (!points) return std::nullopt;
  return DeleteStatement{database, "", std::move(points)};
}

/// A callback that passes the first error, or success, to `done` at its `count`th call.
DataNode::Done AfterAll(std::size_t count, DataNode::Done done) {
  const auto state = std::make_shared<std::pair<std::size_t, Status>>(count, Status());
  return [state, done = std::move(done)](const Status& result) {
    if (state->second) state->second = result;
    if (--state->first == 0) done(state->second);
  };
}

/// A real node waits for its peer without a timeout. A call of the fake has one, so it is repeated
/// until the peer responds or is gone.
void DeleteOnPeer(DataNodeEffects& effects, const std::string& address, const std::string& call,
                  const DataNode::Done& done) {
  effects.Dial(address, call, [&effects, address, call, done](const Result<std::string>& record) {
    if (record || record.error().code != ErrorCode::kTimeout) return done(OutcomeIn(record));
    DeleteOnPeer(effects, address, call, done);
  });
}

}  // namespace

bool IsDeleteStatement(std::string_view statement) {
  return ParseDelete(statement, "").has_value();
}

void DataNode::DeleteEverywhere(const std::string& statement, const std::string& database,
                                const Done& done) {
  std::vector<std::string> others = view_.DataAddresses();
  std::erase(others, settings_.tcp_address);
  const auto listed = deleting_.insert(deleting_.end(), {statement, database, clock().Now()});
  const Done one_done = AfterAll(others.size() + 1, [this, listed, done](const Status& result) {
    deleting_.erase(listed);
    done(result);
  });
  for (const std::string& address : others) {
    DeleteOnPeer(effects_, address, PeerCall(TextsRecord(kStatementRecord, {statement, database})),
                 one_done);
  }
  DeleteHere(statement, database, one_done);
}

std::string DataNode::QueriesJson() const {
  namespace json = boost::json;
  json::array rows;
  for (const Deleting& each : deleting_) {
    const auto age = std::chrono::floor<std::chrono::seconds>(clock().Now() - each.began);
    rows.push_back(json::array{rows.size() + 1, each.statement, each.database,
                               FormatGoDuration(age), "running"});
  }
  json::array series;
  series.push_back(json::object{{"columns", {"qid", "query", "database", "duration", "status"}},
                                {"values", std::move(rows)}});
  return json::serialize(json::object{{"statement_id", 0}, {"series", std::move(series)}});
}

void DataNode::DeleteHere(const std::string& text, const std::string& database, const Done& done) {
  const auto statement = ParseDelete(text, database);
  if (!statement) return done(Fail(ErrorCode::kInvalid, "unsupported statement: " + text));
  if (statement->points && settings_.hangs_in_deletes) return hung_deletes_.push_back(done);
  std::vector<ShardId> chosen;
  for (const auto& [id, shard] : store_.shards()) {
    const bool is_in_policy =
        statement->policy.empty() || statement->policy == shard.place().policy;
    if (shard.place().database == statement->database && is_in_policy) chosen.push_back(id);
  }
  const Done one_done = AfterAll(chosen.size() + 1, done);
  for (const ShardId id : chosen) {
    if (!statement->points) {
      store_.Remove(id, one_done, /*with_its_policy=*/true);
      continue;
    }
    store_.WithShard(id, [points = *statement->points, one_done](StoredShard* shard) {
      one_done(shard == nullptr ? Status() : shard->Delete(points));
    });
  }
  one_done({});
}

}  // namespace almanac::testing
