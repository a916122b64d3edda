// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/data_node_codec.h"

#include <tuple>
#include <utility>

#include "wire/protobuf/layout.h"

namespace almanac::wire {

namespace dn = data_node;

template <>
struct Layout<dn::WriteShardRequest> {
  using T = dn::WriteShardRequest;
  static constexpr auto kRows = std::tuple{
      Required(1, "ShardID", &T::shard), Repeated(2, "Points", &T::points),
      Defaulted(3, "Database", &T::database), Defaulted(4, "RetentionPolicy", &T::policy)};
};

template <>
struct Layout<dn::MeasurementNamesRequest> {
  using T = dn::MeasurementNamesRequest;
  static constexpr auto kRows = std::tuple{Required(1, "Database", &T::database)};
};

template <>
struct Layout<dn::MeasurementNamesAnswer> {
  using T = dn::MeasurementNamesAnswer;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "Names", &T::names), Optional(2, "Err", &T::error)};
};

template <>
struct Layout<dn::WriteShardAnswer> {
  using T = dn::WriteShardAnswer;
  static constexpr auto kRows =
      std::tuple{Required(1, "Code", &T::code), Defaulted(2, "Message", &T::message)};
};

template <>
struct Layout<dn::BackupShardRequest> {
  using T = dn::BackupShardRequest;
  static constexpr auto kRows =
      std::tuple{Required(1, "ShardID", &T::shard), Optional(2, "Since", &T::since)};
};

template <>
struct Layout<dn::CopyShardRequest> {
  using T = dn::CopyShardRequest;
  static constexpr auto kRows =
      std::tuple{Required(1, "Host", &T::host), Required(2, "Database", &T::database),
                 Required(3, "Policy", &T::policy), Required(4, "ShardID", &T::shard),
                 Optional(5, "Since", &T::since)};
};

template <>
struct Layout<dn::RemoveShardRequest> {
  using T = dn::RemoveShardRequest;
  static constexpr auto kRows = std::tuple{Required(1, "ShardID", &T::shard)};
};

template <>
struct Layout<dn::RemoveHintedHandoffRequest> {
  using T = dn::RemoveHintedHandoffRequest;
  static constexpr auto kRows = std::tuple{Required(1, "NodeID", &T::node)};
};

template <>
struct Layout<dn::JoinClusterRequest> {
  using T = dn::JoinClusterRequest;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "MetaServers", &T::meta_servers), Required(2, "Update", &T::update)};
};

template <>
struct Layout<dn::NodeInfo> {
  using T = dn::NodeInfo;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), Defaulted(2, "Addr", &T::http_address),
                 Defaulted(3, "TCPAddr", &T::tcp_address)};
};

template <>
struct Layout<dn::JoinClusterAnswer> {
  using T = dn::JoinClusterAnswer;
  static constexpr auto kRows =
      std::tuple{Optional(1, "Node", &T::node), Optional(2, "Err", &T::error)};
};

template <>
struct Layout<dn::ListShardsAnswer> {
  using T = dn::ListShardsAnswer;
  static constexpr auto kRows =
      std::tuple{Required(1, "Shards", &T::shards_json), Optional(2, "Err", &T::error)};
};

template <>
struct Layout<dn::PlainAnswer> {
  using T = dn::PlainAnswer;
  static constexpr auto kRows = std::tuple{Optional(1, "Err", &T::error)};
};

}  // namespace almanac::wire

