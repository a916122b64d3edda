// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "admin/admin_service.h"

#include <condition_variable>
#include <mutex>
#include <set>
#include <utility>

#include <boost/json.hpp>

#include "admin/console.h"
#include "admin/remove_meta_node.h"
#include "almanac/meta_client.h"
#include "base/limits.h"
#include "base/os/thread.h"
#include "base/text/valid_utf8.h"
#include "http/dry_run.h"
#include "http/error_body.h"

namespace almanac::admin {
namespace {

using ExchangePtr = std::shared_ptr<http::Exchange>;

/// Operators work one after the other; more at once wait.
constexpr unsigned kWorkers = 2;
constexpr std::size_t kRequestsWaitingMax = 64;
constexpr std::size_t kConnectionsMax = 256;
constexpr std::chrono::seconds kOpenTimeout{5};
constexpr std::chrono::seconds kShowTimeout{10};

std::string AdminJson(const boost::json::object& object) {
  return ValidUtf8(boost::json::serialize(object));
}

int StatusOf(ClientErrorCode code) { return code == ClientErrorCode::kUnauthorized ? 401 : 503; }

bool IsConsoleCall(std::string_view path) {
  return path == kConsoleApiPath || path == kConsoleSignOutPath;
}

const AdminRoute* Find(std::string_view method, std::string_view path) {
  // One route serves all of the console's files.
  if (path == "/ui" || (path.starts_with(kConsolePath) && !IsConsoleCall(path))) {
    path = kConsolePath;
  }
  for (const AdminRoute& route : AdminRoutes()) {
    if (route.method == method && route.path == path) return &route;
  }
  return nullptr;
}

}  // namespace

const std::vector<AdminRoute>& AdminRoutes() {
  static const std::vector<AdminRoute> routes = {
      {"GET", "/ping", true},
      {"GET", kConsolePath, true},
      {"GET", kConsoleApiPath, false},
      {"GET", "/show", false},
      {"GET", "/remove-meta", false},
      {"POST", "/remove-meta", false},
      {"POST", kConsoleSignOutPath, false},
  };
  return routes;
}

struct AdminService::Parts {
  Parts(AdminOptions admin_options, std::unique_ptr<http::Client> http_client,
        const Clock& the_clock)
      : options(std::move(admin_options)),
        client(std::move(http_client)),
        clock(the_clock),
        logins(options.login_key),
        pool("admin-worker", kWorkers, kRequestsWaitingMax) {}

  const AdminOptions options;
  const std::unique_ptr<http::Client> client;
  const Clock& clock;
  LoginTokens logins;
  WorkerPool pool;
  std::unique_ptr<http::Server> server;

  std::mutex mutex;
  std::condition_variable stopped;
  bool is_stopping = false;      ///< Guarded by mutex, as the next.
  std::set<MetaClient*> in_use;  ///< Closed by Stop(), so that no call outlasts it.

  void Handle(const ExchangePtr& exchange);
  void Route(const ExchangePtr& exchange, const std::string& origin);
  void ServeConsoleCall(const ExchangePtr& exchange);
  void Ping(const ExchangePtr& exchange) const;
  void RemoveMeta(const ExchangePtr& exchange, const std::string& origin);
  void Show(const ExchangePtr& exchange);

