// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// What a client's options must satisfy, and the effects that they select. core.h declares these.
//
// Layer: client.
#include <memory>
#include <string>
#include <utility>

#include "almanac/client_io.h"
#include "base/os/posix_file_system.h"
#include "client/core.h"
#include "client/rpc/shared_connections.h"
#include "http/url.h"

namespace almanac::client {

http::ClientOptions HttpOptions(const TlsOptions& tls) {
  http::ClientOptions options;
  options.name = "almanac-http";
  options.tls.insecure = tls.insecure;
  options.tls.ca_file = tls.ca_file;
  return options;
}

Result<Effects> MachineEffects(const MetaClientOptions& options) {
  Effects effects;
  const auto clock = std::make_shared<const SystemClock>();
  if (options.io != nullptr) {
    effects.transport = std::make_unique<SharedTransport>(options.io->connections());
  } else {
    auto client = http::Client::Create(*clock, HttpOptions(options.tls));
    if (!client) return std::unexpected(client.error());
    effects.transport = std::make_unique<HttpTransport>(std::move(*client));
  }
  effects.clock = clock;
  effects.random = std::make_shared<SystemRandom>();
  effects.files = std::make_shared<PosixFileSystem>();
  return effects;
}

Status CheckOptions(const MetaClientOptions& options) {
  for (const std::string& server : options.servers) {
    if (const auto address = http::ParseHostPort(server); !address) {
      return Annotate(address.error(), "servers");
    }
  }
  if (options.call_timeout <= std::chrono::nanoseconds::zero()) {
    return Fail(ErrorCode::kInvalid, "call_timeout must be positive");
  }
  const bool has_credentials =
      !options.auth.internal_shared_secret.empty() || !options.auth.username.empty();
  if (has_credentials && !options.tls.enabled && options.io != nullptr &&
      options.io->connections()->expects_tls()) {
    return Fail(ErrorCode::kInvalid,
                "tls.enabled is set only in the shared ClientIo, so the credentials would be sent "
                "over plain HTTP; set it in the client's options too");
  }
  return {};
}

}  // namespace almanac::client
