// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/marker.h"

#include "datanode/point_encoder.h"
#include "datanode/shard_stream.h"

namespace almanac::datanode {
namespace {

ShardPath PathOfMarker(std::uint64_t epoch) {
  return {std::string(kMarkerDatabase), std::string(kMarkerPolicy), MarkerOf(epoch)};
}

}  // namespace

Status CreateMarker(const Client& client, const std::string& address, std::uint64_t epoch) {
  const ShardPath path = PathOfMarker(epoch);
  if (Status created = client.CreateShard(address, path); !created) return created;
  return PointEncoder::For("marker#!~#present", tsm::ValueType::kBoolean)
      .and_then([](PointEncoder encoder) { return encoder.Encode(0, 1, ""); })
      .and_then([&](std::string point) {
        return client.WriteShard(address, path.id, {std::move(point)});
      })
      .and_then([&] { return StreamsShard(client, address, path.id); })
      .and_then([&](bool has_flushed) -> Status {
        // The flush has emptied the write-ahead log. An empty write causes no flush, so its few
        // bytes stay in the log.
        if (has_flushed) return client.WriteShard(address, path.id, {});
        return Fail(ErrorCode::kPrecondition, "data node " + address + " cannot flush its marker");
      });
}

Result<std::uint64_t> MeasureMarkerFiles(const Client& client, const std::string& address,
                                         std::uint64_t epoch) {
  const auto stream = ShardStream::Open(
      client, address, PathOfMarker(epoch),
      {.proves_flush = false, .flush_patience = Duration::zero(), .confirms_end = false});
  if (!stream) return std::unexpected(stream.error());
  for (;;) {
    const auto next = (*stream)->Next();
    if (!next) return std::unexpected(next.error());
    if (!next->has_value()) return (*stream)->tally().tsm_bytes;
  }
}

}  // namespace almanac::datanode
