// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "client/rpc/shared_connections.h"

#include <utility>

#include "almanac/client_io.h"
#include "client/client_errors.h"
#include "client/core.h"

namespace almanac {

Expected<std::shared_ptr<ClientIo>> ClientIo::Create(const TlsOptions& tls) {
  auto connections = client::SharedConnections::Create(tls);
  if (!connections) return client::ToClientError(connections.error());
  return std::make_shared<ClientIo>(std::move(*connections));
}

ClientIo::ClientIo(std::shared_ptr<client::SharedConnections> connections)
    : connections_(std::move(connections)) {}

namespace client {
namespace {

/// Every client keeps one connection in use and perhaps one idle; a close is dearer than a socket.
constexpr std::size_t kConnectionsKeptMax = 16'384;

}  // namespace

Result<std::shared_ptr<SharedConnections>> SharedConnections::Create(const TlsOptions& tls) {
  std::shared_ptr<SharedConnections> connections(new SharedConnections(tls));
  http::ClientOptions options = HttpOptions(tls);
  options.connections_kept_max = kConnectionsKeptMax;
  auto http = http::Client::Create(connections->clock_, std::move(options));
  if (!http) return std::unexpected(http.error());
  connections->http_ = std::move(*http);
  return connections;
}

void SharedTransport::Send(http::ClientRequest request, http::Client::Done done) {
  std::uint64_t number = 0;
  bool is_stopped = false;
  {
    const std::lock_guard lock(flights_->mutex);
    is_stopped = flights_->is_stopped;
    number = flights_->next++;
    if (!is_stopped) flights_->by_number.emplace(number, std::move(done));
  }
  if (is_stopped) {
    done(Fail(ErrorCode::kClosed, "the client was stopped"));
    return;
  }
  // It owns its part of the flights: this transport may be gone when the answer comes.
  connections_->http().Send(std::move(request),
                            [flights = flights_, number](Result<http::ClientResponse> result) {
                              http::Client::Done answered;
                              {
                                const std::lock_guard lock(flights->mutex);
                                const auto at = flights->by_number.find(number);
                                if (at == flights->by_number.end()) return;
                                answered = std::move(at->second);
                                flights->by_number.erase(at);
                              }
                              answered(std::move(result));
                            });
}

void SharedTransport::Stop() {
  std::unordered_map<std::uint64_t, http::Client::Done> left;
  {
    const std::lock_guard lock(flights_->mutex);
    flights_->is_stopped = true;
    left.swap(flights_->by_number);
  }
  for (auto& [number, done] : left) done(Fail(ErrorCode::kClosed, "the client was stopped"));
}

}  // namespace client
}  // namespace almanac
