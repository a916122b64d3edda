// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What can be read off bytes, and what ends the reading.
//
// Layer: wire, test.
#include "wire/protobuf/field_reader.h"

#include <cstdint>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "base/text/hex.h"
#include "wire/protobuf/backward_writer.h"

namespace almanac::wire {
namespace {

struct Reading {
  std::vector<std::string> fields;  ///< "number:type=value"
  std::string error;
  friend bool operator==(const Reading&, const Reading&) = default;
};

std::ostream& operator<<(std::ostream& out, const Reading& reading) {
  for (const std::string& field : reading.fields) out << field << ' ';
  return out << reading.error;
}

Reading Read(std::string_view hex) {
  const std::string bytes = HexDecode(hex).value();
  FieldReader reader(bytes);
  Reading reading;
  Field field;
  while (reader.Next(&field)) {
    const std::string head =
        std::to_string(field.number) + ":" + std::to_string(static_cast<int>(field.type)) + "=";
    const bool is_text = field.type == WireType::kBytes;
    const bool is_group = field.type == WireType::kStartGroup;
    reading.fields.push_back(head + (is_group  ? ""
                                     : is_text ? std::string(field.bytes)
                                               : std::to_string(field.scalar)));
  }
  reading.error = reader.error();
  return reading;
}

Reading Fields(std::vector<std::string> fields) { return {std::move(fields), ""}; }
Reading Eof(std::vector<std::string> fields = {}) { return {std::move(fields), "unexpected EOF"}; }

TEST(FieldReader, ReadsEveryWireType) {
  EXPECT_EQ(Read(""), Fields({}));
  EXPECT_EQ(Read("0803"), Fields({"1:0=3"}));
  EXPECT_EQ(Read("0902000000000000000d03000000"), Fields({"1:1=2", "1:5=3"}));
  EXPECT_EQ(Read("ba0603616263"), Fields({"103:2=abc"}));
  EXPECT_EQ(Read("0a00"), Fields({"1:2="}));
}

TEST(FieldReader, TakesVarintsOfUpToTenBytes) {
  EXPECT_EQ(Read("0883808080808080808000"), Fields({"1:0=3"}));
  EXPECT_EQ(Read("08ffffffffffffffffff01"), Fields({"1:0=18446744073709551615"}));
  EXPECT_EQ(Read("08ffffffffffffffffff02"), Eof());    // 65 bits.
  EXPECT_EQ(Read("088380808080808080808000"), Eof());  // Eleven bytes.
  EXPECT_EQ(Read("08838080"), Eof());
}

TEST(FieldReader, TakesFieldNumbersOfAnySize) {
  EXPECT_EQ(Read("0005"), Fields({"0:0=5"}));
  EXPECT_EQ(Read("f8ffffffffffffffff0105"), Fields({"2305843009213693951:0=5"}));
}

TEST(FieldReader, StopsWhereBytesAreCutOff) {
  EXPECT_EQ(Read("08"), Eof());
  EXPECT_EQ(Read("09020000"), Eof());
  EXPECT_EQ(Read("0d0300"), Eof());
  EXPECT_EQ(Read("0a"), Eof());
  EXPECT_EQ(Read("0a0261"), Eof());
  EXPECT_EQ(Read("08030a80808080802061"), Eof({"1:0=3"}));  // A length of 2^40.
  EXPECT_EQ(Read("0affffffffffffffffff01"), Eof());         // A length of 2^64 - 1.
}

TEST(FieldReader, PassesOverGroups) {
  EXPECT_EQ(Read("0b10050c1807"), Fields({"1:3=", "3:0=7"}));
  EXPECT_EQ(Read("0b130a0161140c1807"), Fields({"1:3=", "3:0=7"}));  // Nested.
  EXPECT_EQ(Read("0b141807"), Fields({"1:3=", "3:0=7"}));            // Closed under another number.
  EXPECT_EQ(Read("0b"), Eof());
  EXPECT_EQ(Read("0b0e0c"), Eof());
  EXPECT_EQ(Read("0b0a05610c"), Eof());
}

TEST(FieldReader, RefusesWireTypesWithoutAMeaning) {
  EXPECT_EQ(Read("0c"), (Reading{{}, "proto: can't skip unknown wire type 4"}));
  EXPECT_EQ(Read("08030e"), (Reading{{"1:0=3"}, "proto: can't skip unknown wire type 6"}));
  EXPECT_EQ(Read("0f"), (Reading{{}, "proto: can't skip unknown wire type 7"}));
}

/// A stack that grows with the input would overflow here.
TEST(FieldReader, GroupsNestWithoutBound) {
  const std::size_t depth = 4 << 20;
  std::string bytes(depth, '\x0b');
  {
    FieldReader reader(bytes);
    Field field;
    EXPECT_FALSE(reader.Next(&field));
    EXPECT_EQ(reader.error(), "unexpected EOF");
  }
  bytes.append(depth, '\x0c');
  FieldReader reader(bytes);
  Field field;
  EXPECT_TRUE(reader.Next(&field));
  EXPECT_FALSE(reader.Next(&field));
  EXPECT_EQ(reader.error(), "");
}

TEST(BackwardWriter, WritesWhatTheReaderReads) {
  BackwardWriter out(1);
  out.BytesField(15, std::string(300, 'x'));
  out.Fixed32Field(5, 0xFFFFFFFF);
  out.Fixed64Field(4, 0x0102030405060708);
  const std::size_t mark = out.size();
  out.VarintField(2, 1);
  out.VarintField(1, 0xFFFFFFFFFFFFFFFF);
  out.CloseMessage(3, mark);
  FieldReader reader(out.view());
  Field field;
  ASSERT_TRUE(reader.Next(&field));
  EXPECT_EQ(field.number, 3U);
  EXPECT_EQ(HexEncode(field.bytes), "08ffffffffffffffffff011001");
  ASSERT_TRUE(reader.Next(&field));
  EXPECT_EQ(field.scalar, 0x0102030405060708U);
  ASSERT_TRUE(reader.Next(&field));
  EXPECT_EQ(field.scalar, 0xFFFFFFFFU);
  ASSERT_TRUE(reader.Next(&field));
  EXPECT_EQ(field.bytes, std::string(300, 'x'));
  EXPECT_FALSE(reader.Next(&field));
  out.Clear();
  EXPECT_EQ(out.view(), "");
}

}  // namespace
}  // namespace almanac::wire
