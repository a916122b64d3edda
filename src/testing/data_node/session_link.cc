// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/session_link.h"

#include <array>
#include <utility>

namespace almanac::testing {

SessionLink::SessionLink(EventLoop& loop, DataNode& node, UniqueFd socket,
                         const tls::ServerContext* tls, Task gone)
    : loop_(loop),
      socket_(std::move(socket)),
      tls_(tls == nullptr ? nullptr : tls->Accept(socket_.get())),
      is_open_(tls == nullptr),
      session_(std::make_shared<RpcSession>(node, *this)),
      gone_(std::move(gone)) {}

SessionLink::~SessionLink() {
  session_->Close();
  if (!is_finished_) loop_.Unwatch(socket_.get());
}

bool SessionLink::Start() {
  const Status watched =
      loop_.Watch(socket_.get(), Readiness::kReadable, [this](Readiness) { OnReady(); });
  is_finished_ = !watched;
  return !is_finished_;
}

void SessionLink::OnReady() {
  if (!is_open_ && !ShakeHands()) return;
  if (!is_finished_) ReadAll();
  if (!is_finished_) WriteAll();
}

bool SessionLink::ShakeHands() {
  switch (tls_->Handshake()) {
    case tls::Session::Step::kDone:
      is_open_ = true;
      return true;
    case tls::Session::Step::kWantsRead:
      loop_.SetInterest(socket_.get(), Readiness::kReadable);
      return false;
    case tls::Session::Step::kWantsWrite:
      loop_.SetInterest(socket_.get(), Readiness::kWritable);
      return false;
    case tls::Session::Step::kFailed:
      break;
  }
  Finish();
  return false;
}

void SessionLink::ReadAll() {
  std::array<char, 16 * 1024> chunk{};
  while (!is_ending_) {
    const IoOutcome read = tls_ ? tls_->Read(chunk) : ReadSome(socket_.get(), chunk);
    if (read.kind == IoOutcome::Kind::kWouldBlock) return;
    if (read.kind != IoOutcome::Kind::kMoved) return Finish();
    session_->OnBytes({chunk.data(), read.bytes});
    if (is_finished_) return;
  }
}

void SessionLink::WriteAll() {
  while (!outgoing_.empty()) {
    const std::array<std::string_view, 1> segment{outgoing_.front()};
    const IoOutcome sent = tls_ ? tls_->Write(segment) : WriteSome(socket_.get(), segment);
    if (sent.kind == IoOutcome::Kind::kWouldBlock) return UpdateInterest();
    if (sent.kind != IoOutcome::Kind::kMoved) return Finish();
    outgoing_.front().erase(0, sent.bytes);
    if (outgoing_.front().empty()) outgoing_.pop_front();
  }
  if (!is_ending_) return UpdateInterest();
  if (tls_) tls_->SendCloseNotify();
  Finish();
}

void SessionLink::UpdateInterest() {
  loop_.SetInterest(socket_.get(), outgoing_.empty() ? Readiness::kReadable
                                                     : Readiness::kReadable | Readiness::kWritable);
}

void SessionLink::Send(std::string segment) {
  outgoing_.push_back(std::move(segment));
  if (!is_finished_) WriteAll();
}

void SessionLink::End(Task after) {
  is_ending_ = true;
  after_ = std::move(after);
  if (!is_finished_) WriteAll();
}

void SessionLink::Finish() {
  is_finished_ = true;
  session_->OnEnd();
  loop_.Unwatch(socket_.get());
  socket_.Close();
  const Task after = std::exchange(after_, {});
  if (after) after();
  loop_.Post(gone_);
}

}  // namespace almanac::testing
