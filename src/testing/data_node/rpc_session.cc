// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/rpc_session.h"

#include <boost/json.hpp>

#include <array>
#include <utility>

#include "base/log.h"
#include "http/json.h"
#include "http/server/answer_head.h"
#include "testing/data_node/protocol/peer_records.h"

namespace almanac::testing {
namespace {

namespace dn = wire::data_node;

constexpr std::int64_t kMessageBytesMax = std::int64_t{1} << 30;
constexpr std::size_t kHeadBytesMax = 64 * 1024;
constexpr std::size_t kLengthBytes = 8;
constexpr std::size_t kSegmentBytesMax = 64 * 1024;
constexpr char kSnapshotterByte = 3;
constexpr char kDatabaseRequest = 3;
constexpr char kUploadRequest = 7;

/// Requests after which the connection stays open for another.
bool IsRepeatable(dn::RecordType type) {
  return type == dn::RecordType::kWriteShard || type == dn::RecordType::kMeasurementNames ||
         type == kStatementRecord || type == dn::RecordType::kMapType;
}

/// Requests that are the type byte alone.
bool IsBare(dn::RecordType type) {
  return type == dn::RecordType::kListShards || type == dn::RecordType::kLeaveCluster;
}

std::optional<dn::RecordType> KnownType(char byte) {
  using enum dn::RecordType;
  for (const dn::RecordType type :
       std::array{kWriteShard, kMeasurementNames, kBackupShard, kCopyShard, kRemoveShard,
                  kListShards, kJoinCluster, kLeaveCluster, kRemoveHintedHandoff, kStatementRecord,
                  kCountRecord, dn::RecordType::kMapType, kTaskStatement, kIteratorCost}) {
    if (static_cast<char>(type) == byte) return type;
  }
  return std::nullopt;
}

/// An upload of up to this size arrives whole, also on a full disk.
constexpr std::size_t kBufferedUploadBytes = 32 << 10;

std::int64_t LengthIn(std::string_view bytes) {
  std::uint64_t length = 0;
  for (const char byte : bytes) length = length << 8 | static_cast<std::uint8_t>(byte);
  return static_cast<std::int64_t>(length);
}

}  // namespace

void RpcSession::OnBytes(std::string_view bytes) {
  buffer_ += bytes;
  Advance();
}

void RpcSession::Advance() {
  if (!node_.is_serving()) {
    node_.WhenServing([self = weak_from_this()] {
      if (const auto session = self.lock()) session->Advance();
    });
    return;
  }
  while (!is_closed_ && !is_answering_ && Step()) {
  }
}

bool RpcSession::Step() {
  if (upload_) {
    // A real node hangs up within a file, as soon as it cannot store it.
    const bool is_cut = buffer_.size() > kBufferedUploadBytes &&
                        !node_.store().TakesUpload(*upload_, buffer_.size());
    if (is_cut) buffer_.resize(kBufferedUploadBytes + 1);
    if (is_cut || IsWholeTar(buffer_)) EndUpload();
    return false;
  }
  if (buffer_.empty()) return false;
  if (buffer_.front() == kSnapshotterByte) return StepSnapshotter();
  return buffer_.front() == dn::kHeaderByte ? StepRecord() : StepHttp();
}

bool RpcSession::StepHttp() {
  const std::size_t end = buffer_.find("\r\n\r\n");
  if (end == std::string::npos) {
    const bool is_hopeless = buffer_.size() > kHeadBytesMax;
    if (is_hopeless) HangUp();
    return is_hopeless;
  }
  const std::string head = buffer_.substr(0, end + 2);
  buffer_.erase(0, end + 4);
  const std::string line = head.substr(0, head.find("\r\n"));
  const std::size_t first = line.find(' ');
  const std::size_t second = line.rfind(" HTTP/1.");
  if (first == std::string::npos || second == std::string::npos || second <= first) {
    HangUp();
    return false;
  }
  const std::string target = line.substr(first + 1, second - first - 1);
  const std::string body =
      target.substr(0, target.find('?')) == "/status" ? node_.StatusJson() : "";
  output_.Send(
      "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nConnection: close\r\n"
      "Date: " +
      http::FormatDate(node_.clock().WallNow()) +
      "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body);
  HangUp();
  return false;
}

bool RpcSession::StepRecord() {
  if (buffer_.size() < 2) return false;
  const auto type = KnownType(buffer_[1]);
  if (!type) {
    HangUp();
    return false;
  }
  std::size_t head = 2;
  std::size_t length = 0;
  if (!IsBare(*type)) {
    head += kLengthBytes;
    if (buffer_.size() < head) return false;
    const std::int64_t told = LengthIn(std::string_view(buffer_).substr(2, kLengthBytes));
    if (told < 0 || told >= kMessageBytesMax) {
      HangUp();
      return false;
    }
    length = static_cast<std::size_t>(told);
    if (buffer_.size() - head < length) return false;
  }
  DataNodeRequest request{*type, buffer_.substr(head, length)};
  buffer_.erase(1, head + length - 1);
  Run(std::move(request));
  return false;
}

bool RpcSession::StepSnapshotter() {
  if (buffer_.size() < 2) return false;
  if (buffer_[1] == kDatabaseRequest) {
    if (buffer_.find('\n') != std::string::npos) AnswerDatabaseRequest();
  } else if (buffer_[1] != kUploadRequest) {
    HangUp();
  } else if (buffer_.size() >= 2 + kLengthBytes) {
    const std::int64_t shard = LengthIn(std::string_view(buffer_).substr(2, kLengthBytes));
    buffer_.erase(0, 2 + kLengthBytes);
    BeginUpload(ShardId(static_cast<std::uint64_t>(shard)));
  }
  return false;
}

void RpcSession::AnswerDatabaseRequest() {
  boost::system::error_code error;
  const boost::json::value request = boost::json::parse(buffer_.substr(2), error);
  if (error || !request.is_object()) return HangUp();
  const std::string name = http::JsonText(request.as_object(), "BackupDatabase");
  if (node_.view().FindDatabase(name) == nullptr) return HangUp();
  boost::json::array paths;
  for (const auto& [id, shard] : node_.store().shards()) {
    if (shard.place().database == name) paths.emplace_back(shard.place().Path());
  }
  Answer({"{\"Paths\":" + (paths.empty() ? "null" : boost::json::serialize(paths)) + "}\n", {}});
}

void RpcSession::BeginUpload(ShardId shard) {
  is_answering_ = true;
  node_.store().BeginUpload(shard, [self = shared_from_this(), shard](const Status& locked) {
    if (!locked) return self->Answer({});
    self->is_answering_ = false;
    self->upload_ = shard;
    if (self->is_closed_) return self->EndUpload();
    self->Advance();
  });
}

void RpcSession::EndUpload() {
  const std::optional<ShardId> shard = std::exchange(upload_, std::nullopt);
  if (!shard) return;
  // The sender learns nothing of the outcome.
  if (const Status restored = node_.store().EndUpload(*shard, buffer_); !restored) {
    log::Warn("upload failed", {{"error", restored.error().message}});
  }
  Answer({});
}

void RpcSession::OnEnd() {
  Close();
  EndUpload();
}

void RpcSession::Run(DataNodeRequest request) {
  is_answering_ = true;
  node_.Handle(request, [self = shared_from_this(), type = request.type](DataNodeAnswer answer) {
    const bool is_last = !IsRepeatable(type) || answer.bytes.empty();
    self->Answer(std::move(answer), is_last);
  });
}

void RpcSession::Answer(DataNodeAnswer answer, bool is_last) {
  if (is_closed_) {
    // Whom it answers has gone; what it was to do afterwards is done all the same.
    if (answer.after_sent) answer.after_sent();
    return;
  }
  std::string_view rest = answer.bytes;
  for (std::size_t size = 1; !rest.empty(); size = size == 1 ? kLengthBytes : kSegmentBytesMax) {
    const std::string_view segment = rest.substr(0, size);
    output_.Send(std::string(segment));
    rest.remove_prefix(segment.size());
  }
  if (!is_last) {
    is_answering_ = false;
    return Advance();
  }
  is_closed_ = true;
  output_.End(std::move(answer.after_sent));
}

void RpcSession::HangUp() {
  is_closed_ = true;
  output_.End({});
}

}  // namespace almanac::testing
