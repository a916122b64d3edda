// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/query_response.h"

#include <string>

#include "http/json.h"
#include "http/json_fields.h"

namespace almanac::datanode {

Result<RowTimes> ParseRowTimes(int status, std::string_view body) {
  constexpr std::size_t kErrorBytesMax = 300;
  const boost::json::object all = http::ParseJsonObject(body);
  const auto results = http::JsonObjects(all, "results");
  const std::string error =
      http::JsonText(results.empty() ? all : results.front(), "error").substr(0, kErrorBytesMax);
  if (error.starts_with("error parsing query")) return Fail(ErrorCode::kInvalid, error);
  if (!error.empty()) {
    return Fail(status < 500 ? ErrorCode::kRejected : ErrorCode::kUnavailable, error);
  }
  if (results.empty()) {
    return Fail(ErrorCode::kUnavailable,
                "its response has no result (HTTP " + std::to_string(status) + ")");
  }
  RowTimes times;
  for (const boost::json::object& series : http::JsonObjects(results.front(), "series")) {
    const boost::json::value* rows = series.if_contains("values");
    if (rows == nullptr || !rows->is_array()) continue;
    for (const boost::json::value& row : rows->get_array()) {
      boost::system::error_code absent;
      const boost::json::value* time = row.find_pointer("/0", absent);
      if (time != nullptr && time->is_int64()) times.insert(time->get_int64());
    }
  }
  return times;
}

}  // namespace almanac::datanode
