// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a metadata server and a data node say to each other on the data node's TCP port.
//
// Layer: wire. Source: the data nodes' cluster protocol. A record is one byte that names its type,
// eight bytes of signed big-endian length, and a protobuf message; two requests are the type byte
// alone.
#pragma once

#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/error.h"
#include "base/strong_id.h"

namespace almanac::wire::data_node {

/// First byte of a connection to the data node's port that wants this protocol.
inline constexpr char kHeaderByte = 2;

/// Record types. Each answer's number is one above its request's.
enum class RecordType : std::uint8_t {
  kWriteShard = 1,
  kStatement = 3,
  kTaskStatement = 5,
  kMeasurementNames = 7,
  kIteratorCost = 23,
  kMapType = 27,
  kBackupShard = 31,
  kCopyShard = 33,
  kRemoveShard = 35,
  kListShards = 37,
  kJoinCluster = 39,
  kLeaveCluster = 41,
  kRemoveHintedHandoff = 43,
  kDeleteOrder = 101,  ///< Only a gateway knows these two; see delete_orders.h and deliveries.h.
  kDeliveries = 103,
};
[[nodiscard]] constexpr std::uint8_t AnswerType(RecordType request) {
  return static_cast<std::uint8_t>(static_cast<std::uint8_t>(request) + 1);
}

/// Bytes of a record ahead of its message.
inline constexpr std::size_t kRecordHeadBytes = 9;

struct WriteShardRequest {
  ShardId shard;
  std::vector<std::string> points;  ///< See point_codec.h.
  /// Without these two, a node that lacks the shard drops the points and reports success.
  std::string database;
  std::string policy;
  friend bool operator==(const WriteShardRequest&, const WriteShardRequest&) = default;
};

struct WriteShardAnswer {
  std::int32_t code = 0;  ///< 0 is success.
  std::string message;
  friend bool operator==(const WriteShardAnswer&, const WriteShardAnswer&) = default;
};

/// A DELETE or DROP for this node alone. It has a WriteShardAnswer.
struct StatementRequest {
  std::string statement;
  std::string database;
};

/// A statement for the node's own list of queries, such as SHOW QUERIES.
struct TaskStatementRequest {
  std::string statement;
};

struct TaskStatementAnswer {
  std::string result_json;  ///< One result of the HTTP API's responses to queries.
  std::optional<std::string> error;
};

struct MeasurementNamesRequest {
  std::string database;
  friend bool operator==(const MeasurementNamesRequest&, const MeasurementNamesRequest&) = default;
};

/// Asks how many series of the matching measurements the index of one shard has.
struct IteratorCostRequest {
  struct Measurements {
    std::string regex = "^";  ///< The default matches every name.
  };
  ShardId shard;
  Measurements measurements{};
  std::string options{};  ///< An encoded message. The empty one selects every series.
};

struct IteratorCostAnswer {
  struct Cost {
    std::uint64_t series = 0;
  };
  std::optional<std::string> error;
  std::optional<Cost> cost;
};

/// Asks for the type of one field in some shards. Both names are unescaped.
struct MapTypeRequest {
  struct Measurement {
    std::string name;
    std::optional<std::string> regex{};  ///< In place of the name.
  };
  std::vector<ShardId> shards;
  Measurement measurement;
  std::string field;
};

struct MapTypeAnswer {
  // InfluxQL's data types.
  static constexpr std::uint64_t kUnknown = 0;
  static constexpr std::uint64_t kFloat = 1;
  static constexpr std::uint64_t kInteger = 2;
  static constexpr std::uint64_t kString = 3;
  static constexpr std::uint64_t kBoolean = 4;
  static constexpr std::uint64_t kTag = 7;
  static constexpr std::uint64_t kUnsigned = 9;

