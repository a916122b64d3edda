// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Messages made from their descriptors, so that tests cover every field of every message, added
// ones too.
//
// Layer: wire, for its tests.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <google/protobuf/message.h>

namespace almanac::wire {

/// How much of a message a sample has.
enum class Fill {
  kRequired,  ///< What must be there, with zeros in it.
  kAll,       ///< Everything but legacy fields and fields of ours, each value a different one.
};

/// Fills `message`, embedded messages included. Repeated fields get two elements.
void FillSample(Fill fill, google::protobuf::Message* message);

/// One body for each extension of Command, by command type, in the order of types.
struct CommandSample {
  int type = 0;
  std::string name;  ///< "CreateDatabase"
  std::string body;  ///< Serialised, complete.
  const google::protobuf::Descriptor* descriptor = nullptr;
};
[[nodiscard]] std::vector<CommandSample> CommandSamples(Fill fill);

/// The envelope around a body: the extension of 100 + `type`, then `type`.
[[nodiscard]] std::string Envelope(int type, const std::string& body);

/// A new, empty message of that type.
[[nodiscard]] std::unique_ptr<google::protobuf::Message> NewMessage(
    const google::protobuf::Descriptor& descriptor);

/// visit(path, message, field) for every field that is set in `message`, at any depth; visit may
/// change the message, which is restored afterwards. The path reads "Data.Databases[0].Name".
using FieldVisit = std::function<void(const std::string& path, google::protobuf::Message* message,
                                      const google::protobuf::FieldDescriptor& field)>;
void ForEachField(google::protobuf::Message* root, const FieldVisit& visit);

}  // namespace almanac::wire
