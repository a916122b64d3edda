// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/link.h"

#include <utility>

namespace almanac::gateway {

Link::Link(const LinkEnvironment& env, Strand& strand, UniqueFd socket,
           const tls::ServerContext* tls)
    : env_(env), channel_(env.loop, std::move(socket), tls, [this] { Notice(); }) {
  channel_.ReadAhead();
  HandTo(&strand);
}

Link::Link(const LinkEnvironment& env, Strand& strand, const NodeEndpoint& node)
    : env_(env), channel_(env.loop, node, [this] { Notice(); }) {
  channel_.ReadAhead();
  HandTo(&strand);
}

void Link::HandTo(Strand* strand, Task on_end) {
  if (strand_ != nullptr) strand_->Remove(&channel_);
  strand_ = strand;
  on_end_ = std::move(on_end);
  if (strand_ != nullptr) strand_->Add(&channel_);
  if (on_end_) channel_.WaitForBytes();
}

void Link::Notice() {
  if (strand_ != nullptr) return strand_->Wake();
  // A record of TLS can carry no bytes for us.
  Listen();
  if (input_ == Input::kOpen && inbox_.empty()) return channel_.WaitForBytes();
  std::exchange(on_end_, nullptr)();
}

Async<Status> Link::Open(Instant deadline) {
  for (;;) {
    const Channel::State state = channel_.Open();
    if (state == Channel::State::kOpen) co_return {};
    if (state == Channel::State::kFailed) {
      co_return Fail(channel_.is_refused() ? ErrorCode::kUnavailable : ErrorCode::kRejected,
                     channel_.failure());
    }
    if (strand_->now() >= deadline) co_return Fail(ErrorCode::kTimeout, "no connection in time");
    co_await strand_->Pause(deadline);
  }
}

std::string_view Link::Read(std::span<char> into) {
  if (input_ != Input::kOpen) return {};
  const IoOutcome got = channel_.Read(into);
  if (got.kind == IoOutcome::Kind::kEnded) input_ = Input::kEnded;
  if (got.kind == IoOutcome::Kind::kFailed) input_ = Input::kFailed;
  return {into.data(), got.bytes};
}

Result<bool> Link::Receive(http::MessageParser& parser, const http::ByteSink& body) {
  std::string_view bytes = inbox_;
  if (inbox_.empty() || is_inbox_stale_) {
    // What follows a head is kept outside the budget, so only a body is read in large pieces.
    const bool is_large = parser.has_head() && !env_.queues.is_spent();
    bytes = Read(is_large ? env_.buffer : env_.buffer.first(ByteQueue::kPieceBytes));
    if (bytes.empty()) {
      if (input_ == Input::kEnded) parser.NoteEnd();
      return parser.is_done();
    }
    if (!inbox_.empty()) bytes = inbox_ += bytes;
  }
  const bool had_head = parser.has_head();
  const Result<std::size_t> used = parser.Parse(bytes, body);
  if (!used) return std::unexpected(used.error());
  is_inbox_stale_ = parser.has_head() == had_head && !parser.is_done();
  if (*used > 0 || inbox_.empty()) std::string(bytes.substr(*used)).swap(inbox_);
  return true;
}

void Link::Listen() {
  // The second read finds nothing, and so makes the next pause wait for more.
  while (inbox_.size() < ByteQueue::kPieceBytes) {
    const std::string_view bytes = Read(env_.buffer.first(ByteQueue::kPieceBytes));
    if (bytes.empty()) return;
    inbox_ += bytes;
    is_inbox_stale_ = false;
  }
}

bool Link::Discard() { return !Read(env_.buffer).empty(); }

}  // namespace almanac::gateway
