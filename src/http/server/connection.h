// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One connection: reads a request, hands it to the handler, writes the answer, and starts over.
//
// Layer: http/server.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "http/message.h"
#include "http/server/answer_writer.h"
#include "http/server/body_charge.h"
#include "http/server/request_reader.h"
#include "http/server/server_loop.h"
#include "http/server/stream.h"

namespace almanac::http {

/// The two ends of a connection, as requests carry them.
struct Endpoints {
  std::string remote_address;
  bool remote_is_loopback = false;
  std::string local_address;
};

/// Confined to its loop. One request at a time: what a client sends ahead waits in the kernel, or,
/// up to one read, in `input_`. While a request is being answered the connection holds no buffer at
/// all.
class Connection final : public std::enable_shared_from_this<Connection> {
 public:
  /// Called on any thread; everything else on the loop.
  Connection(std::shared_ptr<ServerLoop> loop, Stream stream, Endpoints endpoints);

  void Start();
  void Tick(Instant now);
  /// Closes if idle; else closes behind the answer to the request that has begun.
  void BeginStop();
  /// Closes now, whatever is going on.
  void Cut();
  /// The TLS handshake has a place to go on.
  void ContinueHandshake();

  [[nodiscard]] ServerLoop& loop() { return *loop_; }

  // From the exchange of the current request. `serial` tells it from earlier ones.
  void Answer(Response response, BodySource rest = nullptr);
  /// Nobody will answer any more.
  void Abandon();
  void SetDisconnect(std::uint64_t serial, std::function<void()> gone);

 private:
  enum class State {
    kHandshaking,  ///< TLS is not agreed upon yet.
    kReading,      ///< Between requests or within one.
    kHandling,     ///< The handler has it.
    kWriting,      ///< An answer that didn't go out at once, or that is streamed.
    kLingering,    ///< Our side has ended; what the client still sends is read and dropped, so that
                   ///< it sees the answer.
    kClosed,
  };

  void BeginHandshake();
  void EndHandshake();
  void RefusePlainHttp();

  void ArmRead();
  void OnReadable();
  void ReadRequests();
  void Take(std::string_view bytes);
  /// Goes on with input_ in a turn of its own.
  void TakeLater();
  /// Acts on what the reader found; false if it wants more bytes.
  bool React();
  void Dispatch();
  void SendContinue();
  void Refuse(const Refusal& refusal);
  void LookAtPeer();
  void DropInput();

  void Write(Response response);
  void StartedWriting(AnswerWriter::Progress progress);
  void Written(AnswerWriter::Progress progress);
  void PullPiece();
  void WritePiece(Result<std::string> piece);
  void FinishAnswer();
  void Linger();
  void OnTimeout();
  /// Whether the client has taken enough of its answer since the deadline was set to get another.
  [[nodiscard]] bool ReadsOn();
  void AllowWriting();
  void Close();
  void NotifyGone();

  const std::shared_ptr<ServerLoop> loop_;
  Stream stream_;
  const Endpoints endpoints_;
  ServerLoop::Connections::iterator place_;
  std::optional<HandshakeGate::Place> handshake_place_;  ///< From a client's first bytes on.

  State state_ = State::kReading;
  bool is_read_armed_ = false;
  bool is_break_armed_ = false;
  bool is_taking_ = false;       ///< Take() is on the stack and goes on by itself.
  bool takes_later_ = false;     ///< TakeLater() is on its way: nothing is read before.
  bool has_more_input_ = false;  ///< The client has sent more than the current request.
  bool is_in_request_ = false;   ///< The first byte of a request has come.
  bool is_in_body_ = false;      ///< Its header is complete.
  bool has_peer_ended_ = false;  ///< The client has closed its side while we were answering.
  bool lingers_ = false;         ///< Behind the current answer.
  std::uint64_t serial_ = 0;     ///< Of the current exchange.
  bool awaits_answer_ =
      false;  ///< It hasn't answered yet; true also after the connection has closed.
  Instant deadline_;
  std::function<void()> on_disconnect_;

  RequestReader reader_;
  BodyCharge body_charge_;    ///< For the body being read.
  BodyCharge answer_charge_;  ///< For what a slow reader has not taken yet.
  std::string input_;         ///< Read, but not consumed.
  Framing framing_;

  AnswerWriter writer_;
  BodySource rest_;  ///< Of a streamed answer, until it has delivered its end.
  std::size_t written_since_deadline_ = 0;
  std::size_t undelivered_ = 0;  ///< In the socket when the deadline was set.
};

}  // namespace almanac::http
