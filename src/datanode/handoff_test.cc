// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Reading handoff queues from /debug/vars, and the rate limit.
#include "datanode/handoff.h"

#include <functional>
#include <tuple>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/os/waiting.h"
#include "datanode/fan_out.h"
#include "datanode/node_statistics.h"
#include "datanode/queue_positions.h"
#include "datanode/throttle.h"
#include "http/gzip.h"

namespace almanac::datanode {
namespace {

using namespace std::chrono_literals;
using State = HandoffQueues::State;

constexpr std::string_view kDebugVars = R"({
"cmdline": ["influxd"],
"httpd::8086": {"name":"httpd","tags":{"bind":":8086"},"values":{"req":1}},
"database:\x01": {"name":"database","tags":{"database":"hh_processor"},"values":{}},
"hh_processor:/hh/5/9": {"name":"hh_processor","tags":{"node":"5","path":"/hh/5/9","shardID":"9"},"values":{"queueBytes":8,"writeNodeReq":2,"writeNodeReqFail":7}}
}
)";

class StillClock final : public Clock {
 public:
  [[nodiscard]] Instant Now() const override { return now; }
  [[nodiscard]] WallTime WallNow() const override { return {}; }
  Instant now = Instant() + 1h;
};

/// The HTTP port of a data node.
class ListQueuesTest : public ::testing::Test, public http::Sender {
 protected:
  void Send(http::ClientRequest request, Done done) override {
    const bool is_tls = request.url.starts_with("https://");
    const auto credentials = request.headers.Get("Authorization");
    has_seen_password_ |= credentials.has_value();
    ++requests_;
    if (on_request_) return on_request_();
    if (is_down_ || (!is_tls && closes_plain_requests_) || (is_tls && !(has_tls_ && is_trusted_))) {
      return done(Fail(ErrorCode::kUnavailable, "no connection"));
    }
    if (request.url.ends_with(kQueuePositionsTarget)) {
      ++position_requests_;
      return done(
          http::ClientResponse{hides_positions_ && !credentials ? 401 : 200, {}, positions_});
    }
    const bool is_let_in = !needs_admin_ || credentials == "Basic YWRtaW46cHc=";
    const int status = is_let_in ? 200 : 401;
    const std::string_view body = status == 200 && is_tls == has_tls_ ? body_ : std::string_view();
    for (std::size_t at = 0; at < body.size(); at += piece_bytes_) {
      if (!request.on_body(body.substr(at, piece_bytes_))) {
        return done(Fail(ErrorCode::kUnavailable, "the receiver has stopped"));
      }
    }
    done(http::ClientResponse{is_tls == has_tls_ ? status : 400, {}, ""});
  }
  void Stop() override {}

  HandoffQueues List() {
    return HandoffProbe(clock_, *this, options_)
        .ReadStatistics("d:8086", stop_.get_token())
        .handoff;
  }

  SystemClock clock_;
  HandoffAccess options_;
  std::stop_source stop_;
  std::string body_{kDebugVars};
  std::function<void()> on_request_;
  std::size_t piece_bytes_ = 7;
  bool is_down_ = false;
  bool has_tls_ = false;
  bool closes_plain_requests_ = false;
  bool is_trusted_ = true;
  bool needs_admin_ = false;
  bool has_seen_password_ = false;
  std::string positions_;
  bool hides_positions_ = false;
  int requests_ = 0;
  int position_requests_ = 0;
};

