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

#include "base/clock.h"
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
  kRelay,    ///< No read follows, so all further bytes pass on. Writes are of this kind.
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
  /// Whether a stream that is reset after its first points fails the query. That holds for Flux and
  /// for calls such as `count(v)`. Other iterators enter a sorted merge, which drops errors.
  bool notices_cut = false;
  Instant received_at = Instant::min();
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

/// The header byte, and a MapType request without a shard, a measurement or a field. A node answers
/// it from the moment when its shards are loaded until it begins to stop.
inline constexpr std::string_view kHarmlessQuestion("\x02\x1b\0\0\0\0\0\0\0\x04\x12\0\x1a\0", 14);

/// The leader's judgment of a node's copies. All lists are sorted.
struct ReadVerdict {
  std::vector<ShardId> behind{};    ///< The node's copies of these shards are unfit for reads.
  std::vector<ShardId> covered{};   ///< Another owner of each of these shards is fit for reads.
  std::vector<ShardId> changing{};  ///< Those of them whose owners a job is changing.

  /// After a refusal, the asker avoids the node for all shards of the request, and fails if one of
  /// them has no other owner.
  [[nodiscard]] bool Refuses(const std::vector<ShardId>& shards) const;
  [[nodiscard]] bool Covers(const std::vector<ShardId>& shards) const;
  [[nodiscard]] bool IsChanging(const std::vector<ShardId>& shards) const;
};

/// Follows the frames after a reply's head, in constant memory. A node closes a stream in the same
/// way after an error as after the last point. But only a whole iterator ends with a trace, and
/// only a whole Flux stream with a trailer.
class PointStream {
 public:
  explicit PointStream(ReadKind kind = ReadKind::kCreateIterator)
      : is_flux_(kind != ReadKind::kCreateIterator) {}

  void Add(std::string_view bytes);
  [[nodiscard]] bool is_flux() const { return is_flux_; }
  [[nodiscard]] bool is_empty() const { return is_empty_; }
  /// Whether a complete frame has had points, and not only statistics.
  [[nodiscard]] bool has_points() const { return has_points_; }
  [[nodiscard]] bool is_whole() const { return has_end_mark_ && position_ == 0; }

 private:
  void EndFrame();

  bool is_flux_;
  std::array<char, 13> start_{};  ///< The first bytes of the present frame.
  std::uint64_t position_ = 0;    ///< Within that frame.
  bool is_empty_ = true;
  bool has_points_ = false;
  bool has_end_mark_ = false;
};

[[nodiscard]] std::uint64_t BigEndianNumber(std::string_view bytes);

}  // namespace almanac::gateway
