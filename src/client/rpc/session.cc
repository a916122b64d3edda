// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/session.h"

#include <algorithm>
#include <span>

#include "base/limits.h"
#include "base/planted.h"
#include "client/client_errors.h"

namespace almanac::client {

Deadline SendUntil(const model::CommandId& id, Instant now, Deadline deadline) {
  if (id.sequence > 1) return deadline;
  return std::min<Deadline>(deadline, now + limits::kFirstSequenceRetryMax);
}

std::optional<WallTime> RepeatableUntil(const model::CommandId& id, WallTime now) {
  if (id.sequence > 1) return std::nullopt;
  return WallTime{now.unix_nanos + Duration(limits::kFirstSequenceRetryMax).count()};
}

Session::Session(Random& random) : random_(random) { RenewLocked(); }

void Session::RenewLocked() {
  random_.Fill(std::as_writable_bytes(std::span(next_.client)));
  next_.sequence = 1;
  is_established_ = false;
  unanswered_.clear();
  ++epoch_;
}

bool Session::HasRoomLocked() const {
  if (next_.sequence == 1) return true;
  if (!is_established_) return false;
  return unanswered_.empty() ||
         next_.sequence - *unanswered_.begin() < limits::kOutcomesPerClientMax;
}

Expected<Session::Ticket> Session::Begin(Deadline deadline) {
  std::unique_lock lock(mutex_);
  const bool has_room =
      changed_.WaitUntil(lock, deadline, [this] { return is_closed_ || HasRoomLocked(); });
  if (is_closed_) return ClosedError();
  if (!has_room) {
    return ClientError{ClientErrorCode::kTimeout, "this client has too many commands in flight"};
  }
  Ticket ticket{next_, epoch_};
  unanswered_.insert(PLANTED(SequenceUsedTwice) && next_.sequence % 8 == 0 ? next_.sequence
                                                                           : next_.sequence++);
  ticket.id.acked_below = *unanswered_.begin();
  return ticket;
}

void Session::Answered(const Ticket& ticket, bool is_known) {
  {
    const std::lock_guard lock(mutex_);
    if (ticket.epoch != epoch_) return;
    unanswered_.erase(ticket.id.sequence);
    if (ticket.id.sequence == 1) {
      if (is_known) {
        is_established_ = true;
      } else if (!PLANTED(FirstSequenceGivenUp)) {
        RenewLocked();
      }
    }
  }
  changed_.NotifyAll();
}

void Session::Finish(const Ticket& ticket) { Answered(ticket, true); }

void Session::GiveUp(const Ticket& ticket) { Answered(ticket, false); }

void Session::Expire(const Ticket& ticket) {
  {
    const std::lock_guard lock(mutex_);
    if (ticket.epoch == epoch_) RenewLocked();
  }
  changed_.NotifyAll();
}

void Session::Close() {
  {
    const std::lock_guard lock(mutex_);
    is_closed_ = true;
  }
  changed_.NotifyAll();
}

}  // namespace almanac::client