/// A node that started at `started` seconds past the minute, and shows one queue at 30 seconds.
std::string StatisticsWithQueue(const std::string& values, const std::string& started = "00") {
  return R"({
"system": {"currentTime":"2024-01-01T00:00:30Z","started":"2024-01-01T00:00:)" +
         started + R"(Z"},
"hh": {"name":"hh"},
"hh_processor": {"name":"hh_processor","tags":{"node":"5","shardID":"9"},"values":{)" +
         values + "}}\n}";
}

std::string PositionsWithRow(const std::string& row) {
  return R"({"results":[{"series":[{"columns":["node","head","tail"],"values":[)" + row + "]}]}]}";
}

constexpr const char* kRowAtItsEnd = R"([5,"/a:b/hh/5/9/1:100","/a:b/hh/5/9/1:100"])";

TEST_F(ListQueuesTest, OmitsAnUnusedQueueOnlyIfItsPositionIsAtItsEnd) {
  body_ = StatisticsWithQueue(R"("queueBytes":108)");
  for (const char* row :
       {R"([5,"/hh/5/9/1:50","/hh/5/9/1:50"])", R"([5,"/hh/5/9/1:100","/hh/5/9/2:100"])",
        R"([5,"/hh/5/8/1:100","/hh/5/8/1:100"])", R"([5,":100",":100"])", "[5,1,1]", "[]", "5",
        "{"}) {
    positions_ = PositionsWithRow(row);
    EXPECT_EQ(List().queues.size(), 1U) << row;
  }
  positions_ = PositionsWithRow(kRowAtItsEnd);
  EXPECT_EQ(List().state, State::kListed);
  EXPECT_TRUE(List().queues.empty());
}

TEST_F(ListQueuesTest, RemembersAnEmptyQueueUntilItIsUsedOrTheNodeRestarts) {
  const HandoffProbe probe(clock_, *this, {});
  const auto count = [&](const std::string& values, const std::string& started) {
    body_ = StatisticsWithQueue(R"("queueBytes":108)" + values, started);
    return probe.ReadStatistics("d:8086", {}).handoff.queues.size();
  };
  positions_ = PositionsWithRow(kRowAtItsEnd);
  EXPECT_EQ(count("", "00") + count("", "00"), 0U);
  EXPECT_EQ(count(R"(,"bytesWritten":1)", "00"), 1U);
  EXPECT_EQ(position_requests_, 1);
  EXPECT_EQ(count("", "01"), 0U);
  positions_.clear();
  EXPECT_EQ(count("", "02"), 1U);
}

TEST_F(ListQueuesTest, KeepsAnUnusedQueueWhosePositionIsHidden) {
  positions_ = PositionsWithRow(kRowAtItsEnd);
  hides_positions_ = true;
  body_ = StatisticsWithQueue(R"("queueBytes":108)", "29");
  EXPECT_FALSE(List().queues.at({NodeId(5), ShardId(9)}).is_position_hidden)
      << "it may yet be tried";
  body_ = StatisticsWithQueue(R"("queueBytes":108)");
  EXPECT_TRUE(List().queues.at({NodeId(5), ShardId(9)}).is_position_hidden);
  options_ = {false, "admin", "pw"};
  EXPECT_TRUE(List().queues.empty());
}

TEST_F(ListQueuesTest, TriesTlsIfThePortClosesAPlainRequest) {
  has_tls_ = closes_plain_requests_ = true;
  EXPECT_EQ(List().state, State::kListed);
}

TEST_F(ListQueuesTest, FindsTheQueuesOfEachCopy) {
  const HandoffQueues queues = List();
  EXPECT_EQ(queues.state, State::kListed);
  ASSERT_EQ(queues.queues.size(), 1U);
  const Deliveries& deliveries = queues.queues.at({NodeId(5), ShardId(9)});
  EXPECT_EQ(std::pair(deliveries.succeeded, deliveries.failed), std::pair(2UL, 7UL));
}

TEST_F(ListQueuesTest, ReadsTheCountersOfANodeThatHasLeftAndJoinedAgain) {
  body_ = R"({
"system": {"currentTime":"1970-01-01T00:00:09Z","started":"1970-01-01T00:00:02Z","uptime":7},
"queryExecutor": {"name":"queryExecutor","tags":null,"values":{"queriesFinished":4,"queryDurationNs":80}},
"database:_internal": {"name":"database","tags":{"database":"_internal"},"values":{"numSeries":50}},
"database:db": {"name":"database","tags":{"database":"db"},"values":{"numSeries":6}},
"shard:/d/9:9": {"name":"shard","tags":{"database":"db","id":"9"},"values":{"writeReq":5,"writeReqOk":3,"writePointsOk":30}},
"tsm1_cache:/d/9:9": {"name":"tsm1_cache","tags":{"id":"9"},"values":{"memBytes":11,"writeDropped":2,"writeErr":3}},
"tsm1_wal:/w/9:9": {"name":"tsm1_wal","tags":{"id":"9"},"values":{"writeErr":1}},
"hh:/hh": {"name":"hh","tags":{"path":"/hh"},"values":{"writeShardReq":0}}
}
)";
  const NodeStatistics read = HandoffProbe(clock_, *this, {}).ReadStatistics("d:8086", {});
  ASSERT_EQ(read.handoff.state, State::kListed) << read.handoff.reason;
  EXPECT_EQ(read.clock.value_or(WallTime()).unix_nanos, 9'000'000'000);
  EXPECT_EQ(read.started.value_or(WallTime()).unix_nanos, 2'000'000'000);
  EXPECT_EQ(std::tuple(read.series, read.queries, read.query_nanos), std::tuple(6U, 4U, 80U));
  const ShardCounters& shard = read.shards.at(ShardId(9));
  EXPECT_EQ(std::tuple(shard.requests, shard.stored, shard.points), std::tuple(5U, 3U, 30U));
  EXPECT_EQ(std::tuple(shard.cache_bytes, shard.cache_errors, shard.log_errors),
            std::tuple(11U, 1U, 1U));
}

TEST_F(ListQueuesTest, NeverTakesAnotherOrAnIncompleteDocumentForNoQueues) {
  for (std::size_t length = 0; length < kDebugVars.size() - 1; ++length) {
    body_ = kDebugVars.substr(0, length);
    ASSERT_NE(List().state, State::kListed) << body_;
  }
  body_ = "{\n}\n";
  EXPECT_EQ(List().state, State::kHidden);
}

TEST_F(ListQueuesTest, ReadsAPageBeyond64MiBAndFindsWhatFollowsALongLine) {
  piece_bytes_ = 16384;
  body_.insert(2, R"("memstats": ")" + std::string(70 << 20, 'x') + "\",\n");
  EXPECT_EQ(List().queues.size(), 1U);
}

