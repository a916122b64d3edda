// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/relay.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <utility>

namespace almanac::gateway {
namespace {

/// A node sends the head of a query's response before it runs the query.
constexpr std::chrono::seconds kFirstSilenceMax{1};
constexpr std::chrono::seconds kLaterSilenceMax{5};
/// That head waits this long for the result, so that a small response leaves in one piece.
constexpr std::chrono::milliseconds kHeadDelayMax{20};
/// A write must arrive even if its client does not wait for the response.
constexpr std::chrono::seconds kSilenceWithoutClientMax{60};

class Copier {
 public:
  Copier(Link& node, const RelayOrder& order)
      : node_(node), order_(order), client_(order.client), request_(order.head, node.sink()) {
    request_.AddBody(order.body);
    if (has_request()) request_.End();
  }

  /// Does what is possible without waiting, and returns whether that was anything.
  bool Advance() {
    const bool has_sent = CopyRequest();
    return (!outcome_ && CopyResponse()) || has_sent;
  }

  void Abandon() {
    End(response_ || has_client_left() ? Relayed::Kind::kCut : Relayed::Kind::kUnanswered);
  }
  [[nodiscard]] const std::optional<Relayed>& outcome() const { return outcome_; }
  [[nodiscard]] bool has_answered() const { return status_ != 0; }
  [[nodiscard]] bool awaits_client() const {
    return client_ != nullptr && !client_->is_flushed() && !holds_head_;
  }
  [[nodiscard]] bool holds_head() const { return holds_head_; }
  void ReleaseHead() { holds_head_ = false; }
  [[nodiscard]] bool has_client_left() const {
    return client_ != nullptr && client_->input() != Link::Input::kOpen;
  }

 private:
  [[nodiscard]] bool has_request() const {
    return order_.stream == nullptr || order_.stream->is_done();
  }
  [[nodiscard]] std::unique_ptr<http::MessageParser> NewParser() const {
    using enum http::MessageParser::Kind;
    return std::make_unique<http::MessageParser>(
        order_.head.method == "HEAD" ? kResponseToHead : kResponse, kHeadBytesMax);
  }
  void End(Relayed::Kind kind) { outcome_ = {kind, status_}; }

  bool CopyRequest() {
    bool has_progress = false;
    if (has_request()) {
      if (client_ != nullptr) client_->Listen();
    } else if (!node_.channel().is_broken() && (is_first_ || node_.is_flushed())) {
      const Result<bool> got = client_->Receive(
          *order_.stream, [this](std::string_view bytes) { request_.AddBody(bytes); });
      has_progress = got.value_or(false);
      if (has_request()) request_.End();
      if (!got || (!has_progress && has_client_left())) End(Relayed::Kind::kCut);
    }
    is_first_ = false;
    has_progress = node_.Flush() || has_progress;
    // A node ends a query whose client has left, but completes a write.
    if (has_request() && has_client_left() && node_.is_flushed()) node_.channel().EndSending();
    return has_progress;
  }

  bool CopyResponse() {
    bool has_progress = false;
    // A head and the start of its body leave together.
    for (bool wants_more = !awaits_client(); wants_more && !parser_->is_done() && !outcome_;) {
      const bool had_head = parser_->has_head();
      const Result<bool> got = node_.Receive(*parser_, [this](std::string_view bytes) {
        holds_head_ = false;
        if (response_) response_->AddBody(bytes);
        if (order_.on_body) order_.on_body(bytes);
      });
      if (!got || (!*got && node_.input() != Link::Input::kOpen)) Abandon();
      has_progress = has_progress || got.value_or(false);
      wants_more = !outcome_ && !had_head && parser_->has_head();
      if (wants_more) TakeHead();
      if (had_head && parser_->is_done() && response_) response_->End();
    }
    if (outcome_ || parser_->is_done()) holds_head_ = false;
    if (client_ != nullptr && !holds_head_) has_progress = client_->Flush() || has_progress;
    if (outcome_) return has_progress;
    if (parser_->is_done() && !awaits_client()) {
      // A node closes the connection if it answers before it has read the whole request.
      outcome_ = {Relayed::Kind::kComplete, status_, keeps_client_,
                  has_request() && !has_client_left() && keeps_node_ && node_.is_flushed() &&
                      node_.waiting_bytes() == 0 && !node_.channel().is_broken()};
    } else if (response_ && client_->channel().is_broken()) {
      End(Relayed::Kind::kCut);
    }
    return has_progress;
  }

  void TakeHead() {
    http::MessageHead& head = parser_->head();
    if (head.status / 100 == 1) {
      if (client_ != nullptr) http::MessageWriter(head, client_->sink()).AddBody({});
      parser_ = NewParser();
      return;
    }
    keeps_node_ = head.keeps_alive;
    head.keeps_alive = head.keeps_alive && has_request();
    if (order_.on_head && !order_.on_head(head)) return End(Relayed::Kind::kRejected);
    status_ = head.status;
    keeps_client_ = head.keeps_alive;
    if (client_ == nullptr) return;
    holds_head_ = client_->is_flushed();
    response_.emplace(head, client_->sink());
  }

  Link& node_;
  const RelayOrder& order_;
  Link* const client_;
  http::MessageWriter request_;
  std::unique_ptr<http::MessageParser> parser_ = NewParser();
  std::optional<http::MessageWriter> response_;
  std::optional<Relayed> outcome_;
  int status_ = 0;
  bool is_first_ = true;  ///< The head waits for the start of its body, if that has arrived.
  bool holds_head_ = false;
  bool keeps_node_ = false;
  bool keeps_client_ = false;
};

}  // namespace

Async<Relayed> Relay(Strand& strand, Link& node, const RelayOrder& order) {
  Copier copier(node, order);
  Instant silent_since = strand.now();
  bool is_checked = false;
  bool has_failed_check = false;
  for (;;) {
    bool has_progress = false;
    while (!copier.outcome() && copier.Advance()) has_progress = true;
    const Instant now = strand.now();
    if (has_progress || copier.awaits_client()) {
      silent_since = now;
      has_failed_check = false;
    }
    const Instant end = copier.has_client_left()
                            ? std::min(order.deadline, silent_since + kSilenceWithoutClientMax)
                            : order.deadline;
    if (!copier.outcome() && (now >= end || has_failed_check)) copier.Abandon();
    if (const std::optional<Relayed> outcome = copier.outcome()) co_return *outcome;
    if (copier.holds_head()) {
      if (now >= silent_since + kHeadDelayMax) copier.ReleaseHead();
      if (copier.holds_head()) co_await strand.Pause(silent_since + kHeadDelayMax);
      continue;
    }
    const bool may_check = order.is_alive && !copier.awaits_client() && !copier.has_client_left();
    const Instant check_at =
        silent_since + (is_checked || copier.has_answered() ? kLaterSilenceMax : kFirstSilenceMax);
    if (may_check && now >= check_at) {
      has_failed_check = !co_await order.is_alive(copier.has_answered());
      is_checked = true;
      silent_since = strand.now();
    } else {
      co_await strand.Pause(may_check ? std::min(end, check_at) : end);
    }
  }
}

}  // namespace almanac::gateway
