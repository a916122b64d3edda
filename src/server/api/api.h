// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The HTTP API on 8091: which method and path goes to which route.
//
// Layer: server/api. Six lines a route: parse, authorize, call, reply; what a route does is in
// routes_<area>.cc.
#pragma once

#include <atomic>
#include <memory>
#include <string_view>
#include <vector>

#include "base/log.h"
#include "http/server/exchange.h"
#include "server/api/call.h"

namespace almanac::server {

/// What a route answers once the server is closing.
enum class WhenClosing { kServe, k503, k500 };

/// How a route reads its parameters. Unless it is kWithDryRun, a request for a dry run in any
/// spelling gets 400 (http/dry_run.h).
enum class Parameters {
  kAsRecorded,  ///< A malformed pair is dropped, as in the reference.
  kBinaryBody,  ///< The same; the body is no form.
  kStrict,      ///< A malformed pair gets 400.
  kWithDryRun,  ///< Strict, and `dry-run=true` returns a plan.
};

struct Route {
  std::string_view method;
  std::string_view path;
  Right right;
  WhenClosing when_closing;
  log::Level log_level;  ///< Of the lines of those who are let in.
  void (*handle)(const CallPtr& call);
  Parameters parameters = Parameters::kAsRecorded;
};

/// All routes; a test holds them against the documentation.
[[nodiscard]] const std::vector<Route>& Routes();

/// Thread-safe; Handle is called on HTTP loops.
class Api {
 public:
  explicit Api(ApiContext context);
  void Handle(std::shared_ptr<http::Exchange> exchange);
  /// Routes that change or hold anything answer "server closed" from now on.
  void BeginClosing() { closing_.store(true); }

 private:
  /// On the call's loop, once it is known who asks.
  void Serve(const CallPtr& call, const Route& route, Result<Principal> principal) const;

  const ApiContext context_;
  std::vector<RouteCounters*> counters_;  ///< One a route, then one for whatever is none.
  std::atomic<bool> closing_{false};
};

}  // namespace almanac::server
