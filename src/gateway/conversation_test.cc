// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
// Each rule of the gateway, on bytes that arrive one at a time.
#include "gateway/conversation.h"

#include <gtest/gtest.h>

#include <list>

#include "testing/manual_clock.h"

namespace almanac::gateway {
namespace {

std::string BigEndianBytes(std::uint64_t number, unsigned size) {
  std::string bytes;
  while (size-- > 0) bytes += static_cast<char>(number >> (8 * size));
  return bytes;
}
std::string RecordOf(int type, const std::string& message) {
  return static_cast<char>(type) + BigEndianBytes(message.size(), 8) + message;
}
std::string FrameOf(const std::string& point) { return BigEndianBytes(point.size(), 4) + point; }
/// For texts below 128 bytes.
std::string TextField(int number, const std::string& text) {
  return std::string{static_cast<char>(number * 8 + 2), static_cast<char>(text.size())} + text;
}
/// Reads shard 1 and `other_shard`.
std::string ReadOf(int type, const std::string& third, char other_shard = 2,
                   const std::string& measurement = TextField(1, "db")) {
  return RecordOf(type, std::string{8, 1, 8, other_shard} + TextField(2, measurement) +
                            TextField(3, type == 21 ? TextField(1, third) : third));
}
std::string TypedReply(char type) { return RecordOf(22, {0x10, type}); }
std::string TraceFrame() {
  return FrameOf(std::string{10, 0, 18, 0, 24, 0, 32, 0} + TextField(13, "t"));
}

std::string Drain(ByteQueue& queue) {
  std::string bytes;
  for (; !queue.empty(); queue.Remove(queue.front().size())) bytes += queue.front();
  return bytes;
}

class GatewayConversation : public ::testing::Test {
 protected:
  GatewayConversation() {
    RestartNode();
    Judge({});
  }
  ~GatewayConversation() override {
    all_.clear();
    EXPECT_EQ(shared_.queues.used + shared_.large_messages.used, 0U);
  }

  void RestartNode() {
    shared_.gate.NoteEnd();
    shared_.gate.NoteListening();
    shared_.gate.NoteFirstAnswer(clock_.Now());
  }
  void Judge(ReadVerdict verdict) {
    shared_.gate.NoteVerdict(shared_.gate.start(), std::move(verdict), clock_.Now(), clock_.Now());
  }
  Conversation& last() { return all_.back(); }
  std::optional<Refusal> Reason() {
    return last().refusal().transform([](const RefusalReport& report) { return report.reason; });
  }
  /// Opens a connection, and returns what the node gets of `request`.
  std::string Open(const std::string& request) {
    all_.emplace_back(shared_, [this] { last().Resume(); });
    EXPECT_EQ(Ask("\x02"), "\x02");
    return Ask(request);
  }
  std::string Ask(const std::string& bytes) {
    for (const char& byte : bytes) last().FromAsker({&byte, 1});
    return Drain(last().to_node());
  }
  /// Returns what the asker gets.
  std::string Answer(const std::string& bytes, Ending then = Ending::kOpen) {
    for (const char& byte : bytes) last().FromNode({&byte, 1});
    if (then != Ending::kOpen) last().NodeEnded(then);
    return last().has_bytes_for_asker() ? Drain(last().to_asker()) : "";
  }

