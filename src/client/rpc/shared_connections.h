// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// One HTTP client for the transports of many metadata clients.
//
// Layer: client.
#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <unordered_map>

#include "almanac/options.h"
#include "base/clock.h"
#include "client/rpc/transport.h"

namespace almanac::client {

/// Owns the HTTP client and its clock. Thread-safe.
class SharedConnections {
 public:
  [[nodiscard]] static Result<std::shared_ptr<SharedConnections>> Create(const TlsOptions& tls);
  [[nodiscard]] http::Client& http() { return *http_; }
  /// Whether the options enabled TLS. Each client still chooses its own scheme.
  [[nodiscard]] bool expects_tls() const { return expects_tls_; }

 private:
  explicit SharedConnections(const TlsOptions& tls) : expects_tls_(tls.enabled) {}
  const bool expects_tls_;
  const SystemClock clock_;
  std::unique_ptr<http::Client> http_;
};

/// One metadata client's part of them: Stop() ends what this client has in flight, not the rest.
///
/// What was ended early goes on in the network until it is answered or its deadline passes; nobody
/// hears of it.
class SharedTransport final : public Transport {
 public:
  explicit SharedTransport(std::shared_ptr<SharedConnections> connections)
      : connections_(std::move(connections)), flights_(std::make_shared<Flights>()) {}
  ~SharedTransport() override { Stop(); }

  void Send(http::ClientRequest request, http::Client::Done done) override;
  void Stop() override;

 private:
  /// What is in flight. Outlives the transport where the network still works on something.
  struct Flights {
    std::mutex mutex;
    bool is_stopped = false;                                          ///< Guarded by mutex.
    std::uint64_t next = 0;                                           ///< Guarded by mutex.
    std::unordered_map<std::uint64_t, http::Client::Done> by_number;  ///< Guarded by mutex.
  };

  const std::shared_ptr<SharedConnections> connections_;
  const std::shared_ptr<Flights> flights_;
};

}  // namespace almanac::client
