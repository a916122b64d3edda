// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// How requests leave the process: the seam where tests and the simulator stand in for the network.
//
// Layer: client.
#pragma once

#include <memory>
#include <utility>

#include "http/client/client.h"

namespace almanac::client {

/// Thread-safe. The promises are those of http::Client.
class Transport {
 public:
  virtual ~Transport() = default;
  virtual void Send(http::ClientRequest request, http::Client::Done done) = 0;
  /// Ends what is in flight with kClosed. Idempotent; never by two threads at once.
  virtual void Stop() = 0;
};

/// Over real sockets. Thread-safe.
class HttpTransport final : public Transport {
 public:
  explicit HttpTransport(std::unique_ptr<http::Client> client) : client_(std::move(client)) {}
  void Send(http::ClientRequest request, http::Client::Done done) override {
    client_->Send(std::move(request), std::move(done));
  }
  void Stop() override { client_->Stop(); }

 private:
  const std::unique_ptr<http::Client> client_;
};

}  // namespace almanac::client
