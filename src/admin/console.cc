// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "admin/console.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/numbers.h"
#include "http/error_body.h"
#include "http/form.h"

namespace almanac::admin {
namespace {

constexpr std::string_view kContentSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'";

constexpr std::chrono::seconds kViewTimeout{5};
constexpr std::chrono::seconds kPreviewTimeout{30};
constexpr std::size_t kViewBytesMax = 32 * limits::kKiB * limits::kKiB;

constexpr std::string_view kLoginScheme = "Console ";
constexpr std::string_view kLoginHeader = "Almanac-Console-Token";
constexpr std::string_view kLoginIdHeader = "Almanac-Console-Login";

/// Each is the GET route of that name. None changes anything or returns a secret.
constexpr auto kViews = std::to_array<std::string_view>(
    {"cluster-status", "data-nodes", "databases", "events", "health", "jobs", "meta-nodes",
     "placement", "role", "shard-map", "shard-map/cell", "status", "usage", "user", "workload"});

std::string_view ContentTypeOf(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  return name.ends_with(".svg") ? "image/svg+xml" : "text/html; charset=utf-8";
}

http::Response Hardened(http::Response response) {
  response.headers.Set("Content-Security-Policy", kContentSecurityPolicy);
  response.headers.Set("X-Content-Type-Options", "nosniff");
  response.headers.Set("Referrer-Policy", "no-referrer");
  response.headers.Set("Cache-Control", "no-store");
  return response;
}

http::Response ViewResponse(Result<http::ClientResponse> answer, const std::string& token) {
  if (!answer) return Hardened(http::ErrorResponse(502, answer.error().message));
  if (answer->status == 307) return Hardened(http::ErrorResponse(503, "the leader is changing"));
  http::Response response;
  response.status = answer->status;
  response.headers.Set("Content-Type", "application/json");
  if (!token.empty()) response.headers.Set(kLoginHeader, token);
  response.body = http::Body(std::move(answer->body));
  return Hardened(std::move(response));
}

}  // namespace

http::Response ConsoleFileResponse(std::string_view path) {
  http::Response response;
  if (!path.starts_with(kConsolePath)) {
    response.status = 302;
    response.headers.Set("Location", "ui/");  // Relative, so that it works behind a proxy's prefix.
    return response;
  }
  const std::string_view name =
      path == kConsolePath ? "index.html" : path.substr(kConsolePath.size());
  const auto files = ConsoleFiles();
  const auto file = std::ranges::find(files, name, &ConsoleFile::name);
  if (file == files.end())
    return Hardened(http::ErrorResponse(404, "the console has no such file"));
  response.headers.Set("Content-Type", ContentTypeOf(name));
  response.body = http::Body(std::string(file->content));
  return Hardened(std::move(response));
}

ConsoleRequest ResolveLogin(const http::Request& request, LoginTokens& tokens, Instant now) {
  ConsoleRequest resolved{request, ""};
  const std::string_view sent = request.headers.Get("Authorization").value_or("");
  if (sent.starts_with("Basic ")) {
    resolved.login_id = ParseUnsigned(request.headers.Get(kLoginIdHeader).value_or("")).value_or(0);
    resolved.next_token = tokens.Seal({std::string(sent), now, resolved.login_id}, now);
  } else if (sent.starts_with(kLoginScheme)) {
    resolved.request.headers.Remove("Authorization");
    if (const auto login = tokens.Open(sent.substr(kLoginScheme.size()), now)) {
      resolved.request.headers.Set("Authorization", login->authorization);
      resolved.login_id = login->id;
      resolved.next_token = tokens.Seal(*login, now);
    }
  }
  return resolved;
}

void ConsoleGateway::Forward(const std::shared_ptr<http::Exchange>& exchange,
                             const ConsoleRequest& admitted) const {
  const http::Request& asked = admitted.request;
  const std::string view(http::QueryParameters(asked.raw_query).Get("view").value_or(""));
  http::ClientRequest request;
  request.max_response_bytes = kViewBytesMax;
  if (view == "rebalance") {
    // The only POST. It takes none of the caller's parameters, so it is always a dry run.
    request.method = "POST";
    request.url = meta_url + "/rebalance?dry-run=true";
    request.deadline = clock.Now() + kPreviewTimeout;
  } else if (std::ranges::contains(kViews, view)) {
    request.url = meta_url + "/" + view + "?" + asked.raw_query;
    request.deadline = clock.Now() + kViewTimeout;
  } else {
    return exchange->Respond(Hardened(http::ErrorResponse(400, "the console has no such view")));
  }
  if (const auto credentials = asked.headers.Get("Authorization")) {
    request.headers.Set("Authorization", *credentials);
  }
  const auto respond = [exchange,
                        token = admitted.next_token](Result<http::ClientResponse> answer) {
    exchange->Respond(ViewResponse(std::move(answer), token));
  };
  sender.Send(request, [&leader = sender, respond, request](Result<http::ClientResponse> answer) {
    if (!answer || answer->status != 307) return respond(std::move(answer));
    // This process's own server names the leader, so the credentials stay within the cluster.
    http::ClientRequest redirected = request;
    redirected.url = answer->headers.Get("Location").value_or("");
    leader.Send(std::move(redirected), respond);
  });
}

}  // namespace almanac::admin
