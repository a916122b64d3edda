// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The codecs' tables against the .proto files, field by field: what protoc's code writes we read,
// and the reverse.
//
// Layer: wire, test. Everything goes by descriptors: a message or a field that the tables forget
// fails here.
#include <set>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include <almanac/command.pb.h>
#include <almanac/data.pb.h>
#include <almanac/entry.pb.h>
#include <gmock/gmock.h>
#include <google/protobuf/unknown_field_set.h>
#include <gtest/gtest.h>

#include "model/commands.h"
#include "testing/kits/samples.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/entry_codec.h"

namespace almanac::wire {
namespace {

namespace pb = google::protobuf;
using testing::HasSubstr;

/// Types whose body the protocol doesn't look at.
bool IgnoresBody(int type) { return type == 2 || type == 19; }

std::string ErrorOf(const Result<model::Command>& result) {
  return result ? "" : result.error().message;
}

template <std::size_t... I>
std::set<int> TypesOf(std::index_sequence<I...>) {
  return {std::variant_alternative_t<I, model::CommandVariant>::kType...};
}

/// A policy that a command brings is looked at only so far.
void ClearIgnored(pb::Message* body) {
  const auto* policy = body->GetDescriptor()->FindFieldByName("RetentionPolicy");
  if (policy == nullptr || policy->message_type() == nullptr) return;
  if (!body->GetReflection()->HasField(*body, policy)) return;
  auto* message = dynamic_cast<schema::RetentionPolicyInfo*>(
      body->GetReflection()->MutableMessage(body, policy));
  message->clear_shardgroups();
  message->clear_subscriptions();
}

TEST(Schema, HasOneMessageForEachCommand) {
  std::set<int> in_schema;
  for (const CommandSample& sample : CommandSamples(Fill::kRequired)) {
    in_schema.insert(sample.type);
    const auto command = DecodeCommand(Envelope(sample.type, sample.body), Source::kLog);
    ASSERT_TRUE(command) << command.error().message;
    EXPECT_EQ(model::Name(*command), sample.name);
  }
  EXPECT_EQ(in_schema,
            TypesOf(std::make_index_sequence<std::variant_size_v<model::CommandVariant>>()));
}

TEST(Schema, CommandsReadAndWrittenAreTheSameBytes) {
  for (const Fill fill : {Fill::kRequired, Fill::kAll}) {
    for (const CommandSample& sample : CommandSamples(fill)) {
      if (IgnoresBody(sample.type)) continue;
      const auto body = NewMessage(*sample.descriptor);
      ASSERT_TRUE(body->ParseFromString(sample.body));
      const auto command = DecodeCommand(Envelope(sample.type, sample.body), Source::kLog);
      ASSERT_TRUE(command) << command.error().message;
      ClearIgnored(body.get());
      EXPECT_EQ(EncodeCommand(*command), Envelope(sample.type, body->SerializeAsString()))
          << sample.name;
    }
  }
}

TEST(Schema, EveryRequiredFieldIsRequired) {
  int removed = 0;
  for (const CommandSample& sample : CommandSamples(Fill::kAll)) {
    if (IgnoresBody(sample.type)) continue;
    const auto body = NewMessage(*sample.descriptor);
    ASSERT_TRUE(body->ParseFromString(sample.body));
    ForEachField(body.get(), [&](const std::string& path, pb::Message* message,
                                 const pb::FieldDescriptor& field) {
      message->GetReflection()->ClearField(message, &field);
      const auto command =
          DecodeCommand(Envelope(sample.type, body->SerializePartialAsString()), Source::kLog);
      EXPECT_EQ(command.has_value(), !field.is_required()) << sample.name << " without " << path;
      if (!field.is_required()) return;
      ++removed;
      EXPECT_THAT(ErrorOf(command), HasSubstr("required field \"" + field.name() + "\" not set"));
      EXPECT_THAT(ErrorOf(command), HasSubstr(sample.name));
    });
  }
  EXPECT_GT(removed, 100);
}

/// A field of another wire type than the schema's is passed over: alone it is as good as missing,
/// beside the right one it is no harm.
TEST(Schema, AnotherWireTypeCountsAsUnknown) {
  for (const CommandSample& sample : CommandSamples(Fill::kAll)) {
    if (IgnoresBody(sample.type)) continue;
    const auto body = NewMessage(*sample.descriptor);
    ASSERT_TRUE(body->ParseFromString(sample.body));
    ForEachField(body.get(), [&](const std::string& path, pb::Message* message,
                                 const pb::FieldDescriptor& field) {
      message->GetReflection()->MutableUnknownFields(message)->AddFixed32(field.number(), 7);
      const auto beside =
          DecodeCommand(Envelope(sample.type, body->SerializeAsString()), Source::kLog);
      EXPECT_TRUE(beside) << sample.name << " with another " << path;
      message->GetReflection()->ClearField(message, &field);
      const auto alone =
          DecodeCommand(Envelope(sample.type, body->SerializePartialAsString()), Source::kLog);
      EXPECT_EQ(alone.has_value(), !field.is_required()) << sample.name << " without " << path;
    });
  }
}

/// An embedded message may come in several pieces, but each must be complete in itself.
TEST(Schema, EveryPieceOfAMessageMustBeComplete) {
  int pieces = 0;
  for (const CommandSample& sample : CommandSamples(Fill::kAll)) {
    if (IgnoresBody(sample.type)) continue;
    const auto body = NewMessage(*sample.descriptor);
    ASSERT_TRUE(body->ParseFromString(sample.body));
    EXPECT_TRUE(DecodeCommand(
        Envelope(sample.type, sample.body) + Envelope(sample.type, sample.body), Source::kLog));
    ForEachField(body.get(), [&](const std::string& path, pb::Message* message,
                                 const pb::FieldDescriptor& field) {
      if (field.message_type() == nullptr) return;
      message->GetReflection()->MutableUnknownFields(message)->AddLengthDelimited(field.number(),
                                                                                  "");
      ++pieces;
      // An empty piece is complete only if its message has no required field.
      EXPECT_EQ(
          DecodeCommand(Envelope(sample.type, body->SerializeAsString()), Source::kLog).has_value(),
          NewMessage(*field.message_type())->IsInitialized())
          << sample.name << " with an empty piece of " << path;
    });
  }
  EXPECT_GT(pieces, 10);
}

TEST(Schema, BodiesInPiecesMustBeCompleteToo) {
  for (const CommandSample& sample : CommandSamples(Fill::kRequired)) {
    if (IgnoresBody(sample.type) || sample.body.empty()) continue;
    const std::string bytes = Envelope(sample.type, sample.body) + Envelope(sample.type, "");
    EXPECT_FALSE(DecodeCommand(bytes, Source::kLog)) << sample.name;
  }
}

TEST(Schema, DataIsReadAndWrittenAsTheSameBytes) {
  for (const Fill fill : {Fill::kRequired, Fill::kAll}) {
    schema::Data data;
    FillSample(fill, &data);
    const auto state = DecodeData(data.SerializeAsString());
    ASSERT_TRUE(state) << state.error().message;
    EXPECT_EQ(EncodeData(*state), data.SerializeAsString());
  }
}

TEST(Schema, EveryRequiredFieldOfDataIsRequired) {
  schema::Data data;
  FillSample(Fill::kAll, &data);
  ForEachField(
      &data, [&](const std::string& path, pb::Message* message, const pb::FieldDescriptor& field) {
        message->GetReflection()->ClearField(message, &field);
        const auto state = DecodeData(data.SerializePartialAsString());
        EXPECT_EQ(state.has_value(), !field.is_required()) << "without " << path;
        if (state) {
          schema::Data written;
          EXPECT_TRUE(written.ParseFromString(EncodeData(*state))) << "without " << path;
        }
      });
}

/// Fields that a later version of the protocol adds anywhere go in and come out.
TEST(Schema, UnknownFieldsOfDataSurvive) {
  schema::Data data;
  FillSample(Fill::kAll, &data);
  int messages = 0;
  const auto add_unknown = [&](pb::Message* message) {
    pb::UnknownFieldSet& fields = *message->GetReflection()->MutableUnknownFields(message);
    fields.AddVarint(90, static_cast<std::uint64_t>(++messages));
    fields.AddLengthDelimited(91, "later");
    fields.AddFixed64(92, 1);
    fields.AddFixed32(999, 1);
  };
  add_unknown(&data);
  const auto visit_all = [&](auto self, pb::Message* message) -> void {
    std::vector<const pb::FieldDescriptor*> fields;
    const pb::Reflection& get = *message->GetReflection();
    get.ListFields(*message, &fields);
    for (const pb::FieldDescriptor* field : fields) {
      if (field->message_type() == nullptr) continue;
      for (int i = 0; i < get.FieldSize(*message, field); ++i) {
        pb::Message* child = get.MutableRepeatedMessage(message, field, i);
        add_unknown(child);
        self(self, child);
      }
    }
  };
  visit_all(visit_all, &data);
  ASSERT_GT(messages, 50);
  const auto state = DecodeData(data.SerializeAsString());
  ASSERT_TRUE(state) << state.error().message;
  EXPECT_EQ(EncodeData(*state), data.SerializeAsString());
}

TEST(Schema, EntriesAreWrittenAsTheSchemaSays) {
  schema::Entry message;
  FillSample(Fill::kAll, &message);
  message.set_version(kEntryVersion);
  const std::string bytes = message.SerializeAsString();
  const auto entry = DecodeEntry(bytes);
  ASSERT_TRUE(entry) << entry.error().message;
  EXPECT_EQ(EncodeEntry(entry->command, entry->context), bytes);
}

TEST(Schema, EveryRequiredFieldOfEntriesIsRequired) {
  schema::Entry message;
  FillSample(Fill::kAll, &message);
  message.set_version(kEntryVersion);
  ForEachField(
      &message, [&](const std::string& path, pb::Message* at, const pb::FieldDescriptor& field) {
        at->GetReflection()->ClearField(at, &field);
        EXPECT_EQ(DecodeEntry(message.SerializePartialAsString()).has_value(), !field.is_required())
            << "without " << path;
      });
}

}  // namespace
}  // namespace almanac::wire
