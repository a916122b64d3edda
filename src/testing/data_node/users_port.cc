// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "testing/data_node/users_port.h"

#include <boost/json.hpp>

#include <map>
#include <string>

#include "base/text/base64.h"
#include "credentials/password.h"
#include "http/form.h"
#include "http/gzip.h"
#include "testing/data_node/protocol/debug_vars.h"
#include "testing/data_node/statements/influxql.h"
#include "testing/data_node/statements/statement_commands.h"
#include "testing/data_node/statements/statement_listings.h"

namespace almanac::testing {
namespace {

using ExchangePtr = std::shared_ptr<http::Exchange>;

void Respond(http::Exchange& exchange, int status, const boost::json::object& body) {
  http::Response response;
  response.status = status;
  response.headers.Set("Content-Type", "application/json");
  response.headers.Set("X-Influxdb-Build", "OSS");
  response.headers.Set("X-Influxdb-Version", "fake");
  if (status != 204) response.body = http::Body(boost::json::serialize(body) + "\n");
  exchange.Respond(std::move(response));
}

void RespondError(http::Exchange& exchange, int status, const std::string& message) {
  boost::json::object body;
  body["error"] = message;
  Respond(exchange, status, body);
}

/// A statement that fails is still answered with status 200.
void RespondResult(http::Exchange& exchange, const Result<boost::json::array>& series) {
  boost::json::object result;
  result["statement_id"] = 0;
  if (!series) result["error"] = series.error().message;
  if (series && !series->empty()) result["series"] = *series;
  boost::json::object body;
  body["results"].emplace_array().emplace_back(std::move(result));
  Respond(exchange, 200, body);
}

/// The user of the request. Null if authentication is off or no admin exists yet.
Result<const model::User*> Authenticate(const DataNode& node, const http::Request& request) {
  constexpr std::string_view kBasic = "Basic ";
  const model::Users& users = node.view().state().users;
  if (!node.settings().requires_authentication || users.summary().admin_count == 0) return nullptr;
  const std::string_view header = request.headers.Get("Authorization").value_or("");
  const std::string pair =
      header.starts_with(kBasic)
          ? Base64Decode(header.substr(kBasic.size()), Base64::kStandard).value_or("")
          : "";
  const std::size_t colon = pair.find(':');
  if (colon == std::string::npos) {
    return Fail(ErrorCode::kUnauthenticated, "unable to parse authentication credentials");
  }
  const model::User* user = users.Find(pair.substr(0, colon));
  if (user == nullptr || !credentials::CheckPassword(pair.substr(colon + 1), user->hash)) {
    return Fail(ErrorCode::kUnauthenticated, "authorization failed");
  }
  return user;
}

Result<PointBatch> ParseBatch(const http::Request& request, WallTime now) {
  static const std::map<std::string_view, Consistency> kLevels{{"", Consistency::kOne},
                                                               {"any", Consistency::kAny},
                                                               {"one", Consistency::kOne},
                                                               {"quorum", Consistency::kQuorum},
                                                               {"all", Consistency::kAll}};
  static const std::map<std::string_view, std::int64_t> kUnits{
      {"", 1}, {"n", 1}, {"ns", 1}, {"u", 1'000}, {"ms", 1'000'000}, {"s", 1'000'000'000}};
  const http::Form given = http::QueryParameters(request.raw_query);
  const std::string database(given.Get("db").value_or(""));
  if (database.empty()) return Fail(ErrorCode::kInvalid, "database is required");
  const auto level = kLevels.find(given.Get("consistency").value_or(""));
  if (level == kLevels.end()) return Fail(ErrorCode::kInvalid, "invalid consistency level");
  const auto unit = kUnits.find(given.Get("precision").value_or(""));
  if (unit == kUnits.end()) return Fail(ErrorCode::kInvalid, "invalid precision");
  auto points = ParsePoints(request.body, unit->second, now.unix_nanos);
  if (!points) return std::unexpected(points.error());
  return PointBatch{database, std::string(given.Get("rp").value_or("")), std::move(*points),
                    level->second};
}

void AnswerWrite(DataNode& node, const model::User* user, const ExchangePtr& exchange) {
  auto batch = ParseBatch(exchange->request(), node.clock().WallNow());
  if (!batch) return RespondError(*exchange, 400, batch.error().message);
  const std::string quoted = "\"" + batch->database + "\"";
  if (node.settings().requires_authentication && user == nullptr) {
    return RespondError(*exchange, 403, "user is required to write to database " + quoted);
  }
  if (!HasPrivilege(user, batch->database, kWritePrivilege)) {
    return RespondError(
        *exchange, 403,
        "\"" + user->name + "\" user is not authorized to write to database " + quoted);
  }
  node.Write(std::move(*batch), [exchange](const Status& done) {
    if (done) return Respond(*exchange, 204, {});
    RespondError(*exchange, done.error().code == ErrorCode::kNotFound ? 404 : 500,
                 done.error().message);
  });
}

std::optional<PointSelection> ParseCount(std::string_view statement, const std::string& database) {
  std::vector<std::string> w;
  if (MatchInfluxql(statement, "SELECT count(?) FROM ?", &w)) {
    return PointSelection{database, "", w[1], w[0]};
  }
  if (MatchInfluxql(statement, "SELECT count(?) FROM ?.?", &w)) {
    return PointSelection{database, w[1], w[2], w[0]};
  }
  return std::nullopt;
}

/// Why the statement is refused; empty if it may run.
std::string Refusal(const DataNode& node, const model::User* user, std::string_view statement,
                    const std::string& database) {
  if (!node.settings().requires_authentication) return {};
  std::vector<std::string> w;
  const auto is = [&](std::string_view pattern) { return MatchInfluxql(statement, pattern, &w); };
  if (user == nullptr) {
    if (!node.view().state().users.empty()) return "no user provided";
    if (is("CREATE USER ? WITH PASSWORD ? WITH ALL PRIVILEGES")) return {};
    return "create admin user first or disable authentication";
  }
  if (user->admin || is("SHOW DATABASES")) return {};
  const std::string refused = user->name + " not authorized to execute statement, requires ";
  if (!is("SELECT *")) return refused + "admin privilege";
  return HasPrivilege(user, database, kReadPrivilege) ? "" : refused + "READ on " + database;
}

void AnswerCount(DataNode& node, const PointSelection& selection, const ExchangePtr& exchange) {
  node.Count(selection, [exchange, selection](const Result<std::uint64_t>& count) {
    if (!count) return RespondResult(*exchange, std::unexpected(count.error()));
    boost::json::array series;
    if (*count > 0) {
      boost::json::object one;
      one["name"] = selection.measurement;
      one["columns"] = boost::json::array{"time", "count"};
      one["values"].emplace_array().emplace_back(boost::json::array{0, *count});
      series.emplace_back(std::move(one));
    }
    RespondResult(*exchange, series);
  });
}

/// As on a real node, REVOKE of one privilege sends what remains of the user's grant.
Result<model::Command> ParseWithGrants(std::string_view statement, const model::Users& users) {
  std::vector<std::string> w;
  const bool revokes_read = MatchInfluxql(statement, "REVOKE READ ON ? FROM ?", &w);
  if (!revokes_read && !MatchInfluxql(statement, "REVOKE WRITE ON ? FROM ?", &w)) {
    return ParseStatement(statement);
  }
  const model::User* user = users.Find(w[1]);
  const model::Grant* grant = user != nullptr ? user->grants.Find(w[0]) : nullptr;
  const std::int32_t held = grant != nullptr ? grant->privilege : 0;
  return model::SetPrivilege{w[1], w[0], held & (revokes_read ? kWritePrivilege : kReadPrivilege)};
}

DataNode::Done Responder(const ExchangePtr& exchange) {
  return [exchange](const Status& done) {
    if (!done) return RespondResult(*exchange, std::unexpected(done.error()));
    RespondResult(*exchange, boost::json::array());
  };
}

void AnswerQuery(DataNode& node, const model::User* user, const ExchangePtr& exchange) {
  const http::Form given = http::ParseForm(exchange->request());
  const std::string_view statement = given.Get("q").value_or("");
  const std::string database(given.Get("db").value_or(""));
  if (const std::string why = Refusal(node, user, statement, database); !why.empty()) {
    return RespondError(*exchange, 403, "error authorizing query: " + why);
  }
  if (statement == "SHOW DIAGNOSTICS FOR 'hh'") {
    return RespondResult(*exchange, QueuePositionsOf(node));
  }
  // A real node then runs none of the later statements.
  if (statement.starts_with("SHOW TAG KEY CARDINALITY WHERE time")) {
    return RespondResult(*exchange, Fail(ErrorCode::kInvalid, "time is not supported here"));
  }
  if (const auto series = AnswerListing(statement, node.view().state(), user)) {
    return RespondResult(*exchange, *series);
  }
  if (const auto selection = ParseCount(statement, database)) {
    return AnswerCount(node, *selection, exchange);
  }
  const auto command = ParseWithGrants(statement, node.view().state().users);
  if (IsDeleteStatement(statement)) {
    return node.DeleteEverywhere(
        std::string(statement), database,
        [&node, command, done = Responder(exchange)](const Status& deleted) {
          if (!deleted || !command) return done(deleted);
          node.Execute(*command, done);
        });
  }
  if (!command) return RespondError(*exchange, 400, command.error().message);
  // A real node sends no command for a database that its copy of the metadata already has.
  const auto* create = std::get_if<model::CreateDatabase>(&*command);
  if (create != nullptr && !create->retention_policy &&
      node.view().FindDatabase(create->name) != nullptr) {
    return RespondResult(*exchange, boost::json::array());
  }
  node.Execute(*command, Responder(exchange));
}

void AnswerDebugVars(DataNode& node, http::Exchange& exchange) {
  if (node.settings().guards_debug_vars) {
    const auto user = Authenticate(node, exchange.request());
    if (!user) return RespondError(exchange, 401, user.error().message);
    if (*user != nullptr && !(*user)->admin) {
      return RespondError(exchange, 403, "error authorizing admin access");
    }
  }
  http::Response response;
  response.status = 200;
  response.headers.Set("Content-Type", "application/json");
  std::string page = DebugVarsOf(node);
  // A real node compresses the page only on the route that authenticates.
  if (node.settings().guards_debug_vars &&
      exchange.request().headers.Get("Accept-Encoding") == "gzip") {
    response.headers.Set("Content-Encoding", "gzip");
    page = http::Gzip(page);
  }
  response.body = http::Body(std::move(page));
  exchange.Respond(std::move(response));
}

}  // namespace

void AnswerUser(DataNode& node, const std::shared_ptr<http::Exchange>& exchange) {
  const std::string& path = exchange->request().path;
  if (path == "/debug/vars") {
    return node.writer().WhenNoPurgeWaits([&node, exchange] {
      node.store().WhenIdle([&node, exchange] { AnswerDebugVars(node, *exchange); });
    });
  }
  if (path != "/write" && path != "/query") return Respond(*exchange, 204, {});
  const auto user = Authenticate(node, exchange->request());
  if (!user) return RespondError(*exchange, 401, user.error().message);
  if (path == "/write") return AnswerWrite(node, *user, exchange);
  node.CountQuery();
  AnswerQuery(node, *user, exchange);
}

}  // namespace almanac::testing