namespace almanac::wire::data_node {
namespace {

template <typename T>
std::string EncodeRecord(std::uint8_t type, const T& message) {
  BackwardWriter out(128);
  EncodeMessage(message, out);
  std::string record(1, static_cast<char>(type));
  for (int shift = 56; shift >= 0; shift -= 8) {
    record += static_cast<char>(std::uint64_t{out.size()} >> shift & 0xFF);
  }
  record += out.view();
  return record;
}

template <typename T>
std::string EncodeRequestRecord(RecordType type, const T& message) {
  return EncodeRecord(static_cast<std::uint8_t>(type), message);
}

template <typename T>
Result<T> Decode(std::string_view message, std::string_view what) {
  DecodeScope scope;
  T out;
  if (!DecodeMessage(message, scope, &out)) {
    return Fail(ErrorCode::kCorrupt, std::string(what) + ": " + scope.path + scope.error);
  }
  return out;
}

}  // namespace

std::string EncodeRequest(const WriteShardRequest& request) {
  return EncodeRequestRecord(RecordType::kWriteShard, request);
}
std::string EncodeRequest(const MeasurementNamesRequest& request) {
  return EncodeRequestRecord(RecordType::kMeasurementNames, request);
}
std::string EncodeRequest(const BackupShardRequest& request) {
  return EncodeRequestRecord(RecordType::kBackupShard, request);
}
std::string EncodeRequest(const CopyShardRequest& request) {
  return EncodeRequestRecord(RecordType::kCopyShard, request);
}
std::string EncodeRequest(const RemoveShardRequest& request) {
  return EncodeRequestRecord(RecordType::kRemoveShard, request);
}
std::string EncodeRequest(const RemoveHintedHandoffRequest& request) {
  return EncodeRequestRecord(RecordType::kRemoveHintedHandoff, request);
}
std::string EncodeRequest(const JoinClusterRequest& request) {
  return EncodeRequestRecord(RecordType::kJoinCluster, request);
}
std::string EncodeBareRequest(RecordType type) { return std::string(1, static_cast<char>(type)); }

Result<std::size_t> DecodeAnswerHead(std::string_view head, RecordType request,
                                     std::size_t length_max) {
  if (head.size() != kRecordHeadBytes) {
    return Fail(ErrorCode::kCorrupt, "the response lacks its 9-byte header");
  }
  const auto type = static_cast<std::uint8_t>(head[0]);
  if (type != AnswerType(request)) {
    return Fail(ErrorCode::kCorrupt, "not a data node's response: message type " +
                                         std::to_string(type) + " for a request of type " +
                                         std::to_string(static_cast<int>(request)));
  }
  std::uint64_t length = 0;
  for (const char byte : head.substr(1)) length = length << 8 | static_cast<std::uint8_t>(byte);
  // A negative length is a huge one here.
  if (length > length_max) {
    return Fail(ErrorCode::kCorrupt,
                "the response has " + std::to_string(static_cast<std::int64_t>(length)) +
                    " bytes; at most " + std::to_string(length_max) + " are accepted");
  }
  return static_cast<std::size_t>(length);
}

Result<JoinClusterAnswer> DecodeJoinClusterAnswer(std::string_view message) {
  return Decode<JoinClusterAnswer>(message, "join cluster answer");
}
Result<ListShardsAnswer> DecodeListShardsAnswer(std::string_view message) {
  return Decode<ListShardsAnswer>(message, "list shards answer");
}
Result<PlainAnswer> DecodePlainAnswer(std::string_view message) {
  return Decode<PlainAnswer>(message, "answer");
}

Result<WriteShardAnswer> DecodeWriteShardAnswer(std::string_view message) {
  return Decode<WriteShardAnswer>(message, "write shard answer");
}
Result<WriteShardRequest> DecodeWriteShardRequest(std::string_view message) {
  return Decode<WriteShardRequest>(message, "write shard request");
}
Result<MeasurementNamesRequest> DecodeMeasurementNamesRequest(std::string_view message) {
  return Decode<MeasurementNamesRequest>(message, "measurement names request");
}
Result<BackupShardRequest> DecodeBackupShardRequest(std::string_view message) {
  return Decode<BackupShardRequest>(message, "backup shard request");
}
Result<CopyShardRequest> DecodeCopyShardRequest(std::string_view message) {
  return Decode<CopyShardRequest>(message, "copy shard request");
}
Result<RemoveShardRequest> DecodeRemoveShardRequest(std::string_view message) {
  return Decode<RemoveShardRequest>(message, "remove shard request");
}
Result<RemoveHintedHandoffRequest> DecodeRemoveHintedHandoffRequest(std::string_view message) {
  return Decode<RemoveHintedHandoffRequest>(message, "remove hinted handoff request");
}
Result<JoinClusterRequest> DecodeJoinClusterRequest(std::string_view message) {
  return Decode<JoinClusterRequest>(message, "join cluster request");
}

std::string EncodeAnswer(const WriteShardAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kWriteShard), answer);
}
std::string EncodeAnswer(const MeasurementNamesAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kMeasurementNames), answer);
}
std::string EncodeAnswer(const JoinClusterAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kJoinCluster), answer);
}
std::string EncodeAnswer(const ListShardsAnswer& answer) {
  return EncodeRecord(AnswerType(RecordType::kListShards), answer);
}
std::string EncodeAnswer(RecordType request, const PlainAnswer& answer) {
  return EncodeRecord(AnswerType(request), answer);
}

}  // namespace almanac::wire::data_node
