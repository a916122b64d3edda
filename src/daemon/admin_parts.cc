// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "daemon/admin_parts.h"

#include <utility>

#include "base/log.h"
#include "base/os/socket.h"
#include "base/random.h"
#include "server/api/access/access_table.h"
#include "server/api/call.h"
#include "server/auth/request_origin.h"

namespace almanac::apps {
namespace {

MetaClientOptions MetadataOptions(const AdminEnvironment& environment,
                                  const std::string& meta_address) {
  MetaClientOptions options;
  options.servers = {meta_address};
  options.tls.enabled = environment.tls.server != nullptr;
  options.tls.insecure = environment.tls.http.insecure;
  options.tls.ca_file = environment.tls.http.ca_file;
  options.auth.internal_shared_secret = environment.config.meta.internal_shared_secret;
  return options;
}

}  // namespace

Result<std::unique_ptr<admin::AdminService>> StartAdmin(const AdminEnvironment& environment,
                                                        const std::string& meta_address,
                                                        const std::string& version) {
  const server::AdminConfig& config = environment.config.admin;
  if (!config.enabled) return nullptr;
  admin::AdminOptions options;
  options.server.address = environment.config.AdminBindAddress();
  options.server.tls = environment.tls.server;
  options.calls.tls = environment.tls.http;
  options.calls.name = "admin-client";
  options.metadata = MetadataOptions(environment, meta_address);
  options.version = version;
  SystemRandom().Fill(options.login_key);
  options.status_of = [](const Error& error) { return server::StatusOf(error.code); };
  server::Authenticator& auth = environment.auth;
  options.admit = [&auth](const http::Request& request,
                          std::function<void(Result<std::string>)> done) {
    auth.Admit(request, server::RightOfAdminRoute(request.method, request.path),
               // `done` keeps the request alive.
               [&request, done = std::move(done)](const Result<server::Principal>& who) {
                 if (!who) return done(std::unexpected(who.error()));
                 done(server::FormatOriginHeader(server::OriginOf(*who, request)));
               });
  };
  if (config.bind_address.empty() && !ListenTcp({"127.0.0.1", 0})) {
    options.server.address = "[::1]:8084";  // An IPv6-only host.
  }
  const std::string address = options.server.address;
  auto service = admin::AdminService::Listen(std::move(options), environment.clock);
  if (service) {
    log::Info("Listening on admin", {{"addr", server::WithPort(address, (*service)->local_port())},
                                     {"https", environment.tls.server != nullptr}});
    return service;
  }
  if (!config.bind_address.empty()) return Annotate(service.error(), "listen for admin");
  log::Warn("The admin service is disabled because its default address is unavailable",
            {{"addr", address},
             {"error", service.error().message},
             {"next", "set [admin] bind-address, or enabled = false"}});
  return nullptr;
}

}  // namespace almanac::apps
