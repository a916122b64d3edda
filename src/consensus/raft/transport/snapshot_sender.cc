// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/snapshot_sender.h"

#include <utility>

#include "base/limits.h"
#include "consensus/raft/transport/snapshot_frames.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::size_t kQueuedBytesMax = 2 * limits::kSnapshotChunkBytes;

}  // namespace

std::shared_ptr<SnapshotSender> SnapshotSender::Start(const DialEnvironment& environment,
                                                      SnapshotStore& store,
                                                      BackgroundRunner& background, Job job,
                                                      Done done) {
  std::shared_ptr<SnapshotSender> sender(
      new SnapshotSender(environment, store, background, std::move(job), std::move(done)));
  sender->NoteProgress();
  sender->Watchdog();
  sender->Connect();
  return sender;
}

SnapshotSender::SnapshotSender(const DialEnvironment& environment, SnapshotStore& store,
                               BackgroundRunner& background, Job job, Done done)
    : environment_(environment),
      store_(store),
      background_(background),
      job_(std::move(job)),
      done_(std::move(done)),
      reading_(std::make_shared<Reading>()) {}

SnapshotSender::~SnapshotSender() { Abandon(); }

void SnapshotSender::Abandon() {
  done_ = nullptr;
  if (timer_) environment_.loop->Cancel(*std::exchange(timer_, std::nullopt));
  if (retry_) environment_.loop->Cancel(*std::exchange(retry_, std::nullopt));
  if (dial_) std::exchange(dial_, nullptr)->Abandon();
  if (link_) std::exchange(link_, nullptr)->Close();
}

void SnapshotSender::Connect() {
  dial_ = Dial::Start(environment_, job_.address, job_.hello,
                      [weak = weak_from_this()](DialOutcome outcome) {
                        if (const auto self = weak.lock()) self->OnDialled(std::move(outcome));
                      });
}

void SnapshotSender::OnDialled(DialOutcome outcome) {
  dial_.reset();
  if (!outcome.stream) return Finish(std::unexpected(outcome.stream.error()));
  NoteProgress();
  // The system, too, gives up on who takes nothing; a disk may need longer than other peers.
  SetUserTimeout((*outcome.stream)->fd(),
                 std::chrono::duration_cast<std::chrono::milliseconds>(job_.progress_timeout));
  const std::weak_ptr<SnapshotSender> weak = weak_from_this();
  Link::Events events;
  events.on_frame = [weak](const Frame& frame) {
    const auto self = weak.lock();
    return self != nullptr && self->OnFrame(frame);
  };
  events.on_closed = [weak](const Error& why) {
    if (const auto self = weak.lock()) self->Finish(std::unexpected(why));
  };
  events.on_drained = [weak] {
    if (const auto self = weak.lock()) {
      self->NoteProgress();
      self->ReadNext();
    }
  };
  auto link =
      Link::Open(*environment_.loop, std::move(*outcome.stream), FrameQueue(), std::move(events));
  if (!link) return Finish(std::unexpected(link.error()));
  link_ = std::move(*link);
  ReadNext();
}

bool SnapshotSender::OnFrame(const Frame& frame) {
  if (frame.type != FrameType::kSnapshotResult || frame.payload.size() != 1) return false;
  const bool ok = frame.payload.front() == 1 && all_is_queued_;
  Finish(ok ? Status() : Fail(ErrorCode::kUnavailable, "the peer failed to store the snapshot"));
  return true;
}

void SnapshotSender::ReadNext() {
  if (!done_ || is_reading_ || all_is_queued_ || link_->queued_bytes() > kQueuedBytesMax) return;
  is_reading_ = true;
  const auto work = [reading = reading_, &store = store_, index = job_.meta.index,
                     term = job_.meta.term]() -> Status {
    if (reading->reader == nullptr) {
      auto opened = store.Open(index, term);
      if (!opened) return std::unexpected(opened.error());
      reading->reader = std::move(*opened);
      return {};
    }
    const Result<std::string_view> chunk = reading->reader->Next();
    if (!chunk) return std::unexpected(chunk.error());
    reading->chunk.assign(*chunk);
    return {};
  };
  const auto then = [weak = weak_from_this()](const Status& read) {
    if (const auto self = weak.lock()) self->OnRead(read);
  };
  if (background_.Run(work, then)) return;
  is_reading_ = false;
  EventLoop& loop = *environment_.loop;
  retry_ = loop.RunAt(loop.clock().Now() + kBackgroundBusyPause, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) {
      self->retry_.reset();
      self->ReadNext();
    }
  });
}

void SnapshotSender::OnRead(const Status& read) {
  is_reading_ = false;
  if (!done_) return;
  if (!read) return Finish(Fail(ErrorCode::kInternal, "local snapshot: " + read.error().message));
  if (!is_begun_) {
    is_begun_ = true;
    link_->Append(FrameType::kSnapshotBegin,
                  EncodeSnapshotBegin({job_.meta, reading_->reader->size()}));
  } else if (!reading_->chunk.empty()) {
    link_->Append(FrameType::kSnapshotChunk, reading_->chunk);
  } else {
    link_->Append(FrameType::kSnapshotEnd, job_.message);
    all_is_queued_ = true;
  }
  link_->Flush();
  if (link_->queued_bytes() == 0) NoteProgress();
  ReadNext();
}

void SnapshotSender::NoteProgress() { last_progress_ = environment_.loop->clock().Now(); }

void SnapshotSender::Watchdog() {
  const Instant due = last_progress_ + job_.progress_timeout;
  EventLoop& loop = *environment_.loop;
  if (loop.clock().Now() >= due) {
    return Finish(Fail(ErrorCode::kTimeout, "the snapshot transfer stalled"));
  }
  timer_ = loop.RunAt(due, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) {
      self->timer_.reset();
      self->Watchdog();
    }
  });
}

void SnapshotSender::Finish(Status outcome) {
  const Done done = std::exchange(done_, nullptr);
  Abandon();
  if (done) done(std::move(outcome));
}

}  // namespace almanac::consensus::raft
