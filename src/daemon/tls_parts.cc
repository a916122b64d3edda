// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/tls_parts.h"

#include <utility>

#include "base/log.h"
#include "http/url.h"
#include "tls/authorities.h"

namespace almanac::apps {

void WarnOfWrongName(const server::Config& config, const tls::ServerContext& server) {
  const auto address = http::ParseHostPort(config.AdvertisedHttpAddress());
  if (!address || config.meta.https_insecure_tls) return;
  if (const Status named = server.CheckIsFor(address->host); !named) {
    log::Warn("Clients will reject this server's certificate", {{"error", named.error().message}});
  }
}

Result<TlsParts> LoadTls(const server::Config& config, const Clock& clock) {
  const server::MetaConfig& meta = config.meta;
  tls::RestrictClients(config.TlsPolicy());
  TlsParts parts;
  if (!meta.https_enabled) return parts;
  auto server = tls::ServerContext::Load(
      {meta.https_certificate, meta.https_private_key, config.TlsPolicy()}, clock);
  if (!server) return std::unexpected(server.error());
  auto peers = tls::ClientContext::Load({meta.https_insecure_tls, meta.https_ca_certificate});
  if (!peers) return Annotate(peers.error(), "https-ca-certificate");
  WarnOfWrongName(config, **server);
  parts.server = std::move(*server);
  parts.peers = std::move(*peers);
  parts.http = {meta.https_insecure_tls, meta.https_ca_certificate};
  parts.scheme = "https";
  return parts;
}

}  // namespace almanac::apps
