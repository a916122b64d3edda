// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The exchange that handlers get: a request, and the way back to its connection's loop.
//
// Layer: http/server.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>

#include "http/server/connection.h"
#include "http/server/exchange.h"

namespace almanac::http {

/// Thread-safe. Keeps its connection's memory, though not its socket, alive.
class ServerExchange final : public Exchange {
 public:
  ServerExchange(std::shared_ptr<Connection> connection, std::uint64_t serial, Request request,
                 BodyCharge body_charge);
  ~ServerExchange() override;
  ServerExchange(const ServerExchange&) = delete;
  ServerExchange& operator=(const ServerExchange&) = delete;

  [[nodiscard]] const Request& request() const override { return request_; }
  void Respond(Response response) override;
  void RespondStreamed(Response response, BodySource rest) override;
  void OnDisconnect(std::function<void()> gone) override;
  [[nodiscard]] Loop& loop() override;

 private:
  const std::shared_ptr<Connection> connection_;
  const std::uint64_t serial_;
  const BodyCharge body_charge_;  ///< Destroyed before connection_, which keeps the total alive.
  const Request request_;
  std::atomic<bool> is_answered_{false};
};

}  // namespace almanac::http
