// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Log entries: what goes in comes out, and what is newer or damaged is told apart.
//
// Layer: wire, test.
#include "wire/entry_codec.h"

#include <limits>
#include <string>

#include <gtest/gtest.h>

#include "base/text/hex.h"

namespace almanac::wire {
namespace {

model::EntryContext FullContext() {
  model::EntryContext context;
  context.cluster_time = 1'700'000'000'000'000'000;
  context.wall_now = WallTime{std::numeric_limits<std::int64_t>::min()};
  context.retention_autocreate = false;
  context.random = 0xFEDCBA9876543210;
  context.voter_addresses = {"a:8089", "", "b:8089"};
  context.command_id = model::CommandId{{1, 2, 3}, 9, 4};
  return context;
}

model::EntryContext ContextWithSilentNodes() {
  model::EntryContext context;
  context.silent_data_nodes = {NodeId(4), NodeId(300)};
  return context;
}

void ExpectEqual(const model::EntryContext& a, const model::EntryContext& b) {
  EXPECT_EQ(a.cluster_time, b.cluster_time);
  EXPECT_EQ(a.wall_now, b.wall_now);
  EXPECT_EQ(a.retention_autocreate, b.retention_autocreate);
  EXPECT_EQ(a.random, b.random);
  EXPECT_EQ(a.voter_addresses, b.voter_addresses);
  EXPECT_EQ(a.silent_data_nodes, b.silent_data_nodes);
  EXPECT_EQ(a.command_id, b.command_id);
}

TEST(EntryCodec, WhatGoesInComesOut) {
  for (const std::string& command :
       {std::string("any bytes\0at all", 16), std::string(), std::string(1 << 20, 'x')}) {
    for (const model::EntryContext& context :
         {FullContext(), ContextWithSilentNodes(), model::EntryContext{}}) {
      const std::string bytes = EncodeEntry(command, context);
      const auto entry = DecodeEntry(bytes);
      ASSERT_TRUE(entry) << entry.error().message;
      EXPECT_EQ(entry->command, command);
      EXPECT_EQ(PeekCommand(bytes), command);
      ExpectEqual(entry->context, context);
    }
  }
}

TEST(EntryCodec, TheCommandIsNotCopied) {
  const std::string bytes = EncodeEntry("command", model::EntryContext{});
  const std::string_view command = DecodeEntry(bytes)->command;
  EXPECT_GE(command.data(), bytes.data());
  EXPECT_EQ(command.data() + command.size(), bytes.data() + bytes.size());
}

/// Entries outlive the program that wrote them.
TEST(EntryCodec, TheBytesStayTheSame) {
  EXPECT_EQ(HexEncode(EncodeEntry("cmd", FullContext())),
            "0801"
            "12160a1001020300000000000000000000000000"
            "10091804"
            "188080a8b1e39fe7cb17"
            "2080808080808080808001"
            "2800"
            "311032547698badcfe"
            "3a06613a38303839"
            "3a00"
            "3a06623a38303839"
            "7a03636d64");
  // What older servers would not understand has a version that they refuse.
  EXPECT_EQ(HexEncode(EncodeEntry("cmd", ContextWithSilentNodes())),
            "0802"
            "1800"
            "2000"
            "2801"
            "310000000000000000"
            "4004"
            "40ac02"
            "7a03636d64");
}

TEST(EntryCodec, ANewerVersionIsRefusedByName) {
  std::string bytes = EncodeEntry("cmd", FullContext());
  bytes[1] = 3;
  EXPECT_EQ(
      DecodeEntry(bytes).error(),
      (Error{ErrorCode::kPrecondition,
             "log entry has format version 3, this server reads versions up to 2; run a newer "
             "one"}));
  // Whatever follows.
  EXPECT_EQ(DecodeEntry("\x08\x03\xff").error().code, ErrorCode::kPrecondition);
}

TEST(EntryCodec, DamageIsNotANewerVersion) {
  const std::string bytes = EncodeEntry("cmd", FullContext());
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    const auto entry = DecodeEntry(std::string_view(bytes).substr(0, size));
    ASSERT_FALSE(entry) << size;
    EXPECT_EQ(entry.error().code, ErrorCode::kCorrupt);
  }
  EXPECT_EQ(DecodeEntry(bytes.substr(2)).error().message,
            "log entry: does not begin with its version");
}

TEST(EntryCodec, LaterAdditionsAreIgnored) {
  const std::string bytes = EncodeEntry("cmd", FullContext()) + HexDecode("800105a2010161").value();
  const auto entry = DecodeEntry(bytes);
  ASSERT_TRUE(entry) << entry.error().message;
  EXPECT_EQ(entry->command, "cmd");
}

}  // namespace
}  // namespace almanac::wire
