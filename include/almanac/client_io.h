// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// Connections that several metadata clients of one process share.
//
// Layer: include/almanac, the public interface.
#pragma once

#include <memory>

#include "almanac/error.h"
#include "almanac/options.h"

namespace almanac {

namespace client {
class SharedConnections;
}  // namespace client

/// One thread and one set of connections for any number of clients: MetaClientOptions::io. A client
/// without one has its own. A process with thousands of clients gives each some hundreds an io.
///
/// Thread-safe. Clients keep it alive.
class ClientIo {
 public:
  /// `tls` goes for all clients that share it: the verification options of their own are not used.
  /// Each client still needs its own tls.enabled. If only `tls` has that, a client with credentials
  /// is kInvalid, and any other one uses plain HTTP.
  [[nodiscard]] static Expected<std::shared_ptr<ClientIo>> Create(const TlsOptions& tls = {});
  /// For this library's own use.
  explicit ClientIo(std::shared_ptr<client::SharedConnections> connections);
  [[nodiscard]] const std::shared_ptr<client::SharedConnections>& connections() const {
    return connections_;
  }

 private:
  const std::shared_ptr<client::SharedConnections> connections_;
};

}  // namespace almanac
