// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the gateway concludes from the messages between two data nodes. The *asker* is the node that
// runs a query, and sends its reads to this gateway's node. docs/gateway.md lists the rules.
//
// Layer: gateway. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/strong_id.h"

namespace almanac::gateway {

/// The requests that the gateway inspects. The type of a reply is one above that of its request.
enum class ReadKind : std::uint8_t {
  kReadFilter = 17,  ///< Flux and Prometheus use this one and the next.
  kReadGroup = 19,
  kCreateIterator = 21,
  kFieldDimensions = 25,
  kMapType = 27,
};

enum class Handling : std::uint8_t {
  kInspect,  ///< A ReadKind.
  kPass,     ///< One message goes each way, and a read may follow on the same connection.
  kRelay,    ///< No read follows, so all further bytes pass unchanged. Writes are of this kind.
};
[[nodiscard]] Handling HandlingOf(std::uint8_t request_type);

/// The numbers are those of InfluxQL.
enum class ValueType : std::uint8_t {
  kUnknown = 0,
  kFloat = 1,
  kInteger = 2,
  kString = 3,
  kBoolean = 4,
  kUnsigned = 9,
};

/// The type of the points that any node returns for an iterator's expression, such as
/// `max(v::integer)`. The asker has already resolved the types of its fields.
[[nodiscard]] ValueType ImpliedType(std::string_view expression);

struct ReadRequest {
  ReadKind kind = ReadKind::kMapType;
  std::vector<ShardId> shards{};
  ValueType implied = ValueType::kUnknown;  ///< Only for kCreateIterator.
  /// False for the reads of SHOW statements, and for Almanac's own, which name no database.
  bool is_for_points = true;
};
/// Nothing if the message is malformed.
[[nodiscard]] std::optional<ReadRequest> ParseReadRequest(ReadKind kind, std::string_view message);

struct ReadReply {
  std::optional<std::string> error{};
  bool has_type = false;
};
/// For any kind but kFieldDimensions. Nothing if the message is malformed.
[[nodiscard]] std::optional<ReadReply> ParseReadReply(ReadKind kind, std::string_view message);

/// The whole record that replaces an iterator's reply without a type. The asker takes such a reply
/// for floats, and if it arrives first, discards the points of all other types from other nodes.
[[nodiscard]] std::string EmptyIteratorReply(ValueType type);

/// The leader's judgment of a node's copies. Both lists are sorted.
struct ReadVerdict {
  std::vector<ShardId> behind{};   ///< The node's copies of these shards are unfit for reads.
  std::vector<ShardId> covered{};  ///< Another owner of each of these shards is fit for reads.

  /// After a refusal, the asker avoids the node for all shards of the request, and fails if one of
  /// them has no other owner.
  [[nodiscard]] bool Refuses(const std::vector<ShardId>& shards) const;
};

/// Follows the frames of an iterator's stream in constant memory. A node closes the stream in the
/// same way after an error as after the last point, but only a whole stream ends with a trace.
class PointStream {
 public:
  void Add(std::string_view bytes);
  [[nodiscard]] bool is_whole() const { return ends_with_trace_ && position_ == 0; }

 private:
  std::array<char, 13> start_{};  ///< Of the present frame: its length, and nine more bytes.
  std::uint64_t position_ = 0;    ///< Within that frame.
  bool ends_with_trace_ = false;
};

[[nodiscard]] std::uint64_t BigEndianNumber(std::string_view bytes);

}  // namespace almanac::gateway
