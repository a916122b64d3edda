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
/// In place of the iterators of real nodes: the shard, the measurement and the field. The response
/// is the count as text.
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

/// The response to WriteShard or ExecuteStatement.
[[nodiscard]] std::string OutcomeRecord(wire::data_node::RecordType request, const Status& outcome);
/// kRejected for a partial write, which a repetition cannot cure.
[[nodiscard]] Status OutcomeIn(const Result<std::string>& record);

}  // namespace almanac::testing