  testing::ManualClock clock_;
  SharedState shared_{clock_, ReadGate(6)};
  std::list<Conversation> all_;
};

constexpr std::uint64_t kEpochSeconds = 62'135'596'800;

std::string PointAt(std::uint64_t seconds, std::uint64_t nanos,
                    const std::string& zone = "\xff\xff") {
  return FrameOf("m,host=a") + FrameOf("v=1i") + static_cast<char>(zone.size() - 1) +
         BigEndianBytes(seconds, 8) + BigEndianBytes(nanos, 4) + zone;
}
/// To shard 300.
std::string WriteOf(const std::vector<std::string>& points) {
  std::string message = "\x08\xac\x02";
  for (const std::string& point : points) message += TextField(2, point);
  return RecordOf(1, message + TextField(3, "db"));
}

TEST_F(GatewayConversation, PointsAreLoggedOnlyWhileTheirShardIsBehind) {
  const std::string write = WriteOf({PointAt(kEpochSeconds + 2, 7), PointAt(kEpochSeconds - 1, 1)});
  EXPECT_EQ(Open(write), write);
  EXPECT_TRUE(shared_.deliveries.Answer({}, clock_.Now()).shards.empty());
  Judge({{ShardId(300)}, {ShardId(300)}});
  EXPECT_EQ(Ask(write), write);
  EXPECT_EQ(Open(EncodeQuestion(wire::DeliveriesQuestion{ShardId(300)})), "");
  EXPECT_EQ(wire::DecodeDeliveriesAnswer(Answer("").substr(9)).value().ids,
            std::vector({wire::PointId(DigestOf("m,host=a"), 2'000'000'007),
                         wire::PointId(DigestOf("m,host=a"), -999'999'999)}));
}

TEST_F(GatewayConversation, OnlyAWriteOfANamedPointRacesADelete) {
  const std::vector shards{ShardId(300)};
  const auto races = [&](std::uint64_t nanos) {
    Open(WriteOf(
        {PointAt(kEpochSeconds, 1), PointAt(kEpochSeconds, nanos), PointAt(kEpochSeconds, 2)}));
    return shared_.traffic.TakeWritten(shards, /*watches=*/true) == shards;
  };
  shared_.traffic.Watch(shards, std::make_shared<Traffic::PointFilter::element_type>(
                                    [](std::string_view series, std::int64_t time) {
                                      return series == "m,host=a" && time == 7;
                                    }));
  EXPECT_FALSE(races(6));
  EXPECT_TRUE(races(7));
  shared_.traffic.Watch(shards, nullptr);
  EXPECT_TRUE(races(6));
}

TEST_F(GatewayConversation, AnExcerptFollowsTheNodesFlushOrElseTheNodeStreams) {
  using wire::data_node::BackupShardRequest;
  const std::string request =
      EncodeRequest(BackupShardRequest{ShardId(3), 0, {{"db", "rp", 1, 2}}});
  const std::string flush =
      EncodeRequest(BackupShardRequest{ShardId(3), wire::data_node::kSinceNever});
  PieceTaker take;
  shared_.open_excerpt = [&](const auto&) { return [&](const PieceTaker& each) { take = each; }; };
  const auto give = [&](Result<std::string> piece) {
    std::exchange(take, nullptr)(std::move(piece));
    return Drain(last().to_node());
  };
  EXPECT_EQ(Open(request), "");
  EXPECT_EQ(give(Fail(ErrorCode::kNotFound, "")), request);
  EXPECT_EQ(Answer("all files", Ending::kClose), "all files");

  EXPECT_EQ(Open(request), "");
  EXPECT_EQ(give("head"), flush);
  EXPECT_EQ(Answer("", Ending::kClose), "") << "the node cannot flush";
  EXPECT_EQ(last().ending(), Ending::kClose);

  for (const bool fails : {false, true}) {
    EXPECT_EQ(Open(request), "");
    EXPECT_EQ(give("head"), flush);
    EXPECT_EQ(Answer("no files", Ending::kClose), "head");
    give("files");
    EXPECT_EQ(Answer(""), "files");
    give(fails ? Result<std::string>(Fail(ErrorCode::kCorrupt, "")) : "");
    EXPECT_EQ(last().ending(), fails ? Ending::kReset : Ending::kClose);
  }
}

TEST_F(GatewayConversation, MetricsWaitForTheEndOfTheirRequest) {
  all_.emplace_back(shared_);
  EXPECT_EQ(Ask("GET /metrics HTTP/1.1\r\nHost: data1\r\n"), "");
  EXPECT_EQ(last().ending(), Ending::kOpen);
  EXPECT_EQ(Ask("\r\n"), "");
  EXPECT_TRUE(Answer("").contains("\nalmanac_gateway_node_up 1\n"));
  EXPECT_EQ(last().ending(), Ending::kClose);
  all_.emplace_back(shared_);
  EXPECT_EQ(Ask("GET /metricsx HTTP/1.1\r\n\r\n"), "GET /metricsx HTTP/1.1\r\n\r\n");
}

TEST_F(GatewayConversation, EveryWriteOfAHealthyNodePasses) {
  const std::string writes =
      WriteOf({}) + RecordOf(1, "") + RecordOf(1, "\x0f no protobuf") +
      WriteOf({PointAt(kEpochSeconds, 0), PointAt(kEpochSeconds, 999'999'999, "\x01\x4a"),
               PointAt(kEpochSeconds - 5, 1, "\xfe\xd4\x1c")}) +
      WriteOf({PointAt(kEpochSeconds - 9'223'372'037, 145'224'194),
               PointAt(kEpochSeconds + 9'223'372'036, 854'775'806)}) +
      RecordOf(3, TextField(2, "another request"));
  EXPECT_EQ(Open(writes), writes);
  Open("");
  last().FromAsker(writes);
  EXPECT_EQ(Drain(last().to_node()), writes);
  EXPECT_FALSE(last().has_asker_ended());
}

TEST_F(GatewayConversation, ADamagedWriteIsWithheldAndAnsweredAfterTheEarlierOnes) {
  const std::string good = PointAt(kEpochSeconds + 1'800'000'000, 5);
  std::vector<std::string> damaged = {
      PointAt(kEpochSeconds, 1'000'000'000), PointAt(kEpochSeconds - 9'223'372'037, 145'224'193),
      PointAt(kEpochSeconds + 9'223'372'036, 854'775'807),
      FrameOf("m,host=a") + FrameOf("") + good.substr(20), good + "x"};
  for (std::size_t cut = 0; cut < good.size(); ++cut) damaged.push_back(good.substr(0, cut));
  // In a queue, the next record replaces the end. A cut after the date leaves a valid point.
  for (std::size_t cut = 0; cut < good.size() - 10; ++cut) {
    damaged.push_back(good.substr(0, cut) + std::string(good.size() - cut, '\0'));
  }
  for (const std::string& point : damaged) {
    const std::string first = WriteOf({good});
    const std::string both = first + WriteOf({good, point, good});
    for (const bool is_in_one_piece : {false, true}) {
      std::string passed = Open(is_in_one_piece ? "" : both);
      if (is_in_one_piece) last().FromAsker(both + first);
      passed += Drain(last().to_node());
      EXPECT_TRUE(passed.starts_with(first) && both.starts_with(passed) && passed != both);
      EXPECT_TRUE(last().has_asker_ended());
      const std::string replies = Answer(RecordOf(2, "ok"), Ending::kClose);
      EXPECT_TRUE(replies.starts_with(RecordOf(2, "ok") + '\2') &&
                  replies.contains("partial write"));
      EXPECT_EQ(Reason(), Refusal::kDamagedWrite);
    }
  }
  EXPECT_EQ(shared_.damaged_shards, std::set{ShardId(300)});
}

TEST_F(GatewayConversation, ASenderThatWouldCrashOnItsQueueIsNotToldToMoveOn) {
  const std::string point = FrameOf("m,host=\xc3\xa4") + PointAt(kEpochSeconds, 0).substr(12);
  const std::string long_point =
      point.substr(0, 13) + FrameOf(std::string(40, 'v')) + point.substr(21);
  const std::string record =
      BigEndianBytes(long_point.size() + 12, 8) + BigEndianBytes(300, 8) + FrameOf(long_point);
  for (std::size_t replaced = 15; replaced < record.size() / 2; ++replaced) {
    Open(
        WriteOf({long_point.substr(0, long_point.size() - replaced) + record.substr(0, replaced)}));
    // Only the two bytes of the tag's value are above 127.
    EXPECT_EQ(Answer("", Ending::kClose).contains("partial write"),
              replaced != 31 && replaced != 32)
        << replaced;
  }
}

TEST_F(GatewayConversation, AnEmptyReplyGetsTheTypeOfItsExpression) {
  const std::vector<std::pair<std::string, int>> types = {{"", 1},
                                                          {"v", 1},
                                                          {"v::integer", 2},
                                                          {"count(v::unsigned)", 2},
                                                          {"mean(v::integer)", 1},
                                                          {"max(v::string)", 1},
                                                          {"sum(v::boolean)", 1},
                                                          {"max(v::boolean)", 4},
                                                          {"last(v::string)", 3},
                                                          {"_seriesKey", 3},
                                                          {"first(_tagKey::float)", 3},
                                                          {"\"count(v::unsigned)\"", 1},
                                                          {"min(\"a::string\")", 1},
                                                          {"sum(\"a)::unsigned\"::integer)", 2}};
  for (const auto& [expression, type] : types) {
    EXPECT_EQ(Open(ReadOf(21, expression)), ReadOf(21, expression));
    EXPECT_EQ(Answer(TypedReply(0), Ending::kClose), TypedReply(static_cast<char>(type)))
        << expression;
    EXPECT_EQ(last().ending(), Ending::kClose);
  }
  EXPECT_EQ(shared_.mended, types.size());
}

TEST_F(GatewayConversation, AnErrorOfAStreamIsAReset) {
  for (const int type : {17, 19, 21}) {
    Open(ReadOf(type, "v"));
    EXPECT_EQ(Answer(RecordOf(type + 1, TextField(1, "too many series")), Ending::kClose), "");
    EXPECT_EQ(last().ending(), Ending::kReset);
    EXPECT_EQ(last().refusal().value_or(RefusalReport()).node_error, "too many series");
  }
  EXPECT_NE(shared_.Metrics().find("refusals_total{reason=\"node-error\"} 3\n"), std::string::npos);
}

TEST_F(GatewayConversation, ABadRequestNeverReachesTheNode) {
  for (const auto& [request, refusal] :
       {std::pair(ReadOf(21, "max(v::unsigned)"), Refusal::kUnsigned),
        {RecordOf(21, "\x1a\x05"), Refusal::kMalformed},
        {"\x1b" + BigEndianBytes(kInspectedBytesMax + 1, 8), Refusal::kTooLarge}}) {
    EXPECT_EQ(Open(request), "");
    EXPECT_EQ(Reason(), refusal);
  }
}

TEST_F(GatewayConversation, AStreamThatIsCutAnywhereReachesTheAskerAsAResetAlone) {
  const std::string whole = TypedReply(2) + FrameOf("") + FrameOf(TraceFrame()) + TraceFrame();
  for (std::size_t size = 0; size < whole.size(); ++size) {
    Open(ReadOf(21, "v::integer"));
    EXPECT_EQ(Answer(whole.substr(0, size), Ending::kClose), "");
    EXPECT_EQ(Reason(), Refusal::kCut) << size;
  }
  Open(ReadOf(21, "v::integer"));
  EXPECT_EQ(Answer(whole), "");
  EXPECT_EQ(Answer("", Ending::kClose), whole);
  EXPECT_EQ(last().ending(), Ending::kClose);
}

TEST_F(GatewayConversation, ASlowStreamIsReleasedOnlyForACallThatHasPoints) {
  const std::string head =
      TypedReply(2) + FrameOf(std::string{10, 0, 18, 0, 24, 0, 32, 0} + TextField(11, "s"));
  for (const auto& [expression, is_released] : {std::pair("count(v::float)", true),
                                                {"v::float", false},
                                                {"", false},
                                                {"\"f(v)\"", false}}) {
    Open(ReadOf(21, expression));
    Answer(head);
    last().Tick();
    EXPECT_EQ(Answer(FrameOf("point")), "");
    last().Tick();
    EXPECT_EQ(Answer(""), is_released ? head + FrameOf("point") : "") << expression;
    Answer("", Ending::kClose);
    EXPECT_EQ(Reason(), Refusal::kCut);
  }
}

TEST_F(GatewayConversation, FluxRecordsWithoutATrailerAreCut) {
  const std::string records =
      RecordOf(1, "series") + RecordOf(1, RecordOf(2, "")) + RecordOf(2, "{}");
  for (const int type : {17, 19}) {
    const std::string head = RecordOf(type + 1, "");
    for (std::size_t size = 1; size < records.size(); ++size) {
      Open(ReadOf(type, ""));
      EXPECT_EQ(Answer(head + records.substr(0, size), Ending::kClose), "");
      EXPECT_EQ(Reason(), Refusal::kCut) << size;
    }
    for (const std::string& whole : {head + records, head + RecordOf(2, "{}")}) {
      Open(ReadOf(type, ""));
      EXPECT_EQ(Answer(whole, Ending::kClose), whole);
      EXPECT_EQ(last().ending(), Ending::kClose);
    }
  }
}

TEST_F(GatewayConversation, AFluxHeadIsHeldUntilItsFirstRecordIsComplete) {
  const std::string start = RecordOf(18, "") + RecordOf(1, std::string(kHeldBytesMax, 'p'));
  Open(ReadOf(17, ""));
  last().FromNode(start.substr(0, start.size() - 1));
  last().Tick();
  EXPECT_FALSE(last().has_bytes_for_asker());
  EXPECT_TRUE(Answer("p") == start);
}

TEST_F(GatewayConversation, AFluxHeadAloneIsEmptyOnlyIfTheSameNodeStillAnswers) {
  const auto end_after_head = [&] {
    Open(ReadOf(17, ""));
    EXPECT_EQ(Answer(RecordOf(18, ""), Ending::kClose), "");
    EXPECT_EQ(Ask(""), kHarmlessQuestion);
  };
  end_after_head();
  EXPECT_EQ(Answer(RecordOf(28, {8, 0})), RecordOf(18, ""));
  EXPECT_EQ(last().ending(), Ending::kClose);
  end_after_head();
  EXPECT_EQ(Answer("", Ending::kClose), "");
  EXPECT_EQ(Reason(), Refusal::kCut);
  end_after_head();
  RestartNode();
  EXPECT_EQ(Answer(RecordOf(28, {8, 0})), "");
  EXPECT_EQ(Reason(), Refusal::kCut);
}

TEST_F(GatewayConversation, AllHeldStreamsShareOneBudget) {
  const std::string frame = FrameOf(std::string(ByteQueue::kPieceBytes - 4, 'p'));
  for (std::size_t count = 1; count <= 1000; ++count) {
    Open(ReadOf(21, "v"));
    Answer(TypedReply(1));
    while (last().wants_node()) last().FromNode(frame);
    ASSERT_LE(last().to_asker().size(), kHeldBytesMax + frame.size());
    ASSERT_LE(shared_.queues.used, kQueuedBytesMax + count * (frame.size() + 100));
  }
  EXPECT_GE(all_.front().to_asker().size(), kHeldBytesMax);
  EXPECT_GT(shared_.released_early, 900U);
  Answer("", Ending::kClose);
  EXPECT_EQ(last().ending(), Ending::kReset);
}

TEST_F(GatewayConversation, LargeRequestsShareOneBudgetThatSmallOnesDoNotNeed) {
  for (int count = 0; count < 3; ++count) {
    Open("\x15" + BigEndianBytes(kInspectedBytesMax, 8));
    last().FromAsker(std::string(kInspectedBytesMax - 100, 'x'));
  }
  EXPECT_EQ(Reason(), Refusal::kOverloaded);
  EXPECT_EQ(Open(ReadOf(21, "v")), ReadOf(21, "v"));
}

TEST_F(GatewayConversation, APooledConnectionOutlivesTheNodeButALinkDoesNot) {
  const std::string show = RecordOf(7, "names");
  EXPECT_EQ(Open(show + show), show);
  EXPECT_EQ(Answer(RecordOf(8, "a")), RecordOf(8, "a"));
  EXPECT_EQ(Ask(""), show);
  EXPECT_EQ(Answer(RecordOf(8, ""), Ending::kReset), RecordOf(8, ""));
  EXPECT_EQ(Ask(show), "\x02" + show);
  for (const Ending how : {Ending::kClose, Ending::kReset}) {
    Open("");
    Answer("", how);
    EXPECT_EQ(last().ending(), how);
  }
}

TEST_F(GatewayConversation, WritesOfAnySizeAndOtherCallsPassWithTheNodesOwnEnding) {
  shared_.gate.NoteEnd();
  for (const Ending how : {Ending::kClose, Ending::kReset}) {
    for (const std::string type : {"\x01", "\x25"}) {
      const std::string request = type + BigEndianBytes(std::uint64_t{1} << 40U, 8) + "points";
      EXPECT_EQ(Open(request), request);
      EXPECT_EQ(Answer("reply", how), "reply");
      EXPECT_EQ(last().ending(), how);
    }
  }
}

TEST_F(GatewayConversation, ACopyThatIsBehindIsRefusedOnlyIfOtherOwnersHaveEveryShard) {
  Judge({{ShardId(1)}, {ShardId(1), ShardId(2)}});
  for (const int type : {17, 19, 21, 25}) {
    EXPECT_EQ(Open(ReadOf(type, "v")), "");
    EXPECT_EQ(Reason(), Refusal::kBehind);
  }
  for (const std::string& passed :
       {ReadOf(21, "v", 3), ReadOf(21, "_seriesKey"), ReadOf(21, "v", 2, TextField(3, "m")),
        ReadOf(21, "", 2, TextField(1, "db") + TextField(6, "_fieldKeys")), ReadOf(23, "")}) {
    EXPECT_EQ(Open(passed), passed);
  }
  Open(ReadOf(27, "v"));
  EXPECT_EQ(Answer(RecordOf(28, {8, 2})), RecordOf(28, {8, 2}));
  Ask(ReadOf(27, "w"));
  EXPECT_EQ(Answer(RecordOf(28, {8, 0})), "");
  EXPECT_EQ(Reason(), Refusal::kBehind);
  clock_.Advance(kVerdictLife);
  EXPECT_EQ(Open(ReadOf(21, "v")), "") << "an expired verdict costs one wait";
  clock_.Advance(kVerdictWaitMax);
  EXPECT_EQ(Open(ReadOf(21, "v")), ReadOf(21, "v"));
}

TEST_F(GatewayConversation, ARefusalThatRestsOnALeavingOwnerWaitsForANewerVerdict) {
  const ReadVerdict moving{{ShardId(1)}, {ShardId(1), ShardId(2)}, {ShardId(2)}};
  const std::string read = ReadOf(21, "v");
  const auto hold_read = [&] {
    Judge(moving);
    clock_.Advance(Duration(1));
    EXPECT_EQ(Open(read), "");
    EXPECT_EQ(Reason(), std::nullopt);
  };
  hold_read();
  Judge({{ShardId(1)}, {ShardId(1)}});
  last().Resume();
  EXPECT_EQ(Drain(last().to_node()), read) << "the node has become the only owner of shard 2";
  hold_read();
  Judge(moving);
  last().Resume();
  EXPECT_EQ(Reason(), Refusal::kBehind);
  hold_read();
  EXPECT_EQ(Open(ReadOf(21, "v", 3)), ReadOf(21, "v", 3)) << "other reads do not wait";
  clock_.Advance(kVerdictWaitMax);
  Open(read);
  EXPECT_EQ(Reason(), Refusal::kBehind) << "absent servers cost only one wait";
  clock_.Advance(kVerdictOverdue);
  EXPECT_EQ(Open(ReadOf(21, "v", 3)), "") << "an overdue verdict still gets its own wait";
  clock_.Advance(kVerdictWaitMax);
  EXPECT_EQ(Open(ReadOf(21, "v", 3)), ReadOf(21, "v", 3));
}

TEST_F(GatewayConversation, ReadsWaitTwoSecondsForAVerdictOnThisStart) {
  const std::string earlier = shared_.gate.start();
  RestartNode();
  shared_.gate.NoteVerdict(earlier, {}, clock_.Now(), clock_.Now());
  clock_.Advance(kVerdictWaitMax - Duration(1));
  EXPECT_EQ(Open(ReadOf(21, "v")), "");
  clock_.Advance(Duration(1));
  last().Resume();
  EXPECT_EQ(Ask(""), ReadOf(21, "v"));

  RestartNode();
  Open(ReadOf(21, "v"));
  Judge({{ShardId(2)}, {ShardId(1), ShardId(2)}});
  last().Resume();
  EXPECT_EQ(Reason(), Refusal::kBehind);
}

TEST_F(GatewayConversation, EachHttpResponseNamesTheStart) {
  all_.emplace_back(shared_);
  for (int count = 0; count < 2; ++count) {
    EXPECT_EQ(Ask("GET /status HTTP/1.1\r\n\r\n"), "GET /status HTTP/1.1\r\n\r\n");
    EXPECT_EQ(Answer("HTTP/1.1 200 OK\r\n\r\n{}\n"),
              "HTTP/1.1 200 OK\r\nAlmanac-Gateway: 7\r\n\r\n{}\n");
  }
}

}  // namespace
}  // namespace almanac::gateway