  void Reply(const ExchangePtr& exchange, int status, std::string json) const;
  void Fail(const ExchangePtr& exchange, int status, std::string_view message) const;
  void FailRemoval(const ExchangePtr& exchange, const RemovalError& error) const;
  [[nodiscard]] bool Pause(Duration span);
  /// Runs `work` with a client that has just read the metadata: one for each request, so that a
  /// node that changes clusters never acts on what it knew of the old one.
  void WithMetadata(const ExchangePtr& exchange, const std::string& origin,
                    const std::function<void(MetaClient&)>& work);
};

void AdminService::Parts::Reply(const ExchangePtr& exchange, int status, std::string json) const {
  http::Response response;
  response.status = status;
  response.headers.Set("Content-Type", "application/json");
  response.headers.Set("X-Influxdb-Version", options.version);
  response.body = http::Body(std::move(json) + "\n");
  exchange->Respond(std::move(response));
}

void AdminService::Parts::Fail(const ExchangePtr& exchange, int status,
                               std::string_view message) const {
  http::Response response = http::ErrorResponse(status, message);
  // The console has its own sign-in form. This header would open the browser's dialog instead.
  if (IsConsoleCall(exchange->request().path)) response.headers.Remove("WWW-Authenticate");
  response.headers.Set("X-Influxdb-Version", options.version);
  exchange->Respond(std::move(response));
}

void AdminService::Parts::FailRemoval(const ExchangePtr& exchange,
                                      const RemovalError& error) const {
  http::Response response = http::ErrorResponse(error.status, error.message);
  response.headers.Set("X-Influxdb-Version", options.version);
  if (error.kind != http::ErrorKind::kOther) {
    response.headers.Set(http::kErrorKindHeader, http::HeaderValue(error.kind));
  }
  if (!error.cause.empty()) {
    response.body =
        http::Body(AdminJson({{"error", error.message}, {"cause", error.cause}}) + "\n");
  }
  exchange->Respond(std::move(response));
}

void AdminService::Parts::Ping(const ExchangePtr& exchange) const {
  http::Response response;
  response.status = 204;
  response.headers.Set("X-Influxdb-Version", options.version);
  exchange->Respond(std::move(response));
}

bool AdminService::Parts::Pause(Duration span) {
  std::unique_lock lock(mutex);
  return !stopped.wait_for(lock, span, [this] { return is_stopping; });
}

void AdminService::Parts::Handle(const ExchangePtr& exchange) {
  const http::Request& request = exchange->request();
  const AdminRoute* route = Find(request.method, request.path);
  if (route == nullptr) {
    Fail(exchange, 404, "there is no " + request.method + " " + request.path + " here");
    return;
  }
  if (route->path == kConsolePath) return exchange->Respond(ConsoleFileResponse(request.path));
  if (IsConsoleCall(route->path)) return ServeConsoleCall(exchange);
  if (route->is_for_everybody) {
    Ping(exchange);
    return;
  }
  options.admit(request, [this, exchange](const Result<std::string>& admitted) {
    if (admitted) {
      Route(exchange, *admitted);
    } else {
      Fail(exchange, options.status_of(admitted.error()), admitted.error().message);
    }
  });
}

void AdminService::Parts::ServeConsoleCall(const ExchangePtr& exchange) {
  const auto asked =
      std::make_shared<ConsoleRequest>(ResolveLogin(exchange->request(), logins, clock.Now()));
  options.admit(asked->request, [this, exchange, asked](const Result<std::string>& admitted) {
    if (!admitted) {
      return Fail(exchange, options.status_of(admitted.error()), admitted.error().message);
    }
    if (asked->request.path == kConsoleSignOutPath) {
      logins.SignOut(asked->login_id, clock.Now());
      return Reply(exchange, 200, "{}");
    }
    const std::string scheme = options.metadata.tls.enabled ? "https://" : "http://";
    ConsoleGateway{*client, clock, scheme + options.metadata.servers.at(0)}.Forward(exchange,
                                                                                    *asked);
  });
}

void AdminService::Parts::Route(const ExchangePtr& exchange, const std::string& origin) {
  if (const Status meant = http::CheckDryRun(exchange->request(), http::DryRunSupport::kNone);
      !meant) {
    return Fail(exchange, 400, meant.error().message);
  }
  const auto work = [this, exchange, origin] {
    if (exchange->request().path == "/show") return Show(exchange);
    RemoveMeta(exchange, origin);
  };
  if (!pool.Submit(work)) {
    Fail(exchange, 503, "too many requests are queued; retry later");
  }
}

void AdminService::Parts::WithMetadata(const ExchangePtr& exchange, const std::string& origin,
                                       const std::function<void(MetaClient&)>& work) {
  MetaClientOptions for_caller = options.metadata;
  for_caller.origin = origin;
  auto metadata = MetaClient::Create(std::move(for_caller));
  if (!metadata) {
    // At the limit of threads another try may do.
    const bool is_passing = metadata.error().code == ClientErrorCode::kUnavailable;
    Fail(exchange, is_passing ? 503 : 500, metadata.error().message);
    return;
  }
  {
    const std::lock_guard lock(mutex);
    if (is_stopping) {
      Fail(exchange, 503, "server closed");
      return;
    }
    in_use.insert(metadata->get());
  }
  if (const auto opened = (*metadata)->Open(kOpenTimeout); opened) {
    work(**metadata);
  } else {
    Fail(exchange, StatusOf(opened.error().code), opened.error().message);
  }
  const std::lock_guard lock(mutex);
  in_use.erase(metadata->get());
}

void AdminService::Parts::RemoveMeta(const ExchangePtr& exchange, const std::string& origin) {
  const auto request = ParseRemovalRequest(exchange->request());
  if (!request) {
    Fail(exchange, 400, request.error().message);
    return;
  }
  WithMetadata(exchange, origin, [&](MetaClient& metadata) {
    const auto removed =
        RemoveMetaNode(*request, RemovalEnvironment{metadata, *client, clock,
                                                    options.metadata.tls.enabled ? "https" : "http",
                                                    options.metadata.auth.internal_shared_secret,
                                                    [this](Duration span) { return Pause(span); }});
    if (removed) {
      Reply(exchange, 200,
            AdminJson({{"removed", request->address},
                       {"steps", boost::json::value_from(removed->steps)},
                       {"warnings", boost::json::value_from(removed->warnings)}}));
    } else {
      FailRemoval(exchange, removed.error());
    }
  });
}

void AdminService::Parts::Show(const ExchangePtr& exchange) {
  WithMetadata(exchange, "", [&](MetaClient& metadata) {
    auto shown = metadata.ShowCluster(kShowTimeout);
    if (!shown) {
      Fail(exchange, StatusOf(shown.error().code), shown.error().message);
      return;
    }
    // What a server without a leader says; it must not look like an empty cluster (contracts 34).
    if (shown->find(R"("meta":null)") != std::string::npos) {
      Fail(exchange, 503,
           "the cluster has no leader: a majority of its meta nodes must be up; to see which are "
           "up, run: influxd-ctl -bind <host:8091> show");
      return;
    }
    if (!shown->empty() && shown->back() == '\n') shown->pop_back();
    Reply(exchange, 200, std::move(*shown));
  });
}

AdminService::AdminService(std::unique_ptr<Parts> parts) : parts_(std::move(parts)) {}

AdminService::~AdminService() { Stop(Deadline{}); }

Result<std::unique_ptr<AdminService>> AdminService::Listen(AdminOptions options,
                                                           const Clock& clock) {
  auto client = http::Client::Create(clock, options.calls);
  if (!client) return std::unexpected(client.error());
  auto parts = std::make_unique<Parts>(std::move(options), std::move(*client), clock);
  http::ServerOptions server = parts->options.server;
  server.threads = 1;
  server.name = "admin";
  server.connections_max = kConnectionsMax;
  Parts& target = *parts;
  auto listening = http::Server::Listen(
      server, clock, [&target](const ExchangePtr& exchange) { target.Handle(exchange); });
  if (!listening) return std::unexpected(listening.error());
  parts->server = std::move(*listening);
  return std::unique_ptr<AdminService>(new AdminService(std::move(parts)));
}

std::uint16_t AdminService::local_port() const { return parts_->server->local_port(); }

void AdminService::Stop(Deadline deadline) {
  {
    const std::lock_guard lock(parts_->mutex);
    if (std::exchange(parts_->is_stopping, true)) return;
    for (MetaClient* metadata : parts_->in_use) metadata->Close();
  }
  parts_->stopped.notify_all();
  parts_->client->Stop();
  parts_->server->Stop(deadline);
  parts_->pool.Stop();
}

}  // namespace almanac::admin