TEST_F(ListQueuesTest, ReadsACompressedPageInPiecesOfAnySize) {
  body_ = http::Gzip(body_.insert(2, R"("memstats": ")" + std::string(100'000, 'x') + "\",\n"));
  for (const std::size_t size : {1U, 7U, 16384U}) {
    piece_bytes_ = size;
    EXPECT_EQ(List().queues.size(), 1U) << size;
  }
}

TEST_F(ListQueuesTest, NeverTrustsACompressedPageThatIsCutOrDamaged) {
  const std::string whole = http::Gzip(kDebugVars);
  for (std::size_t length = 0; length < whole.size(); ++length) {
    body_ = whole.substr(0, length);
    ASSERT_NE(List().state, State::kListed) << length;
  }
  body_ = whole + "x";
  EXPECT_NE(List().state, State::kListed);
  body_ = whole;
  ++body_[whole.size() - 8];  // The checksum.
  EXPECT_NE(List().state, State::kListed);
}

TEST_F(ListQueuesTest, SendsThePasswordAtOnceOnlyWhileTheNodeAcceptsIt) {
  const HandoffProbe probe(clock_, *this, {false, "admin", "pw"});
  const auto count_requests = [&] {
    requests_ = 0;
    EXPECT_NE(probe.ReadStatistics("d:8086", {}).is_listed(), is_down_);
    return requests_;
  };
  needs_admin_ = true;
  EXPECT_EQ(count_requests(), 2);
  EXPECT_EQ(count_requests(), 1);
  is_down_ = true;
  count_requests();
  is_down_ = needs_admin_ = has_seen_password_ = false;
  EXPECT_EQ(count_requests(), 1);
  EXPECT_FALSE(has_seen_password_);
}

