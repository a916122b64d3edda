// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Requests that fake data nodes send to each other, and that the product never sends.
//
// Layer: testing. Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "wire/data_node_codec.h"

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
/// The first `count` texts of such a message; missing ones are empty.
[[nodiscard]] std::vector<std::string> TextsIn(std::string_view message, std::size_t count);

/// The response to WriteShard or ExecuteStatement.
[[nodiscard]] std::string OutcomeRecord(wire::data_node::RecordType request, const Status& outcome);
/// kRejected for a partial write, which a repetition cannot cure.
[[nodiscard]] Status OutcomeIn(const Result<std::string>& record);

}  // namespace almanac::testing
