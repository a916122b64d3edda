// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Readers who have seen nothing yet, on a member that has just started and may not answer before it
// knows how far the group is (contracts 34).
//
// Layer: server/watch.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <mutex>

#include "base/clock.h"
#include "base/error.h"
#include "base/os/thread.h"

namespace almanac::server {

/// However many wait, one look answers for all of them. Thread-safe.
class FirstReads {
 public:
  /// Ok: answer now. kUnavailable: not before the reader's patience was over. kClosed: the server
  /// stops. Runs on the reader's loop.
  using Done = std::function<void(const Status&)>;
  using Ticket = std::uint64_t;

  /// `may_answer` never blocks; `clock` is borrowed.
  FirstReads(std::function<bool()> may_answer, const Clock& clock)
      : may_answer_(std::move(may_answer)), clock_(clock) {}

  /// `loop` outlives the reader.
  Ticket Park(Executor& loop, Done done);
  /// The reader has gone; nothing happens to one that is answered already.
  void Forget(Ticket ticket);
  /// Looks whether anybody can be answered: a few times a second.
  void Tick();
  /// Everybody who waits, and who comes later, is answered kClosed.
  void Close();
  [[nodiscard]] std::size_t waiting() const;

 private:
  struct Reader {
    Executor* loop = nullptr;
    Done done;
    Deadline until;
  };
  static void Answer(Reader reader, Status status);

  const std::function<bool()> may_answer_;
  const Clock& clock_;
  mutable std::mutex mutex_;
  std::map<Ticket, Reader> readers_;  ///< In order of arrival, which is that of their deadlines.
  Ticket next_ = 1;
  bool is_closed_ = false;
};

}  // namespace almanac::server
