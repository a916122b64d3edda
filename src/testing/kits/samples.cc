// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/kits/samples.h"

#include <algorithm>
#include <cstdint>
#include <memory>

#include <almanac/command.pb.h>
#include <almanac/data.pb.h>
#include <google/protobuf/unknown_field_set.h>

#include "base/check.h"

namespace almanac::wire {
namespace {

namespace pb = google::protobuf;

constexpr int kCommandIdExtension = 1000;
constexpr int kFirstOwn = 1000;

bool IsLeftOut(const pb::FieldDescriptor& field) {
  // Legacy fields take the place of others; fields of ours mean nothing from outside.
  return field.name() == "Nodes" || field.name() == "OwnerIDs" || field.number() >= kFirstOwn;
}

/// Gives each value that it fills in another number, and text that sorts as it was made.
class Filler {
 public:
  explicit Filler(Fill fill) : fill_(fill) {}

  void FillMessage(pb::Message* message) {
    const pb::Descriptor& type = *message->GetDescriptor();
    for (int i = 0; i < type.field_count(); ++i) {
      const pb::FieldDescriptor& field = *type.field(i);
      if (fill_ == Fill::kRequired ? !field.is_required() : IsLeftOut(field)) continue;
      const int count = field.is_repeated() ? 2 : 1;
      for (int n = 0; n < count; ++n) FillField(message, field);
    }
  }

 private:
  std::string NextText() {
    if (fill_ == Fill::kRequired) return "";
    const std::string digits = std::to_string(++counter_);
    return "text" + std::string(6 - digits.size(), '0') + digits;
  }
  std::uint64_t NextNumber() { return fill_ == Fill::kRequired ? 0 : 1'000'000 + ++counter_; }

  void FillField(pb::Message* message, const pb::FieldDescriptor& field) {
    const pb::Reflection& set = *message->GetReflection();
    const bool is_repeated = field.is_repeated();
    switch (field.cpp_type()) {
      case pb::FieldDescriptor::CPPTYPE_MESSAGE:
        return FillMessage(is_repeated ? set.AddMessage(message, &field)
                                       : set.MutableMessage(message, &field));
      case pb::FieldDescriptor::CPPTYPE_STRING:
        if (is_repeated) return set.AddString(message, &field, NextText());
        return set.SetString(message, &field, TextOf(field));
      case pb::FieldDescriptor::CPPTYPE_BOOL:
        return set.SetBool(message, &field, fill_ == Fill::kAll);
      case pb::FieldDescriptor::CPPTYPE_INT32:
        return set.SetInt32(message, &field, -static_cast<std::int32_t>(NextNumber()));
      case pb::FieldDescriptor::CPPTYPE_INT64:
        return set.SetInt64(message, &field, -static_cast<std::int64_t>(NextNumber()));
      case pb::FieldDescriptor::CPPTYPE_UINT32:
        return set.SetUInt32(message, &field, static_cast<std::uint32_t>(NextNumber()));
      case pb::FieldDescriptor::CPPTYPE_UINT64:
        if (is_repeated) return set.AddUInt64(message, &field, NextNumber());
        return set.SetUInt64(message, &field, NextNumber());
      default:
        PANIC("a field type that the schema doesn't have");
    }
  }

  std::string TextOf(const pb::FieldDescriptor& field) {
    if (field.name() == "client" || field.name() == "group_id") return std::string(16, 'c');
    return NextText();
  }

  const Fill fill_;
  std::uint64_t counter_ = 0;
};

void Walk(const std::string& path, pb::Message* message, const FieldVisit& visit) {
  const pb::Reflection& get = *message->GetReflection();
  std::vector<const pb::FieldDescriptor*> fields;
  get.ListFields(*message, &fields);
  for (const pb::FieldDescriptor* field : fields) {
    const std::string here = path + (path.empty() ? "" : ".") + field->name();
    const std::unique_ptr<pb::Message> saved(message->New());
    saved->CopyFrom(*message);
    visit(here, message, *field);
    message->CopyFrom(*saved);
    if (field->cpp_type() != pb::FieldDescriptor::CPPTYPE_MESSAGE) continue;
    const int count = field->is_repeated() ? get.FieldSize(*message, field) : 1;
    for (int i = 0; i < count; ++i) {
      pb::Message* child = field->is_repeated() ? get.MutableRepeatedMessage(message, field, i)
                                                : get.MutableMessage(message, field);
      Walk(field->is_repeated() ? here + "[" + std::to_string(i) + "]" : here, child, visit);
    }
  }
}

}  // namespace

void FillSample(Fill fill, pb::Message* message) { Filler(fill).FillMessage(message); }

std::unique_ptr<pb::Message> NewMessage(const pb::Descriptor& descriptor) {
  return std::unique_ptr<pb::Message>(
      pb::MessageFactory::generated_factory()->GetPrototype(&descriptor)->New());
}

std::vector<CommandSample> CommandSamples(Fill fill) {
  const pb::FileDescriptor& file = *schema::Command::descriptor()->file();
  std::vector<CommandSample> samples;
  for (int i = 0; i < file.extension_count(); ++i) {
    const pb::FieldDescriptor& extension = *file.extension(i);
    if (extension.number() == kCommandIdExtension) continue;
    const pb::Descriptor& type = *extension.message_type();
    const std::unique_ptr<pb::Message> body = NewMessage(type);
    FillSample(fill, body.get());
    samples.push_back({extension.number() - 100, type.name(), body->SerializeAsString(), &type});
  }
  std::sort(samples.begin(), samples.end(),
            [](const auto& a, const auto& b) { return a.type < b.type; });
  return samples;
}

std::string Envelope(int type, const std::string& body) {
  pb::UnknownFieldSet fields;
  fields.AddLengthDelimited(100 + type, body);
  fields.AddVarint(1, static_cast<std::uint64_t>(type));
  std::string bytes;
  CHECK(fields.SerializeToString(&bytes));
  return bytes;
}

void ForEachField(pb::Message* root, const FieldVisit& visit) { Walk("", root, visit); }

}  // namespace almanac::wire
