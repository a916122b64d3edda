// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Commands and answers by bytes that the reference was seen to send, take or refuse.
//
// Layer: wire, test. That every field of every command is bound right is schema_test.cc's part.
#include "wire/command_codec.h"

#include <fstream>
#include <iterator>
#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <boost/json.hpp>

#include "base/text/hex.h"
#include "wire/data_codec.h"
#include "wire/protobuf/backward_writer.h"
#include "wire/response_codec.h"
#include "wire/schema/command_layouts.h"

namespace almanac::wire {
namespace {

namespace json = boost::json;
using testing::HasSubstr;
using testing::StartsWith;

Result<model::Command> Decode(std::string_view hex, Source source = Source::kClient) {
  return DecodeCommand(HexDecode(hex).value(), source);
}

/// Decoded and encoded again: the same command in its usual bytes. Or the error.
std::string Usual(std::string_view hex) {
  const auto command = Decode(hex);
  return command ? HexEncode(EncodeCommand(*command)) : command.error().message;
}

/// An empty one takes two bytes of a request, and 32 in memory.
TEST(CommandCodec, ManyTextsAreTooManyAsWell) {
  DecodeScope scope;
  scope.bytes_left = 20 * sizeof(std::string);
  std::string bytes;
  for (int i = 0; i < 11; ++i) bytes += std::string("\x2a\0", 2);
  model::CreateSubscription command;
  EXPECT_FALSE(DecodeMessage(bytes, scope, &command));
  EXPECT_EQ(scope.error, "too many messages");
  EXPECT_EQ(command.destinations.size(), 10U);
}

std::string CreateDatabaseHex(const std::string& name) {
  return HexEncode(EncodeCommand(model::CreateDatabase{name, {}}));
}

TEST(CommandCodec, WritesTheGoldenBytes) {
  const auto hex = [](const model::Command& command) { return HexEncode(EncodeCommand(command)); };
  EXPECT_EQ(hex(model::CreateDatabase{"foo", {}}), "ba06050a03666f6f0803");
  EXPECT_EQ(hex(model::CreateShardGroup{"foo", "autogen", 1700000000000000000}),
            "ea06180a03666f6f12076175746f67656e188080a8b1e39fe7cb170809");
  EXPECT_EQ(hex(model::CreateShardGroup{"foo", "autogen", -1}),
            "ea06190a03666f6f12076175746f67656e18ffffffffffffffffff010809");
  EXPECT_EQ(hex(model::SetPrivilege{"u", "d", 3}), "a207080a017512016418030810");
  EXPECT_EQ(hex(model::PruneShardGroups{}), "a208000820");
}

TEST(CommandCodec, ReadsTheGoldenBytes) {
  for (const char* hex :
       {"ba06050a03666f6f0803", "ea06180a03666f6f12076175746f67656e188080a8b1e39fe7cb170809",
        "ea06190a03666f6f12076175746f67656e18ffffffffffffffffff010809",
        "a207080a017512016418030810", "a208000820"}) {
    EXPECT_EQ(Usual(hex), hex);
  }
}

TEST(CommandCodec, TakesUnusualEnvelopes) {
  EXPECT_EQ(Usual("0803ba06040a026131"), CreateDatabaseHex("a1"));       // Type first.
  EXPECT_EQ(Usual("08040803ba06040a026132"), CreateDatabaseHex("a2"));   // Type twice.
  EXPECT_EQ(Usual("ba06040a02613808838000"), CreateDatabaseHex("a8"));   // Overlong.
  EXPECT_EQ(Usual("ba06030a0178088380808010"), CreateDatabaseHex("x"));  // 2^32 + 3.
  EXPECT_EQ(Usual("ba06040a02613582fa010877686174657665720803"), CreateDatabaseHex("a5"));
  EXPECT_EQ(Usual("c206040a026131ba06040a0261360803"), CreateDatabaseHex("a6"));  // Two bodies.
  EXPECT_EQ(Usual("ba06030a0178ba06030a01790803"), CreateDatabaseHex("y"));       // Two pieces.
  EXPECT_EQ(Usual("0d03000000ba06030a01780803"), CreateDatabaseHex("x"));  // Type as fixed32 too.
}

TEST(CommandCodec, TakesUnusualBodies) {
  EXPECT_EQ(Usual("ba061b0a02613478079a06027878a50161626364a90131323334353637380803"),
            CreateDatabaseHex("a4"));                                       // Unknown fields.
  EXPECT_EQ(Usual("ba06080a027a7a0a0261370803"), CreateDatabaseHex("a7"));  // Name twice.
  EXPECT_EQ(Usual("ba06050a017808050803"), CreateDatabaseHex("x"));         // Name as a number too.
  EXPECT_EQ(Usual("ba06050a03ff00fe0803"), CreateDatabaseHex(std::string("\xff\0\xfe", 3)));
  EXPECT_EQ(Usual("8a07080a01751201681807080d"), "8a07080a01751201681801080d");  // Bool of 7.
  EXPECT_EQ(Usual("a208024809"
                  "0820"),
            "a208000820");
  EXPECT_EQ(Usual("ba06050b10050c0a0178"
                  "0803")
                .substr(0, 7),
            "unable ");  // Cut inside a group.
  EXPECT_EQ(Usual("ba06070b10050c0a0178"
                  "0803"),
            CreateDatabaseHex("x"));  // A group.
}

TEST(CommandCodec, CutsNumbersTo32Bits) {
  EXPECT_EQ(Usual("e206130a02613112076175746f67656e2883808080100808"),
            "e2060f0a02613112076175746f67656e28030808");
  EXPECT_EQ(Usual("a2070d0a0175120261311882808080100810"),
            "a207090a0175120261311802"
            "0810");
  EXPECT_EQ(Usual("a2070d0a01751202613118ffffffff0f0810"),
            "a207120a01751202613118ffffffffffffffffff010810");  // -1 in five bytes.
}

TEST(CommandCodec, MergesEmbeddedMessagesThatAreCompleteEach) {
  const auto command = Decode(
      "ba062b0a02613912150a0171108080a4c9ffc189011880c0e285e3682002120e0a017010001880c0e285e3682001"
      "08"
      "03");
  ASSERT_TRUE(command) << command.error().message;
  const auto& create = std::get<model::CreateDatabase>(*command);
  EXPECT_EQ(create.retention_policy->name, "p");
  EXPECT_EQ(create.retention_policy->duration, 0);
  EXPECT_EQ(create.retention_policy->replica_n, 1U);
}

TEST(CommandCodec, SaysWhyAnEnvelopeCannotBeRead) {
  const std::string missing = "unable to unmarshal command: proto: required field \"type\" not set";
  EXPECT_EQ(Usual(""), missing);
  EXPECT_EQ(Usual("ba06050a03666f6f"), missing);
  EXPECT_EQ(Usual("0d03000000"), missing);
  EXPECT_EQ(Usual("ffffff"), "unable to unmarshal command: unexpected EOF");
  EXPECT_EQ(Usual("68656c6c6f2c20776f726c64"),
            "unable to unmarshal command: proto: can't skip unknown wire type 4");
}

TEST(CommandCodec, SaysWhyACommandIsRefused) {
  EXPECT_EQ(Usual("0823"), "invalid command: unknown type 35");
  EXPECT_EQ(Usual("0814"), "invalid command: unknown type 20");
  EXPECT_EQ(Usual("08fdffffffffffffffff01"), "invalid command: unknown type -3");
  EXPECT_EQ(Usual("0803"), "invalid command: CreateDatabase (type 3): body is missing");
  EXPECT_EQ(Usual("0820"), "invalid command: PruneShardGroups (type 32): body is missing");
  EXPECT_EQ(Usual("b806050803"), "invalid command: CreateDatabase (type 3): body has wire type 0");
  EXPECT_EQ(Usual("ba06000803"),
            "invalid command: CreateDatabase (type 3): required field \"Name\" not set");
  EXPECT_EQ(Usual("ba060b0a017812061000180020010803"),
            "invalid command: CreateDatabase (type 3): RetentionPolicy: required field \"Name\" "
            "not set");
  EXPECT_EQ(Usual("aa071d0a1b080110011801320d0a0175120168180022030a01643801400048000811"),
            "invalid command: SetData (type 17): Data: Users: Privileges: required field "
            "\"Privilege\" not set");
}

TEST(CommandCodec, DoesNotLookAtTheBodiesOfDeleteNodeAndUpdateNode) {
  EXPECT_TRUE(Decode("0802"));
  EXPECT_TRUE(Decode("0813"));
  EXPECT_TRUE(Decode("b20604ffffffff0802"));
  EXPECT_TRUE(Decode("ba0704ffffffff0813"));
}

TEST(CommandCodec, TakesOurOwnTypesFromTheLogOnly) {
  const std::string bytes = EncodeCommand(model::RegisterMember{"h:8091", "h:8089", NodeId(7)});
  EXPECT_TRUE(DecodeCommand(bytes, Source::kLog));
  const auto refused = DecodeCommand(bytes, Source::kClient);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error(), (Error{ErrorCode::kInvalid, "invalid command: unknown type 1000"}));
}

TEST(CommandCodec, CarriesACommandIdThatOthersSkip) {
  const model::CommandId id{{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}, 3, 1};
  const std::string bytes = EncodeCommand(model::CreateDatabase{"foo", {}}, id);
  EXPECT_EQ(HexEncode(bytes),
            "ba06050a03666f6f"
            "c23e16"
            "0a100102030405060708090a0b0c0d0e0f10"
            "1003"
            "1801"
            "0803");
  EXPECT_EQ(DecodeCommandId(bytes).value(), id);
  EXPECT_EQ(Usual(HexEncode(bytes)), CreateDatabaseHex("foo"));
  EXPECT_EQ(DecodeCommandId(EncodeCommand(model::CreateDatabase{"foo", {}})).value(), std::nullopt);
}

TEST(CommandCodec, RefusesACommandIdThatIsNotWhole) {
  const auto error = [](std::string_view hex) {
    const auto id = DecodeCommandId(HexDecode(hex).value());
    return id ? "" : id.error().message;
  };
  EXPECT_EQ(error("c23e001003"), "invalid command: command id: required field \"client\" not set");
  EXPECT_EQ(error("c23e070a010110031801"),
            "invalid command: command id: client: 1 bytes instead of 16");
  EXPECT_EQ(error("c03e05"), "invalid command: command id: no message");
}

TEST(CommandCodec, RefusesACommandIdThatNoClientCanMean) {
  const auto error = [](const model::CommandId& id) {
    const auto read = DecodeCommandId(EncodeCommand(model::DropUser{"u"}, id));
    return read ? "" : read.error().message;
  };
  const model::ClientId client{1};
  EXPECT_EQ(error({client, 1, 0}), "");
  EXPECT_EQ(error({client, 1, 1}), "");
  EXPECT_EQ(error({{}, 1, 1}), "invalid command: command id: client is zero");
  EXPECT_EQ(error({client, 0, 0}), "invalid command: command id: sequence is zero");
  EXPECT_EQ(error({client, 1, 2}), "invalid command: command id: acked_below is above sequence");
}

/// Everything that the reference was seen to exit on, and what it refuses itself.
TEST(CommandCodec, RefusesWhatMustNotReachTheLog) {
  std::ifstream in(ALMANAC_CONFORMANCE_DIR "/must_not_crash.json");
  const json::value file = json::parse(
      std::string(std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()));
  std::size_t refused = 0;
  std::size_t accepted = 0;
  for (const json::value& entry : file.at("cases").as_array()) {
    const std::string id(entry.at("id").as_string());
    const std::string reference(entry.at("reference").as_string());
    std::set<std::string> accept;
    for (const json::value& answer : entry.at("accept").as_array()) {
      accept.emplace(answer.as_string());
    }
    const auto command = Decode(entry.at("hex").as_string());
    // Type 7 is a command here, and it is for Apply to say that there is no such database.
    const bool is_type_7 = id.starts_with("type-7") || id == "body-7-wiretype";
    EXPECT_EQ(command.has_value(), reference.starts_with("HTTP 200") || is_type_7) << id;
    if (command) {
      ++accepted;
      EXPECT_EQ(accept.count(id == "type-7-unknown-database" ? "response-error" : "success"), 1U)
          << id;
      continue;
    }
    ++refused;
    EXPECT_EQ(accept.count("http-400"), 1U) << id;
    EXPECT_EQ(command.error().code, ErrorCode::kInvalid) << id;
    const json::value* text = entry.as_object().if_contains("reference_text");
    if (text != nullptr) {
      EXPECT_EQ(command.error().message, text->as_string()) << id;
    } else {
      EXPECT_THAT(command.error().message, StartsWith("invalid command: ")) << id;
    }
  }
  EXPECT_EQ(refused + accepted, 189U);
  EXPECT_GT(accepted, 5U);
}

TEST(ResponseCodec, WritesTheGoldenBytes) {
  EXPECT_EQ(HexEncode(EncodeResponse(ResponseOf({}, MetaIndex(7)))), "08001807");
  EXPECT_EQ(HexEncode(EncodeResponse(ResponseOf(model::Rejected("node not found"), MetaIndex(7)))),
            "0800120e6e6f6465206e6f7420666f756e64");
}

TEST(ResponseCodec, ReadsAnswersOfOtherServers) {
  EXPECT_EQ(DecodeResponse(HexDecode("08011807").value()).value(),
            (Response{true, std::nullopt, MetaIndex(7)}));
  EXPECT_EQ(DecodeResponse(HexDecode("0800120178").value()).value(),
            (Response{false, "x", std::nullopt}));
  EXPECT_THAT(DecodeResponse("").error().message, HasSubstr("\"OK\" not set"));
  EXPECT_FALSE(DecodeResponse(HexDecode("1807").value()));
}

/// Each piece of a message copies what those before it brought.
TEST(CommandCodec, MemoryIsBoundedForClientsOnly) {
  BackwardWriter piece;
  piece.BytesField(900, std::string(1 << 20, 'x'));
  piece.Raw(EncodeData(model::PublicState{}));
  BackwardWriter body;
  for (int i = 0; i < 50; ++i) body.BytesField(1, piece.view());
  BackwardWriter message;
  message.BytesField(100 + model::SetData::kType, body.view());
  message.VarintField(1, model::SetData::kType);
  const std::string command = message.str();
  const auto refused = DecodeCommand(command, Source::kClient);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, HasSubstr("too many messages"));
  // Once it is in the log, all members must read it alike.
  EXPECT_TRUE(DecodeCommand(command, Source::kLog));
}

}  // namespace
}  // namespace almanac::wire
