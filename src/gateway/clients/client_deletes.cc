// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
//
// The part of a client's call that runs a request with deletes, one statement at a time.
#include <chrono>
#include <utility>
#include <vector>

#include "base/os/socket.h"
#include "gateway/clients/client_call.h"
#include "gateway/clients/leader_call.h"
#include "http/json_fields.h"
#include "influxql/statements.h"

namespace almanac::gateway {
namespace {

constexpr std::chrono::seconds kOwnStatementTimeout{60};
constexpr std::size_t kScriptStatementsMax = 10'000;
constexpr std::size_t kOwnResponseBytesMax = 64 << 10;

struct Script {
  struct Step {
    std::string_view text;
    std::optional<influxql::Delete> parsed{};
  };
  std::vector<Step> steps{};
  std::string refusal{};  ///< Why a delete cannot run anywhere.
  bool is_mixed = false;  ///< It also has a statement that changes no schema.
};

Script ReadScript(const ClientRequest& request, WallTime now) {
  using enum influxql::Statement::Kind;
  const influxql::Parameters parameters = BoundParametersOf(request);
  influxql::StatementReader reader(request.text);
  Script script;
  while (const std::optional<influxql::Statement> statement = reader.Next()) {
    if (script.steps.size() == kScriptStatementsMax)
      return {.refusal = "a request with a delete may have at most 10,000 statements"};
    script.steps.push_back({statement->text});
    if (statement->kind == kDelete) {
      auto parsed = influxql::ParseDelete(statement->text, parameters, now.unix_nanos);
      if (!parsed) return {.refusal = parsed.error()};
      script.steps.back().parsed = std::move(*parsed);
    } else if (statement->kind != kSchema && statement->kind != kCreateQuery) {
      script.is_mixed = true;
    }
  }
  if (!reader.is_whole()) script.refusal = "the text has an invalid character";
  return script;
}

}  // namespace

Async<std::optional<ClientCall::Served>> ClientCall::RunDeletes() {
  const Script script = ReadScript(request_, port_.clock.WallNow());
  if (script.refusal.empty() && port_.board.PassesDeletes()) co_return std::nullopt;

  // The node parses and authorizes the statements, and chooses the format. The client gets its
  // refusal as it is.
  ClientRequest probe = InPlaceOf(request_, std::string(kFailingStatement) + ";" + request_.text);
  for (const std::string_view name : {"Accept", "Origin"}) {
    if (const auto value = request_.head.headers.Get(name)) probe.head.headers.Add(name, *value);
  }
  probe.head.version = request_.head.version;
  RelayOrder order = OrderFor(probe.head);
  order.body = probe.body;
  order.deadline = strand_.now() + kOwnStatementTimeout;
  http::MessageHead head;
  order.on_head = [&, accept = std::move(order.on_head)](http::MessageHead& response) {
    head = response;
    return accept(response) && response.status != 200;
  };
  const Result<Relayed> sent = co_await env_.upstreams.Send(strand_, {}, order);
  if (!sent) co_return std::unexpected(Problem{503, "the data node takes no connection"});
  if (sent->kind != Relayed::Kind::kRejected) co_return NoteRelayed(*sent);
  if (!script.refusal.empty() || script.is_mixed) {
    co_return Refuse(ClientRefusal::kMalformed, 400,
                     script.refusal.empty()
                         ? "nothing has run: a request with a DELETE or DROP that removes points "
                           "cannot also have SELECT, SHOW, EXPLAIN or KILL; send those separately"
                         : "nothing has run, because the node could delete points that the "
                           "statement does not name: " +
                               script.refusal);
  }

  std::vector<std::string> errors;
  for (const Script::Step& step : script.steps) {
    std::optional<std::string> error = "not executed";
    if (errors.empty() || errors.back().empty()) {
      error.reset();
      if (step.parsed) {
        const DeleteRequest request{request_.database, step.parsed->Text(),
                                    port_.config.http_auth ? request_.user : "",
                                    ParseHostPort(record_.client).value_or(HostPort()).host};
        error = co_await AskLeaderToDelete(port_, strand_, request);
      }
      if (!error) error = co_await RunOnOwnNode(std::string(step.text));
    }
    errors.push_back(std::move(*error));
  }
  head.keeps_alive = wants_keep_alive_ && port_.is_open;
  record_.status = WriteResults(request_, head, errors, client_.sink());
  if (!errors.back().empty()) record_.error = "a statement has failed";
  co_return co_await Deliver(head.keeps_alive ? CallEnding::kKeep : CallEnding::kClose);
}

Async<std::string> ClientCall::RunOnOwnNode(std::string statement) {
  const ClientRequest alone = InPlaceOf(request_, statement);
  std::string body;
  const RelayOrder order{.head = alone.head,
                         .body = alone.body,
                         .deadline = strand_.now() + kOwnStatementTimeout,
                         .on_body = [&body](std::string_view bytes) {
                           if (body.size() < kOwnResponseBytesMax) body += bytes;
                         }};
  const Result<Relayed> sent = co_await env_.upstreams.Send(strand_, {}, order);
  const boost::json::object response = http::ParseJsonObject(body);
  const std::vector<boost::json::object> results = http::JsonObjects(response, "results");
  if (sent && sent->kind == Relayed::Kind::kComplete && results.size() == 1)
    co_return http::JsonText(results.front(), "error");
  const std::string error = http::JsonText(response, "error");
  co_return error.empty() ? "the data node has not answered, so the statement may have run" : error;
}

}  // namespace almanac::gateway
