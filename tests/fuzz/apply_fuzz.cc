// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Sequences of commands, as a hostile log would have them: applied twice they give the same state,
// a snapshot of which is that state.
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "fuzz_target.h"
#include "model/apply/apply.h"
#include "model/cluster.h"
#include "wire/command_codec.h"
#include "wire/data_codec.h"
#include "wire/entry_codec.h"
#include "wire/snapshot_codec.h"

namespace almanac::fuzz {
namespace {

using ClusterPtr = std::shared_ptr<const model::Cluster>;

ClusterPtr ApplyAll(std::string_view input, ClusterPtr cluster) {
  Pieces pieces(input);
  for (std::uint64_t index = 1; index <= 256 && !pieces.AtEnd(); ++index) {
    model::EntryContext context;
    context.log_index = LogIndex(index);
    context.term = Term(1);
    const std::uint8_t flags = pieces.Byte();
    context.retention_autocreate = (flags & 1) != 0;
    if ((flags & 2) != 0) context.cluster_time = static_cast<std::int64_t>(pieces.Number(8));
    if ((flags & 4) != 0) context.random = pieces.Number(8);
    const std::string_view bytes = pieces.Text();
    if (const auto id = wire::DecodeCommandId(bytes)) context.command_id = *id;
    const auto command = wire::DecodeCommand(bytes, wire::Source::kLog);
    cluster = command ? model::Apply(cluster, *command, context).next
                      : model::ApplyUnknown(cluster, command.error().message, context).next;
  }
  return cluster;
}

}  // namespace

void RunOne(std::string_view input) {
  const ClusterPtr cluster = ApplyAll(input, model::EmptyCluster());
  CHECK(ApplyAll(input, model::EmptyCluster())->full_digest() == cluster->full_digest(),
        "applied twice, two states");
  std::string snapshot;
  CHECK(wire::EncodeSnapshot(*cluster, [&](std::string_view bytes) {
          snapshot += bytes;
          return Status();
        }).has_value());
  const auto restored = wire::DecodeSnapshot(snapshot);
  CHECK(restored.has_value(), "a state that can't be restored");
  CHECK((*restored)->full_digest() == cluster->full_digest());
  CHECK(wire::DecodeData(wire::EncodeData(*cluster)).has_value(),
        "a state that clients can't read");
}

}  // namespace almanac::fuzz
