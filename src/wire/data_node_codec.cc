// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "wire/data_node_codec.h"

#include "wire/schema/data_node_layouts.h"

namespace almanac::wire::data_node {

std::string EncodeRequest(const WriteShardRequest& request) {
  return EncodeRequestRecord(RecordType::kWriteShard, request);
}
std::string EncodeRequest(const StatementRequest& request) {
  return EncodeRequestRecord(RecordType::kStatement, request);
}
std::string EncodeRequest(const TaskStatementRequest& request) {
  return EncodeRequestRecord(RecordType::kTaskStatement, request);
}

std::string EncodeRequest(const MeasurementNamesRequest& request) {
  return EncodeRequestRecord(RecordType::kMeasurementNames, request);
}
std::string EncodeRequest(const IteratorCostRequest& request) {
  return EncodeRequestRecord(RecordType::kIteratorCost, request);
}
std::string EncodeRequest(const MapTypeRequest& request) {
  return EncodeRequestRecord(RecordType::kMapType, request);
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
  return DecodeAs<JoinClusterAnswer>(message, "join cluster answer");
}
Result<ListShardsAnswer> DecodeListShardsAnswer(std::string_view message) {
  return DecodeAs<ListShardsAnswer>(message, "list shards answer");
}
Result<TaskStatementAnswer> DecodeTaskStatementAnswer(std::string_view message) {
  return DecodeAs<TaskStatementAnswer>(message, "list of queries");
}

Result<BackupShardRequest> DecodeBackupShardRequest(std::string_view message) {
  return DecodeAs<BackupShardRequest>(message, "backup shard request");
}
Result<StatementRequest> DecodeStatementRequest(std::string_view message) {
  return DecodeAs<StatementRequest>(message, "statement");
}

Result<PlainAnswer> DecodePlainAnswer(std::string_view message) {
  return DecodeAs<PlainAnswer>(message, "answer");
}

Result<WriteShardAnswer> DecodeWriteShardAnswer(std::string_view message) {
  return DecodeAs<WriteShardAnswer>(message, "write shard answer");
}
Result<IteratorCostAnswer> DecodeIteratorCostAnswer(std::string_view message) {
  return DecodeAs<IteratorCostAnswer>(message, "count of series");
}
Result<MapTypeAnswer> DecodeMapTypeAnswer(std::string_view message) {
  return DecodeAs<MapTypeAnswer>(message, "field type");
}

}  // namespace almanac::wire::data_node
