// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "ctl/connection/shard_reader.h"

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>

#include <boost/json/basic_parser_impl.hpp>

#include "base/limits.h"

namespace almanac::ctl {
namespace {

// NOLINTBEGIN(readability-identifier-naming): Boost.JSON names the members of a handler.
/// Fills one ShownShard from the parser's events.
class ShardEvents {
 public:
  using Code = boost::system::error_code;
  using Piece = boost::json::string_view;
  static constexpr std::size_t max_object_size = 1024;
  static constexpr std::size_t max_array_size = std::numeric_limits<std::size_t>::max();
  static constexpr std::size_t max_key_size = limits::kKiB;
  static constexpr std::size_t max_string_size = limits::kExecuteBodyBytesMax;

  explicit ShardEvents(std::function<void(const ShownShard&)> visit) : visit_(std::move(visit)) {}
  [[nodiscard]] bool is_list() const { return is_list_; }

  bool on_array_begin(Code&) {
    if (depth_ == 0) is_list_ = true;
    if (depth_ == kShardDepth) is_in_owners_ = is_in_shard_ && key_ == "owners";
    ++depth_;
    return true;
  }
  bool on_array_end(std::size_t, Code&) {
    if (--depth_ == kShardDepth) is_in_owners_ = false;
    return true;
  }
  bool on_object_begin(Code& code) {
    ++depth_;
    if (depth_ == kShardDepth && is_list_) BeginShard();
    if (depth_ != kOwnerDepth || !is_in_owners_) return true;
    if (shard_.owners.size() == limits::kGroupOwnersMax) {
      code = boost::json::error::array_too_large;
      return false;
    }
    is_in_owner_ = true;
    shard_.owners.emplace_back();
    return true;
  }
  bool on_object_end(std::size_t, Code&) {
    if (depth_ == kOwnerDepth) is_in_owner_ = false;
    if (depth_ == kShardDepth && std::exchange(is_in_shard_, false)) visit_(shard_);
    --depth_;
    return true;
  }
  bool on_key_part(Piece piece, std::size_t, Code&) { return Collect(piece); }
  bool on_key(Piece piece, std::size_t, Code&) { return Complete(piece, &key_storage_); }
  bool on_string_part(Piece piece, std::size_t, Code&) { return Collect(piece); }
  bool on_string(Piece piece, std::size_t, Code&) { return Complete(piece, TextField()); }
  bool on_int64(std::int64_t number, Piece, Code&) {
    if (IsOwnerField() && key_ == "size") shard_.owners.back().size_bytes = number;
    if (number >= 0) SetNumber(static_cast<std::uint64_t>(number));
    return true;
  }
  bool on_uint64(std::uint64_t number, Piece, Code&) {
    SetNumber(number);
    return true;
  }
  bool on_null(Code&) {
    if (depth_ == 0) is_list_ = true;
    return true;
  }
  static bool on_document_begin(Code&) { return true; }
  static bool on_document_end(Code&) { return true; }
  static bool on_number_part(Piece, Code&) { return true; }
  static bool on_double(double, Piece, Code&) { return true; }
  static bool on_bool(bool, Code&) { return true; }
  static bool on_comment_part(Piece, Code&) { return true; }
  static bool on_comment(Piece, Code&) { return true; }

 private:
  static constexpr std::size_t kShardDepth = 2;
  static constexpr std::size_t kOwnerDepth = 4;

  [[nodiscard]] bool IsShardField() const { return is_in_shard_ && depth_ == kShardDepth; }
  [[nodiscard]] bool IsOwnerField() const { return is_in_owner_ && depth_ == kOwnerDepth; }

  /// Keeps the memory of the previous shard.
  void BeginShard() {
    is_in_shard_ = true;
    shard_.id = shard_.replica_n = shard_.shard_group_id = 0;
    for (std::string* text : {&shard_.database, &shard_.retention_policy, &shard_.start_time,
                              &shard_.end_time, &shard_.expire_time, &shard_.truncated_at}) {
      text->clear();
    }
    shard_.owners.clear();
  }
  bool Collect(Piece piece) {
    partial_.append(piece.data(), piece.size());
    return true;
  }
  bool Complete(Piece piece, std::string* field) {
    if (field != nullptr && partial_.empty()) field->assign(piece.data(), piece.size());
    if (field != nullptr && !partial_.empty())
      field->assign(partial_).append(piece.data(), piece.size());
    partial_.clear();
    key_ = key_storage_;
    return true;
  }
  std::string* TextField() {
    if (IsOwnerField()) {
      ShownOwner& owner = shard_.owners.back();
      if (key_ == "tcpAddr") return &owner.tcp_address;
      if (key_ == "state") return &owner.state;
      if (key_ == "last-modified") return &owner.last_modified;
      return key_ == "err" ? &owner.error : nullptr;
    }
    if (!IsShardField()) return nullptr;
    if (key_ == "database") return &shard_.database;
    if (key_ == "retention-policy") return &shard_.retention_policy;
    if (key_ == "start-time") return &shard_.start_time;
    if (key_ == "end-time") return &shard_.end_time;
    if (key_ == "expire-time") return &shard_.expire_time;
    return key_ == "truncated-at" ? &shard_.truncated_at : nullptr;
  }
  void SetNumber(std::uint64_t number) {
    if (IsOwnerField() && key_ == "id") shard_.owners.back().id = number;
    if (!IsShardField()) return;
    if (key_ == "id") shard_.id = number;
    if (key_ == "replica-n") shard_.replica_n = number;
    if (key_ == "shard-group-id") shard_.shard_group_id = number;
  }

  const std::function<void(const ShownShard&)> visit_;
  ShownShard shard_;
  std::string partial_;  ///< The parts of a key or string so far.
  std::string key_storage_;
  std::string_view key_;  ///< The last one, at any depth.
  std::size_t depth_ = 0;
  bool is_list_ = false;
  bool is_in_shard_ = false;
  bool is_in_owners_ = false;
  bool is_in_owner_ = false;
};
// NOLINTEND(readability-identifier-naming)

}  // namespace

struct ShardReader::Parser {
  explicit Parser(std::function<void(const ShownShard&)> visit)
      : json(boost::json::parse_options(), std::move(visit)) {}

  boost::json::basic_parser<ShardEvents> json;
  std::string start;  ///< Of the response, for the error message.
  boost::system::error_code error;
};

ShardReader::ShardReader(std::function<void(const ShownShard&)> visit)
    : parser_(std::make_unique<Parser>(std::move(visit))) {}

ShardReader::~ShardReader() = default;

void ShardReader::Feed(std::string_view bytes) {
  parser_->start += bytes.substr(0, limits::kKiB - parser_->start.size());
  if (parser_->error) return;
  if (!parser_->json.done()) {
    bytes.remove_prefix(parser_->json.write_some(true, bytes.data(), bytes.size(), parser_->error));
  }
  if (!parser_->error && bytes.find_first_not_of(" \t\r\n") != std::string_view::npos) {
    parser_->error = boost::json::error::extra_data;
  }
}

Status ShardReader::Finish() {
  if (!parser_->error && !parser_->json.done())
    parser_->json.write_some(false, "", 0, parser_->error);
  if (parser_->error) {
    return Fail(ErrorCode::kInvalid, "the response is not JSON" + QuotedStart(parser_->start));
  }
  if (parser_->json.handler().is_list()) return {};
  return Fail(ErrorCode::kInvalid, "the response is not a list of shards");
}

}  // namespace almanac::ctl
