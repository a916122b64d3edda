// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "admin/removal_request.h"

#include <boost/json.hpp>

#include "http/form.h"
#include "http/url.h"

namespace almanac::admin {
namespace {

namespace json = boost::json;

bool HasFormBody(const http::Request& request) {
  const std::string_view type = request.headers.Get("Content-Type").value_or("");
  return type.starts_with("application/x-www-form-urlencoded") ||
         type.starts_with("multipart/form-data");
}

Status ReadJson(std::string_view body, RemovalRequest* out) {
  boost::system::error_code error;
  const json::value value = json::parse(json::string_view(body.data(), body.size()), error);
  if (error || !value.is_object())
    return Fail(ErrorCode::kInvalid, "the request body is not a JSON object");
  const json::value* address = value.get_object().if_contains("metahttp");
  if (address != nullptr && !address->is_string()) {
    return Fail(ErrorCode::kInvalid, "\"metahttp\" must be a string");
  }
  if (address != nullptr) out->address = std::string(std::string_view(address->get_string()));
  const json::value* force = value.get_object().if_contains("force");
  if (force == nullptr) return {};
  if (!force->is_string() && !force->is_bool()) {
    return Fail(ErrorCode::kInvalid, "\"force\" must be \"true\" or \"false\"");
  }
  out->force =
      force->is_bool() ? force->get_bool() : std::string_view(force->get_string()) == "true";
  return {};
}

}  // namespace

Result<RemovalRequest> ParseRemovalRequest(const http::Request& request) {
  RemovalRequest out;
  if (!request.body.empty() && !HasFormBody(request)) {
    if (const Status read = ReadJson(request.body, &out); !read) {
      return std::unexpected(read.error());
    }
  }
  const http::Form form = http::ParseForm(request);
  if (const auto address = form.Get("metahttp")) out.address = std::string(*address);
  if (const auto force = form.Get("force")) out.force = *force == "true";
  if (out.address.empty()) return Fail(ErrorCode::kInvalid, "metahttp is required");
  if (const auto parsed = http::ParseHostPort(out.address); !parsed) {
    return std::unexpected(parsed.error());
  }
  return out;
}

}  // namespace almanac::admin
