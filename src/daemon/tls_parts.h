// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// TLS as the configuration asks for it: one certificate for every listener of the process, and whom
// the process believes when it calls other meta servers.
//
// Layer: apps.
#pragma once

#include <memory>
#include <string>

#include "base/clock.h"
#include "base/error.h"
#include "config/config.h"
#include "http/client/client.h"
#include "tls/context.h"

namespace almanac::apps {

struct TlsParts {
  /// Null where https-enabled is off, as the next.
  std::shared_ptr<tls::ServerContext> server;
  std::shared_ptr<const tls::ClientContext> peers;
  http::ClientTls http;
  std::string scheme = "http";
};

/// Logs a warning if the certificate is not for the advertised name.
void WarnOfWrongName(const server::Config& config, const tls::ServerContext& server);

/// kInvalid with the key at fault and the next step. `clock` outlives the parts.
[[nodiscard]] Result<TlsParts> LoadTls(const server::Config& config, const Clock& clock);

}  // namespace almanac::apps
