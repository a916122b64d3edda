// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How a gateway reports deletes, and what a delete does when it meets a repair.
#include "gateway/delete_log.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "gateway/conversation.h"
#include "testing/manual_clock.h"
#include "wire/point_codec.h"
#include "wire/protobuf/backward_writer.h"

namespace almanac::gateway {
namespace {

using namespace std::chrono_literals;
using Entries = std::vector<wire::DeleteReport::Entry>;

std::string StatementOf(const std::string& text, const std::string& database) {
  wire::BackwardWriter message;
  message.BytesField(2, database);
  message.BytesField(1, text);
  return message.str();
}

class GatewayDeletes : public ::testing::Test {
 protected:
  static std::string Empty(ByteQueue& queue) {
    std::string bytes;
    for (; !queue.empty(); queue.Remove(queue.front().size())) bytes += queue.front();
    return bytes;
  }
  void Send(const std::string& database, const std::string& text = "DROP SERIES FROM m") {
    const std::string message = StatementOf(text, database);
    std::string record = "\x03";
    wire::data_node::AppendBigEndian(message.size(), 8, &record);
    if (!conversation_->has_begun()) record.insert(0, "\x02");
    record += message;
    for (std::size_t at = 0; at < record.size(); at += 7)
      conversation_->FromAsker(record.substr(at, 7));
    EXPECT_EQ(Empty(conversation_->to_node()), record);
  }
  std::string Reply() {
    conversation_->FromNode(success_);
    return Empty(conversation_->to_asker());
  }
  Entries Reported() {
    return wire::ParseDeleteReport(FormatDeleteReport(log_.Report(clock_.Now())))
        .value_or(wire::DeleteReport())
        .entries;
  }

  const std::string success_{"\x04\0\0\0\0\0\0\0\x02\x08\0", 11};
  testing::ManualClock clock_;
  SharedState shared_{clock_, ReadGate(1)};
  DeleteLog& log_ = shared_.deletes;
  std::unique_ptr<Conversation> conversation_ = std::make_unique<Conversation>(shared_);
};

TEST(ParseDeleted, FindsTheObjectInTheRequestOrInItsText) {
  EXPECT_EQ(ParseDeleted(StatementOf("DROP MEASUREMENT m", "db")), Deleted{"db"});
  EXPECT_EQ(ParseDeleted(StatementOf("DROP DATABASE db", "")), Deleted{"db"});
  EXPECT_EQ(ParseDeleted(StatementOf(R"(DROP DATABASE "a \"b\\\n")", "")), Deleted{"a \"b\\\n"});
  EXPECT_EQ(ParseDeleted(StatementOf("DROP SHARD 12", "")), Deleted{.shard = 12});
  EXPECT_EQ(ParseDeleted(StatementOf("DROP SHARD x", "")), Deleted());
  EXPECT_EQ(ParseDeleted(StatementOf("DROP SERIES", "db") + "\xff"), Deleted());
}

TEST_F(GatewayDeletes, AreReportedFromTheirStartUntilTheirEndIsRecorded) {
  Send("a, b:");
  clock_.Advance(2s);
  log_.NoteAnswer(log_.sequence(), {}, {});
  EXPECT_EQ(Reported(), (Entries{{"a, b:", 0, 2s, true}}));
  EXPECT_EQ(Reply(), success_);
  clock_.Advance(3s);
  log_.NoteAnswer(log_.sequence() - 1, {}, {});
  EXPECT_EQ(Reported(), (Entries{{"a, b:", 0, 3s, false}}));
  log_.NoteAnswer(log_.sequence(), {}, {});
  EXPECT_EQ(Reported(), Entries());
}

TEST_F(GatewayDeletes, EndWithTheirConnection) {
  Send("db");
  conversation_.reset();
  EXPECT_EQ(Reported(), (Entries{{"db"}}));
}

TEST_F(GatewayDeletes, ThatAreTooLongOrTooManyCountForEveryDatabase) {
  Send("db", std::string(2 << 20, 'x'));
  EXPECT_EQ(Reply(), success_);
  EXPECT_EQ(Reported(), Entries(1));
  log_.NoteAnswer(log_.sequence(), {}, {});
  for (int number = 0; number < 5000; ++number) {
    Send(std::string(100, 'd') + std::to_string(number));
    EXPECT_EQ(Reply(), success_);
  }
  EXPECT_LT(FormatDeleteReport(log_.Report(clock_.Now())).size(), 16U << 10U);
  EXPECT_EQ(Reported().back(), wire::DeleteReport::Entry());
}

TEST_F(GatewayDeletes, FailOnlyWhereARepairRunsAndOnceItHasStopped) {
  log_.NoteAnswer(0, {5, {"db"}}, clock_.Now() + 20s);
  Send("other");
  EXPECT_EQ(Reply(), success_);
  Send("db");
  EXPECT_EQ(Reply(), "");
  log_.NoteAnswer(0, {6, {}}, clock_.Now() + 20s);
  conversation_->Resume();
  EXPECT_EQ(Empty(conversation_->to_asker()), RepeatDeleteReply());
  Send("db");
  EXPECT_EQ(Reply(), success_);
}

TEST_F(GatewayDeletes, DoNotWaitLongForALeaderThatHasDied) {
  log_.NoteAnswer(0, {5, {"db"}}, clock_.Now() + 20s);
  Send("", "DROP SHARD 3");
  EXPECT_EQ(Reply(), success_);
  Send("db");
  EXPECT_EQ(Reply(), "");
  clock_.Advance(5s);
  conversation_->Resume();
  EXPECT_EQ(Empty(conversation_->to_asker()), RepeatDeleteReply());
  clock_.Advance(15s);
  Send("db");
  EXPECT_EQ(Reply(), success_);
}

TEST(DeleteReport, IsRefusedUnlessItIsWhole) {
  for (const char* text :
       {"", "0 1 2 3", "1 2 3", "1 2 3 4,", "1 2 3 4,0 0 0:x", "1 2 3 4,0 0:61"}) {
    EXPECT_EQ(wire::ParseDeleteReport(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace almanac::gateway
