// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Hands each request of one connection to the exchange for its kind.
//
// Layer: gateway. No I/O.
//
// Callers take a clean close for the end of a stream, for "no such copy" or for success. So only
// the node's own clean close is passed on as one, and every other ending is a reset. After a reset,
// an asker that has got no byte of the reply tries another owner.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "gateway/exchanges/exchange.h"

namespace almanac::gateway {

/// Thread-compatible. The caller reads from a side only while the conversation wants its bytes.
class Conversation {
 public:
  /// `shared` must outlive this object.
  explicit Conversation(SharedState& shared, std::function<void()> wake = nullptr)
      : line_{shared, std::move(wake)} {}

  void FromAsker(std::string_view bytes);
  void FromNode(std::string_view bytes);
  /// The asker has closed its sending side.
  void AskerEnded();
  /// If the conversation stays open, its next bytes for the node need a new connection.
  void NodeEnded(Ending how);
  /// Exchange::Awaits says when to call these two.
  void Resume();
  void Tick();

  [[nodiscard]] Exchange::Awaits awaits() const {
    return exchange_ ? exchange_->awaits() : Exchange::Awaits::kRequest;
  }
  [[nodiscard]] bool wants_asker() const;
  [[nodiscard]] bool wants_node() const { return is_open() && !has_bytes_for_asker(); }
  [[nodiscard]] ByteQueue& to_node() { return line_.to_node; }
  [[nodiscard]] ByteQueue& to_asker() { return line_.to_asker; }
  [[nodiscard]] bool has_bytes_for_asker() const {
    return !line_.holds_back && !line_.to_asker.empty();
  }
  [[nodiscard]] bool must_deliver() const { return exchange_ && exchange_->must_deliver(); }
  [[nodiscard]] bool has_begun() const { return has_begun_; }
  [[nodiscard]] bool has_asker_ended() const { return line_.has_asker_ended; }
  /// It takes effect once the bytes for the asker are sent.
  [[nodiscard]] Ending ending() const { return line_.ending; }
  [[nodiscard]] const std::optional<RefusalReport>& refusal() const { return line_.refusal; }

 private:
  [[nodiscard]] bool is_open() const { return line_.ending == Ending::kOpen; }
  void BeginExchange(std::string_view* bytes);
  /// After the end of an exchange, takes what the asker has sent meanwhile.
  void Continue();

  Line line_;
  std::unique_ptr<Exchange> exchange_;  ///< Null between two requests.
  std::string early_;                   ///< What the asker has sent behind an unanswered request.
  bool has_begun_ = false;
  bool has_served_ = false;
};

}  // namespace almanac::gateway