  std::uint64_t type = kUnknown;
};

/// Asks a gateway to leave out the blocks that have no value of these times. A node ignores it.
struct ExcerptRequest {
  std::string database{};
  std::string policy{};
  std::int64_t first = 0;
  std::int64_t last = 0;
  friend bool operator==(const ExcerptRequest&, const ExcerptRequest&) = default;
};

/// A value for `since` that is so late that the response contains no file.
inline constexpr std::int64_t kSinceNever = std::numeric_limits<std::int64_t>::max();

/// Answered by the shard's bytes and the connection's end, without a record.
struct BackupShardRequest {
  ShardId shard;
  /// Only files modified after this time, in Unix nanoseconds, are sent.
  std::optional<std::int64_t> since;
  std::optional<ExcerptRequest> excerpt{};
  friend bool operator==(const BackupShardRequest&, const BackupShardRequest&) = default;
};

/// Almanac sends this only to test a connection. A node drops tombstones when it copies a shard
/// this way, and can stall.
struct CopyShardRequest {
  std::string host;  ///< TCP address of the node that has the shard.
  std::string database;
  std::string policy;
  ShardId shard;
  /// Nanoseconds; anything before the epoch means everything.
  std::optional<std::int64_t> since;
  friend bool operator==(const CopyShardRequest&, const CopyShardRequest&) = default;
};

struct RemoveShardRequest {
  ShardId shard;
  friend bool operator==(const RemoveShardRequest&, const RemoveShardRequest&) = default;
};

struct RemoveHintedHandoffRequest {
  NodeId node;
  friend bool operator==(const RemoveHintedHandoffRequest&,
                         const RemoveHintedHandoffRequest&) = default;
};

struct JoinClusterRequest {
  std::vector<std::string> meta_servers;  ///< HTTP addresses; the data node asks the first one.
  bool update = false;                    ///< It is registered already.
  friend bool operator==(const JoinClusterRequest&, const JoinClusterRequest&) = default;
};

/// The data node as it was registered.
struct NodeInfo {
  NodeId id;
  std::string http_address;
  std::string tcp_address;
  friend bool operator==(const NodeInfo&, const NodeInfo&) = default;
};

struct JoinClusterAnswer {
  std::optional<NodeInfo> node;
  std::optional<std::string> error;  ///< There, even empty: it failed.
  friend bool operator==(const JoinClusterAnswer&, const JoinClusterAnswer&) = default;
};

struct ListShardsAnswer {
  std::string shards_json;  ///< {"<shard id>": {..}, ..}
  std::optional<std::string> error;
  friend bool operator==(const ListShardsAnswer&, const ListShardsAnswer&) = default;
};

/// The answer to every other request.
struct PlainAnswer {
  std::optional<std::string> error;
  friend bool operator==(const PlainAnswer&, const PlainAnswer&) = default;
};

// Requests as they go out, record head included.
[[nodiscard]] std::string EncodeRequest(const WriteShardRequest& request);
[[nodiscard]] std::string EncodeRequest(const StatementRequest& request);
[[nodiscard]] std::string EncodeRequest(const TaskStatementRequest& request);
[[nodiscard]] std::string EncodeRequest(const MeasurementNamesRequest& request);
[[nodiscard]] std::string EncodeRequest(const IteratorCostRequest& request);
[[nodiscard]] std::string EncodeRequest(const MapTypeRequest& request);
[[nodiscard]] std::string EncodeRequest(const BackupShardRequest& request);
[[nodiscard]] std::string EncodeRequest(const CopyShardRequest& request);
[[nodiscard]] std::string EncodeRequest(const RemoveShardRequest& request);
[[nodiscard]] std::string EncodeRequest(const RemoveHintedHandoffRequest& request);
[[nodiscard]] std::string EncodeRequest(const JoinClusterRequest& request);
/// kListShards and kLeaveCluster: the type byte alone.
[[nodiscard]] std::string EncodeBareRequest(RecordType type);

/// The message's length, from the nine bytes ahead of an answer. kCorrupt for another type than
/// `expected`, for a negative length and for one above `length_max`.
[[nodiscard]] Result<std::size_t> DecodeAnswerHead(std::string_view head, RecordType request,
                                                   std::size_t length_max);

/// kCorrupt if the bytes are no such message. No bytes at all are success where nothing is
/// required.
[[nodiscard]] Result<JoinClusterAnswer> DecodeJoinClusterAnswer(std::string_view message);
[[nodiscard]] Result<ListShardsAnswer> DecodeListShardsAnswer(std::string_view message);
[[nodiscard]] Result<IteratorCostAnswer> DecodeIteratorCostAnswer(std::string_view message);
[[nodiscard]] Result<MapTypeAnswer> DecodeMapTypeAnswer(std::string_view message);
[[nodiscard]] Result<TaskStatementAnswer> DecodeTaskStatementAnswer(std::string_view message);
[[nodiscard]] Result<WriteShardAnswer> DecodeWriteShardAnswer(std::string_view message);
[[nodiscard]] Result<StatementRequest> DecodeStatementRequest(std::string_view message);
[[nodiscard]] Result<BackupShardRequest> DecodeBackupShardRequest(std::string_view message);
[[nodiscard]] Result<PlainAnswer> DecodePlainAnswer(std::string_view message);

}  // namespace almanac::wire::data_node
