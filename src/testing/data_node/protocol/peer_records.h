// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Records of a data node's TCP port for which wire has no codec.
//
// Layer: testing. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "testing/data_node/protocol/node_codec.h"
#include "tsm/block.h"

namespace almanac::testing {

/// ExecuteStatement, as on real nodes: the statement and the database.
inline constexpr auto kStatementRecord = static_cast<wire::data_node::RecordType>(3);
/// CreateIterator, which the fake uses only for counts.
inline constexpr auto kCountRecord = static_cast<wire::data_node::RecordType>(21);

/// All that a node sends for one request. The last byte is no record type, so the other node closes
/// the connection after its response.
[[nodiscard]] std::string PeerCall(std::string_view record);
/// A record whose protobuf message has these texts as the fields 1, 2 and so on.
[[nodiscard]] std::string TextsRecord(wire::data_node::RecordType type,
                                      const std::vector<std::string>& texts);
/// Field `number` of a message: its bytes, or the decimal digits of a number. Empty if missing.
[[nodiscard]] std::string TextIn(std::string_view message, std::uint32_t number);
/// The response to MapType, with InfluxQL's number for the type; 0 means unknown.
[[nodiscard]] std::string FieldTypeRecord(std::optional<tsm::ValueType> type);

/// A count's request and response have enough of a real node's form to pass a gateway. The request
/// has the shard in field 1, the measurement in field 2.3, and the counted field in field 3.2.
[[nodiscard]] std::string CountRequest(ShardId shard, std::string_view database,
                                       std::string_view measurement, std::string_view field);
[[nodiscard]] std::string CountResponse(std::uint64_t count);
/// Empty unless the response is whole.
[[nodiscard]] std::optional<std::uint64_t> CountIn(std::string_view response);

/// The response to WriteShard or ExecuteStatement.
[[nodiscard]] std::string OutcomeRecord(wire::data_node::RecordType request, const Status& outcome);
/// kRejected for a partial write, which a repetition cannot cure.
[[nodiscard]] Status OutcomeIn(const Result<std::string>& record);

}  // namespace almanac::testing