TEST_F(ListQueuesTest, NamesTheLimitThatAPageExceeds) {
  piece_bytes_ = 16384;
  std::string shards;
  for (std::size_t id = 1; id <= kStatisticsObjectsMax; ++id) {
    shards += R"("": {"name":"tsm1_wal","tags":{"id":")" + std::to_string(id) + "\"}},\n";
  }
  body_.insert(2, shards);
  const HandoffQueues queues = List();
  EXPECT_EQ(queues.state, State::kHidden);
  EXPECT_TRUE(queues.is_too_large);
  EXPECT_NE(queues.reason.find("300000 shards"), std::string::npos) << queues.reason;
  body_ = http::Gzip(body_);
  EXPECT_TRUE(List().is_too_large);
}

TEST_F(ListQueuesTest, FindsTheSchemeAndTellsABadCertificateFromADeadNode) {
  for (const bool use_tls : {false, true}) {
    options_.use_tls = use_tls;
    is_trusted_ = true;
    is_down_ = false;
    for (const bool has_tls : {false, true}) {
      has_tls_ = has_tls;
      EXPECT_EQ(List().state, State::kListed) << use_tls << has_tls;
    }
    is_trusted_ = false;
    EXPECT_EQ(List().state, State::kHidden);
    is_down_ = true;
    EXPECT_EQ(List().state, State::kUnreachable);
  }
}

TEST_F(ListQueuesTest, SendsThePasswordOnlyWhenAskedAndNeverAfterADowngrade) {
  needs_admin_ = true;
  EXPECT_THAT(List().reason, ::testing::HasSubstr("debug-user"));
  options_.user = "admin";
  options_.password = "pw";
  options_.use_tls = true;
  EXPECT_EQ(List().state, State::kHidden);
  EXPECT_THAT(List().reason, ::testing::HasSubstr("https-enabled"));
  EXPECT_THAT(List().reason, ::testing::Not(::testing::HasSubstr("debug-user")));
  options_.use_tls = needs_admin_ = false;
  EXPECT_EQ(List().state, State::kListed);
  EXPECT_FALSE(has_seen_password_);
  needs_admin_ = true;
  EXPECT_EQ(List().state, State::kListed);
  options_.password = "wrong";
  EXPECT_THAT(List().reason, ::testing::HasSubstr("rejects the user or the password"));
}

TEST_F(ListQueuesTest, ReturnsAtAStopWithoutTheResponse) {
  on_request_ = [this] { stop_.request_stop(); };
  EXPECT_THAT(List().reason, ::testing::HasSubstr("stopped"));
}

TEST(AskEach, CallsAsManyNodesAtOnceAsItMayAndNoMore) {
  std::mutex mutex;
  Condition changed;
  int running = 0;
  int most = 0;
  const Deadline deadline = SystemClock().Now() + 30s;
  const auto ask = [&](int node) {
    std::unique_lock lock(mutex);
    most = std::max(most, ++running);
    changed.NotifyAll();
    EXPECT_TRUE(changed.WaitUntil(lock, deadline, [&] { return most >= 3; }));
    --running;
    return node * 10;
  };
  EXPECT_THAT(AskEach(std::vector{1, 2, 3, 4, 5}, ask, 3),
              ::testing::ElementsAre(10, 20, 30, 40, 50));
  EXPECT_EQ(most, 3);
}

TEST(Throttle, SpreadsUnitsOverTimeAndDoesNotSaveUpIdleTime) {
  StillClock clock;
  Throttle throttle(clock, 1000);
  EXPECT_EQ(throttle.Book(250), 0ms);
  EXPECT_EQ(throttle.Book(500), 500ms);
  EXPECT_EQ(throttle.Book(500), 1000ms);
  clock.now += 1h;
  EXPECT_EQ(throttle.Book(1250), 1000ms);
  EXPECT_EQ(Throttle(clock, 0).Book(1'000'000'000), 0ms);
}

}  // namespace
}  // namespace almanac::datanode
