// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "gateway/clients/request.h"

#include <algorithm>
#include <array>
#include <format>
#include <utility>

#include "base/limits.h"
#include "base/text/base64.h"
#include "credentials/token.h"
#include "http/form.h"
#include "http/json_fields.h"
#include "http/url.h"
#include "influxql/tokens.h"

namespace almanac::gateway {
namespace {

using RequestKind = ClientRequest::Kind;

constexpr std::string_view kFormType = "application/x-www-form-urlencoded";

std::string_view RawQueryOf(std::string_view target) {
  const std::size_t mark = target.find('?');
  return mark == std::string_view::npos ? "" : target.substr(mark + 1);
}

RequestKind KindOfRequest(std::string_view method, std::string_view path) {
  using enum RequestKind;
  if (path == "/query" && (method == "GET" || method == "POST")) return kInfluxQl;
  if (method == "POST") {
    if (path == "/write" || path == "/api/v2/write" || path == "/api/v1/prom/write") return kWrite;
    if (path == "/api/v2/query") return kFlux;
    if (path == "/api/v1/prom/read") return kRemoteRead;
  } else if (method == "GET" || method == "HEAD") {
    if (path == "/ping" || path == "/health" || path == "/status") return kPing;
    if (path == "/ready") return kReady;
  }
  return path.starts_with("/debug/") ? kDebug : kOther;
}

/// In the node's order: the URL, and then the first Authorization header.
std::string FindUser(const http::Form& url, const http::Headers& headers) {
  const std::string_view user = url.Get("u").value_or("");
  if (!user.empty() && !url.Get("p").value_or("").empty()) return std::string(user);
  const std::string_view header = headers.Get("Authorization").value_or("");
  const std::size_t space = std::min(header.find(' '), header.size());
  const std::string_view scheme = header.substr(0, space);
  const std::string_view value = header.substr(std::min(space + 1, header.size()));
  if (scheme == "Bearer") {
    const auto token = credentials::UnverifiedToken::Parse(value);
    return token ? token->username().value_or("") : "";
  }
  std::string pair(scheme == "Token" ? value : "");
  if (http::EqualsIgnoreCase(scheme, "Basic")) {
    pair = Base64Decode(value, Base64::kStandard).value_or("");
  }
  return pair.contains(':') ? pair.substr(0, pair.find(':')) : "";
}

/// It escapes less than http::Escape(), so that a long query stays within the node's limits.
void AppendPair(std::string_view name, std::string_view value, std::string* pairs) {
  if (!pairs->empty()) *pairs += '&';
  *pairs += http::Escape(name) + '=';
  for (const char byte : value) {
    if (byte >= ' ' && byte <= '~' && !std::string_view("%&+;#").contains(byte)) {
      *pairs += byte == ' ' ? '+' : byte;
    } else {
      *pairs += std::format("%{:02X}", static_cast<unsigned char>(byte));
    }
  }
}

void SetBody(std::string body, ClientRequest* request) {
  request->body = std::move(body);
  request->head.is_chunked = false;
  request->head.length.reset();
  if (request->head.method == "POST") request->head.length = request->body.size();
  request->head.headers.Remove("Expect");
}

Checked ReadInfluxQl(const http::Form& url, ClientRequest* request) {
  http::Request sent;
  sent.method = request->head.method;
  sent.raw_query = RawQueryOf(request->head.target);
  sent.body = std::move(request->body);
  sent.headers.Add("Content-Type", request->head.headers.Get("Content-Type").value_or(""));
  http::Form files;
  const http::Form form = http::ParseForm(sent, &files);
  if (form.size() >= limits::kParametersMax) {
    return std::unexpected(Problem{
        400, std::format("a query must have fewer than {} parameters", limits::kParametersMax)});
  }
  request->text = form.Get("q").value_or("");
  if (files.Get("q") && request->text.find_first_not_of(" \t\r\n\v\f") == std::string::npos) {
    request->text = files.Get("q").value_or("");
  }
  request->database = form.Get("db").value_or("");
  request->names_node = !form.Get("node_id").value_or("").empty();
  request->parameters = form.Get("params").value_or("");
  request->is_async = form.Get("async") == "true";
  request->is_chunked = form.Get("chunked") == "true";
  request->is_pretty = url.Get("pretty") == "true";
  request->needs_own_node = request->names_node || request->is_async;
  // Each pair stays where it was, because a node redacts only the URL in its log, and takes
  // credentials only from there.
  std::string in_url;
  std::string in_body;
  if (url.Get("q") != request->text) AppendPair("q", request->text, &in_body);
  for (const auto& [name, value] : form) {
    if (name != "q" && url.Get(name) != value) AppendPair(name, value, &in_body);
  }
  for (const auto& [name, value] : url) {
    const bool is_replaced = name == "q" ? value != request->text
                                         : form.Get(name) != value && name != "u" && name != "p";
    if (!is_replaced) AppendPair(name, value, &in_url);
  }
  if (in_body.size() > kQueryBodyBytesMax) {
    return std::unexpected(Problem{413, "the query has more than 10 MiB as a form"});
  }
  request->head.target = "/query?" + in_url;
  request->head.headers.Set("Content-Type", kFormType);
  SetBody(request->head.method == "POST" ? std::move(in_body) : "", request);
  return {};
}

/// Empty unless each `bucket` is followed by a colon and a plain string.
std::set<std::string> FindBuckets(std::string_view flux) {
  constexpr std::string_view kWord = "bucket";
  constexpr std::size_t kBucketsMax = 100;
  std::set<std::string> databases;
  const auto take = [&flux](char sign) {
    flux.remove_prefix(std::min(flux.find_first_not_of(" \t\r\n"), flux.size()));
    const bool is_next = flux.starts_with(sign);
    if (is_next) flux.remove_prefix(1);
    return is_next;
  };
  for (std::size_t at = 0; (at = flux.find(kWord)) != std::string_view::npos;) {
    flux.remove_prefix(at + kWord.size());
    if (!take(':')) continue;
    if (!take('"') || databases.size() == kBucketsMax) return {};
    const std::string_view name = flux.substr(0, flux.find_first_of("\"/"));
    if (name.find_first_of("\\{") != std::string_view::npos) return {};
    databases.emplace(name);
    flux.remove_prefix(name.size());
  }
  return databases;
}

/// A parameter is a value, or an object with one value under the name of its type.
std::string ParameterText(std::string_view type, const boost::json::value& value) {
  if (value.is_object() && value.get_object().size() == 1 && type.empty()) {
    const auto& typed = *value.get_object().begin();
    return typed.key().empty() ? "" : ParameterText(typed.key(), typed.value());
  }
  if (value.is_int64()) {
    const bool is_count = type.empty() || type == "int" || type == "integer" || type == "duration";
    return is_count ? std::to_string(value.get_int64()) : "";
  }
  if (!value.is_string()) return "";
  const std::string_view text = value.get_string();
  if (type.empty() || type == "string") return influxql::QuoteString(text);
  if (type == "ident" || type == "identifier") return influxql::QuoteName(text);
  const std::string token = type == "regex" ? influxql::QuotePattern(text) : std::string(text);
  // Nothing but that one token may get into the statement.
  const std::string sample = "=" + token;
  influxql::Tokenizer tokenizer(sample);
  static_cast<void>(tokenizer.Next());
  const influxql::Token found = tokenizer.Next();
  const bool is_duration = type == "duration" && found.kind == influxql::Token::Kind::kNumber;
  return (type == "regex" || is_duration) && found.text == token ? token : "";
}

}  // namespace

Checked ReadHead(ClientRequest* request) {
  std::string& target = request->head.target;
  for (const std::string_view scheme : {"http://", "https://"}) {
    if (!http::EqualsIgnoreCase(std::string_view(target).substr(0, scheme.size()), scheme))
      continue;
    target.erase(0, target.find_first_of("/?", scheme.size()));
    if (!target.starts_with('/')) target.insert(0, "/");
  }
  // A node would find a path in further forms.
  if (!target.starts_with('/') && target != "*") {
    return std::unexpected(Problem{400, "the request's target must be a path"});
  }
  request->path = target.substr(0, target.find('?'));
  request->kind =
      KindOfRequest(request->head.method, http::UnescapePath(request->path).value_or(""));
  const http::Form url = http::QueryParameters(RawQueryOf(target));
  request->user = FindUser(url, request->head.headers);
  const std::string_view bucket = url.Get("bucket").value_or("");
  request->database = url.Get("db").value_or(bucket.substr(0, bucket.find('/')));
  request->needs_own_node = request->names_node = !url.Get("node_id").value_or("").empty();
  if (request->is_query() && request->head.length > kQueryBodyBytesMax) {
    return std::unexpected(Problem{413, "the body of a query may have at most 10 MiB"});
  }
  return {};
}

Checked ReadQuery(ClientRequest* request) {
  if (request->kind == RequestKind::kInfluxQl) {
    return ReadInfluxQl(http::QueryParameters(RawQueryOf(request->head.target)), request);
  }
  if (request->kind == RequestKind::kFlux) {
    const std::string in_json = http::JsonText(http::ParseJsonObject(request->body), "query");
    request->buckets = FindBuckets(in_json.empty() ? request->body : in_json);
  }
  SetBody(std::move(request->body), request);
  return {};
}

ClientRequest WithCredentialsOf(const ClientRequest& request, const std::string& statements) {
  const http::Form url = http::QueryParameters(RawQueryOf(request.head.target));
  std::string in_url;
  for (const std::string_view name : {"u", "p"}) {
    if (const auto value = url.Get(name)) AppendPair(name, *value, &in_url);
  }
  ClientRequest other{RequestKind::kInfluxQl, {.method = "POST", .target = "/query?" + in_url}};
  other.head.headers.Add("Host", "gateway");
  other.head.headers.Add("Content-Type", kFormType);
  if (const auto value = request.head.headers.Get("Authorization")) {
    other.head.headers.Add("Authorization", *value);
  }
  std::string form;
  AppendPair("q", statements, &form);
  SetBody(std::move(form), &other);
  return other;
}

ClientRequest InPlaceOf(const ClientRequest& request, const std::string& statements) {
  ClientRequest other = WithCredentialsOf(request, statements);
  AppendPair("db", request.database, &other.body);
  AppendPair("params", request.parameters, &other.body);
  other.head.length = other.body.size();
  return other;
}

influxql::Parameters BoundParametersOf(const ClientRequest& request) {
  influxql::Parameters parameters;
  for (const auto& [name, value] : http::ParseJsonObject(request.parameters)) {
    if (std::string text = ParameterText("", value); !text.empty()) parameters.emplace(name, text);
  }
  return parameters;
}

}  // namespace almanac::gateway
