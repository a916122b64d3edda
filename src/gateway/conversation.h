// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Applies the rules to the bytes of one connection.
//
// Layer: gateway. No I/O.
//
// Callers take a clean close for the end of a stream, for "no such copy" or for success. So only
// the node's own clean close is passed on as one, and every other ending is a reset. After a reset,
// an asker that has got no byte of the reply tries another owner.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/byte_queue.h"
#include "gateway/rules.h"
#include "gateway/shared_state.h"
#include "gateway/upload_watch.h"
#include "gateway/write_check.h"

namespace almanac::gateway {

/// The start of a stream is held back up to this size, so that a cut can fail over.
inline constexpr std::size_t kHeldBytesMax = std::size_t{1} << 20U;
/// The largest read request. It has a query's condition, and about four bytes for each shard.
inline constexpr std::size_t kInspectedBytesMax = std::size_t{4} << 20U;

enum class Ending : std::uint8_t { kOpen, kClose, kReset };

/// Thread-compatible. The caller reads from a side only while the conversation wants its bytes.
class Conversation {
 public:
  /// `shared` must outlive this object.
  explicit Conversation(SharedState& shared) : shared_(shared) {}
  ~Conversation();
  Conversation(const Conversation&) = delete;
  Conversation& operator=(const Conversation&) = delete;

  void FromAsker(std::string_view bytes);
  void FromNode(std::string_view bytes);
  /// The asker has closed its sending side.
  void AskerEnded();
  /// If the conversation stays open, its next bytes for the node need a new connection.
  void NodeEnded(Ending how);
  /// Asks the gate again for a read that it has held, or whether a repair has stopped.
  void Resume();
  /// Stops holding back a stream that has points, if the asker would notice a later cut. The asker
  /// can neither kill nor limit a query while it waits for the head of a reply.
  void ReleaseSlowStream();
  /// Call it every kUploadTick while awaits_upload(). It ends an upload whose sender has gone.
  void TickUpload();

  [[nodiscard]] bool wants_asker() const;
  [[nodiscard]] bool wants_node() const;
  [[nodiscard]] ByteQueue& to_node() { return to_node_; }
  [[nodiscard]] ByteQueue& to_asker() { return to_asker_; }
  [[nodiscard]] bool has_bytes_for_asker() const { return !holds_back_ && !to_asker_.empty(); }
  [[nodiscard]] bool is_relay() const { return phase_ == Phase::kRelay; }
  /// Whether the node was asked for a stream, after which it closes the connection.
  [[nodiscard]] bool awaits_points() const {
    return phase_ >= Phase::kReply && !awaits_proof() && InspectsReply() &&
           request_.kind != ReadKind::kMapType;
  }
  [[nodiscard]] bool awaits_upload() const { return upload_.is_unfinished(); }
  [[nodiscard]] bool awaits_repair() const { return phase_ == Phase::kStopping; }
  [[nodiscard]] bool awaits_proof() const { return phase_ == Phase::kProof; }
  /// Whether a reset must wait until the asker has received the bytes that were sent before it.
  [[nodiscard]] bool must_deliver() const { return points_.is_flux() && !holds_back_; }
  [[nodiscard]] bool has_begun() const { return phase_ != Phase::kFirstByte; }
  [[nodiscard]] bool has_asker_ended() const { return has_asker_ended_; }
  /// It takes effect once the bytes for the asker are sent.
  [[nodiscard]] Ending ending() const { return ending_; }
  [[nodiscard]] std::optional<Refusal> refusal() const { return refusal_; }
  /// After Refusal::kDamagedWrite.
  [[nodiscard]] ShardId written_shard() const { return writes_ ? writes_->shard() : ShardId(); }
  /// The node's text, after Refusal::kNodeError.
  [[nodiscard]] const std::string& node_error() const { return node_error_; }

 private:
  enum class Phase : std::uint8_t {
    kFirstByte,
    kRelay,
    kHttp,     ///< As kRelay, but each response gets a header.
    kRequest,  ///< Also between two requests.
    kHeld,
    kReply,
    kPoints,
    kNoPoints,  ///< Only the node's close may follow.
    kProof,     ///< The node must prove that it has outlived an empty Flux stream.
    kStopping,  ///< A delete has met a repair, and its error waits until that has stopped.
  };

  void Begin(std::string_view* bytes);
  void TakeRequest(std::string_view* bytes);
  void TakeDelete(std::string_view* bytes);
  void EndDelete();
  void TakeWrites(WriteCheck& check, std::string_view bytes);
  void TakeReply(std::string_view* bytes);
  void TakeHttpRequest(std::string_view bytes);
  void TakeHttpResponse(std::string_view bytes);
  void TakePoints(std::string_view bytes);
  void TakeProof(std::string_view* bytes);
  /// Takes the next bytes of a record, and returns whether it is complete. The record goes to
  /// `onward`, or to `message_` if that is null.
  [[nodiscard]] bool TakeRecord(std::string_view* bytes, ByteQueue* onward);
  [[nodiscard]] bool InspectsReply() const;
  void JudgeRequest();
  void JudgeReply();
  void AwaitNextRequest();
  /// Returns the queue for the node, which begins with the header byte on a new connection.
  [[nodiscard]] ByteQueue& ToNode();
  void DropMessage();
  void Refuse(Refusal refusal);

  SharedState& shared_;
  ByteQueue to_node_{shared_.queues};
  ByteQueue to_asker_{shared_.queues};
  Phase phase_ = Phase::kFirstByte;
  Ending ending_ = Ending::kOpen;
  std::optional<Refusal> refusal_;
  std::string node_error_;

  std::string message_;      ///< The head of the present record; all of it, if it is inspected.
  std::uint64_t left_ = 0;   ///< The bytes that this record still lacks after its head.
  std::size_t charged_ = 0;  ///< Its part of SharedState::large_messages.
  std::string early_;        ///< What the asker has sent behind a request that is not answered.
  std::uint8_t request_type_ = 0;
  ReadRequest request_;
  bool was_behind_ = false;  ///< When `request_` was sent.
  std::string start_;        ///< Of the node, at that time.
  PointStream points_;
  UploadWatch upload_;
  std::optional<WriteCheck> writes_;  ///< Set from the first write on.
  std::string statement_;             ///< The present delete's record, until it has all passed.
  std::optional<Deleted> deleted_;    ///< From then until its reply.
  std::optional<Instant> stop_by_;    ///< Set if that delete has met a repair.

  bool has_served_ = false;
  bool needs_header_byte_ = false;
  bool has_asker_ended_ = false;
  bool holds_back_ = false;
  bool awaits_status_line_ = false;
};

}  // namespace almanac::gateway
