// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The data node's half of wire/data_node_codec.h and wire/point_codec.h: it decodes requests and
// points, and encodes responses.
//
// Layer: testing. Pure functions, for fakes of a data node.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/strong_id.h"
#include "wire/data_node_codec.h"
#include "wire/point_codec.h"

namespace almanac::wire::data_node {

struct MeasurementNamesAnswer {
  std::vector<std::string> names;
  std::optional<std::string> error;
  friend bool operator==(const MeasurementNamesAnswer&, const MeasurementNamesAnswer&) = default;
};

// These functions take a message without its record header, and fail with kCorrupt if it is
// malformed.
[[nodiscard]] Result<WriteShardRequest> DecodeWriteShardRequest(std::string_view message);
[[nodiscard]] Result<MeasurementNamesRequest> DecodeMeasurementNamesRequest(
    std::string_view message);
[[nodiscard]] Result<CopyShardRequest> DecodeCopyShardRequest(std::string_view message);
[[nodiscard]] Result<RemoveShardRequest> DecodeRemoveShardRequest(std::string_view message);
[[nodiscard]] Result<RemoveHintedHandoffRequest> DecodeRemoveHintedHandoffRequest(
    std::string_view message);
[[nodiscard]] Result<JoinClusterRequest> DecodeJoinClusterRequest(std::string_view message);

// These return the whole record.
[[nodiscard]] std::string EncodeAnswer(const WriteShardAnswer& answer);
[[nodiscard]] std::string EncodeAnswer(const MeasurementNamesAnswer& answer);
[[nodiscard]] std::string EncodeAnswer(const TaskStatementAnswer& answer);
[[nodiscard]] std::string EncodeAnswer(const IteratorCostAnswer& answer);
[[nodiscard]] std::string EncodeAnswer(const JoinClusterAnswer& answer);
[[nodiscard]] std::string EncodeAnswer(const ListShardsAnswer& answer);
[[nodiscard]] std::string EncodeAnswer(RecordType request, const PlainAnswer& answer);

/// kCorrupt if the bytes are not a point. Does not parse the series key or the fields.
[[nodiscard]] Result<Point> DecodePoint(std::string_view bytes);

}  // namespace almanac::wire::data_node
