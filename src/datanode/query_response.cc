// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/query_response.h"

#include <string>

#include "http/json.h"
#include "http/json_fields.h"

namespace almanac::datanode {

Result<std::uint64_t> ParseWritten(int status, std::string_view body) {
  constexpr std::size_t kErrorBytesMax = 300;
  const boost::json::object all = http::ParseJsonObject(body);
  const auto results = http::JsonObjects(all, "results");
  const std::string error =
      http::JsonText(results.empty() ? all : results.front(), "error").substr(0, kErrorBytesMax);
  if (!error.empty()) {
    return Fail(status < 500 ? ErrorCode::kRejected : ErrorCode::kUnavailable, error);
  }
  for (const boost::json::object& result : results) {
    for (const boost::json::object& series : http::JsonObjects(result, "series")) {
      boost::system::error_code absent;
      const boost::json::value rows = series;
      const boost::json::value* count = rows.find_pointer("/values/0/1", absent);
      if (count != nullptr && count->is_int64())
        return static_cast<std::uint64_t>(count->get_int64());
    }
  }
  return Fail(ErrorCode::kUnavailable,
              "its response has no count of points (HTTP " + std::to_string(status) + ")");
}

}  // namespace almanac::datanode
