// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Parses and writes HTTP/1 messages piece by piece, for a proxy that keeps no whole body.
//
// Layer: http/server. No I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/error.h"
#include "http/message.h"

namespace almanac::http {

struct MessageHead {
  std::string method{};  ///< This and the next are empty in a response.
  std::string target{};
  int status = 0;
  unsigned version = 11;
  /// Without Connection, Content-Length and Transfer-Encoding, which the next members stand for.
  Headers headers{};
  bool keeps_alive = true;
  std::optional<std::uint64_t> length{};
  bool is_chunked = false;
};

/// Takes the next bytes, which are valid only during the call.
using ByteSink = std::function<void(std::string_view)>;

/// Reads one message. Thread-compatible.
class MessageParser {
 public:
  enum class Kind : std::uint8_t { kRequest, kResponse, kResponseToHead };

  MessageParser(Kind kind, std::size_t head_bytes_max);
  ~MessageParser();
  MessageParser(const MessageParser&) = delete;
  MessageParser& operator=(const MessageParser&) = delete;

  /// Returns how many of the bytes it has used; offer the rest again, with later ones. It stops at
  /// the end of the head and of the message. kExhausted for a head or a chunk's line above the
  /// limit, and kInvalid for any other fault.
  [[nodiscard]] Result<std::size_t> Parse(std::string_view bytes, const ByteSink& body);
  /// The connection has ended cleanly, which completes a response without a length.
  void NoteEnd();

  [[nodiscard]] bool has_head() const;
  [[nodiscard]] bool is_done() const;
  [[nodiscard]] MessageHead& head();
  /// How many bytes of the head it has used.
  [[nodiscard]] std::size_t head_bytes() const;

  class Engine;

 private:
  const std::unique_ptr<Engine> engine_;
};

/// Writes one message. Thread-compatible.
class MessageWriter {
 public:
  /// Writes the head at once.
  MessageWriter(const MessageHead& head, ByteSink sink);
  ~MessageWriter();
  MessageWriter(const MessageWriter&) = delete;
  MessageWriter& operator=(const MessageWriter&) = delete;

  void AddBody(std::string_view bytes);
  /// Omit it if the message has no body although its head describes one, as after HEAD.
  void End();

  class Engine;

 private:
  const std::unique_ptr<Engine> engine_;
};

}  // namespace almanac::http
