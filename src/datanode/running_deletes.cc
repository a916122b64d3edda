// Copyright The Almanac Authors.
// SPDX-License-Identifier: Apache-2.0
#include "datanode/running_deletes.h"

#include <algorithm>
#include <cstddef>

#include <boost/json.hpp>

#include "base/go/go_duration.h"
#include "http/json_fields.h"

namespace almanac::datanode {
namespace {

constexpr std::size_t kQueryColumn = 1;
constexpr std::size_t kDatabaseColumn = 2;
constexpr std::size_t kDurationColumn = 3;

std::string_view TextInColumn(const boost::json::value& row, std::size_t column) {
  const boost::json::value* cell = row.is_array() ? row.get_array().if_contains(column) : nullptr;
  return cell != nullptr && cell->is_string() ? std::string_view(cell->get_string()) : "";
}

/// A node shows each query in normal form: its keywords are in upper case, and a line feed precedes
/// each further statement.
bool HasDelete(std::string_view query) {
  return query.starts_with("DELETE ") || query.starts_with("DROP ") ||
         query.contains("\nDELETE ") || query.contains("\nDROP ");
}

Result<boost::json::array> RowsOfQueries(std::string_view json) {
  boost::system::error_code error;
  boost::json::parse_options options;
  options.allow_invalid_utf8 = true;
  const boost::json::value result = boost::json::parse(json, error, {}, options);
  if (!result.is_object()) return Fail(ErrorCode::kCorrupt, "the list of queries is not valid");
  boost::json::array all;
  for (const boost::json::object& series : http::JsonObjects(result.get_object(), "series")) {
    const boost::json::array* rows = http::FindJsonArray(series, "values");
    if (rows != nullptr) all.insert(all.end(), rows->begin(), rows->end());
  }
  return all;
}

}  // namespace

Result<std::vector<RunningDelete>> ParseRunningDeletes(std::string_view json) {
  return RowsOfQueries(json).transform([](const boost::json::array& rows) {
    std::vector<RunningDelete> deletes;
    for (const boost::json::value& row : rows) {
      if (!HasDelete(TextInColumn(row, kQueryColumn))) continue;
      const Duration age = ParseGoDuration(TextInColumn(row, kDurationColumn)).value_or(Duration());
      deletes.push_back(
          {std::string(TextInColumn(row, kDatabaseColumn)), std::max(age, Duration())});
    }
    return deletes;
  });
}

Result<bool> ListsSelectInto(std::string_view json, std::string_view database) {
  return RowsOfQueries(json).transform([&](const boost::json::array& rows) {
    return std::ranges::any_of(rows, [&](const boost::json::value& row) {
      const std::string_view query = TextInColumn(row, kQueryColumn);
      return query.contains(" INTO ") && (TextInColumn(row, kDatabaseColumn) == database ||
                                          query.contains(" " + std::string(database) + ".") ||
                                          query.contains(" \"" + std::string(database) + "\"."));
    });
  });
}

}  // namespace almanac::datanode
