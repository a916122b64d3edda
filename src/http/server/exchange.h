// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One request while it is being answered, and the loop that it lives on.
//
// Layer: http/server. All that routes see of the server; free of its libraries, so that a route can
// be tested with an exchange of the test's own.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"
#include "http/message.h"

namespace almanac::http {

/// The loop of one HTTP thread. Handlers run on it and must not block it.
class Loop : public Executor {
 public:
  /// Runs `task` on this loop after `delay` at the earliest. Thread-safe. A task that is still
  /// waiting when the loop ends is destroyed unrun.
  virtual void PostAfter(Duration delay, Task task) = 0;
};

/// Produces a response body piece by piece. It is called on the connection's loop when the previous
/// piece has been sent, so a slow client slows it down. It calls `deliver` once, on any thread,
/// with the next piece, with an empty string at the end, or with an error, which aborts the
/// connection.
using BodySource = std::function<void(std::function<void(Result<std::string>)> deliver)>;

/// A request that waits for its answer. Whoever holds it may answer, from any thread; to park it
/// costs memory only.
///
/// Thread-safe.
class Exchange {
 public:
  virtual ~Exchange() = default;

  /// Immutable, valid as long as the exchange.
  [[nodiscard]] virtual const Request& request() const = 0;

  /// Exactly once; a second answer is a programmer's error. An exchange whose last handle is
  /// dropped unanswered answers 500 by itself (nothing, if the client has gone). Sent to nobody if
  /// the client has gone.
  ///
  /// The server adds Content-Length, Date and Connection; what is set under Content-Length or
  /// Transfer-Encoding is left out. "Connection: close" in the answer closes the connection behind
  /// it.
  virtual void Respond(Response response) = 0;

  /// In place of Respond(): the body is `response.body`, followed by what `rest` delivers. It is
  /// sent in chunks; to an HTTP/1.0 client it ends with the connection.
  virtual void RespondStreamed(Response response, BodySource rest) = 0;

  /// Runs `gone` on loop() once the client has closed its side of the connection, unless the answer
  /// comes first. The exchange may still be answered: a client that shut down only its sending side
  /// will read it. At most one callback; a later one replaces the earlier one.
  virtual void OnDisconnect(std::function<void()> gone) = 0;

  /// Where the handler was called and `gone` will be; outlives the exchange.
  [[nodiscard]] virtual Loop& loop() = 0;
};

/// Called on the loop of the connection, for each request, with its whole body read.
using Handler = std::function<void(std::shared_ptr<Exchange>)>;

}  // namespace almanac::http
