// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/conversation.h"

#include <utility>

#include "wire/data_node_codec.h"
#include "wire/gateway_protocol.h"

namespace almanac::gateway {
namespace {

using wire::data_node::kHeaderByte;
using wire::data_node::kRecordHeadBytes;

constexpr std::size_t kNodeErrorBytesMax = 1000;
/// A longer statement counts as a delete in every database.
constexpr std::size_t kStatementBytesMax = std::size_t{1} << 20U;
/// How long a delete's error waits for the repair to stop, so that its repetition succeeds.
constexpr std::chrono::seconds kRepairStopMax{5};

std::string_view TakeFront(std::string_view* bytes, std::uint64_t count) {
  const std::string_view front = bytes->substr(0, count);
  bytes->remove_prefix(front.size());
  return front;
}

}  // namespace

Conversation::~Conversation() {
  DropMessage();
  EndDelete();
}

bool Conversation::wants_asker() const {
  return ending_ == Ending::kOpen && !has_asker_ended_ && phase_ <= Phase::kRequest &&
         to_node_.empty();
}

bool Conversation::wants_node() const { return ending_ == Ending::kOpen && !has_bytes_for_asker(); }

void Conversation::FromAsker(std::string_view bytes) {
  while (!bytes.empty() && ending_ == Ending::kOpen) {
    if (phase_ == Phase::kFirstByte) {
      Begin(&bytes);
    } else if (phase_ == Phase::kRequest) {
      TakeRequest(&bytes);
    } else if (writes_) {
      return TakeWrites(*writes_, bytes);
    } else if (phase_ < Phase::kRequest) {
      if (phase_ == Phase::kHttp) TakeHttpRequest(bytes);
      upload_.Add(bytes);
      return ToNode().Append(bytes);
    } else {
      early_ += std::exchange(bytes, {});
    }
  }
}

void Conversation::Begin(std::string_view* bytes) {
  if (bytes->front() == kHeaderByte) {
    phase_ = Phase::kRequest;
    upload_.Add(bytes->substr(0, 1));
    return to_node_.Append(TakeFront(bytes, 1));
  }
  phase_ = bytes->front() == 'G' ? Phase::kHttp : Phase::kRelay;
  if (!bytes->starts_with("GET /metrics ")) return;
  const std::string body = shared_.Metrics();
  to_asker_.Append(
      "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Type: " + std::string(kMetricsContentType) +
      "\r\nContent-Length: " + std::to_string(body.size()) + "\r\n\r\n" + body);
  ending_ = Ending::kClose;
}

ByteQueue& Conversation::ToNode() {
  if (std::exchange(needs_header_byte_, false)) to_node_.Append({&kHeaderByte, 1});
  return to_node_;
}

bool Conversation::TakeRecord(std::string_view* bytes, ByteQueue* onward) {
  if (message_.size() < kRecordHeadBytes) {
    message_ += TakeFront(bytes, kRecordHeadBytes - message_.size());
    if (message_.size() < kRecordHeadBytes) return false;
    left_ = BigEndianNumber(std::string_view(message_).substr(1));
    if (onward != nullptr) {
      onward->Append(message_);
    } else if (left_ > kInspectedBytesMax) {
      Refuse(Refusal::kTooLarge);
      return false;
    }
  }
  const std::string_view part = TakeFront(bytes, left_);
  left_ -= part.size();
  if (onward != nullptr) {
    onward->Append(part);
    return left_ == 0;
  }
  message_ += part;
  if (message_.size() <= ByteQueue::kPieceBytes) return left_ == 0;
  shared_.large_messages.used += message_.size() - std::exchange(charged_, message_.size());
  if (shared_.large_messages.is_spent()) Refuse(Refusal::kOverloaded);
  return left_ == 0 && ending_ == Ending::kOpen;
}

void Conversation::TakeRequest(std::string_view* bytes) {
  if (message_.empty()) request_type_ = static_cast<std::uint8_t>(bytes->front());
  if (message_.empty() && IsStallProbe(*bytes)) ++shared_.stall_probes;
  const Handling handling = HandlingOf(request_type_);
  if (handling == Handling::kRelay) {
    phase_ = Phase::kRelay;
    if (request_type_ == kWriteRequestType) writes_.emplace();
  } else if (handling == Handling::kInspect) {
    if (TakeRecord(bytes, nullptr)) JudgeRequest();
  } else if (request_type_ == kStatementRequestType) {
    TakeDelete(bytes);
  } else if (TakeRecord(bytes, &ToNode())) {
    message_.clear();
    phase_ = Phase::kReply;
  }
}

// The asker deletes its own points meanwhile, so a delete is never withheld from the node.
void Conversation::TakeDelete(std::string_view* bytes) {
  const std::string_view offered = *bytes;
  const bool is_complete = TakeRecord(bytes, &ToNode());
  if (statement_.size() <= kStatementBytesMax) {
    statement_ += offered.substr(0, offered.size() - bytes->size());
  }
  if (!is_complete) return;
  const std::string record = std::exchange(statement_, {});
  deleted_ = record.size() > kStatementBytesMax
                 ? Deleted()
                 : ParseDeleted(std::string_view(record).substr(kRecordHeadBytes));
  const Instant now = shared_.clock.Now();
  shared_.deletes.Begin(*deleted_, now);
  if (shared_.deletes.IsGuarded(*deleted_, now)) stop_by_ = now + kRepairStopMax;
  message_.clear();
  phase_ = Phase::kReply;
}

void Conversation::EndDelete() {
  if (const auto ended = std::exchange(deleted_, {}))
    shared_.deletes.End(*ended, shared_.clock.Now());
}

// The node sees the connection end within the damaged write. It answers any earlier ones first, so
// the gateway's own reply waits for the node's close.
void Conversation::TakeWrites(WriteCheck& check, std::string_view bytes) {
  ToNode().Append(bytes.substr(0, check.Add(bytes)));
  if (check.has_withheld()) has_asker_ended_ = true;
}

void Conversation::JudgeRequest() {
  ++shared_.reads;
  auto request = ParseReadRequest(static_cast<ReadKind>(request_type_),
                                  std::string_view(message_).substr(kRecordHeadBytes));
  if (!request) return Refuse(Refusal::kMalformed);
  // The node's encoder panics on unsigned points, which ends its process.
  if (request->implied == ValueType::kUnsigned) return Refuse(Refusal::kUnsigned);
  request_ = std::move(*request);
  request_.received_at = shared_.clock.Now();
  phase_ = Phase::kHeld;
  Resume();
}

void Conversation::Resume() {
  if (awaits_repair() && deleted_ && ending_ == Ending::kOpen) {
    const Instant now = shared_.clock.Now();
    if (now < stop_by_ && shared_.deletes.IsGuarded(*deleted_, now)) return;
    stop_by_.reset();
    to_asker_.Append(RepeatDeleteReply());
    return AwaitNextRequest();
  }
  if (phase_ != Phase::kHeld || ending_ != Ending::kOpen) return;
  const Admission admission = shared_.gate.Admit(request_, shared_.clock.Now());
  if (admission == Admission::kHold) return;
  // The asker ignores a failed MapType, and may then return nothing. So a node that is behind is
  // asked for the type, and only a reply without one is refused.
  if (admission == Admission::kAbsent ||
      (admission == Admission::kBehind && request_.kind != ReadKind::kMapType)) {
    return Refuse(Refusal::kBehind);
  }
  was_behind_ = admission == Admission::kBehind;
  if (request_.kind < ReadKind::kCreateIterator) start_ = shared_.gate.start();
  request_.shards = std::vector<ShardId>();
  ToNode().Append(message_);
  // The charge stays until the reply, because a frozen node leaves the request in the queue.
  std::string().swap(message_);
  phase_ = Phase::kReply;
}

void Conversation::FromNode(std::string_view bytes) {
  while (!bytes.empty() && ending_ == Ending::kOpen) {
    switch (phase_) {
      case Phase::kRelay:
        return to_asker_.Append(bytes);
      case Phase::kHttp:
        return TakeHttpResponse(bytes);
      case Phase::kPoints:
        return TakePoints(bytes);
      case Phase::kReply:
        TakeReply(&bytes);
        break;
      case Phase::kProof:
        TakeProof(&bytes);
        break;
      default:
        return Refuse(Refusal::kMalformed);
    }
  }
}

void Conversation::TakeHttpRequest(std::string_view bytes) {
  awaits_status_line_ = true;
  // The leader writes its request in one piece, and repeats it.
  const std::string name = "\r\n" + std::string(wire::kLeaderHintHeader) + ": ";
  const std::size_t at = bytes.find(name);
  if (at == std::string_view::npos) return;
  bytes.remove_prefix(at + name.size());
  shared_.leader_hint = bytes.substr(0, bytes.find('\r'));
}

void Conversation::TakeHttpResponse(std::string_view bytes) {
  const std::size_t line_end = awaits_status_line_ ? bytes.find('\n') : std::string_view::npos;
  if (line_end != std::string_view::npos) {
    awaits_status_line_ = false;
    to_asker_.Append(TakeFront(&bytes, line_end + 1));
    to_asker_.Append(std::string(wire::kGatewayHeader) + ": " + shared_.gate.start() + "\r\n");
    if (shared_.clock.Now() < shared_.disks_known_until) to_asker_.Append(shared_.disk_headers);
  }
  to_asker_.Append(bytes);
}

bool Conversation::InspectsReply() const {
  return HandlingOf(request_type_) == Handling::kInspect &&
         request_.kind != ReadKind::kFieldDimensions;
}

void Conversation::TakeReply(std::string_view* bytes) {
  if (message_.empty()) DropMessage();
  if (!TakeRecord(bytes, InspectsReply() || stop_by_ ? nullptr : &to_asker_)) return;
  if (stop_by_) {
    phase_ = Phase::kStopping;
    return Resume();
  }
  return InspectsReply() ? JudgeReply() : AwaitNextRequest();
}

void Conversation::JudgeReply() {
  const auto reply =
      ParseReadReply(request_.kind, std::string_view(message_).substr(kRecordHeadBytes));
  if (!reply) return Refuse(Refusal::kMalformed);
  if (request_.kind == ReadKind::kMapType) {
    if (was_behind_ && !reply->has_type) return Refuse(Refusal::kBehind);
    to_asker_.Append(message_);
    return AwaitNextRequest();
  }
  // The asker would take an error for an empty result.
  if (reply->error) {
    node_error_ = reply->error->substr(0, kNodeErrorBytesMax);
    return Refuse(Refusal::kNodeError);
  }
  holds_back_ = true;
  points_ = PointStream(request_.kind);
  if (points_.is_flux() || reply->has_type) {
    phase_ = Phase::kPoints;
  } else {
    phase_ = Phase::kNoPoints;
    message_ = EmptyIteratorReply(request_.implied);
    ++shared_.mended;
  }
  to_asker_.Append(message_);
  DropMessage();
}

void Conversation::TakePoints(std::string_view bytes) {
  points_.Add(bytes);
  to_asker_.Append(bytes);
  // The asker ignores the reset of a Flux stream until it has read a whole record.
  const bool may_release = !points_.is_flux() || points_.has_points();
  if (may_release && to_asker_.size() >= kHeldBytesMax) holds_back_ = false;
  // A connection may use one piece in any case, so a small reply is always held back.
  if (holds_back_ && shared_.queues.is_spent() && to_asker_.size() >= ByteQueue::kPieceBytes / 2) {
    holds_back_ = false;
    ++shared_.released_early;
  }
}

void Conversation::ReleaseSlowStream() {
  if (request_.notices_cut && points_.has_points()) holds_back_ = false;
}

void Conversation::TickUpload() {
  if (upload_.Tick(wants_asker(), shared_.stall_probes)) Refuse(Refusal::kSilentUpload);
}

void Conversation::TakeProof(std::string_view* bytes) {
  if (!TakeRecord(bytes, nullptr)) return;
  if (start_ != shared_.gate.start()) return Refuse(Refusal::kCut);
  holds_back_ = false;
  ending_ = Ending::kClose;
}

void Conversation::AwaitNextRequest() {
  DropMessage();
  EndDelete();
  has_served_ = true;
  phase_ = Phase::kRequest;
  FromAsker(std::exchange(early_, {}));
}

void Conversation::AskerEnded() {
  has_asker_ended_ = true;
  // Otherwise the node sees the close, and ends the conversation.
  if (needs_header_byte_ || (phase_ == Phase::kRequest && !message_.empty())) {
    ending_ = Ending::kReset;
  }
}

void Conversation::NodeEnded(Ending how) {
  if (ending_ != Ending::kOpen) return;
  if (writes_ && writes_->has_withheld() && how == Ending::kClose) {
    refusal_ = Refusal::kDamagedWrite;
    shared_.Count(Refusal::kDamagedWrite);
    shared_.damaged_shards.insert(writes_->shard());
    to_asker_.Append(writes_->Reply());
  }
  // An asker silently omits a node's rows from a SHOW if it meets a dead connection in its pool, so
  // that connection outlives the node. One without any request may be a meta server's link, which
  // must end with the node.
  const bool is_unsent = phase_ == Phase::kHeld ||
                         (phase_ == Phase::kRequest &&
                          (message_.empty() || HandlingOf(request_type_) == Handling::kInspect));
  if (has_served_ && is_unsent && !has_asker_ended_) {
    needs_header_byte_ = true;
    return to_node_.Clear();
  }
  // A Flux reply without series is a head alone, and so is one whose node ends before the first
  // record. A node that stops closes its listener first, so it answers on no new connection.
  if (phase_ == Phase::kPoints && points_.is_flux() && points_.is_empty() &&
      how == Ending::kClose) {
    phase_ = Phase::kProof;
    return to_node_.Append(kHarmlessQuestion);
  }
  const bool is_whole = phase_ == Phase::kPoints ? points_.is_whole() : phase_ == Phase::kNoPoints;
  if (phase_ >= Phase::kHeld && (!is_whole || how == Ending::kReset)) return Refuse(Refusal::kCut);
  if (std::exchange(holds_back_, false)) ++shared_.signs_of_life;
  ending_ = how;
}

void Conversation::DropMessage() {
  shared_.large_messages.used -= std::exchange(charged_, 0);
  std::string().swap(message_);
}

void Conversation::Refuse(Refusal refusal) {
  shared_.Count(refusal);
  refusal_ = refusal;
  ending_ = Ending::kReset;
  to_asker_.Clear();
  to_node_.Clear();
  DropMessage();
}

}  // namespace almanac::gateway
