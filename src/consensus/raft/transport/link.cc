// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/link.h"

#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "base/limits.h"

namespace almanac::consensus::raft {
namespace {

// One connection doesn't keep the loop from the others for longer than this takes.
constexpr std::size_t kReadBytesPerTurn = 4 * limits::kMiB;
constexpr std::size_t kPartsPerWrite = 8;

}  // namespace

Result<std::shared_ptr<Link>> Link::Open(EventLoop& loop, std::unique_ptr<ByteStream> stream,
                                         FrameQueue queued, Events events) {
  const int fd = stream->fd();
  std::shared_ptr<Link> link(
      new Link(loop, std::move(stream), std::move(queued), std::move(events)));
  const std::weak_ptr<Link> weak = link;
  Status watched = loop.Watch(fd, Readiness::kReadable, [weak](Readiness ready) {
    if (const auto self = weak.lock()) self->OnReady(ready);
  });
  if (!watched) {
    link->stream_.reset();
    return std::unexpected(watched.error());
  }
  link->Flush();
  if (link->stream_->HasPending()) {
    loop.Post([weak] {
      if (const auto self = weak.lock()) self->OnReady(Readiness::kReadable);
    });
  }
  return link;
}

Link::Link(EventLoop& loop, std::unique_ptr<ByteStream> stream, FrameQueue queued, Events events)
    : loop_(loop),
      stream_(std::move(stream)),
      out_(std::move(queued)),
      events_(std::move(events)) {}

Link::~Link() { Close(); }

void Link::Close() {
  if (stream_ == nullptr) return;
  loop_.Unwatch(stream_->fd());
  stream_.reset();
}

void Link::Flush() {
  if (stream_ == nullptr || is_breaking_ || waits_to_write_) return;
  if (WriteOut()) {
    waits_to_write_ = !out_.empty();
    UpdateInterest();
    return;
  }
  // The caller is in the middle of something, perhaps inside the engine: tell it later.
  is_breaking_ = true;
  const std::weak_ptr<Link> weak = weak_from_this();
  loop_.Post([weak] {
    if (const auto self = weak.lock()) {
      self->Break(Error{ErrorCode::kUnavailable, "the connection was reset"});
    }
  });
}

bool Link::WriteOut() {
  while (!out_.empty()) {
    std::array<std::string_view, kPartsPerWrite> parts;
    const std::size_t count = out_.Front(parts);
    const IoOutcome io = stream_->Write(std::span(parts).first(count));
    if (io.kind == IoOutcome::Kind::kWouldBlock) return true;
    if (io.kind != IoOutcome::Kind::kMoved) return false;
    out_.Consume(io.bytes);
  }
  return true;
}

void Link::SetReading(bool reads) {
  reads_ = reads;
  if (stream_ != nullptr) UpdateInterest();
}

void Link::UpdateInterest() {
  const Readiness read = reads_ ? Readiness::kReadable : Readiness::kNone;
  const Readiness write = waits_to_write_ ? Readiness::kWritable : Readiness::kNone;
  loop_.SetInterest(stream_->fd(), read | write);
}

void Link::OnReady(Readiness ready) {
  if (is_breaking_) return;
  if (Has(ready, Readiness::kWritable) && waits_to_write_) {
    if (!WriteOut()) return Break(Error{ErrorCode::kUnavailable, "the connection was reset"});
    if (out_.empty()) {
      waits_to_write_ = false;
      UpdateInterest();
      if (events_.on_drained) events_.on_drained();
    }
  }
  if (stream_ == nullptr) return;
  if (reads_ && Has(ready, Readiness::kReadable | Readiness::kBroken)) return ReadFrames();
  if (Has(ready, Readiness::kBroken)) {
    Break(Error{ErrorCode::kUnavailable, "the connection was reset"});
  }
}

void Link::ReadFrames() {
  std::size_t budget = kReadBytesPerTurn;
  while (stream_ != nullptr && reads_ && (budget > 0 || stream_->HasPending())) {
    const std::span<char> area = in_.WriteArea();
    const IoOutcome io = stream_->Read(area);
    if (io.kind == IoOutcome::Kind::kWouldBlock) return;
    if (io.kind != IoOutcome::Kind::kMoved) {
      return Break(Error{ErrorCode::kUnavailable, "the peer closed the connection"});
    }
    in_.Commit(io.bytes);
    if (!DeliverFrames()) return;
    // A short read emptied the socket; the loop tells when there is more.
    if (io.bytes < area.size()) return;
    budget -= std::min(budget, io.bytes);
  }
}

bool Link::DeliverFrames() {
  for (bool is_first = true;; is_first = false) {
    const Result<std::optional<Frame>> frame = in_.Next();
    if (!frame) {
      Break(frame.error());
      return false;
    }
    if (!frame->has_value()) {
      if (is_first && events_.on_progress) events_.on_progress();
      return stream_ != nullptr;
    }
    const bool is_usable = events_.on_frame(**frame);
    if (stream_ == nullptr) return false;
    if (!is_usable) {
      Break(Error{ErrorCode::kCorrupt, "the peer sent an unexpected frame"});
      return false;
    }
  }
}

void Link::Break(Error why) {
  if (stream_ == nullptr) return;
  Close();
  // The callback may drop the owner's reference; `this` is kept by the caller's.
  if (events_.on_closed) events_.on_closed(why);
}

}  // namespace almanac::consensus::raft
