// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The cluster-management service of a node, on port 8084: removes meta nodes, shows the cluster.
//
// Layer: admin. An ordinary user of the metadata client, against the meta server of its own
// process; it knows nothing of that server's insides.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "admin/login_tokens.h"
#include "almanac/options.h"
#include "base/clock.h"
#include "base/error.h"
#include "http/client/client.h"
#include "http/server/server.h"

namespace almanac::admin {

/// Decides who may use the service. `done` runs once, on any thread, with an error for the caller,
/// or with the caller as MetaClientOptions::origin takes it.
using Admit = std::function<void(const http::Request& request,
                                 std::function<void(Result<std::string>)> done)>;
/// The HTTP status of an error of Admit.
using StatusOfError = std::function<int(const Error& error)>;

struct AdminOptions {
  http::ServerOptions server;
  http::ClientOptions calls;   ///< Of the calls to the node that is to be removed.
  MetaClientOptions metadata;  ///< How the meta servers are reached, by whom.
  Admit admit;
  StatusOfError status_of;
  std::string version;   ///< In the answers' X-Influxdb-Version.
  LoginKey login_key{};  ///< Random; encrypts the console's login tokens.
};

struct AdminRoute {
  std::string_view method;
  std::string_view path;
  bool is_for_everybody;  ///< Else for those whom Admit lets in.
};

/// All routes; a test holds them against the documentation.
[[nodiscard]] const std::vector<AdminRoute>& AdminRoutes();

/// Serves from Listen() to Stop(). Thread-safe.
class AdminService {
 public:
  /// `clock` outlives the service. kUnavailable: the address is taken.
  [[nodiscard]] static Result<std::unique_ptr<AdminService>> Listen(AdminOptions options,
                                                                    const Clock& clock);
  ~AdminService();
  AdminService(const AdminService&) = delete;
  AdminService& operator=(const AdminService&) = delete;

  [[nodiscard]] std::uint16_t local_port() const;
  /// Ends the calls under way at once; `deadline` is for the answers that are being sent.
  /// Idempotent.
  void Stop(Deadline deadline);

 private:
  struct Parts;
  explicit AdminService(std::unique_ptr<Parts> parts);
  const std::unique_ptr<Parts> parts_;
};

}  // namespace almanac::admin
