// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "http/dry_run.h"

#include <algorithm>
#include <array>
#include <string>
#include <string_view>

#include "http/form.h"
#include "http/json.h"
#include "http/url.h"

namespace almanac::http {
namespace {

bool MentionsDryRun(std::string_view text) {
  constexpr std::string_view kLetters = "dryrun";
  std::size_t matched = 0;
  for (const char c : text) {
    const char lower = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
    if (lower < 'a' || lower > 'z') continue;
    if (lower != kLetters[matched]) matched = 0;
    if (lower == kLetters[matched]) ++matched;
    if (matched == kLetters.size()) return true;
  }
  return false;
}

bool MeansNo(std::string_view value) {
  constexpr auto kWords = std::to_array<std::string_view>({"false", "0", "no", "off"});
  return std::ranges::any_of(kWords,
                             [&](std::string_view word) { return EqualsIgnoreCase(value, word); });
}

bool PairsAsk(std::string_view text) {
  while (!text.empty()) {
    const std::string_view pair = text.substr(0, text.find_first_of("&;?\n"));
    text.remove_prefix(std::min(pair.size() + 1, text.size()));
    const std::string_view name = pair.substr(0, pair.find('='));
    const std::string_view value = pair.substr(std::min(name.size() + 1, pair.size()));
    const bool is_named = !name.contains('%')
                              ? MentionsDryRun(name)
                              : MentionsDryRun(Unescape(name).value_or(std::string(name)));
    if (is_named && !MeansNo(value)) return true;
  }
  return false;
}

bool PartsAsk(std::string_view body) {
  constexpr std::string_view kName = "name=";
  constexpr std::string_view kEndOfHeaders = "\r\n\r\n";
  for (auto at = body.find(kName); at != std::string_view::npos; at = body.find(kName)) {
    body.remove_prefix(at + kName.size());
    const std::string_view name = body.substr(0, body.find_first_of(";\r\n"));
    body.remove_prefix(name.size());
    if (!MentionsDryRun(name)) continue;
    const std::size_t end = body.find(kEndOfHeaders);
    if (end == std::string_view::npos) return true;
    body.remove_prefix(end + kEndOfHeaders.size());
    if (!MeansNo(body.substr(0, body.find('\r')))) return true;
  }
  return false;
}

bool JsonMeansNo(const boost::json::value& value) {
  if (value.is_string()) return MeansNo(value.get_string());
  return value.is_null() || MeansNo(boost::json::serialize(value));
}

/// Below the top level, the key of a list or an object is a user's name, such as a database's.
bool JsonAsks(const boost::json::object& object, bool is_top_level) {
  return std::ranges::any_of(object, [&](const boost::json::key_value_pair& member) {
    const boost::json::value& value = member.value();
    if ((is_top_level || value.is_primitive()) && MentionsDryRun(member.key())) {
      return !JsonMeansNo(value);
    }
    return value.is_object() && JsonAsks(value.get_object(), false);
  });
}

bool BodyAsks(const Request& request) {
  const std::string_view body = request.body;
  const bool has_escapes = body.find_first_of("%\\") != std::string_view::npos;
  if (!has_escapes && !MentionsDryRun(body)) return false;
  if (body.starts_with("--") && PartsAsk(body)) return true;
  const auto json = ReadFirstJson(body, {"empty", "cut off", "malformed"});
  return json && json->is_object() ? JsonAsks(json->get_object(), true) : PairsAsk(body);
}

bool HeadersAsk(const Headers& headers) {
  return std::ranges::any_of(headers, [](const Header& header) {
    return MentionsDryRun(header.name) && !MeansNo(header.value);
  });
}

}  // namespace

Status CheckDryRun(const Request& request, DryRunSupport support) {
  const bool asks = PairsAsk(request.raw_query) || HeadersAsk(request.headers) ||
                    (support != DryRunSupport::kNoneBinaryBody && BodyAsks(request));
  if (!asks) return {};
  if (support != DryRunSupport::kParameter) {
    return Fail(ErrorCode::kInvalid, request.method + " " + request.path +
                                         " has no dry run; nothing was changed. For a plan, run "
                                         "the influxd-ctl command with -dry-run");
  }
  if (ParseForm(request).Get("dry-run") == "true") return {};
  return Fail(ErrorCode::kInvalid,
              "to ask for a dry run, send exactly dry-run=true as a query or form parameter; "
              "nothing was changed");
}

}  // namespace almanac::http
