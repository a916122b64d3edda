// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What the handlers of all kinds of requests on the TCP port have in common.
//
// Layer: gateway. No I/O.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/exchanges/framer.h"

namespace almanac::gateway {

/// The start of a stream is held back up to this size, so that a cut can fail over.
inline constexpr std::size_t kHeldBytesMax = std::size_t{1} << 20U;

enum class Ending : std::uint8_t { kOpen, kClose, kReset };

/// Why the gateway has ended a connection.
struct RefusalReport {
  Refusal reason = Refusal::kMalformed;
  ShardId written_shard{};   ///< After Refusal::kDamagedWrite.
  std::string node_error{};  ///< After Refusal::kNodeError.
};

/// The state of a connection that outlasts each request. `shared` must outlive it.
struct Line {
  SharedState& shared;
  std::function<void()> wake = nullptr;  ///< Has the exchange resumed. It may end the connection.
  ByteQueue to_node{shared.queues};
  ByteQueue to_asker{shared.queues};
  Framer framer{shared.large_messages};
  Ending ending = Ending::kOpen;
  std::optional<RefusalReport> refusal{};
  bool holds_back = false;         ///< The asker gets none of `to_asker` for now.
  bool needs_header_byte = false;  ///< The next bytes for the node open a new connection.
  bool has_asker_ended = false;

  /// Returns the queue for the node, which begins with the header byte on a new connection.
  [[nodiscard]] ByteQueue& ToNode();
  /// As Framer::Take(), but it refuses a record that the framer cannot keep.
  [[nodiscard]] bool TakeRecord(std::string_view* bytes, ByteQueue* onward);
  void Refuse(RefusalReport report);
};

/// Handles one request and its reply, or all that remains of a connection. Thread-compatible.
class Exchange {
 public:
  enum class Awaits : std::uint8_t {
    kRequest,  ///< The rest of the request.
    kBytes,    ///< Any bytes from either side, until the connection ends.
    kUpload,   ///< As kBytes, but an upload is unfinished. Call Tick() every kUploadTick.
    kVerdict,  ///< Call Resume() after a change of the gate, and as for kDelete.
    kReply,
    kPoints,   ///< A stream, after which the node closes the connection. Call Tick() if it is slow.
    kDelete,   ///< Call Resume() when an order has been answered, or a bar lifted.
    kFiles,    ///< The gateway streams files. Call Resume() whenever bytes have left.
    kProof,    ///< The node's answer on a new connection.
    kNothing,  ///< The next request may follow.
  };

  /// `line` must outlive the exchange.
  explicit Exchange(Line& line) : line_(line) {}
  virtual ~Exchange() = default;
  Exchange(const Exchange&) = delete;
  Exchange& operator=(const Exchange&) = delete;

  [[nodiscard]] virtual Awaits awaits() const = 0;
  /// These two take at least one byte, or end the line. The first needs a state up to kUpload.
  virtual void FromAsker(std::string_view* bytes) = 0;
  virtual void FromNode(std::string_view* bytes) = 0;
  /// By default, that cuts a request whose reply is due.
  virtual void NodeEnded(Ending how);
  virtual void Resume() {}
  virtual void Tick() {}
  /// Whether the node has got none of the request, so that a new connection can take it.
  [[nodiscard]] virtual bool is_unsent() const { return false; }
  /// Whether a reset must wait until the asker has received the bytes that were sent before it.
  [[nodiscard]] virtual bool must_deliver() const { return false; }

 protected:
  Line& line_;
};

/// For a request that is Handling::kInspect.
[[nodiscard]] std::unique_ptr<Exchange> NewRead(Line& line, ReadKind kind);
/// For a request that is Handling::kPass.
[[nodiscard]] std::unique_ptr<Exchange> NewCall(Line& line, std::uint8_t request_type);
/// For a request that is Handling::kRelay.
[[nodiscard]] std::unique_ptr<Exchange> NewRelay(Line& line, std::uint8_t request_type);
[[nodiscard]] std::unique_ptr<Exchange> NewBackup(Line& line);
/// For a connection that begins with another byte than the header byte, such as one for HTTP.
[[nodiscard]] std::unique_ptr<Exchange> NewForeignRelay(Line& line, char first_byte);

}  // namespace almanac::gateway
