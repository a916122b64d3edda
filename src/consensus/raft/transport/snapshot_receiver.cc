// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "consensus/raft/transport/snapshot_receiver.h"

#include <utility>

#include "base/limits.h"

namespace almanac::consensus::raft {
namespace {

constexpr std::size_t kWaitingBytesMax = 4 * limits::kSnapshotChunkBytes;

}  // namespace

Result<std::shared_ptr<SnapshotReceiver>> SnapshotReceiver::Start(
    EventLoop& loop, std::unique_ptr<ByteStream> stream, SnapshotStore& store,
    BackgroundRunner& background, Callbacks callbacks) {
  std::shared_ptr<SnapshotReceiver> receiver(
      new SnapshotReceiver(loop, store, background, std::move(callbacks)));
  const std::weak_ptr<SnapshotReceiver> weak = receiver;
  Link::Events events;
  events.on_frame = [weak](const Frame& frame) {
    const auto self = weak.lock();
    return self != nullptr && self->OnFrame(frame);
  };
  events.on_closed = [weak](const Error&) {
    if (const auto self = weak.lock()) self->Over();
  };
  auto link = Link::Open(loop, std::move(stream), FrameQueue(), std::move(events));
  if (!link) return std::unexpected(link.error());
  receiver->link_ = std::move(*link);
  return receiver;
}

SnapshotReceiver::SnapshotReceiver(EventLoop& loop, SnapshotStore& store,
                                   BackgroundRunner& background, Callbacks callbacks)
    : loop_(loop),
      store_(store),
      background_(background),
      callbacks_(std::move(callbacks)),
      writing_(std::make_shared<Writing>()) {}

SnapshotReceiver::~SnapshotReceiver() { Abandon(); }

void SnapshotReceiver::Abandon() {
  is_over_ = true;
  callbacks_ = Callbacks();
  if (retry_) loop_.Cancel(*std::exchange(retry_, std::nullopt));
  if (link_) link_->Close();
  steps_.clear();
}

bool SnapshotReceiver::OnFrame(const Frame& frame) {
  if (message_) return false;
  switch (frame.type) {
    case FrameType::kSnapshotBegin:
      return OnBegin(frame.payload);
    case FrameType::kSnapshotChunk:
      return OnChunk(frame.payload);
    case FrameType::kSnapshotEnd:
      return OnEnd(frame.payload);
    case FrameType::kMessage:
    case FrameType::kSnapshotResult:
      break;
  }
  return false;
}

bool SnapshotReceiver::OnBegin(std::string_view payload) {
  if (begin_) return false;
  const Result<SnapshotBegin> begin = DecodeSnapshotBegin(payload);
  if (!begin) return false;
  begin_ = *begin;
  Enqueue({[&store = store_, meta = begin->meta](Writing& writing) -> Status {
    auto writer = store.Create(meta);
    if (!writer) return std::unexpected(writer.error());
    writing.writer = std::move(*writer);
    return {};
  }});
  return true;
}

bool SnapshotReceiver::OnChunk(std::string_view payload) {
  if (!begin_ || payload.empty() || payload.size() > begin_->size - received_) return false;
  received_ += payload.size();
  Enqueue(
      {[bytes = std::string(payload)](Writing& writing) { return writing.writer->Append(bytes); },
       payload.size()});
  return true;
}

bool SnapshotReceiver::OnEnd(std::string_view payload) {
  if (!begin_ || received_ != begin_->size) return false;
  message_ = payload;
  Enqueue({[](Writing& writing) { return writing.writer->Finish(); }, 0, true});
  return true;
}

void SnapshotReceiver::Enqueue(Step step) {
  waiting_bytes_ += step.bytes;
  steps_.push_back(std::move(step));
  if (waiting_bytes_ > kWaitingBytesMax) link_->SetReading(false);
  RunNext();
}

void SnapshotReceiver::RunNext() {
  if (is_running_ || is_over_ || steps_.empty() || retry_) return;
  is_running_ = true;
  const auto work = [writing = writing_, work = steps_.front().work] { return work(*writing); };
  const auto then = [weak = weak_from_this()](const Status& status) {
    if (const auto self = weak.lock()) self->OnStepDone(status);
  };
  if (background_.Run(work, then)) return;
  is_running_ = false;
  retry_ = loop_.RunAt(loop_.clock().Now() + kBackgroundBusyPause, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) {
      self->retry_.reset();
      self->RunNext();
    }
  });
}

void SnapshotReceiver::OnStepDone(const Status& status) {
  is_running_ = false;
  if (is_over_) return;
  if (!status) {
    callbacks_.on_not_kept(status.error());
    return Answer(false);
  }
  const Step done = std::move(steps_.front());
  steps_.pop_front();
  waiting_bytes_ -= done.bytes;
  if (done.is_last) return OnDurable();
  // Before reading on: a frame that is read calls RunNext() as well.
  RunNext();
  if (waiting_bytes_ <= kWaitingBytesMax / 2) link_->SetReading(true);
}

void SnapshotReceiver::OnDurable() {
  // A copy: the member may end, and this receiver with it, while the engine takes the snapshot in.
  const auto on_received = callbacks_.on_received;
  const FrameVerdict verdict = on_received(*message_, begin_->meta);
  Answer(verdict != FrameVerdict::kDropConnection);
}

void SnapshotReceiver::Answer(bool ok) {
  if (is_over_) return;
  steps_.clear();
  link_->Append(FrameType::kSnapshotResult, std::string_view(ok ? "\1" : "\0", 1));
  link_->Flush();
  // The sender closes; should it not, the next snapshot of the same peer replaces this connection.
  // What it still sends after an error is not worth reading.
  message_ = std::string();
  link_->SetReading(true);
}

void SnapshotReceiver::Over() {
  const auto on_over = callbacks_.on_over;
  Abandon();
  if (on_over) on_over();
}

}  // namespace almanac::consensus::raft
