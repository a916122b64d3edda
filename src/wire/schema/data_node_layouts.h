// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Field tables and record framing for the data nodes' TCP port.
//
// Layer: wire. For data_node_codec.cc and the fake data node's half of the codec.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <tuple>

#include "wire/data_node_codec.h"
#include "wire/protobuf/layout.h"

namespace almanac::wire {

template <>
struct Layout<data_node::WriteShardRequest> {
  using T = data_node::WriteShardRequest;
  static constexpr auto kRows = std::tuple{
      Required(1, "ShardID", &T::shard), Repeated(2, "Points", &T::points),
      Defaulted(3, "Database", &T::database), Defaulted(4, "RetentionPolicy", &T::policy)};
};

template <>
struct Layout<data_node::StatementRequest> {
  using T = data_node::StatementRequest;
  static constexpr auto kRows =
      std::tuple{Required(1, "Statement", &T::statement), Required(2, "Database", &T::database)};
};

template <>
struct Layout<data_node::TaskStatementRequest> {
  using T = data_node::TaskStatementRequest;
  static constexpr auto kRows = std::tuple{Required(1, "Statement", &T::statement)};
};

template <>
struct Layout<data_node::TaskStatementAnswer> {
  using T = data_node::TaskStatementAnswer;
  static constexpr auto kRows =
      std::tuple{Required(1, "Result", &T::result_json), Optional(2, "Err", &T::error)};
};

template <>
struct Layout<data_node::MeasurementNamesRequest> {
  using T = data_node::MeasurementNamesRequest;
  static constexpr auto kRows = std::tuple{Required(1, "Database", &T::database)};
};

template <>
struct Layout<data_node::WriteShardAnswer> {
  using T = data_node::WriteShardAnswer;
  static constexpr auto kRows =
      std::tuple{Required(1, "Code", &T::code), Defaulted(2, "Message", &T::message)};
};

template <>
struct Layout<data_node::IteratorCostRequest::Measurements> {
  using T = data_node::IteratorCostRequest::Measurements;
  static constexpr auto kRows = std::tuple{Required(4, "Regex", &T::regex)};
};

template <>
struct Layout<data_node::IteratorCostRequest> {
  using T = data_node::IteratorCostRequest;
  static constexpr auto kRows =
      std::tuple{Required(1, "ShardIDs", &T::shard), Required(2, "Measurement", &T::measurements),
                 Required(3, "Opt", &T::options)};
};

template <>
struct Layout<data_node::IteratorCostAnswer::Cost> {
  using T = data_node::IteratorCostAnswer::Cost;
  static constexpr auto kRows = std::tuple{Defaulted(2, "NumSeries", &T::series)};
};

template <>
struct Layout<data_node::IteratorCostAnswer> {
  using T = data_node::IteratorCostAnswer;
  static constexpr auto kRows =
      std::tuple{Optional(1, "Err", &T::error), Optional(2, "Cost", &T::cost)};
};

template <>
struct Layout<data_node::MapTypeRequest::Measurement> {
  using T = data_node::MapTypeRequest::Measurement;
  static constexpr auto kRows =
      std::tuple{Required(3, "Name", &T::name), Optional(4, "Regex", &T::regex)};
};

template <>
struct Layout<data_node::MapTypeRequest> {
  using T = data_node::MapTypeRequest;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "ShardIDs", &T::shards), Required(2, "Measurement", &T::measurement),
                 Required(3, "Field", &T::field)};
};

template <>
struct Layout<data_node::MapTypeAnswer> {
  using T = data_node::MapTypeAnswer;
  static constexpr auto kRows = std::tuple{Defaulted(1, "Type", &T::type)};
};

template <>
struct Layout<data_node::ExcerptRequest> {
  using T = data_node::ExcerptRequest;
  static constexpr auto kRows =
      std::tuple{Required(1, "database", &T::database), Required(2, "policy", &T::policy),
                 Required(3, "first", &T::first), Required(4, "last", &T::last)};
};

template <>
struct Layout<data_node::BackupShardRequest> {
  using T = data_node::BackupShardRequest;
  static constexpr auto kRows =
      std::tuple{Required(1, "ShardID", &T::shard), Optional(2, "Since", &T::since),
                 Optional(15, "excerpt", &T::excerpt)};
};

template <>
struct Layout<data_node::CopyShardRequest> {
  using T = data_node::CopyShardRequest;
  static constexpr auto kRows =
      std::tuple{Required(1, "Host", &T::host), Required(2, "Database", &T::database),
                 Required(3, "Policy", &T::policy), Required(4, "ShardID", &T::shard),
                 Optional(5, "Since", &T::since)};
};

template <>
struct Layout<data_node::RemoveShardRequest> {
  using T = data_node::RemoveShardRequest;
  static constexpr auto kRows = std::tuple{Required(1, "ShardID", &T::shard)};
};

template <>
struct Layout<data_node::RemoveHintedHandoffRequest> {
  using T = data_node::RemoveHintedHandoffRequest;
  static constexpr auto kRows = std::tuple{Required(1, "NodeID", &T::node)};
};

template <>
struct Layout<data_node::JoinClusterRequest> {
  using T = data_node::JoinClusterRequest;
  static constexpr auto kRows =
      std::tuple{Repeated(1, "MetaServers", &T::meta_servers), Required(2, "Update", &T::update)};
};

template <>
struct Layout<data_node::NodeInfo> {
  using T = data_node::NodeInfo;
  static constexpr auto kRows =
      std::tuple{Required(1, "ID", &T::id), Defaulted(2, "Addr", &T::http_address),
                 Defaulted(3, "TCPAddr", &T::tcp_address)};
};

template <>
struct Layout<data_node::JoinClusterAnswer> {
  using T = data_node::JoinClusterAnswer;
  static constexpr auto kRows =
      std::tuple{Optional(1, "Node", &T::node), Optional(2, "Err", &T::error)};
};

template <>
struct Layout<data_node::ListShardsAnswer> {
  using T = data_node::ListShardsAnswer;
  static constexpr auto kRows =
      std::tuple{Required(1, "Shards", &T::shards_json), Optional(2, "Err", &T::error)};
};

template <>
struct Layout<data_node::PlainAnswer> {
  using T = data_node::PlainAnswer;
  static constexpr auto kRows = std::tuple{Optional(1, "Err", &T::error)};
};

}  // namespace almanac::wire

namespace almanac::wire::data_node {

/// Encodes a record: the type byte, the message's length in 8 big-endian bytes, and the message.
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

/// Fails with kCorrupt if `message` is malformed. The error's text begins with `what`.
template <typename T>
Result<T> DecodeAs(std::string_view message, std::string_view what) {
  DecodeScope scope;
  T out;
  if (!DecodeMessage(message, scope, &out)) {
    return Fail(ErrorCode::kCorrupt, std::string(what) + ": " + scope.path + scope.error);
  }
  return out;
}

}  // namespace almanac::wire::data_node
