// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/statements/continuous_querier.h"

#include <boost/json.hpp>

#include "base/text/ascii.h"
#include "testing/data_node/statements/influxql.h"

namespace almanac::testing {
namespace {

constexpr std::chrono::milliseconds kFirstBackoff{10};
constexpr std::chrono::milliseconds kLastBackoff{10'000'000'000};
constexpr int kBackoffFactor = 10;

/// Nanoseconds of the query's GROUP BY time(...); 0 if it has none.
std::int64_t GroupByInterval(std::string_view query) {
  const std::vector<std::string> tokens = SplitInfluxql(query);
  for (std::size_t at = 0; at + 2 < tokens.size(); ++at) {
    if (EqualsIgnoreCase(tokens[at], "time") && tokens[at + 1] == "(") {
      return ParseInfluxqlDuration(tokens[at + 2]).value_or(0);
    }
  }
  return 0;
}

bool IsGranted(const http::ClientResponse& answer) {
  boost::system::error_code error;
  return answer.status == 200 && boost::json::parse(answer.body, error).is_object();
}

}  // namespace

void ContinuousQuerier::ScheduleRound() {
  effects_.RunAfter(settings_.continuous_query_interval, [this] {
    const bool is_forced = settings_.always_takes_leases && view_.own_id() != NodeId(0);
    if (!is_forced && !view_.has_continuous_query()) return ScheduleRound();
    RequestLease(kFirstBackoff);
  });
}

void ContinuousQuerier::RequestLease(Duration backoff) {
  if (servers_.empty()) return BackOff(backoff);
  MetaRequest request;
  request.server = servers_.front();
  request.target =
      "/lease?name=continuous_querier&nodeid=" + std::to_string(view_.own_id().value());
  caller_.Send(std::move(request), [this, backoff](const Result<http::ClientResponse>& answer) {
    if (!answer) return ScheduleRound();
    leases_.push_back({answer->status, answer->body});
    if (answer->status == 503) return BackOff(backoff);
    if (IsGranted(*answer)) RunDueQueries();
    ScheduleRound();
  });
}

void ContinuousQuerier::BackOff(Duration backoff) {
  effects_.RunAfter(backoff, [this, backoff] {
    if (backoff >= kLastBackoff) return ScheduleRound();
    RequestLease(backoff * kBackoffFactor);
  });
}

void ContinuousQuerier::RunDueQueries() {
  const std::int64_t now = effects_.clock().WallNow().unix_nanos;
  view_.state().databases.ForEach([&](const model::Database& database) {
    database.continuous_queries.ForEach([&](const model::ContinuousQuery& query) {
      const std::int64_t interval = GroupByInterval(query.query);
      if (interval <= 0) return;
      // A query first runs when the interval in which the node first saw it has ended.
      const std::int64_t current = now / interval;
      auto& last = last_interval_.try_emplace({database.name, query.name}, current).first->second;
      if (std::exchange(last, current) < current) ++runs_;
    });
  });
}

}  // namespace almanac::testing
