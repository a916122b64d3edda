// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "server/watch/first_reads.h"

#include <utility>

#include "base/limits.h"

namespace almanac::server {

void FirstReads::Answer(Reader reader, Status status) {
  Executor& loop = *reader.loop;
  loop.Post([done = std::move(reader.done), status = std::move(status)] { done(status); });
}

FirstReads::Ticket FirstReads::Park(Executor& loop, Done done) {
  // A leader may come only when nearly that long is over, and then has as long to tell.
  Reader reader{&loop, std::move(done), clock_.Now() + 2 * limits::kStaleReadAfter};
  const std::lock_guard lock(mutex_);
  if (is_closed_) {
    Answer(std::move(reader), Fail(ErrorCode::kClosed, "server closed"));
    return 0;
  }
  readers_.emplace(next_, std::move(reader));
  return next_++;
}

void FirstReads::Forget(Ticket ticket) {
  const std::lock_guard lock(mutex_);
  readers_.erase(ticket);
}

void FirstReads::Tick() {
  if (waiting() == 0) return;
  const bool may_answer = may_answer_();
  const Instant now = clock_.Now();
  const std::lock_guard lock(mutex_);
  while (!readers_.empty() && (may_answer || readers_.begin()->second.until <= now)) {
    Answer(
        std::move(readers_.begin()->second),
        may_answer
            ? Status{}
            : Status(Fail(
                  ErrorCode::kUnavailable,
                  "this server has not received the cluster's metadata yet; ask another server")));
    readers_.erase(readers_.begin());
  }
}

void FirstReads::Close() {
  const std::lock_guard lock(mutex_);
  is_closed_ = true;
  for (auto& [ticket, reader] : readers_)
    Answer(std::move(reader), Fail(ErrorCode::kClosed, "server closed"));
  readers_.clear();
}

std::size_t FirstReads::waiting() const {
  const std::lock_guard lock(mutex_);
  return readers_.size();
}

}  // namespace almanac::server
