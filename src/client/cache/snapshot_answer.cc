// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/cache/snapshot_answer.h"

#include <charconv>
#include <utility>

#include "http/gzip.h"
#include "wire/data_codec.h"

namespace almanac::client {

model::GroupId GroupOf(const http::ClientResponse& response) {
  const auto group = model::ParseGroupId(response.headers.Get("Almanac-Group").value_or(""));
  return group ? *group : model::GroupId{};
}

std::optional<MetaIndex> IndexOf(const http::ClientResponse& response) {
  const auto text = response.headers.Get("Influxdb-Metaindex");
  std::uint64_t index = 0;
  if (!text || std::from_chars(text->data(), text->data() + text->size(), index).ec != std::errc())
    return std::nullopt;
  return MetaIndex(index);
}

bool KnowsNoLeader(const http::ClientResponse& ping) {
  return ping.status == 200 && ping.body.empty();
}

bool IsMarkedStale(const http::ClientResponse& response) {
  return response.headers.Get("Almanac-Stale") == std::string_view("true");
}

std::string_view MembersOf(const http::ClientResponse& response) {
  return response.headers.Get("Almanac-Members").value_or("");
}

namespace {

ClusterPtr VersionOf(model::PublicState state, const model::GroupId& group) {
  model::PrivateState internal;
  internal.group_id = group;
  return std::make_shared<const model::Cluster>(std::move(state), std::move(internal));
}

/// read(data) turns the metadata in the answer into a state.
template <typename Read>
Result<SnapshotAnswer> Parse(const http::ClientResponse& response, Read read) {
  std::string unpacked;
  std::string_view data = response.body;
  if (http::HasToken(response.headers.Get("Content-Encoding").value_or(""), "gzip")) {
    auto plain = http::Gunzip(data, kSnapshotBytesMax);
    if (!plain) return std::unexpected(std::move(plain.error()));
    unpacked = std::move(*plain);
    data = unpacked;
  }
  Result<model::PublicState> state = read(data);
  if (!state) return std::unexpected(std::move(state.error()));
  return SnapshotAnswer{VersionOf(std::move(*state), GroupOf(response)), IsMarkedStale(response)};
}

}  // namespace

Result<ClusterPtr> DecodeVersion(std::string_view data, const model::GroupId& group) {
  auto state = wire::DecodeData(data);
  if (!state) return std::unexpected(std::move(state.error()));
  return VersionOf(std::move(*state), group);
}

Result<SnapshotAnswer> ParseSnapshot(const http::ClientResponse& response) {
  return Parse(response, wire::DecodeData);
}

Result<SnapshotAnswer> ParseSnapshot(const http::ClientResponse& response,
                                     wire::DataReader& reader) {
  return Parse(response, [&](std::string_view data) { return reader.Read(data); });
}

}  // namespace almanac::client
